"""Wrong answers for lab 15a, each named after its mistake."""

from grading.authoring.answers import answer


@answer(
    "15.1",
    misconception="edge-triggered: assumes that its last write arrived",
    rejected_by="never_gets_stuck",
)
def reconcile(self, snapshot):
    live = {machine.name for machine in snapshot.machines}
    pods = [pod for pod in snapshot.pods if pod.phase != "terminating"]
    for pod in pods:
        if pod.machine is not None and pod.machine not in live:
            return self.delete(snapshot, pod)
    if len(pods) > snapshot.desired.replicas:
        return self.delete(snapshot, pods[-1])
    for pod in pods:
        machine = pod.phase == "pending" and self.schedule(pod, snapshot)
        if machine:
            return self.bind(snapshot, pod, machine)
    if len(pods) < snapshot.desired.replicas:
        if getattr(self, "created_at", None) == snapshot.resource_version:
            return None
        self.created_at = snapshot.resource_version
        name = f"shop-{snapshot.resource_version}"
        return self.create(snapshot, name)
    return None


@answer("15.1", misconception="an unbound pod is treated as complete", rejected_by="converges_after_faults")
def reconcile(self, snapshot):
    live = {machine.name for machine in snapshot.machines}
    pods = [pod for pod in snapshot.pods if pod.phase != "terminating"]
    for pod in pods:
        if pod.machine is not None and pod.machine not in live:
            return self.delete(snapshot, pod)
    if len(pods) > snapshot.desired.replicas:
        return self.delete(snapshot, pods[-1])
    for pod in pods:
        machine = pod.phase == "unbound" and self.schedule(pod, snapshot)
        if machine:
            return self.bind(snapshot, pod, machine)
    if len(pods) < snapshot.desired.replicas:
        name = f"shop-{snapshot.resource_version}"
        return self.create(snapshot, name)
    return None


@answer(
    "15.1",
    misconception="binds only the pods that it remembers creating",
    rejected_by="reaches_replica_count",
)
def reconcile(self, snapshot):
    live = {machine.name for machine in snapshot.machines}
    pods = [pod for pod in snapshot.pods if pod.phase != "terminating"]
    for pod in pods:
        if pod.machine is not None and pod.machine not in live:
            return self.delete(snapshot, pod)
    if len(pods) > snapshot.desired.replicas:
        return self.delete(snapshot, pods[-1])
    for pod in pods:
        machine = (
            pod.phase == "pending" and pod.name in getattr(self, "mine", ()) and self.schedule(pod, snapshot)
        )
        if machine:
            return self.bind(snapshot, pod, machine)
    if len(pods) < snapshot.desired.replicas:
        name = f"shop-{snapshot.resource_version}"
        self.mine = (*getattr(self, "mine", ()), name)
        return self.create(snapshot, name)
    return None


@answer("15.1", misconception="terminating pods count as replicas", rejected_by="reaches_replica_count")
def reconcile(self, snapshot):
    live = {machine.name for machine in snapshot.machines}
    pods = [pod for pod in snapshot.pods if pod.phase != "terminating"]
    for pod in pods:
        if pod.machine is not None and pod.machine not in live:
            return self.delete(snapshot, pod)
    if len(pods) > snapshot.desired.replicas:
        return self.delete(snapshot, pods[-1])
    for pod in pods:
        machine = pod.phase == "pending" and self.schedule(pod, snapshot)
        if machine:
            return self.bind(snapshot, pod, machine)
    if len(snapshot.pods) < snapshot.desired.replicas:
        name = f"shop-{snapshot.resource_version}"
        return self.create(snapshot, name)
    return None


@answer("15.1", misconception="only ready pods count as replicas", rejected_by="reaches_replica_count")
def reconcile(self, snapshot):
    live = {machine.name for machine in snapshot.machines}
    pods = [pod for pod in snapshot.pods if pod.phase != "terminating"]
    for pod in pods:
        if pod.machine is not None and pod.machine not in live:
            return self.delete(snapshot, pod)
    if len(pods) > snapshot.desired.replicas:
        return self.delete(snapshot, pods[-1])
    for pod in pods:
        machine = pod.phase == "pending" and self.schedule(pod, snapshot)
        if machine:
            return self.bind(snapshot, pod, machine)
    if count_ready(pods) < snapshot.desired.replicas:
        name = f"shop-{snapshot.resource_version}"
        return self.create(snapshot, name)
    return None


