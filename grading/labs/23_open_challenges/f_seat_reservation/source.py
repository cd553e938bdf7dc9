# %% part=seat_reservation

# %% [markdown]
# # Lab 23f: Seat reservation under partitions
# > Five box offices sell the 300 seats of one concert. Half of the fans queue at the same office, and the network between the offices keeps failing.
#
# | | |
# |---|---|
# | Time | about {estimate}, and as long as you like to improve your score |
# | You need | lab 01: retries; lab 06: conflicts |
# | You will be able to | preserve a global invariant during partitions; make retries and transfers idempotent; trade availability against messages |

# %% setup
from labkit import Node, check, exercise, hint, message, predict, replay
from labkit import reveal, show_source, simulate, solution, spacetime
from labkit import hand_in
from given import *
from given_f_seat_reservation import SEATS

# %% [markdown]
# ## 1. A first design
# The box offices are nodes, and "no seat is sold twice" is an invariant that none of them can check alone.
# The number of seats, `SEATS`, is 300.
#
# A client sends `Request(request_id, f, key, value)` to its home node, which is part of the client's ID: `c1@n3` uses n3.
# That node, and no other, responds with `Reply(request_id, result)`.
# Several clients may share a node. Each numbers its own requests from 1 and has one operation in progress at a time.
# It retries with the same request ID every 400 ms, and gives up 400 ms after its third attempt.

# %% run
from scoring import score, scores_to_beat
from starters import OptimisticSeller

show_source(OptimisticSeller)

# %% predict
predict("23.6", "Two clients start together at different nodes, and each buys "
                "three seats in turn. Every message takes 5 ms. How many "
                "seats are sold twice?", key="double_sales",
        options={"0": "none", "1": "one", "2": "two", "3": "three"})

# %% run
from diagram_notes import seat_notes

run = simulate(OptimisticSeller, 2, client=RetryingClient, delay_ms=(5, 5),
               workload={"c1@n1": ["buy"] * 3, "c2@n2": ["buy"] * 3})
display(spacetime(run, title="Each node sells first, then tells the other",
                  nodes=("c1@n1", "n1", "n2", "c2@n2"),
                  notes=seat_notes(run),
                  labels={"Reply": "seat {0.result}",
                          "Update": "sold seat {0.value}"}))
seats = sorted(op.result for op in run.history)
reveal("double_sales", str(len(seats) - len(set(seats))),
       f"The clients get the seats {seats}.")

# %% claim
assert "also gets seat 2" in output
assert seats == [0, 0, 1, 1, 2, 2]

# %% [markdown]
# Each node hears of the other's sale too late. Both then have the same free seats, so they collide again.
# The design also lacks **idempotence**: a retried request takes a second seat.
#
# ## 2. The challenge
# The docstring below states the required properties and the fault model.
# Design your own messages with `@message`, under any names except those of given classes such as `Request` and `Reply`.
# Nodes may communicate only through messages. Use `self.random` for random numbers, and `hashlib` instead of `hash()`, so that runs are repeatable.
# A run that exceeds 30,000 events (messages handled and timers fired) fails as a message storm.
# Points are awarded for the required properties only, never for the score, so start with the simplest design that could be correct.
#
# **Score:** false rejections per 100 requests + messages between nodes per seat sold.
# Clients make exactly 300 requests, so every request that returns None or gets no reply is a false rejection.
# In the scored runs, each client buys twice per second, the network splits twice for 5 s, one node is down for 2 s, and 5% of the messages each are lost, duplicated and delayed.
#
# **Not required:** a particular choice of seat, a particular communication pattern, or a reply during a fault.

# %% run
scores_to_beat("23.6")

# %% [markdown]
# ### Exercise 23.6: design the box office
# Your class has this interface:
#
# | purpose | methods and attributes |
# |---|---|
# | handlers that you write | `on_start()` in place of `__init__` (it also runs after a restart), `on_message(source, message)` and `on_timer(name)` |
# | messages | `self.send(node, message)`, and `self.broadcast(message)` to `self.peers`, which lists all nodes except `self.id` |
# | timers | `self.set_timer(name, after_ms)` fires once, and replaces a pending timer of that name. `self.cancel_timer(name)` cancels it. `self.now_ms` is the local clock. |
# | stable storage | `self.storage.save(name=value, ...)` is atomic, and `self.storage.get(name, default)` reads a value. A crash loses all attributes and timers. |
# | your own invariants (optional) | `facts()` yields (key, value) pairs, and a run fails as soon as one key has had two values, on any nodes. `observe()` returns the state to display, by default all public attributes. |
#
# Message fields, saved values and timer names must be plain data: None, booleans, numbers, strings, bytes, messages, and tuples or frozensets of these.
# Convert a list, set or dict first, for example with `tuple(table.items())`.

# %% exercise=23.6
# BEGIN SOLUTION
@message
class NeedSeats:
    free: int
    requests: int


@message
class Transfer:
    number: int
    seats: tuple


@message
class TransferAck:
    number: int
# END SOLUTION


