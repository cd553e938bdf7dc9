# %% part=set_reconciliation

# %% [markdown]
# # Lab 23e: Set reconciliation
# > Two phones each hold 3,000 contacts, and nearly all are the same. Neither knows which ones differ, and the connection is charged by the byte.
#
# | | |
# |---|---|
# | Time | about {estimate}, and as long as you like to improve your score |
# | You need | lab 06: Merkle trees |
# | You will be able to | reconcile two sets over an unreliable link; make the traffic depend on the difference instead of on the size of the sets |

# %% setup
from labkit import Node, check, exercise, hint, message, predict, replay
from labkit import reveal, show_source, simulate, solution, spacetime
from labkit import hand_in
from given import *

# %% [markdown]
# ## 1. A first design
# This is **set reconciliation**: both nodes must end up with the union of their sets.
#
# A client sends `Request(request_id, f, key, value)` to its home node, which is part of the client's ID: `c1@n3` uses n3.
# That node, and no other, responds with `Reply(request_id, result)`.
# Several clients may share a node. Each numbers its own requests from 1 and has one operation in progress at a time.
# It retries with the same request ID every 400 ms, and gives up 400 ms after its twentieth attempt.

# %% run
from scoring import score, scores_to_beat
from starters import SwapSets

show_source(SwapSets)

# %% predict
predict("23.5", "The link between the nodes loses 10% of its messages. How "
                "often do both nodes eventually hold the union?",
        key="lossy_swap", options={"always": "almost always",
                                   "90": "about 90%", "80": "about 80%"})

# %% run
def lossy_link(run):
    run.set_link("n1", "n2", loss=0.1)
    run.set_link("n2", "n1", loss=0.1)

def converges(seed):
    work = {"c1@n1": [("add", None, (1,)), "reconcile"],
            "c2@n2": [("add", None, (2,))]}
    run = simulate(SwapSets, 2, client=PersistentClient, workload=work,
                   delay_ms=(1, 1), script=lossy_link, seed=seed)
    return all(run.observe(n)["elements"] == {1, 2} for n in ("n1", "n2"))

share = sum(map(converges, range(200))) / 200
reveal("lossy_swap", "always" if share > 0.95 else
       "90" if share > 0.85 else "80", f"They do in {share:.0%} of 200 runs.")

# %% claim
assert 0.75 < share <= 0.85

# %% [markdown]
# Both messages must arrive, which has a probability of 81%. The client never retries, because it always gets a reply.
# That reply is a problem even without loss: here, the client reads as soon as `reconcile` returns.

# %% run
from diagram_notes import LABELS, set_contents

work = {"c1@n1": [("add", None, (1, 2)), "reconcile", "read"],
        "c2@n2": [("add", None, (2, 3))]}
run = simulate(SwapSets, 2, client=PersistentClient, workload=work,
               delay_ms=(1, 1),
               script=lambda run: run.set_link("n1", "n2", delay_ms=(20, 20)))
display(spacetime(run, title="n1 replies before the sets have converged",
                  nodes=("c1@n1", "n1", "n2", "c2@n2"),
                  notes=set_contents(run), labels=LABELS))
held = sorted(run.history.operations[-1].result)
print(f"The read returns {held}.")

# %% claim
assert "reports success with {1, 2}" in output
assert "now has {1, 2, 3}" in output
assert held == [1, 2]

# %% [markdown]
# The sets do converge, but only after n1 has reported success.
#
# ## 2. The challenge
# The docstring below states the required properties and the fault model.
# Design your own messages with `@message`, under any names except those of given classes such as `Request` and `Reply`.
# Nodes may communicate only through messages. Use `self.random` for random numbers, and `hashlib` instead of `hash()`, so that runs are repeatable.
# A run that exceeds 30,000 events (messages handled and timers fired) fails as a message storm.
# Points are awarded for the required properties only, never for the score, so start with the simplest design that could be correct.
#
# **Score:** bytes sent between the nodes per differing element, over sets of 3,000 random integers that differ by 0, 10 and 100 elements. Each pair of sets starts on new nodes.
# A message takes a header of 20 bytes plus its contents, and its class and field names are free.
# Strings, byte strings, tuples, sets and messages take one byte more than their contents, and an integer takes as many bytes as it needs.
#
# **Not required:** a small number of rounds.
#
# **What the checks cannot show:** the docstring allows a failure chance of one in a million, which would take millions of trials to confirm.
# The checks make about 1,000, so they catch a one-byte hash but usually not a two-byte one.
# Work out the bound yourself: two different sets have the same b-bit hash with a chance of 2⁻ᵇ, and every comparison in a reconciliation adds to the total.

