"""Public checks for exercise 27.6: chunk versions."""

from __future__ import annotations

from dataclasses import dataclass, field
from itertools import product
from typing import Any

from given_c_api import GFS_MASTER, SetVersion, VersionRecorded
from given_c_probes import CalledGrantLease, CallIsCurrent, CallPrepareLease

from checks.c_file_system.crashes import deliver
from labkit import Requirement, checks, expect, node_harness, seeded_random
from labkit.testing import Program, trial

SOURCE = "Ghemawat et al. 2003, section 4.5"
SERVERS = ("cs1", "cs2", "cs3", "cs4")
CHUNK, OTHER = "sales#0", "sales#1"
SET_VERSION = Requirement("the master sends only SetVersion messages, to the servers of the latest attempt")
ONE_LEASE = Requirement("only the latest attempt gets a lease: once, and for its own servers")
NEW_VERSION = Requirement("each lease raises the chunk's version", source=SOURCE)
SAFE_LEASE = Requirement("a lease is granted only when all of its servers have its version", source=SOURCE)
GRANTS = Requirement("the latest attempt gets its lease, unless a message is lost or the master crashes")
DETECTION = Requirement("a replica that was left out of a granted lease is not current", source=SOURCE)
NO_FALSE_ALARM = Requirement(
    "a replica stays current until all servers of an attempt that leaves it out have acknowledged it"
)
UNFINISHED = "the versions that replicas may have, and may report, after an attempt that did not finish"
ON_DISK = "what must be on the master's disk before a SetVersion is sent, and before a lease is granted"


@dataclass
class ChunkModel:
    """The true state of one chunk."""

    versions: dict[str, int]
    current: tuple[str, ...]
    granted: int = 0
    attempt: tuple[str, ...] = ()
    requests: list[tuple[str, SetVersion]] = field(default_factory=list)
    abandoned: list[tuple[tuple[str, ...], list[tuple[str, SetVersion]]]] = field(default_factory=list)
    """The servers and requests of each attempt that was abandoned since the last lease."""
    acknowledged: set[tuple[str, int]] = field(default_factory=set)
    """The server and version of each reply that the master has received since the last lease."""

    def may_be_stale(self, server: str) -> bool:
        """Whether an attempt without a lease leaves `server` out, and all of its servers have replied."""
        for servers, requests in (*self.abandoned, (self.attempt, self.requests)):
            replied = {to for to, request in requests if (to, request.version) in self.acknowledged}
            if servers and server not in servers and replied == set(servers):
                return True
        return False


