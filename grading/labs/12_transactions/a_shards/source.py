# %% part=shards

# %% [markdown]
# # Lab 12a: Sharding and consistent hashing
# > A bank adds a ninth server, and has to move accounts while its customers are using them.
#
# | | |
# |---|---|
# | Time | about {estimate} |
# | You need | lab 01, for retries and deduplication |
# | You will be able to | assign keys to servers with consistent hashing; move a shard safely while clients write to it and servers crash; identify the moment at which ownership changes |
# | Notes | The notes on consistent hashing and shard handoff state the rules and explain why they work. Try each exercise first. |

# %% setup
from labkit import check, check_linearizable, exercise, hint, history_figure
from labkit import predict, replay, reveal, show_source, simulate, solution
from labkit import spacetime
from labkit import hand_in
from labkit.testing import trial
from given import *

# %% [markdown]
# ## 1. Hashing modulo n
# A bank's accounts no longer fit on one server, so it spreads them over eight.
# Splitting data across servers by key is called **sharding**, or partitioning.
#
# Which server holds Ana's account?
# The simplest rule is to hash the account name and take the remainder modulo 8.
# (Our hash function is called `place`.)
# Any client can compute this, and no lookup table is needed.
# Then the bank buys a ninth server.

# %% predict
predict("12.1", "Eight servers become nine. How many accounts have to move?",
        key="modulo_moves",
        options={"ninth": "about a ninth", "half": "about half",
                 "most": "nearly all"})

# %% run
accounts = [f"account {number}" for number in range(10_000)]
moved = [name for name in accounts if place(name) % 8 != place(name) % 9]
share = len(moved) / len(accounts)
outcome = "ninth" if share < 0.3 else "half" if share < 0.7 else "most"
display(reveal("modulo_moves", outcome,
               f"{share:.0%} of the accounts have to move."))

# %% [markdown]
# <details><summary>Explanation (open it after you predict)</summary>
#
# About eight accounts in nine move, and most of them just go from one old server to another.
# Ideally only a ninth would move, all to the new server.
#
# </details>

# %% claim
assert abs(share - 8 / 9) < 0.01 and sum(place(name) % 9 != 8 for name in moved) > 0.8 * len(moved)

# %% [markdown]
# ## 2. Consistent hashing
# Treat the range of the hash function as a ring, in which the largest value is followed by 0.
# Hash the *servers* onto the ring too, and assign each key to the next server clockwise.
# A new server then takes over one arc from its neighbour, and no other key moves.
# This is **consistent hashing**, in the form that Chord and Dynamo use.
#
# With one position per server, the arcs would vary widely in length.
# Each server therefore gets many positions, called **tokens** or **virtual nodes**.
# Long and short arcs average out, and a new server takes a little from every other server.
#
# ### Exercise 12.1: find the owner of a key
# A ring is the classic design, but the check accepts any design that meets the requirements.
#
# **A case to think through.** On a ring of 100 positions, `s1` is at 20 and `s2` at 70. Who owns the keys at 30, 60 and 90? Which of them move when `s3` joins at 40?

# %% exercise=12.1
@exercise("12.1")                               # about 5 lines
def owner(key: str, servers: tuple[str, ...]) -> str:
    """Return the server that owns `key`.

    - The result depends only on the key and the set of servers, not on their
      order.
    - When a server joins, keys move only to that server. When it leaves again,
      they return to their previous owners.
    - The load is balanced: with eight servers, the busiest one typically owns
      at most 1.45 times the average number of keys.

    `place(text)` hashes a string to an integer from 0 to 2 ** 32 - 1.
    `TOKENS` (64) is a suitable number of tokens per server, if you build a
    ring.
    """
    # STUB: which server owns this key?
    # BEGIN SOLUTION
    tokens = sorted((place(f"{server} {number}"), server)
                    for server in servers for number in range(TOKENS))
    return next((server for at, server in tokens if at >= place(key)), tokens[0][1])
    # END SOLUTION

# %% check=12.1
check("12.1")

# %% hints=12.1
# - To give a server 64 tokens, hash 64 different strings that contain its name.
# - Build a sorted list of (position, server), with one entry per token. The owner is the server of the first token at or after the key's position. What if there is no such token?
# - Use `sorted((place(f"{server} {n}"), server) for server in servers for n in range(TOKENS))`. A key beyond the last token wraps around to the first one.

# %% [markdown]
# The figure shows the ring before and after a fourth server joins.
# Keys that move have the colour of their owner, and all others are grey.

# %% run
ring_figure(owner, ("s1", "s2", "s3"), "s4")

