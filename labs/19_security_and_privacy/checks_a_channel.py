"""Public checks for exercise 19.2 and for the whole secure channel, 19.A."""

from __future__ import annotations

from collections import Counter
from dataclasses import replace
from random import Random
from typing import Any

from given import flip_bit, sha256
from given_a_secure_channels import WINDOW_SIZE, ClientHello, Record, ServerHello
from given_a_system import MALLORY, PAYMENTS, with_adversary
from given_probes import APPLICATION, Burst, Plaintext

from labkit import (
    Link,
    Requirement,
    Simulation,
    System,
    Violation,
    Walk,
    checks,
    expect,
    model_based_test,
    node_harness,
    scenarios,
    seeded_random,
    walks,
)
from labkit.testing import Program, Runtime

IPSEC = "RFC 4303, section 3.4.3"
AEAD = "RFC 8439"
DOLEV_YAO = "Dolev & Yao 1983"
IN_WINDOW = "every line that consults, updates, saves or restores the replay window"
TAG_BYTES = 16
SAMPLE_BYTES = 16
BLOCK_MAX = 10_000
"""The largest block of reserved sequence numbers that a check uses up."""
LONG_OUTAGE = 4_200
"""The largest number of consecutive records that a check loses before it delivers the next one."""
OFFSETS = (
    *(2**k for k in (0, 8, 16, 20, 24, 31, 32, 40, 48, 56, 62, 63, 64, 80, 88, 94, 95, 96)),
    10**6,
    10**9,
    10**12,
)
NAME_PAIRS = (
    ("n1", "n2"),
    ("orders", "billing"),
    ("n3", "n5"),
    ("n1", "n11"),
    ("replica-12-eu", "replica-21-eu"),
)

REJECTS_REPLAYS = Requirement("a record is rejected if it is a replay or older than the window", source=IPSEC)
REJECTS_FORGERIES = Requirement("modified and reflected records are rejected", source=AEAD)
CHANNEL_INVARIANTS = {
    "a node accepts only what its peer sent": Requirement(
        "a node accepts only what its peer sent, and only once"
    ),
}


class End:
    """One end of a channel, with a model of what it has sent and accepted."""

    def __init__(self, program: Program, id: str, peer: str, key: bytes) -> None:
        self.id, self.peer = id, peer
        self.node = node_harness(
            program, "ChannelEndpoint", id, peers=(peer,), clients=(APPLICATION,), storage={"key": key}
        )
        self.sent: list[tuple[Record, bytes]] = []
        self.accepted: set[int] = set()
        self.highest_at_restart = -1
        self.may_skip = True
        self.skipped = 0
        self.interrupted: set[int] = set()  # records that may or may not have been marked as accepted
        self.crash_note = ""

    def restart(self) -> None:
        self.node.restart()
        self.highest_at_restart, self.may_skip = max(self.accepted | self.interrupted, default=-1), True

    def lose_saves(self, before: dict[str, Any], choice: int) -> bool:
        """If the last handler saved more than once, undo its later saves, as a crash between them would."""
        saves = [effect[1] for effect in self.node.effects if effect[0] == "save"]
        if len(saves) < 2:
            return False
        kept = 1 + choice % (len(saves) - 1)
        self.node.storage = before | {name: value for save in saves[:kept] for name, value in save.items()}
        self.crash_note = f"; {self.id} had crashed inside a call, after {kept} of its {len(saves)} saves"
        return True

    def burst(self, count: int) -> None:
        self.node.deliver(APPLICATION, Burst(count))
        self.skipped += count

    def encrypt(self, plaintext: bytes) -> Record:
        (record,) = self.node.deliver(APPLICATION, Plaintext(plaintext))
        expect(
            isinstance(record, Record),
            f"encrypt returned a {type(record).__name__}, not a Record",
            rule=Requirement("encrypt returns a Record"),
        )
        number, last = record.sequence_number, self.sent[-1][0].sequence_number if self.sent else -1
        last += self.skipped
        expect(
            number > last if self.may_skip else number == last + 1,
            f"{self.id} used sequence number {number}, expected {last + 1}{' or more' * self.may_skip}"
            + self.crash_note,
            look_at="the counter in encrypt, and what restore reads",
            rule=Requirement("sequence numbers increase by one, and skip ahead only at a restart"),
        )
        self.sent.append((record, plaintext))
        self.may_skip, self.skipped = False, 0
        return record

    def decrypt(self, record: Record) -> bytes | None:
        delivered = self.node.deliver(self.peer, record)
        return delivered[0].data if delivered else None

    def must_reject(self, record: Record, what: str, look_at: str = "") -> None:
        expect(self.decrypt(record) is None, f"{self.id} accepted {what}{self.crash_note}", look_at=look_at)

    @REJECTS_REPLAYS
    def receive(self, record: Record, plaintext: bytes) -> None:
        """Deliver a genuine record, and compare the outcome with the model."""
        number, highest = record.sequence_number, max(self.accepted, default=-1)
        if number in self.accepted:
            self.must_reject(record, f"record {number} a second time", IN_WINDOW)
        elif number <= highest - WINDOW_SIZE:
            self.must_reject(
                record, f"record {number}, which is {highest - number} below the highest", IN_WINDOW
            )
        elif (result := self.decrypt(record)) is not None:
            expect(
                result == plaintext,
                f"{self.id} decrypted {result!r}, expected {plaintext!r}",
                rule=Requirement("a record decrypts to its plaintext"),
            )
            self.accepted.add(number)
        else:
            before = (
                f"the highest that it had accepted was {highest}" if self.accepted else "it was the first"
            )
            expect(
                number < self.highest_at_restart or number in self.interrupted,
                f"{self.id} rejected the genuine record {number}, with the plaintext {plaintext!r}, "
                f"on its first arrival; {before}" + self.crash_note,
                rule=Requirement("a genuine record within the window is accepted on its first arrival"),
            )


