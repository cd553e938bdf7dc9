# %% part=rolling_updates

# %% [markdown]
# # Lab 15b: Rolling updates and leader election
# > Version 2 is ready, and tickets go on sale in a minute. Can we deploy it without closing the shop?
#
# | | |
# |---|---|
# | Time | about {estimate} |
# | You need | the ideas of part a, but not its answers; fencing (lab 04) and leases (lab 10) help |
# | You will be able to | replace a service's pods without downtime; elect one of several controllers with a lease; say what a lease, a fencing token and a version check each guarantee |
# | Read first | Kubernetes documentation, "Deployments" |

# %% setup
from labkit import check, exercise, hint, predict, replay, reveal, show_source
from labkit import solution, start_cluster
from labkit import hand_in
from given import *
from given_a_kubelet import *
from given_b_rolling_updates import *

# %% [markdown]
# ## 1. An update with downtime
# The shop runs three replicas of `shop:v1`, and the operator changes the desired image to `shop:v2`.
# In this lab, a pod's image never changes, so the controller must replace the pods.
# The simplest strategy deletes all the old ones and then creates new ones.

# %% run
import demos
import plots

v2 = Deployment("shop", "shop:v2", replicas=3)
run = demos.roll_out(RecreateController, v2, api="BindingApiServer")
plots.rollout(run, "Deleting all old pods first", show_limits=False)

# %% [markdown]
# No pod is ready while the new ones start.
# If version 2 had a bug that kept it from starting, the shop would stay closed.
#
# ## 2. Rolling updates
# A **rolling update** replaces the pods a few at a time, within two limits that the deployment sets:
#
# - `max_unavailable` is how many replicas may be missing, so at least `min_available` pods must stay *ready*.
# - `max_surge` is how many extra pods there is room for, so at most `max_pods` may *exist*.
#
# To keep the exercise short, this notebook's API server binds new pods itself and removes the pods of failed machines.
# Your controller only creates and deletes.

# %% claim
assert min(count_ready(state.pods) for _, state in demos.states(run)) == 0
assert demos.updated(run.observe(API)["pods"]) == 3

# %% run
show_source(Deployment, Pod, Snapshot)

# %% [markdown]
# ### Exercise 15.4: roll out a new version
# You get the requirements, and the order of the steps is up to you.

# %% exercise=15.4
@exercise("15.4", into=RolloutController)       # about 13 lines
def reconcile(self, snapshot: Snapshot) -> Write | None:
    """Return the next write of a rolling update, or None.

    With `desired = snapshot.desired`, a pod is *new* if it has `desired.image`
    and *old* if it has any other image. A terminating pod is neither, and you
    must not write to it. The goal is `desired.replicas` new pods and no old.

    - Create a pod only if new pods are missing, and only if no more than
      `desired.max_pods` pods will exist, in any phase including "terminating".
      Use a name that no pod in the snapshot has. (A name that includes the
      snapshot's resource version is always unused.)
    - Delete only old pods, and new pods in excess of `desired.replicas`.
    - Delete a ready pod only if at least `desired.min_available` pods, old or
      new, will remain ready. This limit does not protect pods that are not
      ready.
    - You may wait while a pod is terminating or a new pod is not ready.
      Otherwise, return None only if these rules permit no write.
    - The same snapshot must always give the same write.

    Use `self.create(snapshot, name)`, `self.delete(snapshot, pod)` and
    `count_ready(pods)`.
    """
    # STUB: is there room to create a pod, or one that can be spared?
    # BEGIN SOLUTION
    desired = snapshot.desired
    pods = [pod for pod in snapshot.pods if pod.phase != "terminating"]
    new = [pod for pod in pods if pod.image == desired.image]
    if len(new) < desired.replicas and len(snapshot.pods) < desired.max_pods:
        name = f"shop-{snapshot.resource_version}"
        return self.create(snapshot, name)
    can_spare = count_ready(snapshot.pods) > desired.min_available
    for pod in pods:
        is_unwanted = pod not in new or len(new) > desired.replicas
        if is_unwanted and (can_spare or pod.phase != "ready"):
            return self.delete(snapshot, pod)
    return None
    # END SOLUTION