# %% run
scores_to_beat("23.5")

# %% [markdown]
# ### Exercise 23.5: design the reconciliation
# Your class has this interface:
#
# | purpose | methods and attributes |
# |---|---|
# | handlers that you write | `on_start()` in place of `__init__`, `on_message(source, message)` and `on_timer(name)` |
# | messages | `self.send(node, message)`, and `self.broadcast(message)` to `self.peers`, which lists all nodes except `self.id` |
# | timers | `self.set_timer(name, after_ms)` fires once, and replaces a pending timer of that name. `self.cancel_timer(name)` cancels it. `self.now_ms` is the local clock. |
# | your own invariants (optional) | `facts()` yields (key, value) pairs, and a run fails as soon as one key has had two values, on any nodes. `observe()` returns the state to display, by default all public attributes. |
#
# Message fields and timer names must be plain data: None, booleans, numbers, strings, bytes, messages, and tuples or frozensets of these.
# Convert a list, set or dict first, for example with `tuple(table.items())`.

# %% exercise=23.5
# BEGIN SOLUTION
from hashlib import blake2b


@message
class TableQuery:
    number: int
    cells: int
    elements: tuple


@message
class Table:
    number: int
    digest: bytes
    cells: tuple


def entry_of(element):
    """Return the element followed by a checksum, and three hash values."""
    digest = blake2b(element.to_bytes(4), digest_size=10).digest()
    hashes = [int.from_bytes(digest[at:at + 2]) for at in (4, 6, 8)]
    return element << 32 | int.from_bytes(digest[:4]), hashes


def toggle(table, element):
    """XOR an element into one cell in each third of the table."""
    (entry, hashes), third = entry_of(element), len(table) // 3
    cells = [part * third + h % third for part, h in enumerate(hashes)]
    for cell in cells:
        table[cell] ^= entry
    return cells
# END SOLUTION


@exercise("23.5")
class SetNode(Node):
    """Reconcile the sets of two nodes, n1 and n2, which start out empty.

    The operation "add" adds `value`, a tuple of ints from 0 to 2**32 - 1, to
    the home node's set. "read" returns that set as a tuple or frozenset. The
    results of "add" and "reconcile" are ignored. Operations never overlap.

    - Every operation succeeds. "read" must not need the other node.
    - When "reconcile" returns, both nodes hold exactly the union of the sets.
    - Either node may be asked to reconcile, any number of times. The sets may
      have any elements, up to about 3,000 each, and differ in all of them.
    - For every pair of sets, the chance that a reconciliation fails, for
      example through a hash collision, must be at most one in a million.

    Faults: between the nodes, 10% of the messages are lost, and others are
    duplicated or reordered. Most take 5 to 50 ms, and some up to 300 ms.
    Client links are reliable, and no node crashes.
    """

    # STUB: design the reconciliation
    # BEGIN SOLUTION
    # Ask for ever larger tables until the digests of the sets are equal.
    def on_start(self):
        self.elements = set()
        self.request = self.query = None
        self.number = 0

    def digest(self):
        text = repr(sorted(self.elements)).encode()
        return blake2b(text, digest_size=8).digest()

    def with_own_elements(self, table):
        for element in self.elements if table else ():
            toggle(table, element)
        return table

    def is_pure(self, cell):
        return cell != 0 and entry_of(cell >> 32)[0] == cell

    def decode(self, cells):
        table = self.with_own_elements(list(cells))
        difference, candidates = set(), list(range(len(table)))
        while candidates:
            cell = table[candidates.pop()]
            if self.is_pure(cell) and cell >> 32 not in difference:
                difference.add(cell >> 32)
                candidates += toggle(table, cell >> 32)
        return difference, not any(table)

    def ask(self, cells, elements=()):
        self.number += 1
        self.query = TableQuery(self.number, cells, tuple(sorted(elements)))
        self.on_timer("retry")

    def on_timer(self, name):
        if self.query:
            self.broadcast(self.query)
            self.set_timer("retry", 120)

    def on_table(self, table):
        if table.digest == self.digest():
            self.query = None
            self.send(self.request[0], Reply(self.request[1], None))
            return
        difference, is_complete = self.decode(table.cells)
        mine = difference & self.elements
        self.elements |= difference
        if difference and is_complete:
            self.ask(0, mine)
        else:
            self.size = 3 * self.size or 21
            self.ask(self.size, mine)

    def on_message(self, source, message):
        match message:
            case TableQuery(number, cells, elements):
                self.elements.update(elements)
                table = tuple(self.with_own_elements([0] * cells))
                self.send(source, Table(number, self.digest(), table))
            case Table(number) if self.query and number == self.number:
                self.on_table(message)
            case Request(request_id, "add", _, elements):
                self.elements.update(elements)
                self.send(source, Reply(request_id, None))
            case Request(request_id, "read"):
                self.send(source, Reply(request_id, frozenset(self.elements)))
            case Request(request_id) if self.request != (source, request_id):
                self.request, self.size = (source, request_id), 0
                self.ask(0)
    # END SOLUTION