# %% [markdown]
# The keys that moved came from all three old servers. They all went to `s4`, which took about a quarter of the ring.
#
# The number of tokens is a trade-off.
# With one token each, the busiest of eight servers typically owns about 2.5 times its fair share, and with 64 tokens only about 1.2 times.
# But more tokens also mean more neighbours on the ring, so in a replicated store each failure affects more servers.

# %% claim solved
old = ("s1", "s2", "s3")
changed = [new for key in accounts[:720] if (new := owner(key, (*old, "s4"))) != owner(key, old)]
assert set(changed) == {"s4"} and 0.2 < len(changed) / 720 < 0.3 and f"{len(changed)} of 720" in output
assert {owner(key, old) for key in accounts[:720] if owner(key, (*old, "s4")) == "s4"} == set(old)

# %% claim
from statistics import median
def busiest(trial, tokens):
    ring = sorted((place(f"{trial} {server} {n}"), server) for server in range(8) for n in range(tokens))
    arcs = [0] * 8
    for (start, _), (end, server) in zip([ring[-1], *ring], ring):
        arcs[server] += (end - start) % 2**32
    return 8 * max(arcs) / 2**32
assert 2.3 < median(busiest(trial, 1) for trial in range(100)) < 2.8
assert 1.15 < median(busiest(trial, 64) for trial in range(100)) < 1.25

# %% [markdown]
# ## 3. Moving a shard
# Deciding where a key belongs is the easy part.
# The hard part is moving the data while clients are using it.
#
# From here on, each key belongs permanently to one of six **shards** (`SHARDS`), and we move whole shards.
# A **configuration** (`Plan` in the code) assigns each shard to a server.
# The **shard controller**, node `r1`, numbers the configurations and broadcasts them.
# (One class, `Registrar`, implements both the controller and the clients.)
# The diagram shows a **handoff** of shard 0 from `s1` to `s2` when nothing fails.

# %% run
from diagram_notes import handoff_steps
from diagrams import handoff

spacetime(handoff(), title="Handoff of shard 0 from s1 to s2",
          notes=handoff_steps)

# %% [markdown]
# The old owner learns of the new configuration and sends the shard.
# The new owner persists it and sends an acknowledgement (`Confirmed`), and only then does the old owner delete its copy.
#
# Any of these messages can be lost, duplicated or delayed.
# The controller does not wait for a handoff to finish, so configuration 3 may arrive while a shard is still in transit under configuration 2.

# %% run
show_source(Plan, Shard, Confirmed)

# %% [markdown]
# Three of these fields are easy to confuse:
#
# | field | meaning |
# |---|---|
# | `plan.number` | the number of a configuration |
# | `shard.plan` | also a configuration number, not a `Plan`: that of the shard's last move |
# | `shard.number` | which shard this is, from 0 to 5 |
#
# Like every message, a `Shard` is **frozen**: assigning to `shard.plan` raises `FrozenInstanceError`.
# To change a field, build a new `Shard` from all four values.
# Reports write a shard as `Shard 0 (plan 2, 'abc', c1#7)`: it holds the value `'abc'`, and the reply to request 7 of `c1`.
#
# To keep things simple, a client sends each request to all servers, and retries until the owner of the shard replies.
# Each value is a string, and a request either reads it or appends to it.
# We want two properties:
#
# - **Safety**: at any moment, at most one server serves a shard.
# - **Liveness**: eventually, some server serves it.
#
# You will add two handlers to `ShardServer`.
# It has four persistent attributes, and `self.keep()` writes all of them to disk in one atomic step.
#
# | attribute | meaning |
# |---|---|
# | `self.plan` | the latest configuration that this server has seen, as a whole `Plan` |
# | `self.home` | shard number → `Shard`, for the shards that it serves |
# | `self.leaving` | shard number → (new owner, `Shard`), until the new owner acknowledges |
# | `self.arrived` | shard number → the configuration number under which the shard last arrived here; no entry if it has never arrived |

# %% predict
predict("12.2", "The link from s1 to s2 is down, so shard 0 never arrives. "
                "The controller assigns the shard back to s1, which still "
                "has its copy. Which requests can s1 serve?",
        key="assigned_back",
        options={"all": "reads and writes",
                 "reads": "only reads",
                 "none": "none"})

# %% [markdown]
# ### Exercise 12.2: hand off a shard
# You write the old owner's side.
# Configurations can arrive late, twice or not at all, and a shard can arrive before or after the configuration that moved it.
# The controller keeps rebroadcasting the latest one, so a restarted server will hear it again.
#
# **A case to think through.** Shard 0 reaches `s2` under configuration 3. Then configuration 2 arrives, which assigns it to `s1`. Should it move? Later, `s2` sends the shard away under configuration 4 and crashes at once. What must be on its disk?