@answer("15.1", misconception="a pending pod is treated as lost", rejected_by="reaches_replica_count")
def reconcile(self, snapshot):
    live = {machine.name for machine in snapshot.machines}
    pods = [pod for pod in snapshot.pods if pod.phase != "terminating"]
    for pod in pods:
        if pod.machine not in live:
            return self.delete(snapshot, pod)
    if len(pods) > snapshot.desired.replicas:
        return self.delete(snapshot, pods[-1])
    for pod in pods:
        machine = pod.phase == "pending" and self.schedule(pod, snapshot)
        if machine:
            return self.bind(snapshot, pod, machine)
    if len(pods) < snapshot.desired.replicas:
        name = f"shop-{snapshot.resource_version}"
        return self.create(snapshot, name)
    return None


@answer("15.1", misconception="crashed pods are replaced", rejected_by="reaches_replica_count")
def reconcile(self, snapshot):
    pods = [pod for pod in snapshot.pods if pod.phase != "terminating"]
    for pod in pods:
        if pod.phase == "crashed":
            return self.delete(snapshot, pod)
    if len(pods) > snapshot.desired.replicas:
        return self.delete(snapshot, pods[-1])
    for pod in pods:
        machine = pod.phase == "pending" and self.schedule(pod, snapshot)
        if machine:
            return self.bind(snapshot, pod, machine)
    if len(pods) < snapshot.desired.replicas:
        name = f"shop-{snapshot.resource_version}"
        return self.create(snapshot, name)
    return None


@answer("15.1", misconception="never scales down", rejected_by="reaches_replica_count")
def reconcile(self, snapshot):
    live = {machine.name for machine in snapshot.machines}
    pods = [pod for pod in snapshot.pods if pod.phase != "terminating"]
    for pod in pods:
        if pod.machine is not None and pod.machine not in live:
            return self.delete(snapshot, pod)
    if len(pods) > 99:
        return self.delete(snapshot, pods[-1])
    for pod in pods:
        machine = pod.phase == "pending" and self.schedule(pod, snapshot)
        if machine:
            return self.bind(snapshot, pod, machine)
    if len(pods) < snapshot.desired.replicas:
        name = f"shop-{snapshot.resource_version}"
        return self.create(snapshot, name)
    return None


@answer("15.1", misconception="ignores failed machines", rejected_by="survives_any_state")
def reconcile(self, snapshot):
    live = {machine.name for machine in snapshot.machines}
    pods = [pod for pod in snapshot.pods if pod.phase != "terminating"]
    for pod in pods:
        if pod.machine is not None and not live:
            return self.delete(snapshot, pod)
    if len(pods) > snapshot.desired.replicas:
        return self.delete(snapshot, pods[-1])
    for pod in pods:
        machine = pod.phase == "pending" and self.schedule(pod, snapshot)
        if machine:
            return self.bind(snapshot, pod, machine)
    if len(pods) < snapshot.desired.replicas:
        name = f"shop-{snapshot.resource_version}"
        return self.create(snapshot, name)
    return None


@answer("15.1", misconception="an unschedulable pod blocks all other work", rejected_by="survives_any_state")
def reconcile(self, snapshot):
    live = {machine.name for machine in snapshot.machines}
    pods = [pod for pod in snapshot.pods if pod.phase != "terminating"]
    for pod in pods:
        if pod.machine is not None and pod.machine not in live:
            return self.delete(snapshot, pod)
    if len(pods) > snapshot.desired.replicas:
        return self.delete(snapshot, pods[-1])
    for pod in pods:
        machine = pod.phase == "pending" and self.schedule(pod, snapshot)
        if machine is None:
            return None
        if machine:
            return self.bind(snapshot, pod, machine)
    if len(pods) < snapshot.desired.replicas:
        name = f"shop-{snapshot.resource_version}"
        return self.create(snapshot, name)
    return None


@answer("15.1", misconception="bypasses the scheduler", rejected_by="reaches_replica_count")
def reconcile(self, snapshot):
    live = {machine.name for machine in snapshot.machines}
    pods = [pod for pod in snapshot.pods if pod.phase != "terminating"]
    for pod in pods:
        if pod.machine is not None and pod.machine not in live:
            return self.delete(snapshot, pod)
    if len(pods) > snapshot.desired.replicas:
        return self.delete(snapshot, pods[-1])
    for pod in pods:
        machine = pod.phase == "pending" and least_loaded(snapshot.pods, snapshot.machines)
        if machine:
            return self.bind(snapshot, pod, machine)
    if len(pods) < snapshot.desired.replicas:
        name = f"shop-{snapshot.resource_version}"
        return self.create(snapshot, name)
    return None