# %% check=23.5
check("23.5")

# %% hints=23.5
# - Number your requests, retransmit them, and ignore responses to earlier ones. To save bytes, recall how lab 06 compares hashes of ranges. Take hashes from `hashlib`, because `hash()` differs between processes.
# - What remains if you XOR all the elements of two sets that differ in one element? How could a checksum tell you that exactly one element remains?
# - XOR each element, with its checksum, into three cells of a small table. Combine the two nodes' tables, find a cell with a valid checksum, remove that element from its three cells, and repeat. If you get stuck, try a larger table.

# %% [markdown]
# If a report does not show you the cause of a failure, open the whole run in the debugger: `debug("23.5")`.
# [Lab 00b](../00_start_here/00b_debugging.ipynb) teaches it.

# %% [markdown]
# ## 3. Your score
# A design gets a score only if it passes the checks. The runs have fixed seeds and use virtual time, so the same code always gets the same score.
# Your first score also reveals how the three reference designs work.
#
# The left chart shows your attempts, and the right one shows two costs.
# Use it to see whether a change has only traded one cost for the other.

# %% chart
score("23.5")

# %% claim solved
assert "Attempt 1 scores" in output
assert "beaten" not in output

# %% [markdown]
# ## 4. Real processes
# The next cell runs your class with one process for each node and client.
# Delays differ from the simulator's, so this run has no score.

# %% run
from processes import run_on_processes

work = {"c1@n1": [("add", None, (1, 2, 3)), "reconcile"],
        "c2@n2": [("add", None, (3, 4)), "reconcile", "read"]}
history = await run_on_processes(SetNode, 2, PersistentClient, work,
                                 gap_ms=500)

# %% claim solved
assert [op.outcome for op in history] == ["ok"] * 5

# %% [markdown]
# ## 5. After your first score
# This section gives away ideas, so try your own design first.
#
# ### Questions
# 1. Why is it harmless to deliver a list of missing elements twice?
# 2. Why does a Merkle tree cost more per difference as the sets grow?
#
# <details><summary>Answers</summary>
#
# 1. Adding to a set is idempotent. A duplicated response is more dangerous, because it can be mistaken for the response to a later request.
# 2. Each difference is found by descending from the root, and the depth grows with the logarithm of the set's size. The size of a table in which common elements cancel depends only on the difference.
#
# </details>

# %% [markdown]
# ### In production
# <details><summary>Show</summary>
#
# Bitcoin's BIP 330 proposes to reconcile sets of transactions with sketches in which common elements cancel. It uses PinSketch rather than an **invertible Bloom lookup table** (IBLT), the structure of the best reference design.
#
# </details>
#
# ### Reading
# <details><summary>Show</summary>
#
# Eppstein et al., *What's the Difference? Efficient Set Reconciliation without Prior Context* (2011).
#
# </details>
