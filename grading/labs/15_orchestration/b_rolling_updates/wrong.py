"""Wrong answers for lab 15b, each named after its mistake."""

from grading.authoring.answers import answer


@answer(
    "15.4", misconception="deletes an old pod before a new one is ready", rejected_by="rolls_within_limits"
)
def reconcile(self, snapshot):
    desired = snapshot.desired
    pods = [pod for pod in snapshot.pods if pod.phase != "terminating"]
    new = [pod for pod in pods if pod.image == desired.image]
    if len(new) < desired.replicas and len(snapshot.pods) < desired.max_pods:
        name = f"shop-{snapshot.resource_version}"
        return self.create(snapshot, name)
    can_spare = count_ready(snapshot.pods) >= desired.min_available
    for pod in pods:
        is_unwanted = pod not in new or len(new) > desired.replicas
        if is_unwanted and (can_spare or pod.phase != "ready"):
            return self.delete(snapshot, pod)
    return None


@answer("15.4", misconception="starting pods count as ready", rejected_by="rollout_is_safe_and_live")
def reconcile(self, snapshot):
    desired = snapshot.desired
    pods = [pod for pod in snapshot.pods if pod.phase != "terminating"]
    new = [pod for pod in pods if pod.image == desired.image]
    if len(new) < desired.replicas and len(snapshot.pods) < desired.max_pods:
        name = f"shop-{snapshot.resource_version}"
        return self.create(snapshot, name)
    can_spare = len(pods) > desired.min_available
    for pod in pods:
        is_unwanted = pod not in new or len(new) > desired.replicas
        if is_unwanted and (can_spare or pod.phase != "ready"):
            return self.delete(snapshot, pod)
    return None


@answer(
    "15.4", misconception="terminating pods do not count towards max_pods", rejected_by="rolls_within_limits"
)
def reconcile(self, snapshot):
    desired = snapshot.desired
    pods = [pod for pod in snapshot.pods if pod.phase != "terminating"]
    new = [pod for pod in pods if pod.image == desired.image]
    if len(new) < desired.replicas and len(pods) < desired.max_pods:
        name = f"shop-{snapshot.resource_version}"
        return self.create(snapshot, name)
    can_spare = count_ready(snapshot.pods) > desired.min_available
    for pod in pods:
        is_unwanted = pod not in new or len(new) > desired.replicas
        if is_unwanted and (can_spare or pod.phase != "ready"):
            return self.delete(snapshot, pod)
    return None


@answer("15.4", misconception="always allows one unavailable pod", rejected_by="rolls_within_limits")
def reconcile(self, snapshot):
    desired = snapshot.desired
    pods = [pod for pod in snapshot.pods if pod.phase != "terminating"]
    new = [pod for pod in pods if pod.image == desired.image]
    if len(new) < desired.replicas and len(snapshot.pods) < desired.max_pods:
        name = f"shop-{snapshot.resource_version}"
        return self.create(snapshot, name)
    can_spare = count_ready(snapshot.pods) > min(desired.min_available, desired.replicas - 1)
    for pod in pods:
        is_unwanted = pod not in new or len(new) > desired.replicas
        if is_unwanted and (can_spare or pod.phase != "ready"):
            return self.delete(snapshot, pod)
    return None


@answer("15.4", misconception="assumes a surge of one", rejected_by="rolls_any_size")
def reconcile(self, snapshot):
    desired = snapshot.desired
    pods = [pod for pod in snapshot.pods if pod.phase != "terminating"]
    new = [pod for pod in pods if pod.image == desired.image]
    if len(new) < desired.replicas and len(snapshot.pods) < desired.replicas + 1:
        name = f"shop-{snapshot.resource_version}"
        return self.create(snapshot, name)
    can_spare = count_ready(snapshot.pods) >= desired.replicas
    for pod in pods:
        is_unwanted = pod not in new or len(new) > desired.replicas
        if is_unwanted and (can_spare or pod.phase != "ready"):
            return self.delete(snapshot, pod)
    return None


