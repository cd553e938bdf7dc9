"""Hidden checks for lab 13a: random event sequences, compared with a model.

The sequences depend on the submission's seed, so they cannot be memorized.
"""

from __future__ import annotations

from checks import (
    BROKERS,
    CURRENT_ALTER,
    MANY,
    PAIR,
    SILENT_STAYS_OUT,
    STABLE,
    broker,
    fetches,
    kept,
    lines,
    office,
    produce,
    safe,
    shared,
    some,
)
from given import CONTROLLER, Alter, Lead

from labkit import Link, Nemesis, calm, checks, expect, model_based_test, scenarios, seeded_random


class InSync:
    """A leader whose followers come and go, and a controller that answers when it likes."""

    def __init__(self, program):
        self.version = self.epoch = 2
        self.isr, self.open, self.start = PAIR, None, 4
        self.node = broker(program, log=lines(1, 1, 1, 1), watermark=2, epoch=2, version=2, isr=PAIR)
        self.have, self.silent = {}, {"b2": 0, "b3": 0}

    def write(self, draw):
        produce(self.node, draw.randint(1, 2))

    def fetch(self, draw):
        follower, length = draw.choice(("b2", "b3")), len(self.node.observe()["log"])
        offset = draw.choice((length, length, draw.randint(0, length)))
        fetches(self.node, follower, offset)
        self.have[follower] = max(offset, self.have.get(follower, 0))
        self.silent[follower] = 0
        self._look()

    fetch_again = fetch

    def tick(self, draw):
        """Up to six fetch intervals without a word from one or both of them."""
        alone = draw.choice((None, "b2", "b3"))
        for _ in range(draw.randint(1, 6)):
            before, mark = len(self.node.all_sent_to(CONTROLLER, Alter)), safe(self.node)
            self.silent = {name: count + 1 for name, count in self.silent.items()}
            self.node.fire("tick")
            for alter in self.node.all_sent_to(CONTROLLER, Alter)[before:]:
                self._judge(alter, mark)
            if alone:
                fetches(self.node, alone, len(self.node.observe()["log"]))
                self.have[alone], self.silent[alone] = len(self.node.observe()["log"]), 0
        self._look()

    tick_again = tick

    def answer(self, draw):
        """The controller has agreed, or it has not; its answer arrives."""
        if self.open:
            self.version += 1
            self.isr, self.open = draw.choice((self.open, self.open, self.isr)), None
            before = len(self.node.all_sent_to(CONTROLLER, Alter))
            mark = safe(self.node)
            self.node.deliver(CONTROLLER, Lead(self.version, self.epoch, "b1", self.isr))
            for alter in self.node.all_sent_to(CONTROLLER, Alter)[before:]:
                self._judge(alter, max(mark, 0))
            self._look()

    def crash(self, draw):
        """b1 comes back, and hears the newest version, if its disk has an older one."""
        self.node.restart()
        self.node.deliver(CONTROLLER, Lead(self.version, self.epoch, "b1", self.isr))
        self.have, self.silent = {}, dict.fromkeys(self.silent, 0)
        self._look()

    def elect(self, draw):
        self.version, self.epoch, self.open = self.version + 1, self.epoch + 1, None
        self.start = len(self.node.observe()["log"])
        self.node.deliver(CONTROLLER, Lead(self.version, self.epoch, "b1", self.isr))
        self.have, self.silent = {}, dict.fromkeys(self.silent, 0)
        self._look()

    def _judge(self, alter, mark):
        expect((alter.version, alter.epoch) == (self.version, self.epoch),
               f"b1 sent {alter}, expected version {self.version} and epoch {self.epoch}",
               rule=CURRENT_ALTER)  # fmt: skip
        expect(
            self.open in (None, alter.isr),
            f"b1 proposed {some(alter.isr)} while its proposal {some(self.open or ())} was still pending",
        )
        if self.open is None:
            least = max(mark, self.start)
            short = next((name for name in sorted(alter.isr - self.isr) if self.have.get(name, -1) < least), None)
            expect(
                short is None,
                f"up to {least} records may be committed, and {short}'s log end offset is "
                f"{self.have.get(short, 'unknown in this epoch')}, yet b1 proposed {some(alter.isr)}",
            )
            rash = next((name for name in sorted(self.isr - alter.isr) if self.silent.get(name, 99) <= 1), None)
            expect(rash is None,
                   f"{rash} has just fetched, yet b1 proposed to change the ISR from {some(self.isr)} to "
                f"{some(alter.isr)}",
                   rule=STABLE)  # fmt: skip
            dead = next((name for name in sorted(alter.isr - self.isr) if self.silent.get(name, 0) >= MANY), None)
            expect(dead is None,
                   f"{dead} has not fetched for at least {MANY} intervals, yet b1 proposed to add it",
                   rule=SILENT_STAYS_OUT)  # fmt: skip
        self.open = alter.isr

    def _look(self):
        length = len(self.node.observe()["log"])
        ends = [length if name == "b1" else self.have.get(name, 0) for name in self.isr | (self.open or frozenset())]
        limit = max(2, min(ends), getattr(self, "mark", 0))
        expect(
            safe(self.node) <= limit,
            f"the ISR is {some(self.isr)} and the proposed ISR is {some(self.open or ())}; the high "
            f"watermark is {safe(self.node)}, but one of these brokers has log end offset {min(ends)}",
        )
        self.mark = safe(self.node)


@checks("13.4", "ISR changes are safe under random follower failures and controller delays", points=3)
def any_changes(program):
    model_based_test(program, InSync, nodes=30, longest=30)


@checks("13.R", "no committed record is lost under random faults", points=3)
def survives_anything(program):
    def play(run):
        draw = seeded_random(run.seed)
        kinds = draw.sample(("crash", "crash within", "churn", "pause", "partition", "one way", "slow"), 2)
        Nemesis(run, kinds, until_ms=2_500, aim=0.7)
        run.run(2_700)
        calm(run)
        run.run(7_000)
        kept(run, BROKERS)

    link = Link(delay_ms=(1, 15), loss=0.03, duplication=0.1, tail=0.05, tail_ms=200)
    scenarios(program, office(each=20), play, runs=8, link=link)
