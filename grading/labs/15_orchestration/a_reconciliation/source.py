# %% part=reconciliation

# %% [markdown]
# # Lab 15a: Reconciliation, scheduling and the kubelet
# > The shop must always run three replicas. On Monday it has two, and on Wednesday it has four.
#
# | | |
# |---|---|
# | Time | about {estimate} |
# | You need | lab 01: crashes and retries |
# | You will be able to | write a level-triggered controller that tolerates crashes and stale reads; place pods by capacity and failure domain; supervise processes with probes and exponential backoff |
# | Read first | Kubernetes documentation, "Controllers" |

# %% setup
from labkit import check, exercise, hint, predict, replay, reveal, show_source
from labkit import simulate, solution, spacetime
from labkit import hand_in
from given import *
from given_a_kubelet import *
from given_a_stand_ins import *

# %% [markdown]
# ## 1. A deployment script
# An online ticket shop must always run three **replicas**, identical copies of its server.
# Its first deployment script counts the replicas that are ready, and then issues a list of commands to start the missing ones.
# The script has a bad week, in which a simulated day lasts `demos.DAY_MS` (2 s):
#
# - On Monday, a machine fails. The script has long since finished.
# - On Tuesday, someone reruns the script, and it crashes between two commands.
# - On Wednesday, it is rerun again, and reads its status list from a cache that is days out of date.

# %% run
import demos
import plots

run = demos.shop(DeploymentScript, demos.three_incidents,
                 api="PermissiveApiServer", until_ms=4.5 * demos.DAY_MS)
plots.week(run, "Replicas under the deployment script")

# %% [markdown]
# Nobody replaces Monday's lost replica, and Tuesday's replacement never starts.
# After Wednesday's **stale read**, the script launches three more, one of them on the failed machine.
#
# The script is **edge-triggered**: it acts when an event occurs, so it never recovers from a missed event or a lost command.
# Cluster orchestrators such as Borg and Kubernetes are **level-triggered**: they act on the current state, however it came about.
#
# You give them a **declarative configuration**, which states the **desired state** ("three replicas of version 1") and not the steps to reach it.
# The **API server** stores it next to the **observed state**, the latest reports on what is running.
# A **controller** runs a **reconciliation loop**: it reads both, makes one change that brings them closer, and starts again.

# %% claim
assert demos.DAY_MS == 2_000
def ready_on(day):
    return count_ready([s for t, s in demos.states(run) if t < day * demos.DAY_MS][-1].pods)
assert [ready_on(day) for day in (1, 2, 3, 4)] == [3, 2, 2, 4]

# %% [markdown]
# ## 2. The reconciliation loop
# Each replica runs in a **pod**, the unit that the orchestrator places on a machine.
# (Kubernetes calls a machine a *node*, but in this course every process is a `Node`.)
# A pod runs a *container*: an isolated process, started from an *image* that packages one version of the application.
# An agent on each machine, the **kubelet**, runs that machine's pods and reports on them.
# Controllers and kubelets never talk to each other, only to the API server.

# %% run
show_source(Deployment, Pod, Machine, Snapshot, Write)

# %% [markdown]
# A pod goes through these phases, which are simplified from those of Kubernetes:
#
# | phase | meaning |
# |---|---|
# | `"pending"` | The record exists, but `machine` is None. |
# | `"starting"` | The pod is *bound* to a machine, but cannot serve requests at the moment. |
# | `"ready"` | It can serve requests. |
# | `"crashed"` | It has stopped. Its kubelet will restart it, unless the whole machine has failed. |
# | `"terminating"` | It has been deleted. The record disappears when the kubelet has stopped the pod, or at once if it has no live machine. |
#
# Starting a pod therefore takes two writes: one creates the record, and the other binds it.
# In the diagram, the kubelet of machine m1 then finds the pod in its next snapshot, starts it, and reports it ready.

# %% run
from diagram_notes import POD_LABELS, pod_notes

spacetime(demos.first_pod(), title="Creating, binding and starting one pod",
          notes=pod_notes, labels=POD_LABELS)

# %% claim
assert "pod created" in output
assert "bound to m1" in output
assert "starts the pod" in output

# %% [markdown]
# Every change increments the API server's **resource version**.
# A write carries the version of the snapshot that it was based on, and the API server rejects it if anything has changed since.
# This is **optimistic concurrency control**.
# It makes writes idempotent, because a duplicate carries an old version, and it rejects every write that is based on a stale read.
# The second guarantee holds only because our version covers the whole store, unlike Kubernetes' check (see "In production").
#
# The loop is given, along with the three kinds of write.

