"""Small protocols for the debugger's tests."""

from collections import deque

from labkit import Client, Node, Simulation, System, message
from labkit.nodes.handles.program import LocalProgram
from labkit.runs.network import Link
from labkit.runs.simulator.nemesis import KINDS, Nemesis


@message
class Put:
    key: str
    value: str


@message
class Done:
    value: str


class Tally:
    def __init__(self):
        self.by_source = {}


class Store(Node):
    """A key-value store that uses many container types, stable storage, the clock and random numbers."""

    def on_start(self):
        self.data = dict(self.storage.get("data", ()))
        self.log, self.recent, self.seen, self.tally = [], deque(maxlen=3), set(), Tally()
        self._ticks = []
        self.set_timer(("gossip", 1), 20, 60)

    def on_message(self, source, message):
        self.log.append([source, message.value])
        self.recent.append(message.key)
        self.seen.add(source)
        self.tally.by_source[source] = self.tally.by_source.get(source, 0) + 1
        if source not in self.peers:
            self.send(source, Done(message.value))
        self.data[message.key] = message.value
        self.storage.save(data=tuple(sorted(self.data.items())), count=len(self.log))

    def on_timer(self, name):
        self._ticks.append(None if self._now_us is None else self.now_ms)
        if self.data:
            self.broadcast(Put(*self.random.choice(sorted(self.data.items()))))
        self.storage.sync()
        self.set_timer(name, 20, 60)


class Writer(Client):
    def on_start(self):
        self.operation = None

    def on_invoke(self, operation):
        self.operation = operation
        self.on_timer("retry")

    def on_timer(self, name):
        self.send(self.random.choice(self.peers), Put(self.operation.key, self.operation.value))
        self.set_timer("retry", 30)

    def on_message(self, source, message):
        if self.operation and message.value == self.operation.value:
            self.complete(self.operation)
            self.cancel_timer("retry")
            self.operation = None


PROGRAM = LocalProgram.of(Store, Writer)


def store_system(fifo=False, writes=8):
    workload = {c: [("put", f"k{n % 5}", f"{c}-{n}") for n in range(writes)] for c in ("c1", "c2")}
    return System.of(3, "Store", client="Writer", workload=workload, fifo=fifo)


def faulty_run(seed, program=PROGRAM, *, fifo=False, until_ms=400, writes=8):
    """Simulate the store under every kind of fault, and return the finished run."""
    link = Link(loss=0.1, duplication=0 if fifo else 0.1, corruption=0.03)
    run = Simulation(program, store_system(fifo, writes), seed=seed, link=link)
    Nemesis(run, list(KINDS), until_ms=until_ms, every_ms=(10, 40), lasting_ms=(10, 60))
    return run.run(until_ms)


@message
class Ask:
    pass


@message
class Grant:
    pass


class Voter(Node):
    """A node in a faulty election: n1 and n2 ask n3 for its only vote. The vote is not persisted."""

    def on_start(self):
        self.voted_for, self.is_leader = None, False
        if self.id != "n3":
            self.set_timer("campaign", {"n1": 10, "n2": 50}[self.id])

    def on_timer(self, name):
        self.send("n3", Ask())

    def on_message(self, source, message):
        if isinstance(message, Grant):
            self.is_leader = True
        elif self.voted_for is None:
            print("voting for", source)
            self.vote(source)
            self.send(source, Grant())

    def vote(self, candidate):
        self.voted_for = candidate

    def facts(self):
        return [("leader", self.id)] if self.is_leader else []


class DurableVoter(Voter):
    def on_start(self):
        super().on_start()
        self.voted_for = self.storage.get("voted_for")

    def vote(self, candidate):
        super().vote(candidate)
        self.storage.save(voted_for=candidate)


def election(node=Voter, *, crash=True):
    run = Simulation(node, System.of(3, node.__name__), link=Link(delay_ms=(5, 5)))
    if crash:
        run.at(30, run.crash, "n3").at(40, run.restart, "n3")
    return run.run(100)
