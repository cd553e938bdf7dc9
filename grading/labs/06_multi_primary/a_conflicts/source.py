# %% part=conflicts

# %% [markdown]
# # Lab 06a: Multi-primary replication and write conflicts
# > Ana adds milk to the family's shopping cart while Ben adds bread, and the link between their servers is down. What is in the cart?
#
# | | |
# |---|---|
# | Time | about {estimate} |
# | You need | lab 05, or familiarity with replicas, acknowledgements and network partitions |
# | You will be able to | show how last writer wins loses writes; detect concurrent writes with version vectors; explain why dotted version vectors are needed; resolve conflicts in the application |

# %% setup
from labkit import check, exercise, hint, predict, replay, reveal
from labkit import show_source, simulate, spacetime, start_cluster
from labkit import hand_in
from given import *

# %% [markdown]
# ## 1. Multi-primary replication
# The cart lives in a key-value store with three replicas.
# Ana is the client c1, which talks to replica n1, and Ben is c2, which talks to n2.
# Every replica accepts writes, acknowledges them immediately, and sends them to the other replicas in the background.
# This is **multi-primary** (or multi-leader) replication.
# A write takes one round trip to a nearby replica, and succeeds even during a partition.
#
# Ana writes "milk" and Ben writes "bread" to the same key at the same time, and every message takes 5 to 9 ms.
# It does not even take a partition to cause a conflict: the ordinary message delay is enough.
# In our first store, each replica keeps the value that arrived last.

# %% predict
predict("6.1", "Both writes are acknowledged, and every message arrives. "
               "What do n1 and n2 hold?", key="naive_store",
        options={"milk": "both milk", "bread": "both bread",
                 "swapped": "n1 bread, n2 milk"})

# %% run
from diagram_notes import carts

ana_and_ben = {"c1": [("put", "cart", "milk")],
               "c2": [("put", "cart", "bread")]}
run = simulate(NaiveStore, client=Writer, workload=ana_and_ben,
               delay_ms=(5, 9), until_ms=35)
spacetime(run, title="Concurrent writes by Ana (c1) and Ben (c2)", notes=carts,
          nodes=("c1", "n1", "n2", "c2"))

# %% claim
assert output.count("holds milk") == output.count("holds bread") == 2

# %% run
carts = held(run, "cart")  # the values of the key on each replica
reveal("naive_store",
       "swapped" if carts["n1"] != carts["n2"] else carts["n1"][0],
       f"The replicas hold {carts}.")

# %% [markdown]
# Follow the two `Share` messages between n1 and n2.
# The replicas receive the same two writes in opposite orders, so they swap values.
# They have **diverged**, although no message was lost.
#
# We want two separate properties from this store.
#
# - **Strong eventual consistency**: every update eventually reaches every replica, and replicas that have received the same updates are in the same state, regardless of the order of arrival. Plain eventual consistency promises only that replicas converge some time after writes stop.
# - **No lost updates**: an acknowledged write is discarded only if a client has read it and then overwritten it.
#
# The given replicas take care of delivery: they resend their state periodically, in case a message was lost.
# Convergence then takes only two lines of code, but preventing lost updates takes the rest of this notebook.

# %% claim
assert (carts["n1"], carts["n2"]) == (("bread",), ("milk",))
assert [op.outcome for op in run.history] == ["ok", "ok"]
assert len(run.trace.of_kind("send")) == len(run.trace.of_kind("deliver"))

# %% [markdown]
# ## 2. Last writer wins
# Give each write a timestamp from the clock of the replica that accepts it.
# To merge two values, keep the one with the later timestamp.
# This policy is called **last writer wins** (LWW).
#
# In `Stamped`, `writer` is the id of the replica that accepted the write.
# Ignore `context` and `VersionVector` until section 3.

# %% run
show_source(Stamped)

# %% [markdown]
# ### Exercise 6.1: merge two timestamped values
# All replicas must pick the same winner, even if two clocks show the same millisecond.
# The check also tests that your merge is *commutative*, *associative* and *idempotent*: its result does not depend on the order or the grouping of the writes, or on duplicates.

