# %% part=stores

# %% [markdown]
# # Lab 07a: CAP and PACELC
# > A tea shop keeps its price list in five regions. The cable to Asia breaks, and Amsterdam raises the price of tea from €3 to €4. Then a customer in Singapore asks for the price. What should the shop do?
#
# | | |
# |---|---|
# | Time | 15 min for sections 1 and 2; about {estimate} in all |
# | You need | nothing for sections 1 and 2; lab 05, parts a and b, for the rest |
# | You will be able to | state the CAP theorem and show it in a run; find the strongest consistency model that a history satisfies; classify a store with PACELC from measurements |

# %% setup
from labkit import Register, check, check_linearizable, exercise, hint
from labkit import history_figure, predict, reveal, show_source
from labkit import hand_in
from labkit.consistency import (check_causal, check_convergence,
                                check_sequential)
from labkit.consistency import check_sessions
from labkit.figures import charts
from given import *

# %% [markdown]
# ## 1. The CAP theorem
# The broken cable is a **network partition**: every replica keeps running, but messages between the two sides are lost.
# Follow the guided tour to see how two stores handle it, then cut links and send requests yourself.

# %% run
from explorer import cap_explorer, pacelc_explorer

cap = cap_explorer()
cap

# %% [markdown]
# <details><summary>What the tour showed (open it after the tour)</summary>
#
# The read in Singapore times out on the CP store and returns the stale price of €3 on the AP store.
# The CP store gets only two of the three replies that it needs, while the AP store asks no other region.
# Neither store is broken, and no store can avoid both outcomes.
#
# ![Two runs. Amsterdam writes €4 in only one of them, but Singapore receives the same messages in both, and answers €3.](../notes/figures/07_two_worlds.svg)
#
# Singapore receives the same messages whether or not Amsterdam has changed the price, so whatever it answers is wrong in one of the two worlds.
# This is the **CAP theorem** (Gilbert and Lynch 2002): no store can guarantee both of these properties during a partition (P).
#
# - **Consistency** (C), in the sense of **linearizability**: the store behaves like a single copy, and each operation takes effect at one instant between its request and its response.
# - **Availability** (A): every request to a replica that has not crashed eventually gets a successful response.
#
# During a partition, a **CP** store keeps linearizability and gives up availability, and an **AP** store does the opposite.
# A store can also have neither property.
# The short proof is in [the notes on the CAP theorem](../notes/07_cap_trade_offs.md#The-CAP-theorem).
#
# The AP store also loses a write.
# It acknowledges a rise of €1 in Amsterdam, and then one of €2 in Singapore, which starts from the stale €3.
# When the partition heals, its replicas converge on €5.
# With a single copy, Singapore would have had to wait, read €4, and write €6.
#
# This lab measures availability as the share of requests that succeed, of those that start and end during the partition.
# It counts reads and writes separately, for each side.
# Where a store gets a single number, that is the lowest of these shares, because CAP asks for *every* request to succeed.
# So the CP store scores 0%, although its majority side keeps working.
#
# </details>

# %% claim
tour = cap.tour()
read, conflict = tour.steps["read"], tour.steps["conflict"]
assert (read.cp.status, read.ap.status, read.ap.value) == ("unavailable", "stale", "€3")
assert tour.steps["write"].ap.status == conflict.ap.status == "acknowledged"
assert (tour.steps["write"].ap.value, conflict.ap.value, conflict.ap.region) == ("€4", "€5", "Singapore")
assert set(tour.ap.replicas.values()) == {"€5"} and tour.ap.lost_writes == 1
assert tour.cp.linearizable and not tour.ap.linearizable
assert "got 2 of the 3 replies" in output and "asked no other region" in output
assert (tour.cp.availability, tour.ap.availability) == (0, 1) and tour.cp.sides[0][1:] == (1, 1)

# %% [markdown]
# ## 2. PACELC: latency or consistency
# Partitions are rare, so the tour's last step asked what consistency costs without one.
# **PACELC** (Abadi 2012) names both trade-offs: during a **P**artition, choose **A**vailability or **C**onsistency; **E**lse, choose **L**atency or **C**onsistency.
#
# The store below has N = 5 replicas.
# A read waits for R of them, its **read quorum**, and a write waits for W.
# Again, a partition leaves three replicas on Amsterdam's side and two on Singapore's.
# With *Two phases (ABD)*, the algorithm of Attiya, Bar-Noy and Dolev, every operation first queries R replicas, and then makes sure that W replicas have its value.
# Make two predictions, and then look at all 25 choices.