@answer("15.1", misconception="random names", rejected_by="is_level_triggered")
def reconcile(self, snapshot):
    live = {machine.name for machine in snapshot.machines}
    pods = [pod for pod in snapshot.pods if pod.phase != "terminating"]
    for pod in pods:
        if pod.machine is not None and pod.machine not in live:
            return self.delete(snapshot, pod)
    if len(pods) > snapshot.desired.replicas:
        return self.delete(snapshot, pods[-1])
    for pod in pods:
        machine = pod.phase == "pending" and self.schedule(pod, snapshot)
        if machine:
            return self.bind(snapshot, pod, machine)
    if len(pods) < snapshot.desired.replicas:
        name = f"shop-{self.random.getrandbits(30)}"
        return self.create(snapshot, name)
    return None


@answer("15.1", misconception="names pods by their count", rejected_by="reconciles_random_states")
def reconcile(self, snapshot):
    live = {machine.name for machine in snapshot.machines}
    pods = [pod for pod in snapshot.pods if pod.phase != "terminating"]
    for pod in pods:
        if pod.machine is not None and pod.machine not in live:
            return self.delete(snapshot, pod)
    if len(pods) > snapshot.desired.replicas:
        return self.delete(snapshot, pods[-1])
    for pod in pods:
        machine = pod.phase == "pending" and self.schedule(pod, snapshot)
        if machine:
            return self.bind(snapshot, pod, machine)
    if len(pods) < snapshot.desired.replicas:
        name = f"shop-{len(pods)}"
        return self.create(snapshot, name)
    return None


@answer("15.1", misconception="reuses the name of a terminating pod", rejected_by="is_level_triggered")
def reconcile(self, snapshot):
    live = {machine.name for machine in snapshot.machines}
    pods = [pod for pod in snapshot.pods if pod.phase != "terminating"]
    for pod in pods:
        if pod.machine is not None and pod.machine not in live:
            return self.delete(snapshot, pod)
    if len(pods) > snapshot.desired.replicas:
        return self.delete(snapshot, pods[-1])
    for pod in pods:
        machine = pod.phase == "pending" and self.schedule(pod, snapshot)
        if machine:
            return self.bind(snapshot, pod, machine)
    if len(pods) < snapshot.desired.replicas:
        name = min({f"shop-{n}" for n in range(20)} - {pod.name for pod in pods})
        return self.create(snapshot, name)
    return None


@answer("15.2", misconception="only ready pods use capacity", rejected_by="respects_capacity")
def schedule(self, pod, snapshot):
    zones = {machine.name: machine.zone for machine in snapshot.machines}
    replicas = [
        zones.get(other.machine)
        for other in snapshot.pods
        if other.service == pod.service and other.phase != "terminating"
    ]
    scores = {}
    for machine in snapshot.machines:
        bound = [one for one in snapshot.pods if one.machine == machine.name and one.phase == "ready"]
        cpu = machine.cpu - pod.cpu - sum(one.cpu for one in bound)
        memory = machine.memory - pod.memory - sum(one.memory for one in bound)
        if cpu >= 0 and memory >= 0:
            scores[machine.name] = replicas.count(machine.zone), cpu + memory
    return min(scores, key=scores.get, default=None)


@answer("15.2", misconception="terminating pods use no capacity", rejected_by="schedules_random_clusters")
def schedule(self, pod, snapshot):
    zones = {machine.name: machine.zone for machine in snapshot.machines}
    replicas = [
        zones.get(other.machine)
        for other in snapshot.pods
        if other.service == pod.service and other.phase != "terminating"
    ]
    scores = {}
    for machine in snapshot.machines:
        bound = [one for one in snapshot.pods if one.machine == machine.name and one.phase != "terminating"]
        cpu = machine.cpu - pod.cpu - sum(one.cpu for one in bound)
        memory = machine.memory - pod.memory - sum(one.memory for one in bound)
        if cpu >= 0 and memory >= 0:
            scores[machine.name] = replicas.count(machine.zone), cpu + memory
    return min(scores, key=scores.get, default=None)


@answer("15.2", misconception="ignores memory", rejected_by="respects_capacity")
def schedule(self, pod, snapshot):
    zones = {machine.name: machine.zone for machine in snapshot.machines}
    replicas = [
        zones.get(other.machine)
        for other in snapshot.pods
        if other.service == pod.service and other.phase != "terminating"
    ]
    scores = {}
    for machine in snapshot.machines:
        bound = [one for one in snapshot.pods if one.machine == machine.name]
        cpu = machine.cpu - pod.cpu - sum(one.cpu for one in bound)
        memory = machine.memory - pod.memory - sum(one.memory for one in bound)
        if cpu >= 0:
            scores[machine.name] = replicas.count(machine.zone), cpu + memory
    return min(scores, key=scores.get, default=None)