# %% exercise=6.1
@exercise("6.1", into=Stamped)                  # about 2 lines
def merge(self, other: Stamped) -> Stamped:
    """Return the later of the two timestamped values, unchanged.

    - The higher `time_ms` wins.
    - If the times are equal, the higher `writer` wins, compared as a string.
    - Never compare the values themselves: a value may be None.

    If both `time_ms` and `writer` are equal, assume that it is the same write.
    """
    # STUB: compare time first, then writer
    # BEGIN SOLUTION
    return max(self, other,
               key=lambda stamped: (stamped.time_ms, stamped.writer))
    # END SOLUTION

# %% check=6.1
check("6.1")

# %% hints=6.1
# - If each replica keeps its own value in a tie, the replicas diverge. What else do both of them know about the two writes?
# - Python compares tuples from left to right: `(5, "n2") > (5, "n1") > (4, "n9")`.
# - Use `max(self, other, key=lambda stamped: (stamped.time_ms, stamped.writer))`.

# %% [markdown]
# Now the replicas converge, but the result depends on their clocks.
# In the next run, Ana writes "milk".
# Ben reads it repeatedly for about 0.4 s, and then writes "milk and bread".
# The clock of his replica, n2, is 500 ms behind.

# %% predict
predict("6.1", "Ben's write comes last and is acknowledged. What is in the "
        "cart?", key="clock_skew",
        options={"milk": "milk", "both": "milk and bread",
                 "diverged": "the replicas diverge"})

# %% run
def slow_clock(run):
    run.set_clock("n2", skew_ms=-500)

work = {"c1": [("put", "cart", "milk")],
        "c2": [("get", "cart")] * 25 + [("put", "cart", "milk and bread")]}
run = simulate(LastWriterStore, client=Writer, workload=work,
               script=slow_clock)

# %% chart
print(run.history.operations[-1])
carts = held(run, "cart")
outcome = "milk" if carts["n1"] == ("milk",) else "both"
reveal("clock_skew", outcome if len(set(carts.values())) == 1 else "diverged",
       f"The replicas hold {carts}.")

# %% [markdown]
# Ben's write was acknowledged, no message was lost and no node crashed, yet the bread is gone.
# His write got an earlier timestamp than the write that it was meant to replace, so the store silently discarded it.
#
# Perfect clocks would fix this run, but they would not prevent lost updates.
# Whenever two clients write without seeing each other's write, LWW discards one of the two.

# %% claim solved
*_, last_read, write = run.history
assert last_read.result == ("milk",) and write.outcome == "ok"
assert 350_000 < write.invoked_us < 450_000
assert set(carts.values()) == {("milk",)}
no_skew = simulate(LastWriterStore, client=Writer, workload=work)
assert set(held(no_skew, "cart").values()) == {("milk and bread",)}

# %% [markdown]
# ## 3. Version vectors
# Whether one write may replace another is a question of causality, not of time.
# If Ben read "milk" before he wrote, then he meant to replace it.
# If neither writer had seen the other's write, the two writes are **concurrent**, and the store must keep both.
#
# A **version vector** records what a version is based on.
# It has one counter per replica, like the vector clocks of lab 02: the vector n1:2 n2:1 includes the first two writes at n1 and the first write at n2.
# One vector **dominates** another if the two differ and none of its counters is lower, where a missing counter counts as 0.
# If neither dominates, the versions are concurrent and are called **siblings**.
# The store keeps siblings until a client reads them and writes a new value.
#
# A read returns a version vector along with the values, and the client sends this **causal context** back with its next write.
# The replica builds the new version's vector from the context and its own next counter.
# In the code, `as_pairs` converts a dict to a sorted tuple of pairs, and `joined` applies `join` to any number of vectors.

# %% run
show_source(VersionVector, Version, Siblings)

# %% [markdown]
# A client that has read two versions has seen every write that either vector includes.
# `join` computes that vector by taking the higher counter for each replica.

# %% run
VersionVector((("n1", 2), ("n2", 1))).join(VersionVector((("n2", 3),)))

# %% predict
predict("6.2", "Which of these vectors dominates n1:2 n2:1?", key="dominates",
        options=["n1:3", "n1:2 n2:1 n3:1", "n1:1 n2:9"])