# %% predict
display(predict(
    "7.3", "Which quorums let Singapore read and Amsterdam write, "
    "without stale reads?", key="quorum_sizes",
    options=["R = 2, W = 4", "R = 3, W = 3", "R = 2, W = 3", "none"]))
predict("7.3", "With R = W = 3, the price is being changed from €3 to €4. "
        "Ana reads €4. Can Ben still read €3 after that?",
        key="inversion", options={"no": "no, quorums overlap", "yes": "yes"})

# %% run
pacelc = pacelc_explorer()
pacelc

# %% run
working = [row for row in pacelc.choices() if not row["write_back"]
           and row["asia_reads"] == row["west_writes"] == 100]
fresh = [f"R = {row['r']}, W = {row['w']}" for row in working
         if not pacelc.measure(row["r"], row["w"]).stale_reads]
display(reveal("quorum_sizes", fresh[0] if fresh else "none",
               f"{len(working)} choices let both succeed, and "
               f"{len(working) - len(fresh)} of them had stale reads."))
found = pacelc.measure(r=3, w=3).counterexample
display(reveal("inversion", "yes" if found else "no",
               "Choose R = W = 3 above, without ABD, to see the run."))

# %% [markdown]
# <details><summary>Explanation (open it after you predict)</summary>
#
# **During a partition**, a side with k replicas can read if R ≤ k, and can write if W ≤ k.
# So Singapore reads only if R ≤ 2, and Amsterdam writes only if W ≤ 3.
# But then R + W ≤ N: the two quorums have no replica in common, and the read is stale.
# This is the CAP theorem for quorums.
# In four of these six choices, both sides can read *and* write; the dashed box marks them.
#
# **Above the steps**, quorums overlap, so a read sees every *completed* write.
# That is not yet linearizability: while a write is incomplete, one read can return the new value and a later read the old one, which is called a **new-old inversion**.
# ABD prevents this, because a read writes its value back before it returns.
# Every operation then needs max(R, W) ≤ k, so R = W = 3 is the only ✓ that keeps even one side working.
# It is the CP store of section 1, and R = W = 1 without ABD is the AP store.
#
# **Without a partition**, the AP store responds in 2 ms, but a read can overtake an update and be stale.
# The CP store needs about 190 ms for a read, which is one round trip to a majority, and twice that for a write.
# Its reads skip the second phase when their replies show that W replicas already have the value.
# Without ABD, a write has only one phase, because it takes its timestamp from a clock instead of a query.
#
# </details>

# %% claim
assert (len(working), fresh) == (6, []) and [op.result for op in found.operations[1:]] == ["€4", "€3"]
for row in pacelc.choices():
    r, w = (max(row["r"], row["w"]),) * 2 if row["write_back"] else (row["r"], row["w"])
    for side, k in (("west", 3), ("asia", 2)):
        assert (row[f"{side}_reads"], row[f"{side}_writes"]) == (100 * (r <= k), 100 * (w <= k))
proven = [row for row in pacelc.choices() if row["consistency"] == "linearizable"]
assert [(row["r"], row["w"]) for row in proven if row["west_reads"] or row["west_writes"]] == [(3, 3)]
fast, atomic = pacelc.measure(r=1, w=1), pacelc.measure(r=3, w=3, write_back=True)
assert round(fast.read_ms) == round(fast.write_ms) == 2
assert fast.counterexample.anomaly == "stale read" and "No link is cut" in fast.counterexample.cause
assert 185 < atomic.read_ms < 195 and 1.95 < atomic.write_ms / atomic.read_ms < 2.05

# %% [markdown]
# ### Run it on Ray, or with your own stores
# Every number above comes from `Node` classes running in the simulator.
# The next explorer runs the same classes on Ray, with one process for each replica and client.

# %% cluster recorded=primary_backup
on_ray = cap_explorer(on="processes")
on_ray

# %% claim solved
assert on_ray.cp.linearizable and on_ray.ap.stale_reads > 0