# %% exercise=12.2
@exercise("12.2", into=ShardServer)             # about 10 lines
def on_plan(self, plan: Plan) -> None:
    """Handle a configuration, and hand off the shards that it moves away.

    - Safety: two servers never serve the same shard, and no part of a shard's
      state is ever lost, even if the server crashes inside this method.
    - Progress: a shard that is served here starts moving as soon as this
      server knows that it belongs elsewhere. All others stay in service.
    - Freshness: outdated information never moves a shard. `self.plan` is the
      newest configuration seen, but a crash may erase one that moved nothing.

    The given code also calls `self.on_plan(self.plan)` when a shard arrives.
    A Shard in transit must carry, in `plan`, the number of the configuration
    that moves it. Shards are frozen, so build a new one.

    `self.push()` sends everything in `self.leaving`, and retries until it is
    acknowledged, even after a restart. `self.keep()` persists the state.
    Leave `self.arrived` to exercise 12.3.
    """
    # STUB: which shards move, and when?
    # BEGIN SOLUTION
    if plan.number < self.plan.number:
        return
    self.plan = plan
    for shard in list(self.home.values()):
        server = plan.owners[shard.number]
        if shard.plan < plan.number and server != self.id:
            del self.home[shard.number]
            copy = Shard(plan.number, shard.number, shard.entries, shard.answered)
            self.leaving[shard.number] = (server, copy)
    self.keep()
    self.push()
    # END SOLUTION

# %% check=12.2
check("12.2")

# %% hints=12.2
# - What does a restarted server do if it had sent a shard, but its disk does not say so? And which is more recent: this configuration, `self.plan`, or the one that brought the shard here?
# - Once a shard has been sent, the receiver may be serving it. The decision to hand it off must therefore be on disk first, and no later configuration can undo or redirect it. Only a configuration newer than `shard.plan` says anything new about a shard.
# - Ignore a configuration older than `self.plan`, but process an equal one. Store it. Move each shard that it assigns elsewhere, and that arrived under an earlier configuration, from `self.home` to `self.leaving`, as a complete copy with the new configuration number. Then persist, and only then push.

# %% [markdown]
# In the next run, the link from `s1` to `s2` is down, so the handoff cannot finish.
# The controller assigns the shard back to `s1`, and two clients then try to read and write a key in shard 0.

# %% run
name = next(name for name in accounts if shard_of(name) == 0)
rest = ("s1",) * (SHARDS - 1)                   # the owners of shards 1 to 5
servers = {"s1": "ShardServer", "s2": "ShardServer"}

# %% run
def stalled_handoff(run):
    run.cut("s1", "s2")
    run.at(1, run.invoke, "r1", "plan", None, ("s2", *rest))
    run.at(10, run.invoke, "r1", "plan", None, ("s1", *rest))
    run.at(20, run.invoke, "c1", "get", name)
    run.at(20, run.invoke, "c2", "append", name, "a")

run = simulate(ShardServer, servers, client=Registrar, script=stalled_handoff,
               workload={"c1": [], "c2": [], "r1": []}, delay_ms=(5, 5),
               until_ms=200)

# %% chart
served = [op.f for op in run.history if op.key == name and op.outcome == "ok"]
outcome = "all" if "append" in served else "reads" if served else "none"
reveal("assigned_back", outcome, f"s1 served {len(served)} of 2 requests.")

# %% [markdown]
# From where `s1` stands, this run looks just like one in which only the acknowledgement was lost, and `s2` is already accepting writes.
# In that run, a write at `s1` would be lost and a read at `s1` could be stale.
# The shard has to reach `s2` before it can come back.
#
# ### Exercise 12.3: receive a shard
# Because of retries, the new owner may receive the same shard several times, and a duplicate may arrive much later.
#
# **A case to think through.** Shard 0 arrives under configuration 2, and leaves under 3. Then two more copies arrive, one sent under 2 and one under 4. What should happen to each, and what is its sender waiting for?

# %% claim solved
assert served == [] and sum(op.key == name for op in run.history) == 2 and not run.violation
assert 0 in dict(run.observe("s1")["leaving"]) and run.observe("s1")["plan"] == Plan(3, ("s1",) * 6)

