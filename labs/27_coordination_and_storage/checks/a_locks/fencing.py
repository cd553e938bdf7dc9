"""Public checks for exercise 27.3, the storage server."""

from __future__ import annotations

from itertools import count, product
from random import Random

from given_a_files import FILE_STORE, FencedRead, FencedReply, FencedWrite

from labkit import Requirement, checks, expect, model_based_test, node_harness
from labkit.testing import Check, Program

SEQUENCERS = "Burrows, The Chubby lock service (2006), section 2.4"
WORKERS = ("c1", "c2", "c3")
CONTENTS: dict[str, tuple[str, ...]] = {"clear": (), "short": ("B",), "long": ("B", "A", "A")}
"""The kinds of write whose lines can recur. The kind "write" has a new line each time."""
REPLIES = Requirement("a request gets a FencedReply with its number, also if it is rejected or is a retry")
ACCEPTS = Requirement("a request or its retry is accepted unless a later holder has accessed that file")
LATEST_WRITE = Requirement("a read returns exactly the lines of the latest accepted write")


class Files:
    """A storage server, and a model of its files. Each token belongs to one of three workers."""

    def __init__(self, program: Program) -> None:
        self.node = node_harness(program, "FencedStore", FILE_STORE, clients=WORKERS)
        self.highest: dict[str, int] = {}
        self.lines: dict[str, tuple[str, ...]] = {}
        self.numbers: dict[tuple[str, int], int] = {}
        self.sent: list[FencedRead | FencedWrite] = []
        self.writers: set[tuple[str, int]] = set()  # (file, token)
        self.has_crashed = self.has_late_duplicate = False
        self.note = ""

    def request(self, kind: str, token: int, file: str = "report") -> FencedRead | FencedWrite:
        number = self.numbers[file, token] = self.numbers.get((file, token), 0) + 1 + token % 2
        if kind == "read":
            return FencedRead(file, token, number)
        return FencedWrite(file, token, number, CONTENTS.get(kind, (f"line {len(self.sent) + 1}",)))

    def replies_to(self, request: FencedRead | FencedWrite) -> list[FencedReply]:
        """Deliver a request, and return the replies with its number. The worker may get any of them."""
        worker, known = WORKERS[request.token % len(WORKERS)], len(self.node.sent)
        sent = self.node.deliver(worker, request)
        are_replies = all(to == worker and isinstance(one, FencedReply) for to, one in self.node.sent[known:])
        expect(
            are_replies and any(reply.number == request.number for reply in sent),
            f"{request} needs a FencedReply to {worker} with its number, "
            f"but the store sent {sent or 'nothing'}",
            rule=REPLIES,
        )
        return [reply for reply in sent if reply.number == request.number]

    def send(self, request: FencedRead | FencedWrite) -> None:
        if request.number < self.numbers[request.file, request.token]:  # nobody waits for this reply
            self.has_late_duplicate = True
            self.node.deliver(WORKERS[request.token % len(WORKERS)], request)
        else:
            self.judge(request, self.replies_to(request))

    def judge(self, request: FencedRead | FencedWrite, replies: list[FencedReply]) -> None:
        """Compare each reply with the model, and then apply the request to the model."""
        file, token = request.file, request.token
        highest, lines = self.highest.get(file, 0), self.lines.get(file, ())
        self.sent.append(request)
        if token < highest:
            self.require(
                not any(reply.accepted for reply in replies),
                f"{request} was accepted after token {highest} had accessed the file",
                store_fences_earlier_holders,
                self.fencing_advice(request),
            )
            return
        self.require(
            all(reply.accepted for reply in replies),
            f"{request} was rejected, but no higher token has accessed that file",
            ACCEPTS,
        )
        self.highest[file] = token
        if isinstance(request, FencedWrite):
            self.lines[file] = request.lines
            self.writers.add((file, token))
        else:
            rule = store_ignores_late_duplicates if self.has_late_duplicate else LATEST_WRITE
            for reply in replies:
                self.require(
                    reply.lines == lines, f"{request} returned {reply.lines}, expected {lines}", rule
                )

    def fencing_advice(self, request: FencedRead | FencedWrite) -> str:
        """Say where to look if this request of an earlier holder was accepted."""
        if isinstance(request, FencedRead):
            return "how you treat a read with an old token"
        has_only_read = (request.file, self.highest[request.file]) not in self.writers
        return "which requests tell the store that a file has a new holder" if has_only_read else ""

    def require(self, condition: bool, what: str, rule: Requirement | Check, look_at: str = "") -> None:
        """Like `expect`, but report a failure that follows a crash as a loss of state."""
        if self.has_crashed:
            rule, look_at = store_fences_across_crashes, ""
        expect(condition, what + self.note, look_at, rule=rule)

    def restart(self) -> None:
        self.has_crashed = True
        self.node.restart()

    def access(self, token: int, *kinds: str, file: str = "report") -> None:
        for kind in kinds:
            self.send(self.request(kind, token, file))

    def crash_during(self, request: FencedRead | FencedWrite, effects: int) -> bool:
        """Keep only the first `effects` effects of the handler. Return whether those were all of them."""
        disk = dict(self.node.storage)
        replies = self.replies_to(request)
        kept, lost = self.node.effects[:effects], self.node.effects[effects:]
        for effect in kept:
            if effect[0] == "save":
                disk.update(effect[1])
        if any(effect[0] == "send" and effect[2] in replies for effect in kept):
            self.judge(request, replies)
            if disk != self.node.storage:
                self.note = f" (the store replied to {request} before it saved, and crashed in between)"
        self.node.storage = disk
        self.restart()
        return not lost


