"""Public checks for exercise 27.2, the fair lock."""

from __future__ import annotations

from itertools import product
from typing import Any

from given_a_api import LOCK_PATHS

from checks.a_locks.harness import (
    DELIVERED,
    LOSSES,
    POSITIONS_MAX,
    RANDOM_FATES,
    RECIPES,
    REPLY_LOST,
    REQUEST_LOST,
    Schedule,
)
from labkit import Operation, Requirement, checks, seeded_random
from labkit.testing import Program, trial

LOCK, OTHER_LOCK = LOCK_PATHS
CLIENTS = ("c11", "c1", "c3", "c2", "c4")
IN_TURN = Requirement("waiting clients get a lock one at a time, in the order in which they began to wait")
TOKENS = Requirement("acquire returns an integer token that is higher than all earlier ones of this lock")
NO_HERD = Requirement(
    "waiters do not poll, and a release or a session expiry wakes at most one of them", source=RECIPES
)
ENDED_SESSIONS = Requirement(
    "the lock stays correct when sessions expire and clients restart",
    "what a watch event proves, and which session a znode belongs to",
)


class Locks(Schedule):
    """Checks mutual exclusion, fairness and the token whenever `acquire` returns."""

    def __init__(self, program: Program, size: int = 3) -> None:
        super().__init__(program, "FairLock", CLIENTS[:size])
        self.holders: dict[str, str] = {}
        self.tokens: dict[str, int] = {}
        self.has_waited: set[str] = set()
        self.ahead: dict[str, set[str]] = {}

    def waiters(self, path: str) -> list[str]:
        return [id for id, call in self.calls.items() if (call.f, call.key) == ("acquire", path)]

    def begin_acquire(self, id: str, path: str = LOCK) -> None:
        self.ahead[id] = self.has_waited.intersection(self.waiters(path))
        self.start(id, "acquire", path)

    def begin_release(self, path: str = LOCK) -> None:
        self.start(self.holders.pop(path), "release", path)

    def step(self, id: str, fate: str = DELIVERED) -> None:
        super().step(id, fate)
        if id in self.calls and id not in self.in_flight and self.calls[id].f == "acquire":
            self.has_waited.add(id)

    def returned(self, id: str, call: Operation, result: Any) -> None:
        if call.f == "release":
            return
        path, what = call.key, f"{id} acquired {call.key}"
        self.require(path not in self.holders, f"{what} while {self.holders.get(path)} holds it")
        ahead = " and ".join(sorted(self.ahead[id]))
        self.require(
            not ahead,
            f"{what} before {ahead}, which had been waiting before {id} called acquire",
            look_at="" if self.faults else "how you order the waiters",
        )
        self.require(
            type(result) is int and result >= 0, f"{what} with token {result!r}, not an integer >= 0", TOKENS
        )
        last = self.tokens.get(path, -1)
        self.require(result > last, f"{what} with token {result}, but the previous holder had {last}", TOKENS)
        self.holders[path], self.tokens[path] = id, result
        self._leave_queue(id)

    def looping_rule(self, id: str) -> Requirement | None:
        call = self.calls.get(id)
        is_polling = call is not None and call.f == "acquire" and call.key in self.holders and not self.faults
        return NO_HERD if is_polling else super().looping_rule(id)

    def abandon(self, id: str) -> None:
        super().abandon(id)
        self.holders = {path: holder for path, holder in self.holders.items() if holder != id}
        self._leave_queue(id)

    def _leave_queue(self, id: str) -> None:
        for ids in (self.has_waited, *self.ahead.values()):
            ids.discard(id)

    def settle(self) -> None:
        """Deliver all requests, and check that no client waits without a reason."""
        self.run(*self.clients)
        for id, call in self.calls.items():
            self.require(call.f == "acquire", f"{id}'s release waits for an event instead of returning")
            if call.key not in self.holders and not self.crashed_sessions:
                paths = [path for path, _ in self.server.observe()["znodes"]]
                left = ", ".join(path for path in paths if path.startswith(f"{call.key}/")) or "none"
                # Quoting the path keeps the last release in the summary of the counterexample.
                self.require(
                    False, f"{id} waits forever for {call.key!r}, which nobody holds; znodes: {left}"
                )

    def acquire(self, *ids: str, path: str = LOCK) -> None:
        for id in ids:
            self.begin_acquire(id, path)
            self.settle()

    def release(self, path: str = LOCK) -> None:
        self.begin_release(path)
        self.settle()

    def drain(self) -> None:
        """Let every waiter acquire and release its lock."""
        self.expire_crashed()
        self.settle()
        while self.holders:
            self.release(next(path for path, id in self.holders.items() if id not in self.calls))

    def expect_no_herd(self, id: str, *, expires: bool = False) -> None:
        """Count the waiters that an expiry or a release wakes, also through a chain of other waiters.

        Events that the next holder causes do not count. It may write to its own znode, for example.
        """
        self.notified.clear()
        if expires:
            self.expire(id)
        else:
            self.begin_release()
        self.settle()
        woken = sorted({waiter for waiter, by in self.notified if by != self.holders.get(LOCK)} - {id})
        cause = "session expiry" if expires else "release"
        self.require(
            len(woken) <= 1,
            f"{id}'s {cause} woke {', '.join(woken)}; expected at most one waiter",
            NO_HERD,
            "which znodes each waiter creates and watches",
        )