class VersionTest:
    """Acts as the chunkservers and the network of a master."""

    def __init__(self, program: Program, replicas: int = 3, look_at: str = "") -> None:
        self.look_at = look_at  # advice that fits the faults of the scenario
        servers = SERVERS[:replicas]
        self.node = node_harness(program, "ChunkVersionProbe", GFS_MASTER, peers=(*servers, "check"))
        self.chunks = {one: ChunkModel(dict.fromkeys(servers, 0), servers) for one in (CHUNK, OTHER)}
        self.requests: list[tuple[str, SetVersion]] = []
        self.replies: list[tuple[str, VersionRecorded]] = []
        self.note = ""

    def step(self, source: str, message: Any, crash_after: int = 0) -> None:
        if crash_after:
            self.note = " (a crash in the middle of a handler loses the saves that follow a send or a grant)"
        if isinstance(message, VersionRecorded):
            self.chunks[message.handle].acknowledged.add((source, message.version))
        for receiver, sent in deliver(self.node, source, message, crash_after):
            expect(
                isinstance(sent, SetVersion | CalledGrantLease) and sent.handle in self.chunks,
                f"the master sent {sent}, expected a SetVersion for {message.handle}",
                rule=SET_VERSION,
            )
            if isinstance(sent, CalledGrantLease):
                self.granted(sent)
            else:
                chunk = self.chunks[sent.handle]
                expect(
                    receiver in chunk.attempt or (receiver, sent) in chunk.requests,
                    f"{sent} went to {receiver}, which is not part of an attempt in progress",
                    rule=SET_VERSION,
                )
                chunk.requests.append((receiver, sent))
                self.requests.append((receiver, sent))

    def granted(self, grant: CalledGrantLease) -> None:
        chunk, what = self.chunks[grant.handle], f"version {grant.version} of {grant.handle} was granted"
        expect(chunk.attempt, f"{what}, but the latest attempt already has its lease", rule=ONE_LEASE)
        expect(
            grant.servers == chunk.attempt,
            f"{what} to {grant.servers}, expected {chunk.attempt}",
            rule=ONE_LEASE,
        )
        expect(
            grant.version > chunk.granted,
            f"{what}, expected a version above {chunk.granted}{self.note}",
            look_at=self.look_at,
            rule=NEW_VERSION,
        )
        for server in grant.servers:
            version = chunk.versions[server]
            expect(
                version == grant.version,
                f"{what}, but {server} has version {version}{self.note}",
                look_at=self.look_at,
                rule=SAFE_LEASE,
            )
        chunk.current, chunk.granted, chunk.attempt = grant.servers, grant.version, ()
        chunk.abandoned, chunk.acknowledged = [], set()

    def prepare(self, servers: tuple[str, ...], handle: str = CHUNK, crash_after: int = 0) -> None:
        chunk = self.chunks[handle]
        chunk.abandoned.append((chunk.attempt, chunk.requests))
        chunk.attempt, chunk.requests = tuple(sorted(servers)), []
        self.step("check", CallPrepareLease(handle, servers), crash_after)

    def record(self, server: str, request: SetVersion, replies: int = 1, crash_after: int = 0) -> None:
        """Let a SetVersion arrive, and deliver its reply this many times."""
        versions = self.chunks[request.handle].versions
        if request.version >= versions[server]:
            versions[server] = request.version
            self.replies.append((server, VersionRecorded(request.handle, request.version)))
            for _ in range(replies):
                self.step(*self.replies[-1], crash_after)

    def finish(self, handle: str = CHUNK, replies: int = 1) -> None:
        chunk = self.chunks[handle]
        for index, request in enumerate(chunk.requests):
            expect(
                index < 500, "the master keeps sending SetVersion messages: 500 in one attempt", rule=GRANTS
            )
            self.record(*request, replies)
        expect(
            not chunk.attempt,
            f"every SetVersion of the latest attempt has arrived, but {handle} has no lease; the "
            f"replicas have versions {chunk.versions}{self.note}",
            rule=GRANTS,
        )

    def clone(self, handle: str = CHUNK) -> None:
        """Replace the stale replicas with copies of the last granted version."""
        chunk = self.chunks[handle]
        for server in chunk.versions:
            if server not in chunk.current:
                chunk.versions[server] = chunk.granted
        chunk.current = tuple(chunk.versions)

    def audit(self, handle: str = CHUNK) -> None:
        chunk = self.chunks[handle]
        call = CallIsCurrent(handle, tuple(sorted(set(chunk.versions.values()))))
        accepted = self.node.deliver("check", call)[-1].versions
        for server, version in chunk.versions.items():
            wanted = server in chunk.current
            if wanted and chunk.may_be_stale(server):
                continue
            reason = "has missed no lease" if wanted else "was left out of a lease"
            expect(
                (version in accepted) == wanted,
                f"{server} has version {version} and {reason}, but is_current({handle!r}, {version}) "
                f"is {not wanted}{self.note}",
                look_at=self.look_at,
                rule=NO_FALSE_ALARM if wanted else DETECTION,
            )


def try_two_chunks(program: Program, *, audits_unfinished: bool) -> None:
    """Start an attempt for each of two chunks, and finish them in the opposite order."""
    test = VersionTest(program)
    test.prepare(SERVERS[:2])
    test.prepare(SERVERS[1:3], OTHER)
    for handle in (OTHER, CHUNK):
        test.finish(handle)
        if handle == CHUNK or audits_unfinished:
            test.audit()
        test.audit(OTHER)