# %% run
show_source(Controller.on_message, Controller.create, Controller.bind,
            Controller.delete)

# %% [markdown]
# ### Exercise 15.1: reconcile

# %% exercise=15.1
@exercise("15.1", into=Controller)              # about 14 lines
def reconcile(self, snapshot: Snapshot) -> Write | None:
    """Return one write that moves the cluster towards the desired state.

    In the desired state, there are exactly `snapshot.desired.replicas`
    replicas, each on a live machine, and every other pod is terminating. A
    *replica* is a pod, of any name or image, that has not been deleted and
    is ready or can still become ready. A bound pod never moves, and a machine
    that is not in `snapshot.machines` counts as failed for good.

    - Safety: every write removes a difference from the desired state. It never
      overwrites another pod's record or touches a terminating pod.
    - Progress: the result is None only if no such write is possible.
    - The same snapshot always gives the same write, even after a crash.

    Build the write with `self.create(snapshot, name)`,
    `self.bind(snapshot, pod, machine)` or `self.delete(snapshot, pod)`.
    `self.schedule(pod, snapshot)` decides where a pod goes. It returns a
    machine's name, or None if that replica has to wait for room.
    """
    # STUB: compare the pods with the desired state
    # BEGIN SOLUTION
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
        name = f"shop-{snapshot.resource_version}"
        return self.create(snapshot, name)
    return None
    # END SOLUTION

# %% check=15.1
check("15.1")

# %% hints=15.1
# - In which ways can a snapshot differ from the desired state? Go through the table of phases: which pods will serve requests without being replaced?
# - You will be called again, so fix just the first difference that you can. Pending pods and crashed pods on live machines are replicas; terminating pods and pods on failed machines are not. A new name must come from the snapshot alone.
# - Leave out the terminating pods. Delete a pod that is bound to a failed machine; otherwise, delete a surplus replica; otherwise, bind any pending pod for which the scheduler has a machine; otherwise, create a missing replica. A name that includes the snapshot's resource version is always unused.

# %% [markdown]
# The next cell crashes your controller between the two writes, and also wipes its disk.
# It then runs the same bad week as before.

# %% run
def crash_between_writes(run):
    run.run(1).run_until(lambda: run.observe(API)["pods"], 1_000)
    run.crash("controller", disk="wiped")
    run.at(run.now_ms + 500, run.restart, "controller")

ready = count_ready(demos.shop(Controller, crash_between_writes)
                    .observe(API)["pods"])
print(f"After a restart with an empty disk, {ready} pods are ready.")
run = demos.shop(Controller, demos.three_incidents,
                 until_ms=4.5 * demos.DAY_MS)
plots.week(run, "Replicas under your controller")

# %% [markdown]
# The controller needs no recovery code, because the unbound pod is in the next snapshot that it reads.
# On Monday, it replaces the lost pod as soon as the API server has detected the failure.
# On Wednesday, it does act on the stale snapshot, but the API server rejects the write.

# %% claim solved
assert ready == 3
assert count_ready(run.observe(API)["pods"]) == 3
assert max(t for t, _ in demos.states(run)) < 2 * demos.DAY_MS
assert any(isinstance(e.data, Write) and e.time_us > 3_000 * demos.DAY_MS for e in run.trace.of_kind("send"))

# %% predict
predict("15.1", "Each of three machines has one pod. m3 fails, and comes back "
                "after its pod has been replaced. What does m3 end up with?",
        key="returning_machine",
        options={"old": "its old pod", "new": "a new pod", "none": "no pod"})

# %% run
def m3_returns(run):
    run.at(1_000, run.crash, "m3").at(3_000, run.restart, "m3")

run = demos.shop(Controller, m3_returns, until_ms=5_000)
old = {pod.uid for time_ms, state in demos.states(run) if time_ms < 1_000
       for pod in state.pods}
pods = run.observe(API)["pods"]
on_m3 = {pod.uid for pod in pods if pod.machine == "m3"}
reveal("returning_machine",
       "old" if on_m3 & old else "new" if on_m3 else "none",
       f"The pods are on {[pod.machine for pod in pods]}.")

# %% [markdown]
# The desired state says nothing about balance, so the controller sees no difference to remove.
# A pod is placed once, which is why that decision deserves care.

# %% claim solved
assert count_ready(pods) == len(run.observe(API)["machines"]) == 3
assert not on_m3

