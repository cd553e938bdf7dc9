"""Small protocols for the tests of a learner's own experiments: a store, a lock and a token ring."""

import pytest

from labkit import Client, Node, Register, check_linearizable, message
from labkit.testing.own_tests import saved_tests


@pytest.fixture(autouse=True)
def counterexample_folder(tmp_path, monkeypatch):
    monkeypatch.setattr(saved_tests, "_folder", lambda: tmp_path)


@message
class Call:
    value: int | None


class Store(Node):
    value = None

    def on_message(self, source, call):
        self.value = call.value or self.value
        self.send(source, Call(self.value))


class User(Client):
    def on_invoke(self, operation):
        self.operation = operation
        self.send(self.server(), Call(operation.value))

    def server(self):
        return "n1"

    def on_message(self, source, reply):
        self.complete(self.operation, reply.value)


class Forgetful(Store):
    def on_message(self, source, call):
        self.send(source, call)


class Silent(Store):
    def on_message(self, source, call):
        pass


SETUP = {"client": User, "workload": {"c1": [("write", "x", 1), ("read", "x")]}, "fifo": True}
JUDGED = {**SETUP, "judge": lambda run: check_linearizable(run, Register())}


@message
class Request:
    pass


@message
class Grant:
    pass


@message
class Release:
    pass


class Lock(Node):
    def on_start(self):
        self.holder = None
        self.waiting = ()

    def on_message(self, source, message):
        if isinstance(message, Release):
            self.holder = None
        else:
            self.waiting += (source,)
        if self.waiting and self.is_free():
            self.holder, self.waiting = self.waiting[0], self.waiting[1:]
            self.send(self.holder, Grant())

    def is_free(self):
        return self.holder is None


class Generous(Lock):
    def is_free(self):
        return True


class Dropping(Lock):
    """Forgets a request that arrives while the lock is held."""

    def on_message(self, source, message):
        if self.is_free() or isinstance(message, Release):
            super().on_message(source, message)


class Worker(Node):
    def on_start(self):
        self.holds = self.is_done = False
        self.send("lock", Request())

    def on_message(self, source, message):
        self.holds = True
        self.set_timer("leave", 50)

    def on_timer(self, name):
        self.holds, self.is_done = False, True
        self.send("lock", Release())


def with_lock(lock):
    return {"lock": lock, "a": Worker, "b": Worker}


def mutual_exclusion(run):
    return sum(run.observe(id)["holds"] for id in "ab") <= 1


def all_done(run):
    return all(run.observe(id)["is_done"] for id in "ab")


@message
class Token:
    hops: int


class Ring(Node):
    """Passes a token around forever, so its search has no end."""

    def on_start(self):
        self.hops = 0
        if self.id == "n1":
            self.send("n2", Token(1))

    def on_message(self, source, token):
        self.hops = token.hops
        self.send(f"n{int(self.id[1]) % 3 + 1}", Token(token.hops + 1))