# %% run
old = VersionVector(as_pairs({"n1": 2, "n2": 1}))
for counts in ({"n1": 3}, {"n1": 2, "n2": 1, "n3": 1}, {"n1": 1, "n2": 9}):
    new = VersionVector(as_pairs(counts))
    if new.join(old) == new:
        winner = " ".join(f"{id}:{count}" for id, count in new.counts)
display(
    reveal("dominates", winner,
           "n1:3 is lower for n2, and n1:1 n2:9 is lower for n1."))

# %% claim
assert winner == "n1:2 n2:1 n3:1"

# %% [markdown]
# ### Exercise 6.2: merge siblings

# %% exercise=6.2
@exercise("6.2", into=Siblings)                 # about 6 lines
def merge(self, other: Siblings) -> Siblings:
    """Return the versions of both states that no other version dominates.

    - One version dominates another if their vectors differ and its counter is
      at least as high for every replica. A replica that is missing counts as
      0.
    - Versions with equal vectors are the same version. Keep it once.
    - Return a new Siblings whose `versions` is a frozenset.

    Helpers: `vector.of(replica)`, `vector.replicas()`, `vector.join(other)`.
    """
    # STUB: first write a test for dominance
    # BEGIN SOLUTION
    def dominates(new: Version, old: Version) -> bool:
        ids = old.vector.replicas()
        return new != old and all(
            new.vector.of(id) >= old.vector.of(id) for id in ids)

    both = self.versions | other.versions
    kept = (old for old in both
            if not any(dominates(new, old) for new in both))
    return Siblings(frozenset(kept))
    # END SOLUTION

# %% check=6.2
check("6.2")

# %% hints=6.2
# - Compare n1:2 n2:1 with n1:1 n3:4 on paper. Which counters do you need to compare, and what do you use for the missing ones?
# - `self.versions | other.versions` is the union, without duplicates. Keep each version that no *other* version dominates.
# - `new` dominates `old` if `new != old and all(new.vector.of(id) >= old.vector.of(id) for id in old.vector.replicas())`.

# %% [markdown]
# ## 4. Dotted version vectors
# What if two clients use the same replica?
# Ana (c1) and Carl (c4) both talk to n1, and neither has read the cart.
# Ana writes "milk", while Carl first reads another key and then writes "tea".

# %% predict
predict("6.3", "n1 gives milk the vector n1:1. Which vector would mark tea as "
               "concurrent with milk?", key="same_replica",
        options={"n1:1": "n1:1", "n1:2": "n1:2", "neither": "neither of them"})

# %% run
milk = VersionVector((("n1", 1),))
candidates = {
    f"n1:{count}": VersionVector((("n1", count),)) for count in (1, 2)}
concurrent = [name for name, tea in candidates.items()
              if tea.join(milk) not in (tea, milk)]
display(
    reveal("same_replica", concurrent[0] if concurrent else "neither"))

# %% claim
assert concurrent == []

# %% run
both_at_n1 = {"c1": [("put", "cart", "milk")],
              "c4": [("get", "shoes"), ("put", "cart", "tea")]}
run = simulate(VectorStore, client=Writer, workload=both_at_n1)
held(run, "cart")

# %% [markdown]
# With n1:1, two different values would have the same vector.
# The store uses n1:2, so tea dominates milk, and milk is lost although Carl never read it.
# The problem is that one vector has to say two things: *which write this is*, and *what its writer had read*.
# One counter per *client* would solve this, but the vectors would then grow with the number of clients.
#
# A **dotted version vector** stores the two separately.
# The **dot**, such as (n1, 2), identifies the write, and the field `past` holds the writer's context.
# A version is discarded when its dot is in the past of another version.

# %% claim solved
assert set(held(run, "cart").values()) == {("tea",)}
(version,) = dict(run.observe("n1")["data"])["cart"].versions
assert version.vector.counts == (("n1", 2),)

# %% run
show_source(Dotted, DottedSiblings)

# %% [markdown]
# ### Exercise 6.3: write with a dot
# Suppose that n1 holds milk with the dot (n1, 1) and tea with the dot (n1, 2).
# Ana has read only the milk, so she writes cream with the context n1:1.
# Which values must remain? What would go wrong if cream took its number from her context, or had n1:2 as its past?