# %% check=15.4
check("15.4")

# %% hints=15.4
# - Do not track how far the rollout has come. Ask two questions of each snapshot: may I create a pod, and is there one that I may delete?
# - The two limits count different things: `len(snapshot.pods)` for `max_pods`, and `count_ready(snapshot.pods)` for `min_available`. Deleting a pod that is not ready cannot lower the second number.
# - Create if `len(new) < desired.replicas and len(snapshot.pods) < desired.max_pods`. Otherwise look for an unwanted pod with `pod.phase != "ready" or count_ready(snapshot.pods) > desired.min_available`.

# %% [markdown]
# In the next run, the operator first deploys a version that never becomes ready, and replaces it with version 2 two seconds later.
# During that second rollout, a machine fails.
# The limits are the defaults, `max_surge=1` and `max_unavailable=0`.

# %% run
broken = Deployment("shop", "shop:broken", replicas=3)
run = demos.roll_out(RolloutController, broken, v2, until_ms=7_000,
                     script=lambda run: run.at(2_700, run.crash, "m1"))
left = min((count_ready(state.pods) for _, state in demos.states(run)
            if state.desired == broken), default=0)
print(f"{left} pods stay ready while the broken version is deployed.")
plots.rollout(run, "A broken version, and then version 2",
              [(0.5, 2.5, "broken version"),
               (2.7, 3.3, "m1's failure is undetected")])

# %% [markdown]
# The broken rollout stalls with one extra pod, and users notice nothing.
# To roll back or forward, the operator just changes the desired state again: the broken pod is then an old pod that is not ready.
#
# When the API server detects the failure of m1, the ready count drops below `min_available`.
# The limit constrains the controller's own deletions, and cannot prevent failures.
# A service that needs three replicas at all times must run more than three.

# %% claim solved
assert left == 3
assert run.violation is None
assert demos.updated(run.observe(API)["pods"]) == 3
assert min(t for t, state in demos.states(run) if count_ready(state.pods) < 3) > 3_200

# %% [markdown]
# ### Speed versus capacity
# How long does it take to update six replicas, for each combination of the two limits?
# (They cannot both be 0, because then no step is possible.)

# %% predict
predict("15.4", "One limit is 2 and the other is 0. Which rollout is faster?",
        key="faster_limit",
        options={"surge": "max_surge=2", "unavailable": "max_unavailable=2",
                 "same": "they are within 25% of each other"})

# %% chart
from math import inf

from labkit.figures import sweep

took = {}
for surge in range(4):
    for unavailable in range(0 if surge else 1, 4):
        old, new = (Deployment("shop", image, 6, surge, unavailable)
                    for image in ("shop:v1", "shop:v2"))
        run = demos.roll_out(RolloutController, old, new, until_ms=8_000)
        took[surge, unavailable] = demos.rollout_seconds(run, new) or inf
rows = [{"max_surge": surge, "max_unavailable": unavailable, "duration (s)": s}
        for (surge, unavailable), s in took.items() if s < inf]
if unfinished := len(took) - len(rows):
    print(f"{unfinished} rollouts did not finish, and are not drawn.")
faster = ("surge" if took[0, 2] > 1.25 * took[2, 0] else
          "unavailable" if took[2, 0] > 1.25 * took[0, 2] else "same")
display(reveal("faster_limit", faster,
               f"They take {took[2, 0]} s and {took[0, 2]} s."))
sweep(rows, "max_surge", "duration (s)", by="max_unavailable",
      title="Duration of a rolling update of six replicas")

