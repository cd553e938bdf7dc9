"""A simulated replica group, for testing the ``ReplicatedLog`` that lab 26 provides."""

from labkit import Link, Simulation, System, load_lab
from labkit.loading.bundle import Bundle
from labkit.loading.sections import Section
from labkit.nodes.handles.program import LocalProgram

REPLICA = '''
from given import ReplicatedLog, ShardStore
from labkit import Client, Node, message


@message
class Propose:
    value: str


class Proposer(Client):
    def on_invoke(self, operation):
        self.send(operation.key, Propose(operation.value))
        self.complete(operation)


class Replica(Node):
    """The state is the sequence of applied entries. "twice" makes the leader submit another entry."""

    def on_start(self):
        self.applied, self.restores = (), 0
        self.log = ReplicatedLog(self)
        self.log.start(self)

    def on_message(self, source, message):
        if not self.log.on_message(source, message):
            before = self.applied
            seen = self.storage.get("seen", ())
            if message.value not in seen:  # the network may duplicate it
                self.storage.save(seen=(*seen, message.value))
                self.log.submit(message.value)
            assert self.applied == before

    def on_timer(self, name):
        assert self.log.on_timer(name)

    def apply(self, index, entry):
        assert index == len(self.applied) + 1
        self.applied += (entry,)
        if entry == "twice":
            self.log.submit("again")

    def snapshot(self):
        return self.applied

    def restore(self, state):
        assert len(state) > len(self.applied)
        self.applied, self.restores = state, self.restores + 1

    def facts(self):
        yield from ((("entry at", index), entry) for index, entry in enumerate(self.applied))
        yield from ((("index of", entry), index) for index, entry in enumerate(self.applied))
        if self.log.is_leader:
            yield ("leader of view", self.log.view), self.id


class Forgetful(Replica):
    def restore(self, state):
        pass


class Leaky(Replica):
    def snapshot(self):
        return list(self.applied)


class Eager(Replica):
    def on_message(self, source, message):
        ShardStore(self.log).create(0)
'''
LOADED = Bundle(load_lab("26").given_source, (Section("replica", REPLICA),)).load()
given = LOADED.given
A, B, C = "g1a", "g1b", "g1c"


class Group:
    """A simulated replica group. Each call to ``wait`` asserts that no invariant has been violated."""

    def __init__(self, size=3, seed=0, role="Replica"):
        self.ids = [A, B, C][:size]
        system = System(tuple((id, role) for id in self.ids), (("c1", "Proposer"),), gap_ms=0)
        self.run = Simulation(LocalProgram(LOADED.namespace), system, seed=seed, link=Link(delay_ms=(1, 5)))
        self.wait(1)

    def wait(self, duration_ms):
        self.run.run(self.run.now_ms + duration_ms)
        assert self.run.violation is None, self.run.violation.what

    def node(self, id):
        return self.run.handle(id).node

    def leaders(self):
        return [id for id in self.ids if self.run.is_up(id) and self.node(id).log.is_leader]

    def submit(self, id, *values):
        for value in values:
            self.run.invoke("c1", "propose", id, value)
            self.wait(20)

    def reboot(self, *ids):
        for action in self.run.crash, self.run.restart:
            for id in ids:
                action(id)

    def applied(self, *ids):
        """Wait for a heartbeat, and return the applied entries.

        The entries must be equal on all replicas in `ids` (by default, the whole group).
        """
        self.wait(150)
        (applied,) = {self.node(id).applied for id in ids or self.ids}
        return applied

    def drop(self, kind, to=None):
        return self.run.drop(lambda _, id, message: isinstance(message, kind) and to in (None, id))