# %% [markdown]
# To change which stores the explorers show, try one of these calls in a new cell.
#
# | call | effect |
# |---|---|
# | `cap_explorer(cp=STORES["majority"], ap=STORES["last writer wins"])` | uses your stores from labs 05 and 06 |
# | `cap_explorer(cp=raft_store(), cp_name="Raft")` | uses your Raft store from labs 09 and 10 |
# | `pacelc_explorer(stores={"Raft": raft_store()})` | compares your Raft store with the chosen R and W |
#
# Any other store works too, if its client handles `read` and `write` operations.
# Pass `Made(five(MyReplica), MyClient)`, which defines a store with five replicas of that class.
# The map counts replies only if the class that collects them declares its `quorum_sizes`, as `MajorityClient` in `given.py` does.
#
# **The 15-minute route ends here.**
# The rest of the notebook measures the stores of labs 04 to 06.

# %% [markdown]
# ## 3. Four stores, one partition
# - **Primary-backup** (lab 04) sends every operation to the primary, which waits for its backup before it responds. A view service in Amsterdam appoints the two, and replaces either one when it stops responding.
# - **Majority** (lab 05) is the ABD register: every operation queries a majority of the replicas and then updates a majority. Any two majorities overlap, and reads write back the value that they return.
# - **R = W = 1** (lab 05) sends each request to all replicas but waits only for the first reply. Read repair updates the replicas that have fallen behind.
# - **Last writer wins** (lab 06) serves every operation from the local replica and replicates in the background. When two writes conflict, the later timestamp wins.
#
# The replicas `n1` to `n5` run in Amsterdam, Virginia, São Paulo, Tokyo and Singapore, each next to one of the clients `c1` to `c5`.
# Link latencies come from real measurements (`datasets/region_round_trips`).
#
# Every output below says where it comes from.
# A *live run* uses your answers from those labs, or the reference solutions if you have installed them.
# For a store that you have not built, you see a *recorded run of the reference solution*.
#
# In the first experiment, Amsterdam writes a new price every second, and Singapore reads it half a second later.
# Tokyo and Singapore are cut off for three seconds.

# %% predict
outcomes = {"fresh": "the latest price", "stale": "a stale price",
            "timeout": "a timeout"}
predict("7.3", "During the partition, what does Singapore get from the "
        "last-writer-wins store?", key="lww_read", options=outcomes)

# %% run
from experiments import *

lww = run_scenario("last writer wins", scenarios.TAKING_TURNS)
display(show_history(lww))
reveal("lww_read", *read_outcome(lww, "c5"))

# %% [markdown]
# Each bar is one operation, drawn to scale from request to response, and the grey band is the partition.
#
# <details><summary>Explanation (open it after you predict)</summary>
#
# The bars are thin because the local replica responds in under 2 ms.
# During the partition, Singapore reads €2 three times while Amsterdam moves on to €5.
# These are **stale reads**: a newer write had completed before each of them started.
#
# </details>

# %% claim
from experiments.metrics import during_partition, latency_ms
assert max(map(latency_ms, lww.history)) < 2
assert [op.result for op in during_partition(lww) if op.client == "c5"] == ["€2"] * 3
assert [op.value for op in during_partition(lww) if op.client == "c1"][-1] == "€5"
assert output.count("[stale]") == 3 and "not linearizable" in output

# %% predict
predict("7.3", "During the same partition, what does Singapore get from the "
        "majority store?", key="majority_read", options=outcomes)

# %% run
abd = run_scenario("majority", scenarios.TAKING_TURNS)
display(show_history(abd))
reveal("majority_read", *read_outcome(abd, "c5"))

# %% [markdown]
# <details><summary>Explanation (open it after you predict)</summary>
#
# Singapore can reach only two of the five replicas, so its three reads during the partition time out.
# Amsterdam still reaches a majority and keeps writing.
# No read is stale, but every successful operation takes almost 400 ms, with or without the partition.
#
# </details>

# %% claim
from experiments.metrics import latency_ms
assert output.count("[timeout]") == 3 and "[stale]" not in output
assert (availability(abd, "c1"), availability(abd, "c5"), linearizability(abd)) == (100, 0, "linearizable")
assert all(360 < latency_ms(op) < 400 for op in abd.history if op.outcome == "ok")