@answer("15.2", misconception="rejects an exact fit", rejected_by="respects_capacity")
def schedule(self, pod, snapshot):
    zones = {machine.name: machine.zone for machine in snapshot.machines}
    replicas = [
        zones.get(other.machine)
        for other in snapshot.pods
        if other.service == pod.service and other.phase != "terminating"
    ]
    scores = {}
    for machine in snapshot.machines:
        bound = [one for one in snapshot.pods if one.machine == machine.name]
        cpu = machine.cpu - pod.cpu - sum(one.cpu for one in bound)
        memory = machine.memory - pod.memory - sum(one.memory for one in bound)
        if cpu > 0 and memory >= 0:
            scores[machine.name] = replicas.count(machine.zone), cpu + memory
    return min(scores, key=scores.get, default=None)


@answer(
    "15.2", misconception="assumes that every bound pod has a live machine", rejected_by="respects_capacity"
)
def schedule(self, pod, snapshot):
    zones = {machine.name: machine.zone for machine in snapshot.machines}
    replicas = [
        other.machine and zones[other.machine]
        for other in snapshot.pods
        if other.service == pod.service and other.phase != "terminating"
    ]
    scores = {}
    for machine in snapshot.machines:
        bound = [one for one in snapshot.pods if one.machine == machine.name]
        cpu = machine.cpu - pod.cpu - sum(one.cpu for one in bound)
        memory = machine.memory - pod.memory - sum(one.memory for one in bound)
        if cpu >= 0 and memory >= 0:
            scores[machine.name] = replicas.count(machine.zone), cpu + memory
    return min(scores, key=scores.get, default=None)


@answer("15.2", misconception="ignores zones", rejected_by="spreads_over_zones")
def schedule(self, pod, snapshot):
    {machine.name: machine.zone for machine in snapshot.machines}
    scores = {}
    for machine in snapshot.machines:
        bound = [one for one in snapshot.pods if one.machine == machine.name]
        cpu = machine.cpu - pod.cpu - sum(one.cpu for one in bound)
        memory = machine.memory - pod.memory - sum(one.memory for one in bound)
        if cpu >= 0 and memory >= 0:
            scores[machine.name] = cpu + memory
    return min(scores, key=scores.get, default=None)


@answer("15.2", misconception="spreads by image instead of service", rejected_by="spreads_over_zones")
def schedule(self, pod, snapshot):
    zones = {machine.name: machine.zone for machine in snapshot.machines}
    replicas = [
        zones.get(other.machine)
        for other in snapshot.pods
        if other.image == pod.image and other.phase != "terminating"
    ]
    scores = {}
    for machine in snapshot.machines:
        bound = [one for one in snapshot.pods if one.machine == machine.name]
        cpu = machine.cpu - pod.cpu - sum(one.cpu for one in bound)
        memory = machine.memory - pod.memory - sum(one.memory for one in bound)
        if cpu >= 0 and memory >= 0:
            scores[machine.name] = replicas.count(machine.zone), cpu + memory
    return min(scores, key=scores.get, default=None)


@answer("15.2", misconception="only avoids zones that have a replica", rejected_by="spreads_over_zones")
def schedule(self, pod, snapshot):
    zones = {machine.name: machine.zone for machine in snapshot.machines}
    replicas = [
        zones.get(other.machine)
        for other in snapshot.pods
        if other.service == pod.service and other.phase != "terminating"
    ]
    scores = {}
    for machine in snapshot.machines:
        bound = [one for one in snapshot.pods if one.machine == machine.name]
        cpu = machine.cpu - pod.cpu - sum(one.cpu for one in bound)
        memory = machine.memory - pod.memory - sum(one.memory for one in bound)
        if cpu >= 0 and memory >= 0:
            scores[machine.name] = machine.zone in replicas, cpu + memory
    return min(scores, key=scores.get, default=None)