# %% [markdown]
# The sum of the two limits is the number of pods that can be starting at once, so either one speeds up the rollout.
# `max_surge` costs spare machines, and `max_unavailable` costs serving capacity.
# (If your controller waits for each new pod before it creates the next, your lines are flat.)

# %% claim solved
assert faster == "same"
assert min(took.values()) > 0
assert not unfinished
assert took[1, 0] > 2 * took[3, 0]
assert took[0, 1] > 2 * took[0, 3]

# %% [markdown]
# ## 3. Fencing
# While the controller is down, nothing gets repaired, so we run two.
# **Leader election** decides which one acts.
# The API server grants a **lease** to one controller at a time, and revokes it if it is not renewed within `LEASE_MS` (1 s).
# It persists the holder but not the renewals, and after a restart it gives the holder a full lease period.
#
# A leader can be paused, or its write delayed, until after its lease has expired.
# Each new lease therefore starts a new *term*, and every write carries its sender's term as a **fencing token**.

# %% run
show_source(Write, AcquireLease, LeaseGranted, LeaseApiServer.on_acquire)

# %% claim
assert (LEASE_MS, MAX_DRIFT) == (1_000, 0.1)

# %% [markdown]
# ### Exercise 15.5: reject stale writes

# %% exercise=15.5
@exercise("15.5", into=LeaseApiServer)          # about 3 lines
def accepts(self, source: str, write: Write) -> bool:
    """Return whether to apply `write`, which was sent by `source`.

    - Accept it only if it is based on exactly the current state,
      `self.resource_version`.
    - Accept it only from the holder of the lease, `self.leader` (None while
      the lease is free), and only with exactly the current `self.term`.
    - Accept every write that meets these conditions.
    """
    # STUB: version, sender and term
    # BEGIN SOLUTION
    return (write.resource_version == self.resource_version
            and source == self.leader
            and write.term == self.term)
    # END SOLUTION

# %% check=15.5
check("15.5")

# %% hints=15.5
# - A write can be out of date in two ways: the state has changed, or its sender's lease has ended.
# - A controller can lose the lease and get it back in a later term, so the sender alone is not enough. An expired lease keeps its term until someone acquires it, so the term alone is not enough either.
# - Combine three comparisons with `and`: `write.resource_version`, `source` and `write.term`, each with `==`.

# %% [markdown]
# ## 4. Leases
# The API server times the lease on its own clock, from the moment that a request arrives.
# The holder must stop acting before that time is up, but it can consult only its own clock.
# Clocks may show different times, and each may run fast or slow by up to `MAX_DRIFT`, here 10%.
# We also assume that no clock jumps: setting the holder's clock back would make an expired lease look valid again.
# `self.now_ms` is a wall clock, which NTP or an operator can set, so real code must time its leases with a monotonic clock.
# Messages can be delayed by any amount.
#
# ### Exercise 15.6: hold a lease

# %% exercise=15.6
@exercise("15.6", into=ElectedController)       # 2 lines
def on_lease_timer(self) -> None:
    """Acquire or renew the lease. Called when the timer "lease" fires.

    - Send one `AcquireLease` with the local time, `self.now_ms`, to `API`,
      whether or not this controller is the leader.
    - Set the timer again, so that it fires 4 to 20 times per LEASE_MS.
    """
    # STUB: self.send(API, ...) and self.set_timer("lease", ...)
    # BEGIN SOLUTION
    self.send(API, AcquireLease(self.now_ms))
    self.set_timer("lease", LEASE_MS / 5)
    # END SOLUTION

@exercise("15.6", into=ElectedController)       # about 3 lines
def on_lease_granted(self, grant: LeaseGranted) -> None:
    """Record a grant, so that `is_leader` can decide.

    - Set `self.term`, which your writes carry, to the grant's term.
    - Grants may arrive late, twice or out of order. An older grant must not
      lower the term or shorten the lease.

    You may use `self.lease_until_ms`, which starts at minus infinity.
    """
    # STUB: until when, on this clock, is the lease certain to last?
    # BEGIN SOLUTION
    safe_ms = LEASE_MS * (1 - MAX_DRIFT) / (1 + MAX_DRIFT)
    self.lease_until_ms = max(self.lease_until_ms, grant.sent_ms + safe_ms)
    self.term = max(self.term, grant.term)
    # END SOLUTION