@answer("15.4", misconception="keeps old pods that are not ready", rejected_by="rolls_from_any_state")
def reconcile(self, snapshot):
    desired = snapshot.desired
    pods = [pod for pod in snapshot.pods if pod.phase != "terminating"]
    new = [pod for pod in pods if pod.image == desired.image]
    if len(new) < desired.replicas and len(snapshot.pods) < desired.max_pods:
        name = f"shop-{snapshot.resource_version}"
        return self.create(snapshot, name)
    can_spare = count_ready(snapshot.pods) > desired.min_available
    for pod in pods:
        is_unwanted = pod not in new or len(new) > desired.replicas
        if is_unwanted and can_spare:
            return self.delete(snapshot, pod)
    return None


@answer("15.4", misconception="never removes surplus new pods", rejected_by="rolls_from_any_state")
def reconcile(self, snapshot):
    desired = snapshot.desired
    pods = [pod for pod in snapshot.pods if pod.phase != "terminating"]
    new = [pod for pod in pods if pod.image == desired.image]
    if len(new) < desired.replicas and len(snapshot.pods) < desired.max_pods:
        name = f"shop-{snapshot.resource_version}"
        return self.create(snapshot, name)
    can_spare = count_ready(snapshot.pods) > desired.min_available
    for pod in pods:
        is_unwanted = pod not in new
        if is_unwanted and (can_spare or pod.phase != "ready"):
            return self.delete(snapshot, pod)
    return None


@answer("15.4", misconception="only older versions are old", rejected_by="rolls_from_any_state")
def reconcile(self, snapshot):
    desired = snapshot.desired
    pods = [pod for pod in snapshot.pods if pod.phase != "terminating"]
    new = [pod for pod in pods if pod.image >= desired.image]
    if len(new) < desired.replicas and len(snapshot.pods) < desired.max_pods:
        name = f"shop-{snapshot.resource_version}"
        return self.create(snapshot, name)
    can_spare = count_ready(snapshot.pods) > desired.min_available
    for pod in pods:
        is_unwanted = pod not in new or len(new) > desired.replicas
        if is_unwanted and (can_spare or pod.phase != "ready"):
            return self.delete(snapshot, pod)
    return None


@answer(
    "15.4",
    misconception="edge-triggered: assumes that its last write arrived",
    rejected_by="rollout_is_level_triggered",
)
def reconcile(self, snapshot):
    desired = snapshot.desired
    pods = [pod for pod in snapshot.pods if pod.phase != "terminating"]
    new = [pod for pod in pods if pod.image == desired.image]
    if len(new) < desired.replicas and len(snapshot.pods) < desired.max_pods:
        if getattr(self, "created_at", None) == snapshot.resource_version:
            return None
        self.created_at = snapshot.resource_version
        name = f"shop-{snapshot.resource_version}"
        return self.create(snapshot, name)
    can_spare = count_ready(snapshot.pods) > desired.min_available
    for pod in pods:
        is_unwanted = pod not in new or len(new) > desired.replicas
        if is_unwanted and (can_spare or pod.phase != "ready"):
            return self.delete(snapshot, pod)
    return None


@answer(
    "15.4", misconception="reuses the name of a terminating pod", rejected_by="rollout_is_level_triggered"
)
def reconcile(self, snapshot):
    desired = snapshot.desired
    pods = [pod for pod in snapshot.pods if pod.phase != "terminating"]
    new = [pod for pod in pods if pod.image == desired.image]
    if len(new) < desired.replicas and len(snapshot.pods) < desired.max_pods:
        name = min({f"shop-{n}" for n in range(20)} - {pod.name for pod in pods})
        return self.create(snapshot, name)
    can_spare = count_ready(snapshot.pods) > desired.min_available
    for pod in pods:
        is_unwanted = pod not in new or len(new) > desired.replicas
        if is_unwanted and (can_spare or pod.phase != "ready"):
            return self.delete(snapshot, pod)
    return None


@answer("15.5", misconception="no version check", rejected_by="rollout_is_safe_and_live")
def accepts(self, source, write):
    return source == self.leader and write.term == self.term


@answer("15.5", misconception="no fencing token", rejected_by="rejects_stale_writes")
def accepts(self, source, write):
    return write.resource_version == self.resource_version and source == self.leader


@answer("15.5", misconception="ignores the sender", rejected_by="fences_random_writes")
def accepts(self, source, write):
    return write.resource_version == self.resource_version and write.term == self.term


@answer("15.5", misconception="accepts later terms", rejected_by="rejects_stale_writes")
def accepts(self, source, write):
    return (
        write.resource_version == self.resource_version and source == self.leader and write.term >= self.term
    )