class Session:
    """Both ends of a channel. Every record is tested for a keystream that was used before."""

    def __init__(self, program: Program, ids: tuple[str, str] = ("n1", "n2"), key: bytes = b"") -> None:
        key = key or seeded_random().randbytes(32)
        self.ends = End(program, *ids, key), End(program, *ids[::-1], key)
        self.keystreams: dict[bytes, str] = {}

    def send(self, side: int, count: int = 1) -> None:
        end = self.ends[side]
        for _ in range(count):
            # The plaintext ends in zeros, so the same bytes of the ciphertext are the keystream.
            record = end.encrypt(b"%s %04d" % (end.id.encode(), len(end.sent)) + bytes(2 * SAMPLE_BYTES))
            keystream = record.ciphertext[-TAG_BYTES - SAMPLE_BYTES : -TAG_BYTES]
            name = f"record {record.sequence_number} of {end.id}"
            expect(
                bytes(SAMPLE_BYTES) not in record.ciphertext,
                f"{name} contains its plaintext",
                look_at="encrypt",
                rule=Requirement("a record does not reveal its plaintext"),
            )
            expect(
                keystream not in self.keystreams,
                f"{name} was encrypted with the same key and nonce as {self.keystreams.get(keystream)}",
                look_at="the key and the nonce that you pass to aead_encrypt",
                rule=channel_never_reuses_nonce,
            )
            self.keystreams[keystream] = name

    def deliver(self, side: int, *indexes: int) -> None:
        """Deliver these records of one side to the other."""
        for index in indexes:
            self.ends[1 - side].receive(*self.ends[side].sent[index])

    def crash_in_encrypt(self, side: int, choice: int) -> None:
        """Crash the sender between two saves, or after the call if it saves only once."""
        end = self.ends[side]
        before = dict(end.node.storage)
        self.send(side)
        if end.lose_saves(before, choice):  # the record never left the node
            end.sent.pop()
            self.keystreams.popitem()
        end.restart()

    def crash_in_decrypt(self, side: int, index: int, choice: int) -> None:
        """Crash the receiver of a record between two saves, or after the call if it saves only once."""
        end = self.ends[1 - side]
        before, accepted = dict(end.node.storage), set(end.accepted)
        self.deliver(side, index)
        if end.lose_saves(before, choice):  # the plaintext never reached the application
            end.interrupted |= end.accepted - accepted
            end.accepted = accepted
        end.restart()

    def renumber(self, side: int) -> None:
        """Deliver the last record of one side to both ends, under many other numbers."""
        sender = self.ends[side]
        record = sender.sent[-1][0]
        for number in (record.sequence_number + sign * offset for offset in OFFSETS for sign in (1, -1)):
            what = f"record {record.sequence_number} of {sender.id}, renumbered as {number}"
            for end in self.ends:
                end.must_reject(replace(record, sequence_number=number), what)

    @REJECTS_FORGERIES
    def forge(self, side: int, index: int, position: int) -> None:
        """Deliver modified copies of one record, and reflect it."""
        sender, receiver = self.ends[side], self.ends[1 - side]
        record = sender.sent[index][0]
        name = f"record {record.sequence_number} of {sender.id}"
        flipped = flip_bit(record.ciphertext, position % len(record.ciphertext))
        receiver.must_reject(replace(record, ciphertext=flipped), f"{name} with one bit flipped")
        receiver.must_reject(replace(record, ciphertext=b""), f"{name} with an empty ciphertext")
        for number in (record.sequence_number + 1, record.sequence_number + 2**32, -1, 2**100):
            receiver.must_reject(replace(record, sequence_number=number), f"{name}, renumbered as {number}")
        sender.must_reject(record, f"its own record {record.sequence_number}, reflected back to it")