# %% exercise=6.3
@exercise("6.3", into=DottedSiblings)           # about 4 lines
def put(self, replica: NodeId, context: VersionVector, value: Value,
        time_ms: int) -> DottedSiblings:
    """Return the siblings after `replica` accepts a write with `context`.

    - The write becomes a Dotted version. It replaces exactly the versions that
      its writer has read, both here and in any later merge. Its `past` says
      what the writer has seen, no more and no less.
    - `replica` numbers its writes to this key 1, 2, 3, ... It never reuses a
      number, even that of a version that survives only in another's `past`.
    - Ignore `time_ms`.

    Helpers: `self.context()`, `version.is_known_to(vector)`.
    """
    # STUB: what stays, and what is the dot?
    # BEGIN SOLUTION
    kept = {
        version for version in self.versions
        if not version.is_known_to(context)}
    number = self.context().of(replica) + 1
    return DottedSiblings(
        frozenset(kept | {Dotted(replica, number, context, value)}))
    # END SOLUTION

# %% check=6.3
check("6.3")

# %% hints=6.3
# - Answer three questions, with one line each. Which old versions do you keep? What is the new number? What is the new past?
# - `version.is_known_to(context)` answers the first. For the second, remember that the number of a discarded version survives only in the pasts of other versions, which `self.context()` includes. The new past is exactly `context`.
# - Add `Dotted(replica, self.context().of(replica) + 1, context, value)` to the versions that `context` does not include.

# %% [markdown]
# A write gets the replica's next number, keeps the client's context as its past, and discards the versions that this context includes.
# The [notes on dotted version vectors](../notes/06_multi_primary.md#Dotted-version-vectors) prove that no update is lost.
#
# Here are the same two writes on `Store`, which uses your dotted version vectors.
# It keeps both values as siblings.

# %% run
run = simulate(Store, client=Writer, workload=both_at_n1)
held(run, "cart")

# %% claim solved
assert set(held(run, "cart").values()) == {("milk", "tea")}

# %% [markdown]
# ## 5. Conflict resolution in the application
# No write is lost now, but a read may return several carts.
# The store cannot combine them, because it does not know what the values mean.
# Amazon's Dynamo therefore returns all siblings, and the application **resolves** the conflict when it reads.
#
# Each application needs its own rule, and we look at two.
# A shopping cart maps items to quantities.
# A bank account maps transaction ids to amounts, and its balance is their sum.
#
# Suppose that one sibling has two bottles of milk, and the other has three.
# The sum would grow with every repeated merge, so we take the maximum.
# That is what the shoppers intended if the cart had two bottles and one of them added a third.
# If they both started from an empty cart, they may have wanted five, but the quantities alone cannot tell us which happened.
# The maximum may therefore undercount, but it never drops an item.
#
# An account avoids this ambiguity, because it records each transaction under a unique id.

# %% run
show_source(Got)

# %% [markdown]
# ### Exercise 6.4: resolve carts and accounts

# %% exercise=6.4
@exercise("6.4", into=Got)                      # about 7 lines
def resolved(self) -> Value:
    """Combine the siblings in `self.values` into one map, as sorted pairs.

    - If `self.key` starts with "cart/", include every item of every sibling,
      with the highest quantity that it has in any of them. Quantities are
      positive.
    - If it starts with "account/", include every transaction of every sibling
      once. Amounts may be negative. An id has the same amount in all siblings.
    - A sibling that is None was deleted, and counts as empty.
    - If there are no siblings, return ().

    Each sibling is a tuple of (name, number) pairs. `as_pairs` converts a dict
    to one.
    """
    # STUB: collect all pairs in one dict
    # BEGIN SOLUTION
    merged: dict[str, int] = {}
    for value in self.values:
        for name, number in value or ():
            if self.key.startswith("cart/"):
                number = max(number, merged.get(name, 0))
            merged[name] = number
    return as_pairs(merged)
    # END SOLUTION

# %% check=6.4
check("6.4")

# %% hints=6.4
# - Both rules compute a union. They differ only for a name that is in two siblings: a cart takes the higher number, and in an account the numbers are equal.
# - Use one dict and two nested loops, over `self.values` and over the pairs of each sibling. `value or ()` handles a deleted sibling.
# - For a cart, set `merged[name] = max(number, merged.get(name, 0))`, and for an account, `merged[name] = number`. Return `as_pairs(merged)`.