@answer("15.5", misconception="accepts later versions", rejected_by="rejects_stale_writes")
def accepts(self, source, write):
    return (
        write.resource_version >= self.resource_version and source == self.leader and write.term == self.term
    )


@answer("15.6", misconception="no drift margin", rejected_by="steps_down_in_time")
def on_lease_granted(self, grant):
    safe_ms = LEASE_MS
    self.lease_until_ms = max(self.lease_until_ms, grant.sent_ms + safe_ms)
    self.term = max(self.term, grant.term)


@answer("15.6", misconception="allows for the drift of only one clock", rejected_by="steps_down_in_time")
def on_lease_granted(self, grant):
    safe_ms = LEASE_MS * (1 - MAX_DRIFT)
    self.lease_until_ms = max(self.lease_until_ms, grant.sent_ms + safe_ms)
    self.term = max(self.term, grant.term)


@answer("15.6", misconception="times the lease from the reply", rejected_by="steps_down_in_time")
def on_lease_granted(self, grant):
    safe_ms = LEASE_MS * (1 - MAX_DRIFT) / (1 + MAX_DRIFT)
    self.lease_until_ms = max(self.lease_until_ms, self.now_ms + safe_ms)
    self.term = max(self.term, grant.term)


@answer("15.6", misconception="gives up half of the lease", rejected_by="steps_down_in_time")
def on_lease_granted(self, grant):
    safe_ms = LEASE_MS / 2
    self.lease_until_ms = max(self.lease_until_ms, grant.sent_ms + safe_ms)
    self.term = max(self.term, grant.term)


@answer("15.6", misconception="a late grant shortens the lease", rejected_by="renews_the_lease")
def on_lease_granted(self, grant):
    safe_ms = LEASE_MS * (1 - MAX_DRIFT) / (1 + MAX_DRIFT)
    self.lease_until_ms = grant.sent_ms + safe_ms
    self.term = max(self.term, grant.term)


@answer("15.6", misconception="a late grant lowers the term", rejected_by="renews_the_lease")
def on_lease_granted(self, grant):
    safe_ms = LEASE_MS * (1 - MAX_DRIFT) / (1 + MAX_DRIFT)
    self.lease_until_ms = max(self.lease_until_ms, grant.sent_ms + safe_ms)
    self.term = grant.term


@answer("15.6", misconception="keeps its first term", rejected_by="lease_handles_random_events")
def on_lease_granted(self, grant):
    safe_ms = LEASE_MS * (1 - MAX_DRIFT) / (1 + MAX_DRIFT)
    self.lease_until_ms = max(self.lease_until_ms, grant.sent_ms + safe_ms)
    self.term = self.term or grant.term


@answer("15.6", misconception="only the leader keeps its timer", rejected_by="survives_more_failovers")
def on_lease_timer(self):
    self.send(API, AcquireLease(self.now_ms))
    if self.is_leader() or self.now_ms < 50:
        self.set_timer("lease", LEASE_MS / 5)


@answer("15.6", misconception="renews once per lease period", rejected_by="renews_the_lease")
def on_lease_timer(self):
    self.send(API, AcquireLease(self.now_ms))
    self.set_timer("lease", LEASE_MS)


@answer("15.6", misconception="does not renew while it leads", rejected_by="renews_the_lease")
def on_lease_timer(self):
    if not self.is_leader():
        self.send(API, AcquireLease(self.now_ms))
    self.set_timer("lease", LEASE_MS / 5)


@answer("15.6", misconception="leads forever once elected", rejected_by="steps_down_in_time")
def is_leader(self):
    return self.term > 0


@answer("15.4", misconception="compares only the version tags", rejected_by="rolls_from_any_state")
def reconcile(self, snapshot):
    d = snapshot.desired
    pods = [p for p in snapshot.pods if p.phase != "terminating"]
    new = [p for p in pods if p.image.split(":")[-1] == d.image.split(":")[-1]]
    old = [p for p in pods if p.image.split(":")[-1] != d.image.split(":")[-1]]
    if len(new) < d.replicas and len(snapshot.pods) < d.max_pods:
        return self.create(snapshot, f"pod-{snapshot.resource_version}")
    for p in old + (new if len(new) > d.replicas else []):
        if p.phase != "ready" or count_ready(snapshot.pods) > d.min_available:
            return self.delete(snapshot, p)
    return None