class RandomSession:
    """Random sends, deliveries, forgeries and restarts at both ends."""

    def __init__(self, program: Program) -> None:
        self.session = Session(program, ("n7", "n10"))
        self.session.send(0)
        self.session.send(1)

    def _recent(self, draw: Random) -> tuple[int, int]:
        side = draw.randrange(2)
        return side, -draw.randint(1, min(len(self.session.ends[side].sent), draw.choice((1, 4, 80))))

    def send(self, draw: Random) -> None:
        self.session.send(draw.randrange(2), draw.choice((1, 1, 2, 3, 40)))

    def deliver(self, draw: Random) -> None:
        self.session.deliver(*self._recent(draw))

    deliver_again = deliver_more = deliver

    def forge(self, draw: Random) -> None:
        self.session.forge(*self._recent(draw), draw.randrange(100))

    def restart(self, draw: Random) -> None:
        draw.choice(self.session.ends).restart()

    def crash(self, draw: Random) -> None:
        if draw.randrange(2):
            self.session.crash_in_encrypt(draw.randrange(2), draw.randrange(6))
        else:
            self.session.crash_in_decrypt(*self._recent(draw), draw.randrange(6))


@checks("19.2", "no nonce is reused under the same key", points=2, source=AEAD)
def channel_never_reuses_nonce(program: Program) -> None:
    session = Session(program)
    for count in (1, 0, 1, 3, 260, 1):
        for side in (0, 1):
            session.send(side, count)
            session.ends[side].restart()
    session.deliver(0, -1)
    session.deliver(1, -1)
    # If the numbers jump at a restart, the sender reserves blocks. Use up a block, then restart again.
    sender = session.ends[0]
    session.send(0)
    block = sender.sent[-1][0].sequence_number - sender.sent[-2][0].sequence_number
    for blocks in (1, 2):
        if 1 < blocks * block <= BLOCK_MAX:
            sender.burst(blocks * block - 1)
            session.send(0)
            sender.restart()
            session.send(0)


@checks("19.2", "each record is accepted once, in any order within the window", points=2, source=IPSEC)
def channel_accepts_once(program: Program) -> None:
    session = Session(program)
    session.send(0, 4)
    session.deliver(0, 0, 0, 3, 1, 3, 2, 1)
    session.send(1, 2)
    session.deliver(1, 1, 0, 1)
    for plaintext in (b"", b"\xff" * 300):
        session.ends[0].encrypt(plaintext)
        session.deliver(0, -1, -1)
    session.send(0, WINDOW_SIZE + 2)
    session.deliver(0, -1, -WINDOW_SIZE - 1, -WINDOW_SIZE, -WINDOW_SIZE, 0, -2)
    for lost in (WINDOW_SIZE, LONG_OUTAGE):
        session.ends[0].burst(lost)
        session.send(0, 3)
        session.deliver(0, -2, -4, -3, -1, -2, -3)


@checks(
    "19.2",
    "modified and reflected records are rejected, and change nothing",
    points=2,
    source=IPSEC,
    not_shown="that tags are compared in constant time; aead_decrypt does that for you",
)
def channel_rejects_forgeries(program: Program) -> None:
    for ids in NAME_PAIRS:
        session = Session(program, ids)
        for side in (0, 1):
            session.send(side, 2)
            session.forge(side, 0, -side)
            session.deliver(side, 0)
            session.forge(side, 1, -side)
            session.ends[1 - side].restart()
            session.deliver(side, 1)
    session.renumber(0)
    session.renumber(1)
    other = Session(program, key=sha256("another session"))
    other.send(0)
    with Requirement("a record is valid only in its own session"):
        Session(program).ends[1].must_reject(
            other.ends[0].sent[0][0], "a record of a session with another key"
        )


