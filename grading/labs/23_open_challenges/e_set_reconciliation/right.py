"""Correct designs for challenge 23.5. "naive" and "good" are the baselines that learners see."""

from bisect import bisect_left
from hashlib import sha256

from grading.authoring.answers import answer


@message
class Call:
    number: int
    body: tuple


@message
class Return:
    number: int
    body: tuple


class Rpc(Node):
    """Runs the generator `reconcile`, and retransmits each call that it yields."""

    def on_start(self):
        self.elements, self.number = set(), 0
        self.request = self.call = None

    def advance(self, result):
        try:
            self.number += 1
            self.call = Call(self.number, self._steps.send(result))
            self.on_timer("retry")
        except StopIteration:
            self.call = None
            self.send(self.request[0], Reply(self.request[1], None))

    def on_timer(self, name):
        if self.call:
            self.broadcast(self.call)
            self.set_timer("retry", 120)

    def on_message(self, source, message):
        match message:
            case Call(number, body):
                self.send(source, Return(number, self.serve(body)))
            case Return(number, body) if self.call and number == self.call.number:
                self.advance(body)
            case Request(request_id, "add", _, elements):
                self.elements.update(elements)
                self.send(source, Reply(request_id, None))
            case Request(request_id, "read"):
                self.send(source, Reply(request_id, tuple(sorted(self.elements))))
            case Request(request_id) if self.request != (source, request_id):
                self.request, self._steps = (source, request_id), self.reconcile()
                self.advance(None)


class WholeSet(Rpc):
    def reconcile(self):
        self.elements.update((yield tuple(sorted(self.elements))))

    def serve(self, elements):
        self.elements.update(elements)
        return tuple(sorted(self.elements.difference(elements)))


@message
class Everything:
    round: tuple
    elements: frozenset
    is_reply: bool


@answer("23.5", variant="naive")
class SetNode(WholeSet):
    pass


@answer("23.5", variant="good")
class SetNode(Rpc):
    """A Merkle tree with four children per node. A tree node is a prefix of the elements' bits."""

    def contents(self, depth, prefixes):
        ordered, shift = sorted(self.elements), 32 - 2 * depth
        bounds = (
            (bisect_left(ordered, p << shift), bisect_left(ordered, (p + 1) << shift)) for p in prefixes
        )
        return [ordered[low:high] for low, high in bounds]

    def hashes(self, depth, prefixes):
        return tuple(sha256(repr(part).encode()).digest()[:8] for part in self.contents(depth, prefixes))

    def reconcile(self):
        prefixes = (0,)
        for depth in range(6):
            theirs = yield ("hashes", depth, prefixes)
            pairs = zip(prefixes, self.hashes(depth, prefixes), theirs, strict=True)
            differing = tuple(prefix for prefix, one, other in pairs if one != other)
            if not differing:
                return
            prefixes = tuple(4 * prefix + child for prefix in differing for child in range(4))
        mine = tuple(element for part in self.contents(5, differing) for element in part)
        self.elements.update((yield ("leaves", mine, differing)))

    def serve(self, body):
        kind, argument, prefixes = body
        if kind == "hashes":
            return self.hashes(argument, prefixes)
        mine = {element for part in self.contents(5, prefixes) for element in part}
        self.elements.update(argument)
        return tuple(sorted(mine.difference(argument)))


@answer("23.5", variant="leaves retransmission to the client")
class SetNode(Node):
    def on_start(self):
        self.elements = frozenset()

    def on_message(self, source, message):
        if isinstance(message, Everything):
            self.elements |= message.elements
            if message.is_reply:
                self.send(message.round[0], Reply(message.round[1], None))
            else:
                self.send(source, Everything(message.round, self.elements, True))
        elif message.f == "reconcile":
            self.broadcast(Everything((source, message.request_id), self.elements, False))
        else:
            self.elements |= frozenset(message.value or ())
            self.send(source, Reply(message.request_id, self.elements))