class RandomFiles:
    """Random requests of current, later and earlier holders, with duplicates and restarts."""

    def __init__(self, program: Program) -> None:
        self.files = Files(program)

    def access(self, draw: Random) -> None:
        file = draw.choice(("report", "report", "index"))
        token = max(0, self.files.highest.get(file, 0) + draw.choice((-3, -1, 0, 0, 0, 1, 3)))
        self.files.access(
            token, draw.choice(("read", "read", "read", "write", "write", *CONTENTS)), file=file
        )

    access_again = access_once_more = access

    def duplicate(self, draw: Random) -> None:
        if self.files.sent:
            self.files.send(draw.choice(self.files.sent[-6:]))

    def restart(self, _: Random) -> None:
        self.files.restart()


@checks("27.3", "a holder is rejected once a later holder has accessed the file", points=2, source=SEQUENCERS)
def store_fences_earlier_holders(program: Program) -> None:
    for first, token in product(("write", "read"), (10, 12)):
        files = Files(program)
        files.access(9, "read", "write", "read")
        files.access(token, first)
        files.access(9, "write", "write", "read")
        files.access(0, "read", "write", "read", file="index")
        files.access(token, "read", "write", "read", "clear", "read")
    files = Files(program)
    files.access(2, "read")
    files.access(1, "write")
    files.numbers["report", 2] = 10**10  # no request number outweighs a higher token
    files.access(2, "write")
    files.access(3, "write", "read")


@checks(
    "27.3",
    "a retry is answered, and a late duplicate changes nothing",
    points=2,
    look_at="how you order the requests of one holder, and what happens when the holder changes",
)
def store_ignores_late_duplicates(program: Program) -> None:
    for restarts, successor, first in product((False, True), (2, 4), ("read", "write")):
        files = Files(program)
        for kind in ("read", "write", "write", "write"):
            files.access(1, kind)
            files.send(files.sent[-1])
        if restarts:
            files.restart()
        for request in files.sent[:6:2]:
            files.send(request)
        files.access(1, "read", "write")
        last = files.sent[-1]
        files.access(successor, first, "read", "write")
        files.send(last)
        files.access(successor, "read")
    files = Files(program)  # a new request with the same lines is not a duplicate
    for kind in ("short", "long", "short", "clear", "long"):
        files.access(1, kind, "read")
    files.access(2, "long")
    files.access(1, "write")


@checks(
    "27.3",
    "files, tokens and request numbers survive a crash at any point",
    points=2,
    look_at="what you save and restore, and what is on disk at each save and send",
)
def store_fences_across_crashes(program: Program) -> None:
    for kind in ("write", "read"):
        files = Files(program)
        files.access(7, "write", file="index")
        files.access(1, "write")
        files.access(2, kind)
        files.restart()
        files.access(1, "write")
        files.access(2, "read")
        files.access(7, "read", file="index")
    for kind, token in (("write", 1), ("write", 2), ("read", 2)):
        for effects in count(1):
            files = Files(program)
            files.access(1, "write")
            request = files.request(kind, token)
            is_last = files.crash_during(request, effects)
            if request in files.sent:  # it was answered, so a duplicate of the first write must not undo it
                files.send(files.sent[0])
            else:
                for reply in files.replies_to(files.request("read", 1)) if token == 2 else ():
                    expect(
                        not reply.accepted or reply.lines == files.lines["report"],
                        f"after a crash between two saves for token 2, token 1 could read {reply.lines}",
                    )
                files.send(request)
            files.access(token, "read", "write", "read")
            if is_last:
                break


@checks("27.3", "the store is correct for random requests and restarts", points=1)
def store_fences_random_requests(program: Program) -> None:
    model_based_test(program, RandomFiles, nodes=8, longest=80)