# %% exercise=12.3
@exercise("12.3", into=ShardServer)             # about 6 lines
def on_shard(self, source: NodeId, shard: Shard) -> None:
    """Install a shard that `source` is handing off, and acknowledge it.

    - Install the shard in `self.home`, exactly once for each handoff.
    - A duplicate changes nothing, even if clients have written to the shard
      since, or it has moved on. Use `self.arrived` to recognize duplicates.
    - Acknowledge every message, duplicates included, with a Confirmed that
      carries that message's configuration number and shard number.
    - Once you acknowledge a shard, it must survive a crash: `source` will
      delete it.

    Install the shard even if a later configuration assigns it elsewhere. The
    given code calls `on_plan` next, which forwards it.
    """
    # STUB: new handoff, or a duplicate?
    # BEGIN SOLUTION
    if shard.plan > self.arrived.get(shard.number, 0):
        self.arrived[shard.number] = shard.plan
        self.home[shard.number] = shard
        self.keep()
    self.send(source, Confirmed(shard.plan, shard.number))
    # END SOLUTION

# %% check=12.3
check("12.3")

# %% hints=12.3
# - A shard may arrive under configuration 2, leave under 3, and return under 4. How can you tell its return from a late duplicate of the first handoff?
# - A handoff is new only if its configuration number is higher than the one under which this shard last arrived. Remember that number even after the shard leaves.
# - If `shard.plan > self.arrived.get(shard.number, 0)`, update `self.arrived` and `self.home`, and call `self.keep()`. In either case, end with `self.send(source, Confirmed(shard.plan, shard.number))`.

# %% [markdown]
# The old owner persists its decision before it sends the shard. The new owner installs a copy only if its configuration number is higher than at the shard's last arrival.
# [The notes on shard handoff](../notes/12_transactions.md#Shard-handoff) list all the rules, and show why there are never two owners.
#
# ## 4. Moving a shard during writes
# A client appends two letters to one key.
# Meanwhile, the controller moves the key's shard to `s2`, and later moves it back.

# %% run
from diagram_notes import moves_and_appends, ownership

work = {"c1": [("append", name, letter) for letter in "ab"], "r1": []}

def there_and_back(run):
    run.at(12, run.invoke, "r1", "plan", None, ("s2", *rest))
    run.at(88, run.invoke, "r1", "plan", None, ("s1", *rest))

run = simulate(ShardServer, servers, client=Registrar, workload=work,
               script=there_and_back, until_ms=110, delay_ms=(5, 5))
spacetime(run, title="Shard 0 moves to s2 and back", notes=ownership(run),
          show=moves_and_appends, nodes=("c1", "s1", "s2", "r1"),
          labels={"Request": "append {0.letters!r}"})

# %% claim solved
from itertools import groupby
assert [note for note, _ in groupby(filter(None, map(ownership(run), run.trace)))] == ["stops serving", "starts serving"] * 2

# %% claim solved
from diagrams import handoff, messages
normal = simulate(ShardServer, servers, client=Registrar, workload={"r1": [("plan", None, ("s2", *rest))]},
                  delay_ms=(5, 5), until_ms=30)
assert messages(normal.trace) == messages(handoff())

# %% run
print(*run.history, sep="\n")

# %% [markdown]
# Each letter is appended exactly once.
# In the diagram, find the two intervals in which *no* server serves the shard: each starts when the old owner receives the configuration, and ends when the new owner receives the shard.
# The second append arrives in the first gap and gets no reply, so the client retries, and `s2` serves it.
# This brief unavailability is the price of never having two owners.

# %% claim solved
assert [op.result for op in run.history if op.f == "append"] == ["a", "ab"]
sends = run.trace.of_kind("send")
assert {(e.node, e.peer) for e in sends if isinstance(e.data, Shard)} == {("s1", "s2"), ("s2", "s1")}
requests = [e.data for e in sends if isinstance(e.data, Request) and e.peer == "s1"]
assert len(requests) > len(set(requests))
assert [e.node for e in sends if isinstance(e.data, Reply)] == ["s1", "s2"]

# %% [markdown]
# ### Model checking
# The next check explores the possible schedules of this round trip, including a crash in the middle of a handler.
# It tests safety (no append is lost or duplicated) and liveness (from every state, the shard can still reach a server that serves it).
# It then runs three servers through random configurations and crashes, and checks that the history is linearizable.

# %% check=12.M
check("12.M")

# %% [markdown]
# ## 5. Break it: leave the deduplication table behind
# A `Shard` carries `answered`, the last reply to each client, along with its data.
# Is that necessary?
# This server throws it away.

# %% run
class DataOnly(ShardServer):
    """Installs a shard's data, but drops its deduplication table."""

    def on_shard(self, source, shard):
        data_only = Shard(shard.plan, shard.number, shard.entries, ())
        super().on_shard(source, data_only)