def try_attempt_pairs(program: Program) -> None:
    """Let each of two attempts stall or finish, with or without a restart, and then grant a lease."""
    outcomes = list(product((False, True), repeat=2))
    memberships: list[tuple[tuple[str, ...], ...]] = [
        (SERVERS[:3], SERVERS[:3]),
        (SERVERS[:2], SERVERS[:3]),
        (SERVERS[:2], SERVERS[1:3]),
    ]
    for members, first, second in product(memberships, outcomes, outcomes):
        test = VersionTest(program, look_at=ON_DISK if first[1] or second[1] else "")
        for servers, (finishes, restarts) in zip(members, (first, second), strict=True):
            test.clone()
            test.prepare(servers)
            if finishes:
                test.finish()
            else:
                for request in test.chunks[CHUNK].requests:
                    test.record(*request, 0)
            if restarts:
                test.node.restart()
            test.audit()
        test.prepare(SERVERS[2:3])
        test.finish()
        test.audit()


def try_random_versions(program: Program, count: int) -> None:
    random = seeded_random()
    for _ in range(trial().count(count)):
        test = VersionTest(program, random.randint(2, 4))
        for _ in range(25):
            handle, draw = random.choice((CHUNK, CHUNK, OTHER)), random.random()
            current = test.chunks[handle].current
            if draw < 0.3:
                servers = random.sample(current, max(1, len(current) - random.randint(0, 1)))
                test.prepare(tuple(servers), handle, random.randint(1, 3) if draw > 0.26 else 0)
                if draw < 0.1:
                    test.finish(handle)
                if draw < 0.06:
                    test.audit(handle)
                    test.clone(handle)
            elif draw < 0.7 and test.requests:
                test.record(*random.choice(test.requests[-6:]), random.randint(0, 1), int(draw < 0.35))
            elif draw < 0.9 and test.replies:
                test.step(*random.choice(test.replies[-6:]))
            else:
                test.node.restart()
            test.audit(handle)


@checks("27.6", "a lease waits for all its replicas, and makes the others stale", points=2)
def leases_advance_chunk_versions(program: Program) -> None:
    for replies in (1, 2):
        test = VersionTest(program, 4)
        test.audit()
        for size in (4, 4, 3, 1):
            test.prepare(SERVERS[:size])
            test.finish(replies=replies)
            test.audit()
        test.audit(OTHER)
    try_two_chunks(program, audits_unfinished=False)


@checks("27.6", "an abandoned attempt neither hides a stale replica nor loses a current one", points=2)
def survives_abandoned_versions(program: Program) -> None:
    for replies, size in ((0, 2), (1, 2), (0, 3)):
        test = VersionTest(program, look_at=UNFINISHED)
        test.prepare(SERVERS[:3])
        old = list(test.requests)
        for request in old[-2:]:
            test.record(*request, replies)
        test.audit()
        test.prepare(SERVERS[:size])
        test.audit()
        for request in old:
            test.record(*request)
        test.finish()
        test.audit()
    try_two_chunks(program, audits_unfinished=True)


@checks("27.6", "stale replicas are detected across crashes of the master", points=2)
def chunk_versions_survive_crashes(program: Program) -> None:
    for crash_after in (0, 3):
        test = VersionTest(program, look_at=ON_DISK)
        test.prepare(SERVERS[:3], crash_after=crash_after)
        test.node.restart()
        test.audit()
        for request in list(test.requests):
            test.record(*request, 0)
        test.audit()
        test.prepare(SERVERS[:2])
        test.finish()
        test.node.restart()
        test.audit()
    test = VersionTest(program, look_at=ON_DISK)
    test.prepare(SERVERS[:1])
    for request in list(test.requests):
        test.record(*request, crash_after=1)
    test.audit()
    test = VersionTest(program, 4, ON_DISK)
    for size in (4, 3, 2, 1):
        test.prepare(SERVERS[:size])
        test.finish()
        test.node.restart()
        test.audit()
    try_attempt_pairs(program)
    try_random_versions(program, 10)