# %% [markdown]
# ## 3. Scheduling
# So far, each pod has gone to the machine with the fewest pods.
# A real **scheduler** works in two steps: it *filters* out the machines that cannot run the pod, and then *scores* the rest.
#
# Scoring has two goals that pull in opposite directions.
# **Bin packing** puts pods close together, so that whole machines stay free for large pods.
# Spreading puts the replicas of a service in different **failure domains**, groups of machines that can fail together.
# Our failure domains are zones, each with its own power and network.
#
# ### Exercise 15.2: schedule a pod
# You get the requirements, and the scoring function is up to you.

# %% exercise=15.2
@exercise("15.2", into=SchedulingController)    # about 12 lines
def schedule(self, pod: Pod, snapshot: Snapshot) -> str | None:
    """Return the name of a machine for `pod`, or None if none has room.

    - Never exceed a machine's `cpu` or `memory`. Every pod that is bound to a
      machine uses its share, in any phase, including "terminating".
    - Among the machines with room, choose one whose zone has the fewest
      replicas of `pod.service`, whatever the sizes of the machines.
      Terminating pods are not replicas, and a pod that has no machine in
      `snapshot.machines` is in no zone.
    - Leave room for large pods. The check starts with six empty machines in
      one zone. It schedules seven small pods, and then four that each need
      almost a whole machine. Over several such workloads, you must place at
      least 90% of the pods.

    `snapshot.pods` has the pods of all services, including `pod` itself.
    """
    # STUB: filter, then score
    # BEGIN SOLUTION
    zones = {machine.name: machine.zone for machine in snapshot.machines}
    replicas = [zones.get(other.machine) for other in snapshot.pods
                if other.service == pod.service
                and other.phase != "terminating"]
    scores = {}
    for machine in snapshot.machines:
        bound = [one for one in snapshot.pods if one.machine == machine.name]
        cpu = machine.cpu - pod.cpu - sum(one.cpu for one in bound)
        memory = machine.memory - pod.memory - sum(one.memory for one in bound)
        if cpu >= 0 and memory >= 0:
            scores[machine.name] = replicas.count(machine.zone), cpu + memory
    return min(scores, key=scores.get, default=None)
    # END SOLUTION

# %% check=15.2
check("15.2")

# %% hints=15.2
# - For each machine, work out how much CPU and memory would be left if it took the pod. Should a small pod go to an empty machine or to a nearly full one?
# - Drop the machines where either amount would be negative. Score the others with a tuple: first the number of the service's replicas in the machine's zone, then the capacity left. Taking the smallest remainder is called *best fit*.
# - Build `zones = {m.name: m.zone for m in snapshot.machines}`, and look up a pod's zone with `zones.get(other.machine)`. Fill a dict `scores`, and return `min(scores, key=scores.get, default=None)`.

# %% [markdown]
# The next cell places three services with three replicas each, once by packing alone and once with your scheduler.
# It then counts the replicas that would survive the failure of m1.

# %% run
placements = demos.placements()
for name, pods in placements.items():
    left = {pod.service: 0 for pod in pods}
    for pod in pods:
        left[pod.service] += pod.machine != "m1"
    print(f"{name}, after m1 fails: {left}")
plots.placement(placements)

# %% [markdown]
# With packing alone, one machine failure takes the whole shop down.
# With your scheduler, every service has a replica in each zone, so it survives the loss of any machine, and even of a whole zone.

# %% claim solved
assert {pod.machine for pod in placements["packing only"] if pod.service == "shop"} == {"m1"}
assert len({(pod.service, int(pod.machine[1]) % 2) for pod in placements["your scheduler"]}) == 6

# %% [markdown]
# ## 4. The kubelet
# The kubelet is a reconciliation loop too.
# Its desired state is the set of pods bound to its machine, and its observed state is the set of containers running there.
# Containers keep running when the kubelet crashes.
#
# No resource version protects the kubelet, because starting a container is not a write to the API server.
# It must recognize stale snapshots itself.
# It also cannot count on seeing every change: between two snapshots, a pod may be deleted, and another one created under the same name.
# Only the `uid` tells them apart.
#
# The kubelet checks each container in two ways.
# The **readiness probe** asks whether it can serve requests now, and the **liveness probe** asks whether it needs a restart.
# A pod that keeps failing is restarted with **exponential backoff**: each delay is twice as long as the one before.
#
# | constant | value | meaning |
# |---|---|---|
# | `PROBE_MS` | 100 ms | the interval between probes |
# | `FAILURE_THRESHOLD` | 3 | failed liveness probes in a row that cause a restart |
# | `MAX_BACKOFF_MS` | 8 s | the longest delay |
# | `BACKOFF_RESET_MS` | 20 s | the uptime after which earlier failures are forgotten |

# %% claim
assert (PROBE_MS, FAILURE_THRESHOLD, MAX_BACKOFF_MS, BACKOFF_RESET_MS) == (100, 3, 8_000, 20_000)

