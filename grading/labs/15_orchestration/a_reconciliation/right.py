"""Correct answers for lab 15a that are designed differently from the reference solutions."""

from grading.authoring.answers import answer


@answer("15.1", variant="create first")
def reconcile(self, snapshot):
    live = [None] + [machine.name for machine in snapshot.machines]
    active = [pod for pod in snapshot.pods if pod.phase != "terminating"]
    replicas = [pod for pod in active if pod.machine in live]
    if len(replicas) < snapshot.desired.replicas:
        names = {f"pod-{n}" for n in range(len(snapshot.pods) + 1)}
        return self.create(snapshot, min(names - {pod.name for pod in snapshot.pods}))
    for pod in replicas:
        if pod.machine is None and self.schedule(pod, snapshot):
            return self.bind(snapshot, pod, self.schedule(pod, snapshot))
    replicas.sort(key=lambda pod: pod.phase != "ready")
    unwanted = replicas[snapshot.desired.replicas :] + [pod for pod in active if pod not in replicas]
    return self.delete(snapshot, unwanted[0]) if unwanted else None


@answer("15.2", variant="create first")
def schedule(self, pod, snapshot):
    def fits(machine):
        pods = [pod] + [other for other in snapshot.pods if other.machine == machine.name]
        return sum(p.cpu for p in pods) <= machine.cpu and sum(p.memory for p in pods) <= machine.memory

    def replicas_near(machine):
        zone = [other.name for other in snapshot.machines if other.zone == machine.zone]
        return sum(
            p.machine in zone and p.service == pod.service and p.phase != "terminating" for p in snapshot.pods
        )

    first_fit = sorted(filter(fits, snapshot.machines), key=replicas_near)
    return first_fit[0].name if first_fit else None


@answer("15.3", variant="create first")
def on_snapshot(self, snapshot):
    newest = self.storage.get("newest", -1)
    if snapshot.resource_version > newest:
        self.storage.save(newest=snapshot.resource_version)
    if snapshot.resource_version >= newest:
        mine = [pod for pod in snapshot.pods if pod.machine == self.id and pod.phase != "terminating"]
        for uid in sorted(self.running.keys() - {pod.uid for pod in mine}):
            self.stop(self.running[uid])
            self.failures.pop(uid, None)
            self.backoff.pop(uid, None)
        for pod in mine:
            if pod.uid not in {*self.running, *self.waiting}:
                self.start(pod)


@answer("15.3", variant="create first")
def on_probe(self, pod, probe):
    if probe.live:
        self.failures.pop(pod.uid, None)
    else:
        self.failures[pod.uid] = self.failures.get(pod.uid, 0) + 1
    if self.uptime_ms(pod) >= BACKOFF_RESET_MS:
        self.backoff.pop(pod.uid, None)
    if self.failures.get(pod.uid) == FAILURE_THRESHOLD:
        crashes = self.backoff.get(pod.uid, 0)
        self.back_off(pod, min(1_000 * 3**crashes, MAX_BACKOFF_MS))
        self.backoff[pod.uid] = crashes + 1
        del self.failures[pod.uid]
        self.report(pod, "crashed")
        self.stop(pod)
    else:
        self.report(pod, "ready" if probe.ready else "starting")


@answer("15.1", variant="a list of all possible writes")
def reconcile(self, snapshot):
    writes, count = [], 0
    for pod in sorted(snapshot.pods, key=lambda pod: pod.uid):
        if pod.phase == "terminating":
            continue
        is_lost = pod.machine and all(machine.name != pod.machine for machine in snapshot.machines)
        count += not is_lost
        if is_lost or count > snapshot.desired.replicas:
            writes.append(self.delete(snapshot, pod))
        elif not pod.machine and (machine := self.schedule(pod, snapshot)):
            writes.append(self.bind(snapshot, pod, machine))
    if count < snapshot.desired.replicas:
        writes.append(self.create(snapshot, max((pod.name for pod in snapshot.pods), default="shop") + "1"))
    return writes[-1] if writes else None


@answer("15.2", variant="most pods first")
def schedule(self, pod, snapshot):
    candidates = []
    for machine in snapshot.machines:
        here = [other for other in snapshot.pods if other.machine == machine.name]
        if any(
            sum(getattr(p, size) for p in [pod, *here]) > getattr(machine, size) for size in ("cpu", "memory")
        ):
            continue
        zone = {other.name for other in snapshot.machines if other.zone == machine.zone}
        same = [p for p in snapshot.pods if p.service == pod.service and p.phase != "terminating"]
        candidates.append((-sum(p.machine in zone for p in same), len(here), machine.name))
    return max(candidates)[2] if candidates else None


@answer("15.1", variant="search for a write that lowers a distance")
def reconcile(self, snapshot):
    usable = {None, *(machine.name for machine in snapshot.machines)}

    def distance(write):
        pods = {pod.name: pod for pod in (*snapshot.pods, *([write.pod] if write else []))}
        places = [pod.machine for pod in pods.values() if pod.phase != "terminating"]
        lost = sum(place not in usable for place in places)
        return abs(len(places) - lost - snapshot.desired.replicas), lost, places.count(None)

    writes = [None, self.create(snapshot, f"pod-{snapshot.resource_version}")]
    for pod in snapshot.pods:
        writes.append(self.delete(snapshot, pod))
        if pod.phase == "pending" and (machine := self.schedule(pod, snapshot)):
            writes.append(self.bind(snapshot, pod, machine))
    return min(writes, key=distance)