# %% [markdown]
# Ana and Ben both read a cart with milk and tea.
# Ben removes the tea, while Ana concurrently removes the milk and adds bread.

# %% predict
predict("6.4", "What is in the cart after your rule resolves the conflict?",
        key="concurrent_removals",
        options=["bread", "bread, milk", "bread, tea", "bread, milk, tea"])

# %% run
from demos import your_code

with your_code():
    siblings = (as_pairs({"milk": 1}), as_pairs({"bread": 1, "tea": 1}))
    cart = Got(1, "cart/family", siblings, VersionVector()).resolved()
    display(reveal("concurrent_removals", ", ".join(dict(cart))))

# %% claim solved
assert cart == (("bread", 1), ("milk", 1), ("tea", 1))

# %% [markdown]
# <details><summary>Explanation (open it after you predict)</summary>
#
# An item that Ben removed reappears if Ana's sibling still contains it, because a map of quantities cannot record a removal.
# Part b builds a set that can.
#
# </details>

# %% [markdown]
# Resolving conflicts afterwards has two limits.
# A rule can use only what the values record, and a map of quantities does not record how it was changed.
# And two concurrent withdrawals can together overdraw the account, even if each is valid on its own.
# No merge rule can prevent that: the replicas would have to coordinate *before* they acknowledge a withdrawal.
#
# ### All together
# This check runs your stores with partitions, crashes, and lost and duplicated messages, with several clients per replica.
# After each run, it compares the stored values with the acknowledged writes and with what each writer had read.

# %% check=6.C
check("6.C")

# %% [markdown]
# ### Break it
# Does the client really have to send a context?
# The store below ignores it, and uses everything that the *replica* has seen instead.
# Two clients write at n1 and one writes at n2, and none of them has read the cart.
# Carl's tea is written last, after the other two writes have reached every replica.

# %% predict
predict("6.3", "How many of milk, tea and bread survive in that store?",
        key="replica_context",
        options={"3": "all three", "2": "two", "1": "one"})

# %% run
class ReplicaContextStore(Store):
    def take(self, put):
        context = self.state(put.key).context()
        Store.take(self, Put(put.number, put.key, put.value, context))

work = {**both_at_n1, "c2": [("put", "cart", "bread")]}

# %% chart
survivors = {}
for store in (ReplicaContextStore, Store):
    run = simulate(store, client=Writer, workload=work, delay_ms=(5, 5))
    survivors[store] = held(run, "cart")["n3"]
    print(f"{store.__name__} keeps {survivors[store]}")
if survivors[ReplicaContextStore]:
    display(reveal("replica_context",
                   str(len(survivors[ReplicaContextStore]))))

# %% [markdown]
# By the time Carl's write reaches n1, the replica has seen both other writes, so tea replaces them.
# But Carl had read neither.
# **A write may replace only the versions that its writer has read.**

# %% claim solved
assert survivors[ReplicaContextStore] == ("tea",)
assert sorted(survivors[Store]) == ["bread", "milk", "tea"]

# %% [markdown]
# ## 6. Compare the policies
# The replicas are partitioned from each other for half a second.
# Six clients, two at each replica, each write one item without reading first, and all six writes are acknowledged.
# After the partition heals, we count the lost updates, and the values that remain for the application to resolve.

# %% chart
work = {f"c{n}": [("put", "cart", f"item of c{n}")] for n in range(1, 7)}
policies = {"last writer wins": (LastWriterStore, ""),
            "last writer wins, n1's clock behind": (LastWriterStore, "n1"),
            "version vectors": (VectorStore, ""),
            "dotted version vectors": (Store, "")}
rows = []
for policy, (store, slow) in policies.items():
    run = simulate(store, client=Writer, workload=work,
                   script=outage(1, 500, slow))
    kept = {value for values in held(run, "cart").values() for value in values}
    lost = unread(run.history, "cart") - kept
    rows += [{"policy": policy, "fate": "lost", "count": len(lost)},
             {"policy": policy, "fate": "kept", "count": len(kept)}]
loss_chart(rows, "Six concurrent writes: how many does each policy lose?")

# %% [markdown]
# Last writer wins leaves nothing to resolve, because it discards five of the six writes, with or without clock skew.
# Plain version vectors lose one write at each replica, three in all.
# Dotted version vectors lose none, and leave six siblings for the application to resolve.

