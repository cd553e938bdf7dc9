"""Correct answers for lab 15b that are designed differently from the reference solutions."""

from grading.authoring.answers import answer


@answer("15.4", variant="one pod at a time")
def reconcile(self, snapshot):
    desired, pods = snapshot.desired, snapshot.pods
    new = [pod for pod in pods if pod.image == desired.image]
    if any(pod.phase == "terminating" for pod in pods) or count_ready(new) < len(new):
        return None
    for pod in [pod for pod in pods if pod not in new] + new[desired.replicas :]:
        if pod.phase != "ready" or count_ready(pods) - 1 >= desired.min_available:
            return self.delete(snapshot, pod)
    if len(new) < desired.replicas and len(pods) + 1 <= desired.max_pods:
        return self.create(snapshot, max((pod.name for pod in pods), default="shop") + "1")
    return None


@answer("15.5", variant="one pod at a time")
def accepts(self, source, write):
    if self.leader is None or source != self.leader:
        return False
    return (write.term, write.resource_version) == (self.term, self.resource_version)


@answer("15.6", variant="one pod at a time")
def on_lease_timer(self):
    self.set_timer("lease", LEASE_MS / 10, LEASE_MS / 4)
    self.send(API, AcquireLease(sent_ms=self.now_ms))


@answer("15.6", variant="one pod at a time")
def on_lease_granted(self, grant):
    latest = getattr(self, "grant", None)
    if latest is None or (grant.term, grant.sent_ms) > (latest.term, latest.sent_ms):
        self.grant, self.term = grant, grant.term


@answer("15.6", variant="one pod at a time")
def is_leader(self):
    return hasattr(self, "grant") and self.now_ms - self.grant.sent_ms <= 0.7 * LEASE_MS


@answer("15.4", variant="delete first, and reuse names")
def reconcile(self, snapshot):
    desired = snapshot.desired
    active = sorted((p for p in snapshot.pods if p.phase != "terminating"), key=lambda p: p.phase != "ready")
    keep = [pod for pod in active if pod.image == desired.image][: desired.replicas]
    unwanted = [pod for pod in active if pod not in keep]
    if unwanted and (unwanted[-1].phase != "ready" or count_ready(active) > desired.min_available):
        return self.delete(snapshot, unwanted[-1])
    if len(keep) < desired.replicas and len(snapshot.pods) < desired.max_pods:
        names = {f"shop-{n}" for n in range(desired.max_pods)}
        return self.create(snapshot, min(names - {pod.name for pod in snapshot.pods}))
    return None


@answer("15.6", variant="delete first, and reuse names")
def on_lease_granted(self, grant):
    until_ms = grant.sent_ms + LEASE_MS * (1 - 2 * MAX_DRIFT)
    if until_ms > self.lease_until_ms:
        self.lease_until_ms, self.term = until_ms, grant.term


@answer("15.4", variant="removes surplus new pods last")
def reconcile(self, snapshot):
    desired = snapshot.desired
    active = [pod for pod in snapshot.pods if pod.phase != "terminating"]
    new = [pod for pod in active if pod.image == desired.image]
    if len(new) < desired.replicas and len(snapshot.pods) < desired.max_pods:
        return self.create(snapshot, f"pod-{snapshot.resource_version}")
    for pod in [pod for pod in active if pod not in new] or new[desired.replicas :]:
        if pod.phase != "ready" or count_ready(snapshot.pods) > desired.min_available:
            return self.delete(snapshot, pod)
    return None


@answer("15.6", variant="a newer term replaces the deadline, which has passed by then")
def on_lease_timer(self):
    self.send(API, AcquireLease(self.now_ms))
    self.set_timer("lease", LEASE_MS / 5)


@answer("15.6", variant="a newer term replaces the deadline, which has passed by then")
def on_lease_granted(self, grant):
    if grant.term > self.term:
        self.lease_until_ms = float("-inf")
    self.term = max(self.term, grant.term)
    self.lease_until_ms = max(
        self.lease_until_ms, grant.sent_ms + LEASE_MS * (1 - MAX_DRIFT) / (1 + MAX_DRIFT)
    )


@answer("15.6", variant="a newer term replaces the deadline, which has passed by then")
def is_leader(self):
    return self.now_ms < self.lease_until_ms