# %% [markdown]
# ## 4. Availability, latency and staleness
# Now all four stores go through a partition of four seconds, while Amsterdam keeps writing and Singapore keeps reading.
# We measure three things.
#
# - **Availability**: the share of requests that succeed, of those that start and end during the partition.
# - **Latency**: the time from request to successful response.
# - **Staleness**: how out of date a read is, measured from when its value was overwritten to when the read started.
#
# As in the explorer, each strip shows the outcome of a client's latest request. A green one gives its median latency.

# %% chart
one_writer = run_stores(scenarios.ONE_WRITER)
strips(one_writer)

# %% [markdown]
# The first two stores are CP.
# Their reads are never stale, but Singapore is unavailable during the partition.
# The last two are AP.
# They respond to every request within a few milliseconds, but staleness in Singapore grows until the partition heals.
# No store has both full availability and zero staleness.
#
# The majority store's reads take about 380 ms, twice as long as those of the CP store in section 1, although both use ABD.
# Lab 05's client always writes its result back, which is a second round trip; the explorer's store skips it when a majority already has the value.
# (If your own client makes that optimisation, its reads are faster here too.)

# %% claim
from experiments.metrics import during_partition, latency_ms, median_latency_ms
slow_ms, fast_ms = median_latency_ms(one_writer["majority"], "c5"), cap.tour("connected").steps["connected"].cp.latency_ms
assert 370 < slow_ms < 390 and 1.9 < slow_ms / fast_ms < 2.1
for store, run in one_writer.items():
    stale = staleness_ms(run)
    if store in ("primary-backup", "majority"):
        assert max(stale.values()) == 0 and (availability(run, "c1"), availability(run, "c5")) == (100, 0)
    else:
        assert all(op.outcome == "ok" and latency_ms(op) < 5 for op in run.history)
        growing = [stale[op.id] for op in during_partition(run) if op.client == "c5"]
        assert growing == sorted(growing) and growing[-1] > 3_500 and list(stale.values())[-1] < 200

# %% [markdown]
# ### Which side stays available?
# The view service and the primary start in Amsterdam, and the backup in Virginia, so all three have been on the majority side so far.
# The next cell tries all 15 ways to split the five regions in two, with a writer in Amsterdam and a reader in every other region.

# %% predict
predict("7.3", "Amsterdam and Virginia are cut off. "
        "Where is primary-backup available?", key="primary_side",
        options={"majority": "in the other three regions",
                 "minority": "in Amsterdam and Virginia",
                 "both": "on both sides", "neither": "on neither side"})

# %% chart
partitions = {scenario.cut_off: run_stores(scenario)
              for scenario in scenarios.EVERY_PARTITION}
display(availability_by_region(partitions, cut_off="Amsterdam and Virginia"))
reveal("primary_side",
       *available_side(partitions["Amsterdam and Virginia"]["primary-backup"]))

# %% [markdown]
# Choose other partitions from the menu.
#
# <details><summary>Explanation (open it after you predict)</summary>
#
# Primary-backup is always available on Amsterdam's side, even when Amsterdam is alone: the primary is there, and so is the view service, which can remove an unreachable backup.
# The majority store is always available on the side with at least three replicas.
# The AP stores are available everywhere, and their staleness grows to about three seconds on the side without the writer.
#
# </details>

# %% claim
from experiments.metrics import during_partition
assert len(partitions) == 15
for by_store in partitions.values():
    minority = set(by_store["majority"].scenario.isolated_members)
    for client in CLIENTS:
        is_with_amsterdam = (client in minority) == ("c1" in minority)
        assert availability(by_store["primary-backup"], client) == 100 * is_with_amsterdam
        assert availability(by_store["majority"], client) == 100 * (client not in minority)
        for run in (by_store["R = W = 1"], by_store["last writer wins"]):
            stale = staleness_ms(run)
            worst = max(stale.get(op.id, 0) for op in during_partition(run) if op.client == client)
            assert availability(run, client) == 100 and (worst < 400 if is_with_amsterdam else 2_500 < worst < 3_300)