# %% claim solved
assert [row["count"] for row in rows] == [5, 1, 5, 1, 3, 3, 0, 6]

# %% [markdown]
# ## 7. On real processes
# Now three replicas with your dotted version vectors, and three clients with your rule for carts, run as processes.
# To add an item, a client reads the cart, resolves its siblings, and writes the result back.

# %% cluster recorded=siblings_tour
from tours import siblings
tour = await siblings.start()
tour

# %% claim solved
assert tour.passed, tour

# %% [markdown]
# ## 8. Summary
# Replicas that accept writes without coordination stay available during a partition, but their writes can conflict.
# A merge that is commutative, associative and idempotent makes them converge, as part b explains.
# Convergence alone does not prevent lost updates: last writer wins converges by discarding all but one of the concurrent writes.
# Dotted version vectors track causality, so the store can keep every concurrent write for the application to resolve.
#
# | term | meaning |
# |---|---|
# | multi-primary replication | Every replica accepts and acknowledges writes without coordination. |
# | strong eventual consistency | Updates reach every replica, and replicas with the same updates have the same state. |
# | concurrent writes | Neither writer had seen the other's write. |
# | version vector | One counter per replica, which summarizes a version's causal history. |
# | causal context | The vector that a client got from its last read, and sends with its next write. |
# | siblings | Concurrent versions of a key, all of which are kept. |
# | dot | A replica id and a counter, which together identify one write. |

# %% [markdown]
# ### Questions
# 1. With perfectly synchronized clocks, can last writer wins still lose acknowledged writes?
# 2. Why must `merge` be idempotent?
# 3. A client writes a key twice without reading it in between. What does your store keep?
# 4. Suppose that an account stored only its balance. Why would it be wrong to resolve two siblings by adding them, or by taking the higher one?
#
# <details><summary>Answers</summary>
#
# 1. Yes. One of two concurrent writes is discarded, although its client received an acknowledgement.
# 2. A replica receives the same state many times: the network duplicates messages, and replicas resend their state periodically in case a message was lost.
# 3. It keeps both values as siblings, because the context of the second write does not include the first. To replace its own write, the client must read the key again. Simply raising its context to that write's dot, say n1:2, would also include (n1, 1), which it may never have read.
# 4. Both balances include the money from before the conflict, so the sum counts it twice, and again in every further merge. The maximum can forget a withdrawal. To merge correctly, you need the transactions and not just their total.
#
# </details>

# %% claim solved
unseen = DottedSiblings().put("n1", VersionVector(), "milk", 0)
own = unseen.put("n1", VersionVector(), "tea", 0)
assert own.put("n1", VersionVector((("n1", 2),)), "coffee", 0).values() == ("coffee",)

# %% [markdown]
# ### In production
# - Cassandra uses last writer wins for each cell, so its operators must keep clocks synchronized.
# - Riak can keep siblings, with dotted version vectors since version 2.0. The application supplies a conflict resolver like your `resolved`.
# - Dynamo used version vectors with one counter per server. Despite its name, DynamoDB has a different design: it has a single leader for each shard, and by default uses last writer wins between regions.
# - CouchDB and Git also keep conflicting versions until the application or the user resolves them.

# %% [markdown]
# ### Going further
# - 15 min: repeat section 6 with n3's clock 500 ms ahead. Which write survives under last writer wins?
# - 1 h: let the client in question 3 replace its own write without a separate read, and without discarding a sibling that it has not seen. What must `PutDone` contain?
# - An evening: discard the metadata of deleted keys after a timeout. Find a run in which a deleted key comes back, and work out what a replica must know before it can safely discard it.

# %% [markdown]
# ### Reading
# - DeCandia et al., *Dynamo: Amazon's Highly Available Key-value Store* (2007), section 4.4, for the shopping cart.
# - Preguiça et al., *Dotted Version Vectors: Logical Clocks for Optimistic Replication* (2010), sections 1 to 3.
# - Parker et al., *Detection of Mutual Inconsistency in Distributed Systems* (1983), which introduced version vectors.
#
# In part b, you build data types that resolve their own conflicts, including a cart from which items can be removed.