# %% run
show_source(Probe, Kubelet.on_message)

# %% [markdown]
# ### Exercise 15.3: run and supervise pods

# %% exercise=15.3
@exercise("15.3", into=Kubelet)                 # about 11 lines
def on_snapshot(self, snapshot: Snapshot) -> None:
    """Run the pods that are bound to this machine, `self.id`, and no others.

    - Ignore a snapshot with a lower resource version than one that you have
      seen, even after a crash in the middle of this method. Do act on one with
      the same version.
    - Stop every running pod that is terminating or is no longer bound here.
    - After that, start every other pod that is bound here, unless it is
      already running or its UID is in the set `self.waiting`.

    `self.running` maps UIDs to running pods, and survives a crash. Change it
    with `self.start(pod)` and `self.stop(pod)`. To persist a value, use
    `self.storage.save(name=value)` and `self.storage.get(name, default)`.
    """
    # STUB: compare the pods bound here with self.running
    # BEGIN SOLUTION
    if snapshot.resource_version < self.storage.get("version", 0):
        return
    self.storage.save(version=snapshot.resource_version)
    wanted = {pod.uid: pod for pod in snapshot.pods
              if pod.machine == self.id and pod.phase != "terminating"}
    for uid, pod in self.running.items():
        if uid not in wanted:
            self.stop(pod)
    for uid, pod in wanted.items():
        if uid not in self.running and uid not in self.waiting:
            self.start(pod)
    # END SOLUTION

@exercise("15.3", into=Kubelet)                 # about 12 lines
def on_probe(self, pod: Pod, probe: Probe) -> None:
    """Act on the probe results of a running pod.

    - When the liveness probe fails FAILURE_THRESHOLD times in a row, stop the
      pod, report it as "crashed", and call `self.back_off(pod, delay_ms)`.
      `on_snapshot` restarts it after the delay, and it then has no failures.
    - After any other probe, report "ready" if `probe.ready`, else "starting".
    - A pod's first delay is between 100 and 1,000 ms. Each further delay is at
      least twice the previous one, but capped at MAX_BACKOFF_MS.
    - If the pod has run for at least BACKOFF_RESET_MS since its last start, go
      back to the first delay.

    Use `self.report(pod, phase)`, and `self.uptime_ms(pod)` while the pod is
    running. The dicts `self.failures` and `self.backoff` are yours; they start
    out empty and need not survive a crash.
    """
    # STUB: readiness is reported, and liveness is acted on
    # BEGIN SOLUTION
    failures = 0 if probe.live else self.failures.get(pod.uid, 0) + 1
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
    # END SOLUTION

# %% check=15.3
check("15.3")

# %% hints=15.3
# - Do not wait to see a pod as "terminating": its record may already be gone. Start from what is running, and ask whether it should be.
# - Save the resource version before you start or stop anything. Key everything by `pod.uid`, because names are reused and the phase of a record changes.
# - Build `wanted = {pod.uid: pod for pod in snapshot.pods if ...}`, stop what is running but not wanted, and start the rest. In `on_probe`, the next delay is `min(2 * previous, MAX_BACKOFF_MS)`; remember to set the failure count back to 0.

# %% [markdown]
# We try your kubelet on two applications for 25 seconds: one that never responds, and one that takes 20 seconds to get ready.

# %% run
for image in ("shop:broken", "shop:slow"):
    work = {"operator": [("apply", None, Deployment("shop", image, 1))]}
    nodes = {API: "ApiServer", "controller": "Controller", "m1": "Kubelet"}
    run = simulate(Controller, nodes, client=Operator, workload=work,
                   until_ms=25_000, delay_ms=(2, 2))
    phases = [pod.phase for pod in run.observe(API)["pods"]]
    print(f"{image}: started at {demos.start_times(run)} s, now {phases}")

# %% [markdown]
# The broken pod is restarted less and less often, a state that Kubernetes shows as `CrashLoopBackOff`.
# The slow pod is started once and left alone until it is ready.
# If failed readiness probes killed it, it would never come up.

# %% claim solved
assert len(demos.start_times(run)) == 1
assert phases == ["ready"]
from ast import literal_eval
from itertools import pairwise
times = literal_eval(output.split("started at ")[1].split(" s,")[0])
gaps = [b - a for a, b in pairwise(times)]
assert len(gaps) >= 5
assert gaps == sorted(gaps)