def random_locking(program: Program, runs: int) -> None:
    draw = seeded_random()
    for number in range(trial().count(runs)):
        run = Locks(program, draw.randint(2, 5))
        for id in draw.choices(list(run.clients), k=120):
            held = [path for path, holder in run.holders.items() if holder == id]
            if number % 2 and draw.random() < 0.06:
                run.expire_crashed()
                draw.choice((run.restart, run.expire))(id)
            elif id in run.calls:
                run.step(id, draw.choice(RANDOM_FATES))
            elif not held:
                run.begin_acquire(id, draw.choice((LOCK, LOCK, LOCK, OTHER_LOCK)))
            elif draw.random() < 0.4:
                run.begin_release(held[0])
        run.drain()


@checks("27.2", IN_TURN.title, points=2, source=RECIPES)
def lock_is_exclusive_and_fair(program: Program) -> None:
    run = Locks(program, 4)
    for order in (CLIENTS[:2], CLIENTS[:4], CLIENTS[3::-1]):
        run.acquire(*order)
        run.begin_release()
        run.run(order[0])
        if order[0] not in run.calls:  # it tries to take the lock back before the next waiter reacts
            run.begin_acquire(order[0])
            run.run(order[0])
        run.drain()
    for first in LOCK_PATHS:
        run = Locks(program)
        run.acquire("c1", "c11")
        run.acquire("c1", "c3", path=OTHER_LOCK)
        run.release(first)
        run.drain()


@checks("27.2", NO_HERD.title, points=2, source=RECIPES)
def lock_has_no_herd_effect(program: Program) -> None:
    for expiring in (None, *CLIENTS[:3]):
        run = Locks(program, 5)
        with IN_TURN:
            run.acquire(*CLIENTS)
        with ENDED_SESSIONS if expiring else IN_TURN:
            if expiring:
                run.expect_no_herd(expiring, expires=True)
            while run.holders:
                run.expect_no_herd(run.holders[LOCK])


@checks(
    "27.2",
    "the lock stays correct when other clients come and go between two requests",
    points=2,
    look_at="what can change between two of your requests, such as before a watch is set",
)
def lock_survives_races(program: Program) -> None:
    # A request whose reply is lost still sets its watch, so the event can end a later wait.
    cases = [("release", ()), ("waiter expires", ()), ("arrival", ()), ("waiter expires", (REPLY_LOST,))]
    for event, losses in cases:
        for position in range(POSITIONS_MAX):
            run = Locks(program)
            run.acquire(*{"release": ["c11"], "waiter expires": ["c11", "c3"], "arrival": []}[event])
            run.begin_acquire("c1")
            run.steps("c1", [DELIVERED] * position)
            if "c1" not in run.in_flight:
                break
            run.steps("c1", losses)
            if event == "release":
                run.begin_release()
            elif event == "arrival":
                run.begin_acquire("c3")
            else:
                run.expire("c3")
            run.run("c11", "c3")
            run.drain()


@checks(
    "27.2",
    "the lock stays correct when a request or a reply is lost at any point",
    points=3,
    look_at="each request after CONNECTION_LOSS: it may or may not have been executed",
)
def lock_survives_connection_loss(program: Program) -> None:
    for order, losses in [*product([("c1", "c3")], LOSSES[:2]), *product([CLIENTS[:3]], LOSSES)]:
        for position in range(POSITIONS_MAX):
            run = Locks(program)
            run.fates["c1"] = [*[DELIVERED] * position, *losses]
            run.acquire(*order)
            run.drain()
            if not run.faults:
                break
    for position, fate in product(range(3), (REPLY_LOST, REQUEST_LOST)):
        run = Locks(program)
        for _ in range(2):  # another client arrives before c1 can recover
            run.begin_acquire("c1")
            run.steps("c1", [*[DELIVERED] * position, fate])
            run.begin_acquire("c11")
            run.run("c11")
            run.settle()
            run.acquire("c3")
            while run.holders:
                run.expect_no_herd(run.holders[LOCK])


@checks("27.2", ENDED_SESSIONS.title, points=2, look_at=ENDED_SESSIONS.look_at)
def lock_survives_ended_sessions(program: Program) -> None:
    for expiring in (("c11",), ("c1",), ("c3", "c1"), ("c1", "c11")):
        run = Locks(program, 4)
        run.acquire(*run.clients)
        for id in expiring:
            run.expire(id)
            run.settle()
        run.acquire(*expiring)
        run.drain()
    for id, fates in product(CLIENTS[:2], ((), *LOSSES[:2], (DELIVERED, REQUEST_LOST))):
        run = Locks(program)
        run.acquire(*run.clients)
        run.restart(id)
        run.fates[id] = list(fates)
        run.acquire(id)
        if run.holders:
            run.release()
        run.drain()
    run = Locks(program)  # c1 waits behind many sessions of c3, which expire one at a time
    run.acquire("c3", "c11")
    for _ in range(12):
        run.restart("c3")
        run.acquire("c3")
    run.acquire("c1")
    run.restart("c3")
    while run.crashed_sessions:
        run.expire_last_crashed()
        run.settle()
    run.drain()


@checks(
    "27.2",
    "under random schedules and faults, a lock has at most one holder, and every waiter gets it in turn",
    points=1,
)
def lock_in_random_schedules(program: Program) -> None:
    random_locking(program, 8)