@exercise("23.6")
class SeatNode(Node):
    """Sell seats 0 to SEATS - 1 from five nodes, n1 to n5.

    The operation "buy" returns a seat, or None to reject the request. Every
    node has a client, and one node, which varies, has four.

    - No two operations return the same seat.
    - No seat is lost. If the faults stop and every client keeps buying, up
      to 20 times per second, clients hold every seat within 20 s, except for
      at most one seat per operation that timed out because of the faults.

    Faults: messages on all links, including those of clients, may be lost,
    duplicated, or delayed by up to 600 ms instead of the usual 5 to 15 ms.
    Partitions separate the nodes, but not a client from its home node. Any
    nodes may crash, possibly in the middle of a handler, and restart with
    their storage.
    """

    # STUB: design the box office
    # BEGIN SOLUTION
    def on_start(self):
        nodes = sorted([self.id, *self.peers])
        quota = tuple(range(nodes.index(self.id), SEATS, len(nodes)))
        state = self.storage.get("state", (quota, (), (), (), 0, 0))
        self.free, replies, outbox, self.applied = state[:4]
        self.transfers, self.requests = state[4:]
        self.replies, self.outbox = dict(replies), dict(outbox)
        self.on_timer("resend")

    def persist(self):
        self.storage.save(state=(
            self.free, tuple(self.replies.items()), tuple(self.outbox.items()),
            self.applied, self.transfers, self.requests))

    def on_timer(self, name):
        for peer, transfer in self.outbox.values():
            self.send(peer, transfer)
        if self.outbox:
            self.set_timer("resend", 200)

    def on_message(self, source, message):
        if isinstance(message, Request):
            self.sell(source, message.request_id)
            self.ask_for_seats()
        elif isinstance(message, NeedSeats):
            self.share(source, message)
        elif isinstance(message, Transfer):
            self.accept(source, message)
        elif self.outbox.pop(message.number, None):
            self.persist()

    def sell(self, client, request_id):
        if client not in self.replies or (
                request_id > self.replies[client].request_id):
            seat = self.free[0] if self.free else None
            self.free, self.requests = self.free[1:], self.requests + 1
            self.replies[client] = Reply(request_id, seat)
            self.persist()
        self.send(client, self.replies[client])

    def ask_for_seats(self):
        """With few seats left per client, ask the next peer now and then."""
        is_low = len(self.free) < 15 * len(self.replies) - 10
        if is_low and self.requests % 2 == 0:
            peer = self.peers[self.requests // 2 % len(self.peers)]
            self.send(peer, NeedSeats(len(self.free), self.requests))

    def share(self, peer, need):
        """Split the two nodes' seats in proportion to their demand."""
        mine = (self.requests + 1) / (self.requests + 1 + need.requests)
        keep = round(mine * (len(self.free) + need.free))
        count = (len(self.free) - keep + 1) // 2
        if count > 0:
            self.transfers += 1
            transfer = Transfer(self.transfers, self.free[:count])
            self.free = self.free[count:]
            self.hand_over(peer, transfer)

    def hand_over(self, peer, transfer):
        self.outbox[transfer.number] = peer, transfer
        self.persist()
        self.send(peer, transfer)
        self.set_timer("resend", 200)

    def accept(self, peer, transfer):
        if (peer, transfer.number) not in self.applied:
            self.applied += ((peer, transfer.number),)
            self.free += transfer.seats
            self.persist()
        self.send(peer, TransferAck(transfer.number))
    # END SOLUTION

# %% check=23.6
check("23.6")

# %% hints=23.6
# - When can a node sell a seat without coordination? Save each client's latest request ID and reply together with the sale, even if the reply is None, and never execute an older request.
# - A node that runs out could get seats from another. What happens if the message that transfers them is lost, or is delivered twice, or if either node crashes?
# - Why wait until a node has run out? Ask for seats early, and say how busy you are. Number each transfer, save it before sending it, and retransmit it until the receiver has saved it and acknowledged it.

# %% [markdown]
# If a report does not show you the cause of a failure, open the whole run in the debugger: `debug("23.6")`.
# [Lab 00b](../00_start_here/00b_debugging.ipynb) teaches it.

# %% [markdown]
# ## 3. Your score
# A design gets a score only if it passes the checks. The runs have fixed seeds and use virtual time, so the same code always gets the same score.
# Your first score also reveals how the three reference designs work.
#
# The left chart shows your attempts, and the right one shows two costs.
# Use it to see whether a change has only traded one cost for the other.

# %% chart
score("23.6")

# %% claim solved
assert "Attempt 1 scores" in output
assert "beaten" not in output

# %% [markdown]
# ## 4. Real processes
# The next cell runs your class with one process for each node and client.
# Delays differ from the simulator's, so this run has no score.

# %% run
from processes import run_on_processes

work = {"c1@n1": ["buy"] * 3, "c2@n2": ["buy"] * 3}
history = await run_on_processes(SeatNode, 5, RetryingClient, work)

# %% claim solved
assert len({op.result for op in history} - {None}) == 6

# %% [markdown]
# ## 5. After your first score
# This section gives away ideas, so try your own design first.
#
# ### Questions
# 1. Why may a node not take back the seats of a transfer that has timed out?
# 2. Selling continues on both sides of a partition. Why does that not contradict the CAP theorem?
#
# <details><summary>Answers</summary>
#
# 1. The transfer may have arrived, and only its acknowledgement was lost. Both nodes would then sell the same seats.
# 2. The service is not linearizable: a node may return None while another still has seats. It gives up exact rejections, and keeps the one invariant that matters.
#
# </details>

# %% [markdown]
# ### In production
# <details><summary>Show</summary>
#
# **Escrow** divides a limited quantity into shares that can be spent without coordination. The bounded counter of Balegas et al. applies it to geo-replicated databases: replicas hold rights to decrement it, and transfer them to each other.
#
# </details>
#
# ### Reading
# <details><summary>Show</summary>
#
# O'Neil, *The Escrow Transactional Method* (1986). Balegas et al., *Extending Eventually Consistent Cloud Databases for Enforcing Numeric Invariants* (2015).
#
# </details>