# %% [markdown]
# ## 5. Convergence
# A controller should reach the desired state from any state, once faults stop.
# The next check model-checks a slightly weaker property on a small cluster: whatever messages are lost or duplicated, and wherever one crash occurs, the desired state remains *reachable*.
#
# It then simulates the three situations that the testing tool Sieve uses to find bugs in real controllers (Sun et al. 2022):
#
# - **Intermediate state:** the controller crashes between two writes.
# - **Stale state:** it reads from a cache, and sees an older state than before.
# - **Unobserved state:** several changes are coalesced, so that a kubelet never sees a pod terminating.

# %% check=15.C
check("15.C")

# %% [markdown]
# ## 6. Break it
# `PermissiveApiServer` ignores resource versions.
# In the next run nothing fails, but the controller also reads from a cache that lags by half a second.

# %% predict
predict("15.C", "Three pods take six writes. How many will a correct "
                "controller make in 3 s if versions are not checked?",
        key="unchecked_write_count",
        options={"few": "at most 12", "dozens": "13 to 100",
                 "hundreds": "more than 100"})

# %% run
accepted = {}
for api in ("ApiServer", "PermissiveApiServer"):
    run = demos.shop(Controller, api=api)
    accepted[api] = demos.accepted_writes(run)
    print(f"{api}: {accepted[api]} writes accepted")
count = accepted["PermissiveApiServer"]
reveal("unchecked_write_count",
       "few" if count <= 12 else "dozens" if count <= 100 else "hundreds")

# %% [markdown]
# The controller acts on old snapshots as if they were current, so it keeps redoing and undoing its own work.
# Level-triggered logic repairs mistakes afterwards, but only the version check prevents them.

# %% claim solved
assert accepted["ApiServer"] == 6
assert accepted["PermissiveApiServer"] > 12

# %% [markdown]
# ## 7. Summary
# An orchestrator is a set of small control loops around one store.
# Each loop compares a desired state with an observed state and takes one step, so crash recovery is the same code as normal operation.
# A version check keeps a loop from acting on stale data, but only if the version covers everything that the loop has read.
#
# ### Questions
# 1. A machine is partitioned from the API server but keeps serving users. How many replicas run once the controller has reacted?
# 2. Why must the kubelet persist a resource version, when the controller persists nothing?
# 3. A controller alternately creates and deletes the third pod, forever. Does the model check of section 5 notice?
# 4. A liveness probe tests whether the pod can reach its database. What happens during a database outage?
#
# <details><summary>Answers</summary>
#
# 1. Four, if the machine had one. The API server cannot tell a partition from a crash, so the pod is replaced while it still runs. The replica count is a goal, not an invariant. An application that must not run twice needs fencing (lab 04).
# 2. The API server validates the controller's writes. Nothing validates the kubelet's actions on its own machine.
# 3. Not necessarily. It asks whether the goal can still be reached, not whether it will be. That is why the checks of 15.1 also require every write to make progress.
# 4. Every replica fails its probe and is restarted, which does not help the database. Afterwards, recovery is delayed by the backoff. A dependency belongs in the readiness probe, if anywhere.
#
# </details>

# %% [markdown]
# ### In production
# - Sieve found 46 bugs in ten Kubernetes controllers, with consequences that included data loss and resource leaks (Sun et al. 2022).
# - The real kubelet waits 10 s, 20 s, 40 s and so on between restarts, up to five minutes. It resets the delay after ten minutes without problems (Kubernetes documentation, "Pod Lifecycle").
# - Kubernetes compares resource versions per object, not for the whole store, so unrelated writes do not conflict. The price is that creating a pod is not checked against the list of pods that the controller read, so a stale cache can cause surplus pods (Kubernetes issue 129795; KubeRay issue 715). Since Kubernetes 1.36, the ReplicaSet, StatefulSet, DaemonSet and Job controllers guard against stale caches by default (KEP-5647).
# - By default, Kubernetes prefers the emptiest machine (the scoring strategy `LeastAllocated`), which exercise 15.2 rejects. Bin packing is the option `MostAllocated` (Kubernetes documentation, "Resource Bin Packing").
# - Kubernetes' scheduler is a separate control loop, and its components watch a stream of changes instead of polling.
#
# ### Going further
# - 15 min: when there are too many replicas, delete one that is not ready in preference to one that is.
# - An evening: add pod priorities, and let the scheduler preempt pods of lower priority, as Borg does.
#
# ### Reading
# - Verma et al., *Large-scale cluster management at Google with Borg* (2015), sections 2 and 3.
# - Sun et al., *Automatic Reliability Testing for Cluster Management Controllers* (2022).
# - Sun et al., *Anvil: Verifying Liveness of Cluster Management Controllers* (2024), for the property of eventually stable reconciliation.