@checks("19.2", "a restarted receiver rejects replays and accepts new records", points=2, source=IPSEC)
def channel_survives_restarts(program: Program) -> None:
    session = Session(program)
    session.send(0, 6)
    for indexes in ((0,), (0, 4, 2), (2, 4, 0, 3, 1), (1, 3, 5), (5,)):
        session.deliver(0, *indexes)
        session.send(1)
        session.ends[1].restart()
    session.ends[1].restart()
    session.ends[0].restart()
    session.send(0)
    session.deliver(0, 5, 6, 6, 4)
    for choice in range(2):
        session = Session(program)
        session.send(0, 6)
        session.crash_in_encrypt(0, choice)
        session.send(0)
        session.deliver(0, 0, 2)
        session.crash_in_decrypt(0, 5, choice)
        session.deliver(0, 0, 2, 5, 5, -1)
    model_based_test(program, RandomSession, nodes=8, longest=40)


# -- 19.A An active adversary ------------------------------------------------------------------------


def authenticity(run: Runtime) -> Violation | None:
    """A node accepts only what its peer sent to it. Only a ClientHello may be accepted twice."""
    unused: Counter[tuple[str, str, Any]] = Counter()
    for event in run.trace.of_kind("save"):
        kind, peer, content = event.data.get("audit", ("", "", None))
        if kind == "sent":
            unused[event.node, peer, content] += 1
        elif kind == "accepted":
            key = peer, event.node, content
            name = content
            if isinstance(content, ClientHello | ServerHello):
                name = f"a {type(content).__name__} with {content.certificate.subject}'s certificate"
            if not unused[key]:
                how = "more often than it was sent" if key in unused else f"but {peer} never sent it that"
                what = f"{event.node} accepted {name} as coming from {peer}, {how}"
                return Violation("a node accepts only what its peer sent", what)
            unused[key] -= not isinstance(content, ClientHello)
    return None


def crash_replicas(run: Simulation) -> None:
    """Crash and restart replicas while the payments are in flight."""
    draw = seeded_random(run.seed)
    replicas = [id for id in run.system.node_ids if id != MALLORY]
    for time_ms in range(15, 200, 30):
        victim = draw.choice(replicas)
        run.at(time_ms, run.crash, victim).at(time_ms + draw.randint(1, 10), run.restart, victim)
    run.run(400)


def expect_all_payments(run: Simulation) -> None:
    """Run without faults, and expect every payment at every replica."""
    run.run(400)
    for id in run.system.node_ids:
        if id != MALLORY:
            paid = sorted(run.observe(id)["paid"])
            expect(
                paid == sorted(PAYMENTS),
                f"no packet was lost, but {id} paid {paid}, expected {list(PAYMENTS)}",
                rule=Requirement("every payment is made once if no packet is lost"),
            )


@checks(
    "19.A",
    "a node accepts only what its peer sent, and only once",
    points=4,
    source=DOLEV_YAO,
    not_shown="security against attacks that Mallory does not try; that needs a proof",
)
def mallory_cannot_forge(program: Program) -> None:
    system = System.of(with_adversary("SecureReplica", "Mallory", 3))
    limits = Walk(steps_max=60, restarts=2, cuts=1, duplicates=True, timers=4)
    walks(program, system, count=60, limits=limits, judge=authenticity)
    link = Link(delay_ms=(1, 8), loss=0.05, duplication=0.1, tail=0.1, tail_ms=100)
    scenarios(program, system, crash_replicas, runs=30, link=link, judge=authenticity)


@checks(
    "19.A",
    "injected packets do not block genuine ones",
    points=2,
    source=IPSEC,
    invariants=CHANNEL_INVARIANTS,
)
def mallory_cannot_block(program: Program) -> None:
    system = System.of(with_adversary("SecureReplica", "Mallory", 3))
    scenarios(program, system, expect_all_payments, runs=12, link=Link(delay_ms=(1, 30)), judge=authenticity)