# %% [markdown]
# ## 5. Consistency models
# "Not linearizable" covers a wide range of behaviour.
# A **consistency model** says which histories a store may produce.
# This table lists the models roughly from strongest to weakest.
#
# | model | guarantee |
# |---|---|
# | linearizable | All operations appear in one order that agrees with real time. |
# | sequential | All operations appear in one order that agrees with each client's own order. |
# | causal | A client that sees a write also sees every write that causally precedes it, such as those that its writer had made or read. |
# | session | Each client reads its own writes (RYW), and its reads never go back to an older value (monotonic reads, MR). |
# | eventual | Once writes stop, all replicas converge to the same state. |
# | nothing | None of these holds. |
#
# Linearizability implies sequential consistency, which implies causal consistency, which implies the session guarantees.
# (Our session checker is stricter in one respect: it needs all clients to agree on the order of concurrent writes to a key, which causal consistency does not.)
# Eventual consistency is not part of this chain: it is a liveness property of the replicas, so we check it on their final state.
#
# ### An example of each model
# Each history below satisfies the model in its row, but none above it.
# A, B and C are clients, and the keys x and y start as `None`.
# Time runs from left to right, and each operation returns before the next one starts, except for the write in the first row.
#
# | strongest model | history | why |
# |---|---|---|
# | linearizable | A starts to write x = 1; B reads x = None; B reads x = 1; A's write returns | The write can take effect between the two reads. |
# | sequential | A writes x = 1; B reads x = None; B reads x = 1 | B's first read is stale. But if we ignore real time, we can put it before the write. |
# | causal | A writes x = 1; B writes y = 1; A reads y = None; B reads x = None | Neither write depends on the other, so each client may see its own first. In a single order, one write would come first, and the other client's read would have to return it. |
# | session | A writes x = 1; B reads x = 1; B writes y = 1; C reads y = 1; C reads x = None | No client misses its own write, or sees a key go back to an older value. But C sees y without the write of x that it depends on, like an answer without its question. |
# | eventual | A writes x = 1; A reads x = None; all replicas end with x = 1 | A does not read its own write, but the replicas converge. |
# | nothing | A writes x = 1; A reads x = None; only one replica ends with x = 1 | The write never reaches the other replicas. |
#
# ### Exercise 7.1: generate a workload
# To tell these models apart in a real run, we need a workload with more than one writer.
# Clients must read and write the same keys, or they never observe each other.
# Every write also needs a unique value, so that a checker can tell which write a read saw.
#
# Suppose that a client alternates between reads and writes, and also between the keys x and y.
# Does it ever read a key that it writes?