@exercise("15.6", into=ElectedController)       # 1 line
def is_leader(self) -> bool:
    """Return whether this controller may act now.

    - Return False until a grant has arrived, and whenever the lease may have
      expired at the API server, for any message delays and any permitted
      drift of the two clocks. Do not rely on a timer firing on time.
    - Once a grant has arrived, return True until at least 0.7 * LEASE_MS after
      its request was sent, by the local clock.
    """
    # STUB: compare with self.now_ms
    # BEGIN SOLUTION
    return self.now_ms < self.lease_until_ms
    # END SOLUTION

# %% check=15.6
check("15.6")

# %% hints=15.6
# - You do not know when the API server started timing. What is the earliest moment at which it could have?
# - Count from `grant.sent_ms`. In the worst case, the API server's clock is fast and yours is slow. How much real time does its `LEASE_MS` take, and how far does your clock advance in that time?
# - The lease lasts at least `LEASE_MS / (1 + MAX_DRIFT)` of real time, which is `1 - MAX_DRIFT` times as much on a slow clock. Update both `self.lease_until_ms` and `self.term` with `max`.

# %% [markdown]
# ## 5. A rollout with two controllers
# The next check model-checks a rollout of two replicas, with two controllers, two terms and one crash.
# A model checker has no clock, so the lease may expire at any step, and the old leader never notices.
# It verifies that both limits are invariants, and that the rollout can finish from every state.
#
# It then simulates your lease with drifting clocks, and crashes or pauses the leader in the middle of a rollout.

# %% check=15.U
check("15.U")

# %% [markdown]
# ## 6. On real processes
# Now the API server, two controllers and two kubelets are real processes; the pods are still simulated.
# We kill the leader as soon as the first new pod is ready.

# %% cluster recorded=failover
nodes = {API: "LeaseApiServer", "m1": "SimpleKubelet", "m2": "SimpleKubelet",
         "ctl1": "ElectedController", "ctl2": "ElectedController"}
cluster = start_cluster(ElectedController, nodes, client=Operator,
                        workload={"operator": [("apply", None, v2)]},
                        delay_ms=(2, 5), time_scale=1.5, recorded="failover")

def pods():
    return cluster.observe(API).get("pods", ())

await cluster.until(lambda: demos.updated(pods()) >= 1, timeout_s=60)
cluster.crash(cluster.observe(API).get("leader") or "ctl1")
await cluster.until(lambda: demos.updated(pods()) == len(pods()) == 3,
                    timeout_s=60)
cluster.close()

# %% run
plots.rollout(cluster, "A rollout during which the leader is killed",
              demos.failovers(cluster))

# %% [markdown]
# The rollout stands still until the lease expires, and then the other controller finishes it.
# The two never exchange a message: everything that the successor needs is in the snapshot.

# %% claim solved
assert cluster.violation is None
assert demos.updated(pods()) == 3
assert cluster.observe(API)["term"] >= 2

# %% [markdown]
# ## 7. Break it
# Your API server has two defences: the fencing token and the version check.
# We remove each in turn, and model-check the rollout again.

# %% predict
predict("15.U", "Which check alone keeps the rollout within its limits?",
        key="sufficient_check",
        options={"term": "the fencing token", "version": "the version check",
                 "either": "either one", "neither": "neither"})

# %% run
class TermOnly(UntimedLeaseApiServer):
    def accepts(self, source, write):
        return (source, write.term) == (self.leader, self.term)

class VersionOnly(UntimedLeaseApiServer):
    accepts = ApiServer.accepts