@answer("15.2", misconception="terminating pods count as replicas", rejected_by="spreads_over_zones")
def schedule(self, pod, snapshot):
    zones = {machine.name: machine.zone for machine in snapshot.machines}
    replicas = [zones.get(other.machine) for other in snapshot.pods if other.service == pod.service]
    scores = {}
    for machine in snapshot.machines:
        bound = [one for one in snapshot.pods if one.machine == machine.name]
        cpu = machine.cpu - pod.cpu - sum(one.cpu for one in bound)
        memory = machine.memory - pod.memory - sum(one.memory for one in bound)
        if cpu >= 0 and memory >= 0:
            scores[machine.name] = replicas.count(machine.zone), cpu + memory
    return min(scores, key=scores.get, default=None)


@answer("15.2", misconception="worst fit", rejected_by="avoids_fragmentation")
def schedule(self, pod, snapshot):
    zones = {machine.name: machine.zone for machine in snapshot.machines}
    replicas = [
        zones.get(other.machine)
        for other in snapshot.pods
        if other.service == pod.service and other.phase != "terminating"
    ]
    scores = {}
    for machine in snapshot.machines:
        bound = [one for one in snapshot.pods if one.machine == machine.name]
        cpu = machine.cpu - pod.cpu - sum(one.cpu for one in bound)
        memory = machine.memory - pod.memory - sum(one.memory for one in bound)
        if cpu >= 0 and memory >= 0:
            scores[machine.name] = replicas.count(machine.zone), -cpu - memory
    return min(scores, key=scores.get, default=None)


@answer(
    "15.3", misconception="stops only pods that it sees terminating", rejected_by="converges_in_more_runs"
)
def on_snapshot(self, snapshot):
    if snapshot.resource_version < self.storage.get("version", 0):
        return
    self.storage.save(version=snapshot.resource_version)
    wanted = {pod.uid: pod for pod in snapshot.pods if pod.machine == self.id and pod.phase != "terminating"}
    for uid, pod in self.running.items():
        if any(one.uid == uid and one.phase == "terminating" for one in snapshot.pods):
            self.stop(pod)
    for uid, pod in wanted.items():
        if uid not in self.running and uid not in self.waiting:
            self.start(pod)


@answer("15.3", misconception="compares names instead of UIDs", rejected_by="runs_assigned_pods")
def on_snapshot(self, snapshot):
    if snapshot.resource_version < self.storage.get("version", 0):
        return
    self.storage.save(version=snapshot.resource_version)
    wanted = {pod.uid: pod for pod in snapshot.pods if pod.machine == self.id and pod.phase != "terminating"}
    for pod in self.running.values():
        if pod.name not in [one.name for one in wanted.values()]:
            self.stop(pod)
    for uid, pod in wanted.items():
        if uid not in self.running and uid not in self.waiting:
            self.start(pod)


@answer("15.3", misconception="compares whole records", rejected_by="runs_assigned_pods")
def on_snapshot(self, snapshot):
    if snapshot.resource_version < self.storage.get("version", 0):
        return
    self.storage.save(version=snapshot.resource_version)
    wanted = {pod.uid: pod for pod in snapshot.pods if pod.machine == self.id and pod.phase != "terminating"}
    for pod in self.running.values():
        if pod not in wanted.values():
            self.stop(pod)
    for uid, pod in wanted.items():
        if uid not in self.running and uid not in self.waiting:
            self.start(pod)


@answer("15.3", misconception="starts before it stops", rejected_by="runs_assigned_pods")
def on_snapshot(self, snapshot):
    if snapshot.resource_version < self.storage.get("version", 0):
        return
    self.storage.save(version=snapshot.resource_version)
    wanted = {pod.uid: pod for pod in snapshot.pods if pod.machine == self.id and pod.phase != "terminating"}
    for uid, pod in wanted.items():
        if uid not in self.running and uid not in self.waiting:
            self.start(pod)
    for uid, pod in self.running.items():
        if uid not in wanted:
            self.stop(pod)


@answer("15.3", misconception="keeps the version in memory", rejected_by="ignores_stale_snapshots")
def on_snapshot(self, snapshot):
    if snapshot.resource_version < getattr(self, "version", 0):
        return
    self.version = snapshot.resource_version
    wanted = {pod.uid: pod for pod in snapshot.pods if pod.machine == self.id and pod.phase != "terminating"}
    for uid, pod in self.running.items():
        if uid not in wanted:
            self.stop(pod)
    for uid, pod in wanted.items():
        if uid not in self.running and uid not in self.waiting:
            self.start(pod)