def slow_replies(run):
    run.network.set_link("s1", "c1", delay_ms=(70, 70))
    run.at(8, run.invoke, "r1", "plan", None, ("s2", *rest))

# %% predict
predict("12.M", "A client appends a, and then b, and retries after 60 ms. "
                "Replies from s1 take 70 ms, and other messages 4 ms. The "
                "shard moves just after s1 appends a. Which values do the "
                "two appends return?",
        key="replies_after_move",
        options=["a and ab", "a and aab", "aa and aab"])

# %% run
work = {"c1": [("append", name, "a"), ("append", name, "b")], "r1": []}
nodes = {"s1": "DataOnly", "s2": "DataOnly"}
run = simulate(DataOnly, nodes, client=Registrar, workload=work,
               script=slow_replies, delay_ms=(4, 4), until_ms=400)
print(*run.history, sep="\n")
values = [op.result for op in run.history
          if op.f == "append" and op.outcome == "ok"]
if len(values) == 2:
    display(reveal("replies_after_move", " and ".join(values)))

# %% [markdown]
# <details><summary>Explanation (open it after you predict)</summary>
#
# The client timed out and retried, and the retry reached `s2`.
# That server had the letter but no record of the request, so it appended the letter again, and its reply overtook the one from `s1`.
# For exactly-once semantics, the deduplication table has to move with the data.
#
# </details>

# %% claim solved
assert values[-1] == "aab" and "Outcome:    aa and aab" in output and RETRY_MS == 60
assert any(e.node == "s2" and e.data == Reply(1, "aa") for e in run.trace.of_kind("send"))

# %% [markdown]
# ## 6. Summary
# With consistent hashing, adding a server moves only that server's share of the keys.
# In a handoff, the old owner stops serving before the new owner starts, so the shard is briefly unavailable.
# The old owner retries until it gets an acknowledgement, and configuration numbers let the new owner ignore duplicates.
#
# | term | meaning |
# |---|---|
# | shard | A subset of the keys that is stored and moved as a unit. |
# | consistent hashing | An assignment of keys to servers in which a membership change moves few keys. |
# | token, virtual node | One of a server's positions on the hash ring. |
# | configuration | A numbered assignment of shards to servers. |
# | handoff | The transfer of a shard to its new owner. |

# %% [markdown]
# ### Questions
# 1. A shard is in transit to `s2` when the next configuration assigns it to `s3`. Why must `s1` keep sending it to `s2`?
# 2. Suppose that the controller waited for all handoffs before it issued the next configuration. What would be simpler, and what would be worse?
# 3. `s2` acknowledges a shard and then fails permanently. What happens to the shard?
# 4. How many tokens would you give a server with twice the capacity?
#
# <details><summary>Answers</summary>
#
# 1. `s2` may already have the shard, and only its acknowledgement may have been lost. If `s1` also sent the shard to `s3`, two servers could serve it.
# 2. Each shard would be in at most one handoff at a time. But a single crashed server would block all reconfiguration, even for unrelated shards.
# 3. It is lost. This is why real systems store each shard on a group of replicas, such as the Raft group of lab 09.
# 4. Twice as many.
#
# </details>
#
# ### In production
# - Cassandra, Riak and Amazon's Dynamo place their data on a hash ring.
# - Cassandra 4.0 lowered its default from 256 tokens per node to 16 (CASSANDRA-13701). With many tokens, a few simultaneous failures are likely to make some range unavailable.
# - Spanner, CockroachDB and MongoDB keep an explicit map from key ranges to servers, and split or move ranges to balance the load. They face the same handoff problem.
#
# ### Going further
# - 15 min: solve exercise 12.1 with *rendezvous hashing*: hash the key together with each server's name, and pick the server with the highest hash. How does the figure change?
# - 1 h: let a server that does not own a shard redirect the client to the owner. What must the client do if the redirect is out of date?
# - An evening: a shard of ten gigabytes takes minutes to copy. Send it in chunks while the old owner keeps serving, and stop serving only for the last chunk.
#
# ### Reading
# - Karger et al., *Consistent Hashing and Random Trees* (1997), section 4, for the original idea, which assigns a key to the *nearest* point.
# - DeCandia et al., *Dynamo: Amazon's Highly Available Key-value Store* (2007), section 4.2, for the ring, its clockwise rule and virtual nodes.
# - Lab 5 of MIT 6.5840, for the same handoff between replica groups.
#
# Each account now has one owner at a time.
# In part b, one transfer has to update two owners.