safe = []
for name, api in (("term", TermOnly), ("version", VersionOnly)):
    print(f"{api.__name__}: ", end="")
    found = demos.model_check(api)
    demos.print_versions(found, api)
    if not found.violation:
        safe.append(name)
outcome = "either" if len(safe) == 2 else safe[0] if safe else "neither"
reveal("sufficient_check", outcome)

# %% [markdown]
# The fencing token alone is not enough.
# The counterexample needs no change of leader.
# The leader computes two writes, each from a snapshot in which it stays within the limits, but the second takes effect after the first has used up the slack.
# Compare the two versions in the line of the last write: it is based on an older state than the server's, so the version check would reject it.
# (Granting the lease increments the version too.)
#
# The version check alone is enough here, because a write is valid for the snapshot that it was computed from, whoever computed it.
# That depends on our single version for the whole store.
# With a version per object, as in Kubernetes, two controllers could each delete a *different* pod without a conflict, so it matters that only one acts.

# %% claim solved
assert safe == ["version"]
assert "version 10 (2 pods): ctl1 gets the lease" in output
assert "version 12 (3 pods): ctl1 creates a pod, based on version 11 (2 pods)" in output
assert "The rollout limits are violated (4 pods, max_pods is 3)." in output
assert found.is_complete
assert {step.data.term for step in demos.model_check(TermOnly).schedule if isinstance(step.data, Write)} == {1}

# %% [markdown]
# ## 8. Summary
# A rolling update is ordinary reconciliation with two limits, so it survives crashes, failovers and changes of plan without extra code.
#
# | mechanism | guarantee | assumption |
# |---|---|---|
# | lease | At most one controller considers itself the leader at any instant. | Clock drift is bounded, and no clock jumps. |
# | fencing token | A former leader's writes are rejected, however late they arrive. | The store checks every write. |
# | version check | A write applies only to the state that it was computed from. | The version covers everything that was read. |
#
# ### Questions
# 1. `is_leader` returns True, and the process is then paused for a minute before it sends its write. Which guarantees still hold?
# 2. Why does the API server start a full lease period when it restarts?
# 3. A Kubernetes StatefulSet gives each replica a fixed identity and its own disk, and updates them one at a time. Why would the Raft cluster of lab 09 need that?
# 4. Version 2 passes its readiness probe but charges the wrong price. What does the rollout do?
#
# <details><summary>Answers</summary>
#
# 1. The lease is of no help, because the check is a minute old. The write is rejected, since its sender no longer holds the lease and its resource version is out of date.
# 2. It does not persist renewals, so it must assume that it granted one just before the crash.
# 3. A Raft server must come back with its log and its vote. A fresh pod with an empty disk is a different server, and adding it is a membership change. Updating one at a time keeps a majority running.
# 4. It completes. The limits protect only against faults that the probe detects. A *canary release* stops after a few pods and compares their metrics with those of the old version.
#
# </details>

# %% [markdown]
# ### In production
# - In Kubernetes, `maxSurge` and `maxUnavailable` both default to 25%; the first is rounded up and the second down. A stalled rollout is reported after ten minutes, but is not rolled back (Kubernetes documentation, "Deployments").
# - The leader election library of Kubernetes controllers states that it does not guarantee that only one client acts as leader: it provides no fencing (client-go, package `leaderelection`).
# - In that library, the API server only stores the lease record. Each candidate watches the record and times the expiry on its own clock.
#
# ### Going further
# - 15 min: in section 6, pause the leader with `cluster.pause` instead of killing it, and resume it after the takeover. Does it send another write?
# - 1 h: give each pod its own version, remove the term check, and let the model checker find two controllers that delete different pods.
#
# ### Reading
# - Gray and Cheriton, *Leases: An Efficient Fault-Tolerant Mechanism for Distributed File Cache Consistency* (1989).
# - Kleppmann, *Designing Data-Intensive Applications* (2017), chapter 8, on process pauses and fencing tokens.