@answer("15.3", misconception="persists the version last", rejected_by="ignores_stale_snapshots")
def on_snapshot(self, snapshot):
    if snapshot.resource_version < self.storage.get("version", 0):
        return
    wanted = {pod.uid: pod for pod in snapshot.pods if pod.machine == self.id and pod.phase != "terminating"}
    for uid, pod in self.running.items():
        if uid not in wanted:
            self.stop(pod)
    for uid, pod in wanted.items():
        if uid not in self.running and uid not in self.waiting:
            self.start(pod)
    self.storage.save(version=snapshot.resource_version)


@answer("15.3", misconception="acts on stale snapshots", rejected_by="kubelet_handles_random_events")
def on_snapshot(self, snapshot):
    if snapshot.resource_version < 0:
        return
    self.storage.save(version=snapshot.resource_version)
    wanted = {pod.uid: pod for pod in snapshot.pods if pod.machine == self.id and pod.phase != "terminating"}
    for uid, pod in self.running.items():
        if uid not in wanted:
            self.stop(pod)
    for uid, pod in wanted.items():
        if uid not in self.running and uid not in self.waiting:
            self.start(pod)


@answer(
    "15.3", misconception="ignores a snapshot with the same version", rejected_by="backs_off_exponentially"
)
def on_snapshot(self, snapshot):
    if snapshot.resource_version <= self.storage.get("version", 0):
        return
    self.storage.save(version=snapshot.resource_version)
    wanted = {pod.uid: pod for pod in snapshot.pods if pod.machine == self.id and pod.phase != "terminating"}
    for uid, pod in self.running.items():
        if uid not in wanted:
            self.stop(pod)
    for uid, pod in wanted.items():
        if uid not in self.running and uid not in self.waiting:
            self.start(pod)


@answer("15.3", misconception="restarts without waiting", rejected_by="backs_off_exponentially")
def on_snapshot(self, snapshot):
    if snapshot.resource_version < self.storage.get("version", 0):
        return
    self.storage.save(version=snapshot.resource_version)
    wanted = {pod.uid: pod for pod in snapshot.pods if pod.machine == self.id and pod.phase != "terminating"}
    for uid, pod in self.running.items():
        if uid not in wanted:
            self.stop(pod)
    for uid, pod in wanted.items():
        if uid not in self.running:
            self.start(pod)


@answer("15.3", misconception="readiness is treated as liveness", rejected_by="distinguishes_probes")
def on_probe(self, pod, probe):
    failures = 0 if probe.ready else self.failures.get(pod.uid, 0) + 1
    self.failures[pod.uid] = failures
    if failures < FAILURE_THRESHOLD:
        self.report(pod, "ready" if probe.ready else "starting")
        return
    delay_ms = min(2 * self.backoff.get(pod.uid, 125), MAX_BACKOFF_MS)
    if self.uptime_ms(pod) >= BACKOFF_RESET_MS:
        delay_ms = 250
    self.failures[pod.uid], self.backoff[pod.uid] = 0, delay_ms
    self.stop(pod)
    self.report(pod, "crashed")
    self.back_off(pod, delay_ms)


@answer("15.3", misconception="counts all failures, not consecutive ones", rejected_by="distinguishes_probes")
def on_probe(self, pod, probe):
    failures = self.failures.get(pod.uid, 0) + (not probe.live)
    self.failures[pod.uid] = failures
    if failures < FAILURE_THRESHOLD:
        self.report(pod, "ready" if probe.ready else "starting")
        return
    delay_ms = min(2 * self.backoff.get(pod.uid, 125), MAX_BACKOFF_MS)
    if self.uptime_ms(pod) >= BACKOFF_RESET_MS:
        delay_ms = 250
    self.failures[pod.uid], self.backoff[pod.uid] = 0, delay_ms
    self.stop(pod)
    self.report(pod, "crashed")
    self.back_off(pod, delay_ms)


@answer("15.3", misconception="the failure count outlives the restart", rejected_by="distinguishes_probes")
def on_probe(self, pod, probe):
    failures = 0 if probe.live else self.failures.get(pod.uid, 0) + 1
    self.failures[pod.uid] = failures
    if failures < FAILURE_THRESHOLD:
        self.report(pod, "ready" if probe.ready else "starting")
        return
    delay_ms = min(2 * self.backoff.get(pod.uid, 125), MAX_BACKOFF_MS)
    if self.uptime_ms(pod) >= BACKOFF_RESET_MS:
        delay_ms = 250
    self.failures[pod.uid], self.backoff[pod.uid] = failures, delay_ms
    self.stop(pod)
    self.report(pod, "crashed")
    self.back_off(pod, delay_ms)