# %% exercise=7.1
@exercise("7.1")                                # about 7 lines
def make_workload(clients: tuple[str, ...], keys: tuple[str, ...],
                  each: int) -> dict[str, list[tuple]]:
    """Return a dict that maps each of `clients` to a list of `each`
    operations.

    - An operation is ("read", key) or ("write", key, value), with a key from
      `keys`.
    - Every value is a string that is unique in the whole workload, whatever
      the clients are called ("c1", "c11", ...).
    - Every client reads every key at least once and writes every key at least
      once.
    - At least a quarter of each client's operations are reads, and at least a
      quarter are writes.
    - No client issues more than four reads or four writes in a row.

    You may assume that `each` is at least 8 and at least 4 * len(keys).
    """
    # STUB: choose each op's type and key
    # BEGIN SOLUTION
    work = {}
    for client in clients:
        work[client] = []
        for n in range(each):
            key = keys[n // 2 % len(keys)]
            operation = (("write", key, f"{client}.{n}") if n % 2
                         else ("read", key))
            work[client].append(operation)
    return work
    # END SOLUTION

# %% check=7.1
check("7.1")

# %% hints=7.1
# - Operation number n needs two choices: read or write, and which key. Does every combination occur?
# - Alternate between reads and writes, and move to the next key after each pair. The client's id and n make a unique value if you put a separator between them.
# - Use `key = keys[n // 2 % len(keys)]` and `("write", key, f"{client}.{n}") if n % 2 else ("read", key)`.

# %% [markdown]
# ### Exercise 7.2: find the strongest model
# A checker returns a result whose `.verdict` is `"ok"`, `"violation"` or `"unknown"`, and which is truthy only for `"ok"`.
# The verdict is unknown if the checker cannot decide, for example because its search ran out of budget (`SEARCH`, 20,000 steps, for sequential consistency).
# Your method belongs to `Evidence`, which holds the history of a run and the final state of each replica.

# %% exercise=7.2
@exercise("7.2", into=Evidence)                 # about 10 lines
def level(self) -> str:
    """Return the strongest consistency model that this run satisfies.

    - Return one of the names below, or "nothing" if no model holds.
    - A model holds only if its checker's verdict is "ok". After "unknown", try
      the next weaker one.

      "linearizable"  check_linearizable(self.history, Register())
      "sequential"    check_sequential(self.history, Register(), budget=SEARCH)
      "causal"        check_causal(self.history)
      "session"       check_sessions(self.history, ("RYW", "MR"))
      "eventual"      check_convergence(self.contents)

    `self.history` is the list of operations. `self.contents` maps each replica
    to its final state.
    """
    # STUB: try the strongest checker first
    # BEGIN SOLUTION
    if check_linearizable(self.history, Register()):
        return "linearizable"
    if check_sequential(self.history, Register(), budget=SEARCH):
        return "sequential"
    if check_causal(self.history):
        return "causal"
    if check_sessions(self.history, ("RYW", "MR")):
        return "session"
    return "eventual" if check_convergence(self.contents) else "nothing"
    # END SOLUTION

# %% check=7.2
check("7.2")

# %% hints=7.2
# - A linearizable history also satisfies the weaker models. Which checker should you call first?
# - Call the five checkers from strongest to weakest, and return at the first "ok". A result is truthy exactly when its verdict is "ok".
# - Start with `if check_linearizable(self.history, Register()): return "linearizable"`, do the same for the next three, and end with `"eventual" if check_convergence(self.contents) else "nothing"`.

# %% [markdown]
# The next experiment uses a given workload; yours is used by the check at the end of section 6.
# All five clients read and write two keys at random, through a partition, and each client stays next to its own replica.
# Predict the result for each store, and remember that one run can satisfy a stronger model than the store guarantees.

# %% predict
models = {model: model for model in LADDER if model != "sequential"}
models["causal"] = "sequential or causal"
for store in STORES:
    question = ("Which is the strongest model that the history of "
                f"{store!r} satisfies?")
    display(predict("7.2", question, key=f"strongest_{slug(store)}",
                    options=models))

# %% run
partitioned = run_stores(scenarios.MIXED)
display(consistency_table(partitioned))
for store, run in partitioned.items():
    model = strongest_model(run)
    display(reveal(f"strongest_{slug(store)}",
                   "causal" if model == "sequential" else model))

# %% [markdown]
# <details><summary>Explanation (open it after you predict)</summary>
#
# Both CP stores are linearizable.
# Both AP stores are causal in this run, but not sequential: no single order of all operations explains what their clients saw.
# That depends on the workload: with other random operations, their histories are often sequential too.
#
# A history can disprove a guarantee, but it cannot prove one.
# Neither AP store tracks causal dependencies, so another run could violate causal consistency.
# In part b, a client that switches replicas does not even read its own write.
#
# </details>
#
# ### Which models stay available in a partition?
# Sequential consistency does not.
# Put A and B of the "causal" example history above on opposite sides: if both get responses, neither can see the other's write, which gives exactly that history.
#
# Causal consistency does, as long as each client keeps using the same replica.
# That replica already has everything that the client has seen, so it can respond at once, and only needs to hold back remote writes until their dependencies arrive.
# This is called **sticky availability**.
# A client that writes on one side and then moves to the other must either wait or miss its own write.
# Eventual consistency stays available even then.
# For exact definitions and the other models, see [the notes on consistency models](../notes/07_cap_trade_offs.md#Consistency-models).

# %% claim
assert [strongest_model(run) for run in partitioned.values()] == ["linearizable"] * 2 + ["causal"] * 2
assert "undecided" not in output

# %% claim solved
assert "your level()" in output

# %% [markdown]
# ## 6. Classify the stores with PACELC
# A PACELC class has two halves, such as PC/EC or PA/EL.
# The first half describes a run with a partition, and the second half describes a run without one.
# `Measured` holds the results of both runs.
# It has one availability for each side: the lower of those for reads and for writes.
# Its `trip_ms` is a yardstick for latency: each client needs one round trip to reach a majority of the replicas, and we take the median of those five times.

# %% run
show_source(Measured)

# %% [markdown]
# ### Exercise 7.3: classify a store

# %% exercise=7.3
@exercise("7.3", into=Measured)                 # about 8 lines
def place(self) -> str:
    """Return the store's PACELC class, such as "PC/EC".

    The letter after P describes the run with a partition. The first match
    applies:
    - "A" if availability is at least 90 percent on every side;
    - "C" if `self.cut_level` is "linearizable";
    - "-" otherwise: the store gave up both.

    The letter after E describes the run without one. The first match applies:
    - "C" if `self.peace_level` is "linearizable";
    - "L" if `self.latency_ms` is below `self.trip_ms`, one round trip to a
      majority;
    - "-" otherwise.

    `self.answered` holds a pair (side, availability in percent) for each side.
    """
    # STUB: choose the letters separately
    # BEGIN SOLUTION
    if all(percent >= 90 for _, percent in self.answered):
        partition = "A"
    else:
        partition = "C" if self.cut_level == "linearizable" else "-"
    if self.peace_level == "linearizable":
        return f"P{partition}/EC"
    return f"P{partition}/E{'L' if self.latency_ms < self.trip_ms else '-'}"
    # END SOLUTION

# %% check=7.3
check("7.3")

# %% hints=7.3
# - The two halves are independent. Which of the five measurements does each half need?
# - For the first half, look at the side with the lowest availability. For the second half, use only the run without a partition.
# - The first half starts with `all(percent >= 90 for _, percent in self.answered)`, and the second with `self.peace_level == "linearizable"`.

# %% [markdown]
# Here are the measurements for the workload of section 5.

# %% chart
connected = run_stores(scenarios.MIXED_NO_PARTITION)
display(pacelc_table(connected, partitioned))
pacelc_chart(connected, partitioned)

# %% [markdown]
# The dashed lines mark one and two round trips to a majority (`trip_ms`).
# The majority store needs two, one for each phase.
# Primary-backup is faster here: it needs one round trip to the primary in Amsterdam and a short one to the backup in Virginia.
# Both are PC/EC.
#
# The AP stores respond locally, and are not linearizable even without a partition, so they are PA/EL.
# No store along the top edge of the chart can guarantee linearizability, by the CAP theorem.
# PACELC adds that a linearizable store also pays in latency, which moves it to the right.

# %% claim
from experiments.metrics import median_latency_ms
found = measure(connected, partitioned)
primary, majority_store = found["primary-backup"], found["majority"]
assert abs(majority_store.latency_ms - 2 * majority_store.trip_ms) < 15
assert primary.trip_ms < primary.latency_ms < majority_store.latency_ms
assert abs(median_latency_ms(connected["primary-backup"], "c1") - trips_ms(2)[0]) < 10  # Amsterdam to Virginia
for one in (primary, majority_store):
    assert one.cut_level == one.peace_level == "linearizable" and dict(one.answered)["minority side"] == 0
for one in (found["R = W = 1"], found["last writer wins"]):
    assert one.latency_ms < 5 and one.peace_level != "linearizable" and {p for _, p in one.answered} == {100}

# %% claim solved
assert (output.count("PC/EC"), output.count("PA/EL")) == (4, 4)  # in the table and in the chart's description

# %% [markdown]
# ### All together
# This check runs your workload on the four stores, with and without a partition, and tests your `level()` and `place()` on the results.
# It needs the two stores of lab 05 (exercises 5.1 to 5.10).
# If you have not built the stores of labs 04 and 06, it uses their recorded runs.

# %% check=7.C
check("7.C")

# %% [markdown]
# ## 7. On real processes
# Now we repeat the first experiment of section 4 in real time, with one process for each replica and client.
# The cell waits until both clients are working, cuts off Tokyo and Singapore for more than a second, heals the partition, and waits until both clients have recovered.
# Each store that you have built takes about ten seconds.

# %% cluster recorded=primary_backup
real = {store: await run_on_processes(store) for store in STORES}
display(summary_table(real))
strips(real)

# %% [markdown]
# The pattern is the same as in the simulator: the CP stores become unavailable in Singapore, and the AP stores return stale values.
# Every link here has a delay of only 5 to 15 ms, so the CP stores are much faster than they were across continents.

# %% claim
for store, run in real.items():
    if store in ("primary-backup", "majority"):
        assert availability(run, "c5") <= 50 and linearizability(run) == "linearizable"
    else:
        assert availability(run, "c5") > 0 and max(staleness_ms(run).values()) > 0
        assert linearizability(run) == "not linearizable"

# %% [markdown]
# ## 8. Summary
# During a partition, a replica that cannot reach the others must choose between availability and linearizability.
# Without a partition, linearizability still costs latency, because replicas must coordinate.
# Checkers test what a store actually does: one bad history disproves a guarantee.
#
# | term | meaning |
# |---|---|
# | network partition | Messages between two groups of nodes are lost. |
# | availability | Every request to a replica that has not crashed eventually gets a successful response. |
# | stale read | A read returns a value that a completed write had already replaced. |
# | CAP theorem | No store guarantees both linearizability and availability during a partition. |
# | PACELC | During a partition, choose availability or consistency; else, choose latency or consistency. |

# %% [markdown]
# ### Questions
# 1. Why is "CA" (consistent and available, but not partition tolerant) not a real option for a store on two machines?
# 2. A store's history is causal in ten runs. What have you learned, and what have you not?
# 3. Can a store be PC/EL? How would it behave?
# 4. The client in Amsterdam talks to a primary in Amsterdam. Is primary-backup EL for that client?
#
# <details><summary>Answers</summary>
#
# 1. The store cannot prevent a partition. When the link fails, either both machines keep responding, which gives up linearizability, or some requests go unanswered, which gives up availability. Refusing requests does not by itself make a store CP: it must also be linearizable.
# 2. The store did not violate causal consistency with these workloads, delays and faults. One bad run would disprove the guarantee, but no number of good runs proves it.
# 3. Yes. It normally serves reads from nearby replicas, and during a partition it rejects operations rather than weaken its guarantees further. Abadi's example is Yahoo's PNUTS. His C means "no less consistent than usual", which is looser than the rule in exercise 7.3.
# 4. No. The primary still waits for its backup in Virginia. That client saves only the round trip to the primary.
#
# </details>
#
# ### In production
# - [etcd](https://etcd.io/docs/v3.5/learning/api_guarantees/) is linearizable by default, so it is PC/EC. Its optional "serializable" reads are faster and may be stale.
# - [ZooKeeper](https://zookeeper.apache.org/doc/r3.9.3/zookeeperInternals.html#sc_consistency) has linearizable writes, but its reads are **not** linearizable: each server answers them from its own copy, which may be stale.
# - Spanner is CP. Its availability is so high that users can treat it as "effectively CA" (Brewer, *Spanner, TrueTime and the CAP Theorem*, 2017).
# - Dynamo, Cassandra and Riak are PA/EL in their default configurations (Abadi 2012). Cassandra lets each request choose a stronger level, as part b does.
# - [Redis](https://redis.io/commands/wait) replicates asynchronously by default, so a failover can lose acknowledged writes.
#
# ### Going further
# - 15 min: in the explorer, find a partition that makes the CP store unavailable in every region.
# - 30 min, after lab 10: put your Raft store in the explorer and cut off its leader. How long is the majority side unavailable, and why?
# - 1 h: add a store with R = 1 and W = 5 from lab 05 to `STORES`. Predict its PACELC class, then run sections 4 to 6 again.
# - An evening: classify a store that you use from its documentation, then compare your answer with its Jepsen report.
#
# ### Reading
# - Gilbert and Lynch, *Brewer's Conjecture and the Feasibility of Consistent, Available, Partition-Tolerant Web Services* (2002), for the proof.
# - Abadi, *Consistency Tradeoffs in Modern Distributed Database System Design* (2012), for PACELC.
# - Kleppmann, *A Critique of the CAP Theorem* (2015), for the limits of the labels CP and AP.
# - Viotti and Vukolić, *Consistency in Non-Transactional Distributed Storage Systems* (2016), for a map of consistency models.
#
# #### Reading guide
# Gilbert and Lynch, *Brewer's Conjecture and the Feasibility of Consistent, Available, Partition-Tolerant Web Services* (2002).
# Read sections 2 and 3, and sections 4.1 to 4.3 (about 30 minutes).
# Skip the weaker consistency condition in section 4.4.
#
# 1. Compare the definition of availability in section 2.2 with the test for "A" in exercise 7.3. Describe one store that meets the definition but fails the test, and one that passes the test but does not meet the definition.
# 2. Map the proof of Theorem 1 onto the first experiment in section 3 of this notebook: what are G1, G2, α1 and α2? Which two executions can Singapore's replica not tell apart? Which step of the proof does not apply to the majority store?
# 3. Corollary 1.1 rules out a store that is always available and is atomic whenever no message is lost. Yet section 4.3 describes such a store. What has changed in the model, and why does that matter? Which PACELC class would exercise 7.3 give that store?
#
# In part b, you build one store that lets every operation make its own trade-off.