@answer("15.3", misconception="constant backoff", rejected_by="backs_off_exponentially")
def on_probe(self, pod, probe):
    failures = 0 if probe.live else self.failures.get(pod.uid, 0) + 1
    self.failures[pod.uid] = failures
    if failures < FAILURE_THRESHOLD:
        self.report(pod, "ready" if probe.ready else "starting")
        return
    delay_ms = min(2 * 125, MAX_BACKOFF_MS)
    if self.uptime_ms(pod) >= BACKOFF_RESET_MS:
        delay_ms = 250
    self.failures[pod.uid], self.backoff[pod.uid] = 0, delay_ms
    self.stop(pod)
    self.report(pod, "crashed")
    self.back_off(pod, delay_ms)


@answer("15.3", misconception="no cap on the backoff", rejected_by="backs_off_exponentially")
def on_probe(self, pod, probe):
    failures = 0 if probe.live else self.failures.get(pod.uid, 0) + 1
    self.failures[pod.uid] = failures
    if failures < FAILURE_THRESHOLD:
        self.report(pod, "ready" if probe.ready else "starting")
        return
    delay_ms = min(2 * self.backoff.get(pod.uid, 125), 1_000_000)
    if self.uptime_ms(pod) >= BACKOFF_RESET_MS:
        delay_ms = 250
    self.failures[pod.uid], self.backoff[pod.uid] = 0, delay_ms
    self.stop(pod)
    self.report(pod, "crashed")
    self.back_off(pod, delay_ms)


@answer("15.3", misconception="never resets the backoff", rejected_by="backs_off_exponentially")
def on_probe(self, pod, probe):
    failures = 0 if probe.live else self.failures.get(pod.uid, 0) + 1
    self.failures[pod.uid] = failures
    if failures < FAILURE_THRESHOLD:
        self.report(pod, "ready" if probe.ready else "starting")
        return
    delay_ms = min(2 * self.backoff.get(pod.uid, 125), MAX_BACKOFF_MS)
    if self.uptime_ms(pod) >= BACKOFF_RESET_MS:
        pass
    self.failures[pod.uid], self.backoff[pod.uid] = 0, delay_ms
    self.stop(pod)
    self.report(pod, "crashed")
    self.back_off(pod, delay_ms)


@answer("15.3", misconception="keeps the backoff by name", rejected_by="backs_off_exponentially")
def on_probe(self, pod, probe):
    failures = 0 if probe.live else self.failures.get(pod.uid, 0) + 1
    self.failures[pod.uid] = failures
    if failures < FAILURE_THRESHOLD:
        self.report(pod, "ready" if probe.ready else "starting")
        return
    delay_ms = min(2 * self.backoff.get(pod.name, 125), MAX_BACKOFF_MS)
    if self.uptime_ms(pod) >= BACKOFF_RESET_MS:
        delay_ms = 250
    self.failures[pod.uid], self.backoff[pod.name] = 0, delay_ms
    self.stop(pod)
    self.report(pod, "crashed")
    self.back_off(pod, delay_ms)


@answer("15.2", misconception="weights spreading against packing", rejected_by="spreads_over_zones")
def schedule(self, pod, snapshot):
    zones = {machine.name: machine.zone for machine in snapshot.machines}
    options = []
    for machine in snapshot.machines:
        here = [other for other in snapshot.pods if other.machine == machine.name]
        cpu = machine.cpu - sum(other.cpu for other in here) - pod.cpu
        memory = machine.memory - sum(other.memory for other in here) - pod.memory
        peers = sum(
            other.service == pod.service
            and other.phase != "terminating"
            and zones.get(other.machine) == machine.zone
            for other in snapshot.pods
        )
        if cpu >= 0 and memory >= 0:
            options.append((20 * peers + cpu + memory, machine.name))
    return min(options)[-1] if options else None


@answer(
    "15.2", misconception="weighs the replicas in each zone by their CPU", rejected_by="spreads_over_zones"
)
def schedule(self, pod, snapshot):
    zones = {machine.name: machine.zone for machine in snapshot.machines}
    options = []
    for machine in snapshot.machines:
        here = [other for other in snapshot.pods if other.machine == machine.name]
        cpu = machine.cpu - sum(other.cpu for other in here) - pod.cpu
        memory = machine.memory - sum(other.memory for other in here) - pod.memory
        peers = sum(
            other.cpu
            for other in snapshot.pods
            if other.service == pod.service
            and other.phase != "terminating"
            and zones.get(other.machine) == machine.zone
        )
        if cpu >= 0 and memory >= 0:
            options.append((peers, cpu + memory, machine.name))
    return min(options)[-1] if options else None


@answer(
    "15.3",
    misconception="resets the backoff only on a successful probe",
    rejected_by="backs_off_exponentially",
)
def on_probe(self, pod, probe):
    key = pod.uid
    if probe.live and self.uptime_ms(pod) >= BACKOFF_RESET_MS:
        self.backoff.pop(key, None)
    self.failures[key] = 0 if probe.live else self.failures.get(key, 0) + 1
    if self.failures[key] < FAILURE_THRESHOLD:
        self.report(pod, "ready" if probe.ready else "starting")
        return
    delay = min(MAX_BACKOFF_MS, 2 * self.backoff.get(key, 250))
    self.backoff[key] = delay
    self.failures[key] = 0
    self.stop(pod)
    self.report(pod, "crashed")
    self.back_off(pod, delay)


@answer(
    "15.3",
    misconception="resets the backoff only for pods that have been ready",
    rejected_by="backs_off_exponentially",
)
def on_probe(self, pod, probe):
    key = pod.uid
    if probe.ready:
        self.was_ready = key
    self.failures[key] = 0 if probe.live else self.failures.get(key, 0) + 1
    if self.failures[key] < FAILURE_THRESHOLD:
        self.report(pod, "ready" if probe.ready else "starting")
        return
    if getattr(self, "was_ready", None) == key and self.uptime_ms(pod) >= BACKOFF_RESET_MS:
        self.backoff.pop(key, None)
    delay = min(MAX_BACKOFF_MS, 2 * self.backoff.get(key, 250))
    self.backoff[key] = delay
    self.failures[key] = 0
    self.stop(pod)
    self.report(pod, "crashed")
    self.back_off(pod, delay)


@answer(
    "15.3", misconception="saves the version only when it has pods", rejected_by="ignores_stale_snapshots"
)
def on_snapshot(self, snapshot):
    if snapshot.resource_version < self.storage.get("seen", 0):
        return
    wanted = {pod.uid: pod for pod in snapshot.pods if pod.machine == self.id and pod.phase != "terminating"}
    if wanted or self.running:
        self.storage.save(seen=snapshot.resource_version)
    for uid, pod in self.running.items():
        if uid not in wanted:
            self.stop(pod)
    for uid, pod in wanted.items():
        if uid not in self.running and uid not in self.waiting:
            self.start(pod)


@answer("15.2", misconception="matches the service by prefix", rejected_by="spreads_over_zones")
def schedule(self, pod, snapshot):
    zone = {m.name: m.zone for m in snapshot.machines}
    options = []
    for m in snapshot.machines:
        here = [p for p in snapshot.pods if p.machine == m.name]
        cpu = m.cpu - sum(p.cpu for p in here) - pod.cpu
        memory = m.memory - sum(p.memory for p in here) - pod.memory
        count = sum(
            p.image.startswith(pod.service) and p.phase != "terminating" and zone.get(p.machine) == m.zone
            for p in snapshot.pods
        )
        if cpu >= 0 and memory >= 0:
            options.append((count, cpu + memory, m.name))
    return min(options)[2] if options else None


@answer("15.3", variant="stopping one pod clears the backoff of all", rejected_by="backs_off_exponentially")
def on_snapshot(self, snapshot):
    if snapshot.resource_version < self.storage.get("version", 0):
        return
    self.storage.save(version=snapshot.resource_version)
    wanted = {p.uid: p for p in snapshot.pods if p.machine == self.id and p.phase != "terminating"}
    for uid, pod in self.running.items():
        if uid not in wanted:
            self.backoff.clear()
            self.stop(pod)
    for uid, pod in wanted.items():
        if uid not in self.running and uid not in self.waiting:
            self.start(pod)


@answer("15.3", variant="stopping one pod clears the backoff of all", rejected_by="backs_off_exponentially")
def on_probe(self, pod, probe):
    self.failures[pod.uid] = 0 if probe.live else self.failures.get(pod.uid, 0) + 1
    if self.failures[pod.uid] < FAILURE_THRESHOLD:
        self.report(pod, "ready" if probe.ready else "starting")
        return
    if self.uptime_ms(pod) >= BACKOFF_RESET_MS:
        self.backoff.pop(pod.uid, None)
    self.backoff[pod.uid] = min(MAX_BACKOFF_MS, 2 * self.backoff.get(pod.uid, 250))
    self.failures[pod.uid] = 0
    self.stop(pod)
    self.report(pod, "crashed")
    self.back_off(pod, self.backoff[pod.uid])
