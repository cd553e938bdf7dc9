"""Wrong designs for challenge 23.5, each with the check that rejects it."""

from hashlib import blake2b

from grading.authoring.answers import answer


@message
class TableQuery:
    number: int
    cells: int
    elements: tuple


@message
class Table:
    number: int
    digest: bytes
    cells: tuple


def entry_of(element):
    """Return the element followed by a checksum, and three hash values."""
    digest = blake2b(element.to_bytes(4), digest_size=10).digest()
    hashes = [int.from_bytes(digest[at : at + 2]) for at in (4, 6, 8)]
    return element << 32 | int.from_bytes(digest[:4]), hashes


def toggle(table, element):
    """XOR an element into one cell in each third of the table."""
    (entry, hashes), third = entry_of(element), len(table) // 3
    cells = [part * third + h % third for part, h in enumerate(hashes)]
    for cell in cells:
        table[cell] ^= entry
    return cells


class Reference(Node):
    """The reference design, which the answers below break in one place each."""

    # Ask for ever larger tables until the digests of the sets are equal.
    def on_start(self):
        self.elements = set()
        self.request = self.query = None
        self.number = 0

    def digest(self):
        text = repr(sorted(self.elements)).encode()
        return blake2b(text, digest_size=8).digest()

    def with_own_elements(self, table):
        for element in self.elements if table else ():
            toggle(table, element)
        return table

    def is_pure(self, cell):
        return cell != 0 and entry_of(cell >> 32)[0] == cell

    def decode(self, cells):
        table = self.with_own_elements(list(cells))
        difference, candidates = set(), list(range(len(table)))
        while candidates:
            cell = table[candidates.pop()]
            if self.is_pure(cell) and cell >> 32 not in difference:
                difference.add(cell >> 32)
                candidates += toggle(table, cell >> 32)
        return difference, not any(table)

    def ask(self, cells, elements=()):
        self.number += 1
        self.query = TableQuery(self.number, cells, tuple(sorted(elements)))
        self.on_timer("retry")

    def on_timer(self, name):
        if self.query:
            self.broadcast(self.query)
            self.set_timer("retry", 120)

    def on_table(self, table):
        if table.digest == self.digest():
            self.query = None
            self.send(self.request[0], Reply(self.request[1], None))
            return
        difference, is_complete = self.decode(table.cells)
        mine = difference & self.elements
        self.elements |= difference
        if difference and is_complete:
            self.ask(0, mine)
        else:
            self.size = 3 * self.size or 21
            self.ask(self.size, mine)

    def on_message(self, source, message):
        match message:
            case TableQuery(number, cells, elements):
                self.elements.update(elements)
                table = tuple(self.with_own_elements([0] * cells))
                self.send(source, Table(number, self.digest(), table))
            case Table(number) if self.query and number == self.number:
                self.on_table(message)
            case Request(request_id, "add", _, elements):
                self.elements.update(elements)
                self.send(source, Reply(request_id, None))
            case Request(request_id, "read"):
                self.send(source, Reply(request_id, frozenset(self.elements)))
            case Request(request_id) if self.request != (source, request_id):
                self.request, self.size = (source, request_id), 0
                self.ask(0)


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


@answer("23.5", misconception="every nonempty cell holds one element", rejected_by="scored_reconciliations")
class SetNode(Reference):
    def decode(self, cells):
        table = self.with_own_elements(list(cells))
        return {cell >> 32 for cell in table if cell}, True


@answer("23.5", misconception="equal sizes and sums mean equal sets", rejected_by="unusual_sets")
class SetNode(Reference):
    def digest(self):
        return repr((len(self.elements), sum(self.elements))).encode()


@answer("23.5", misconception="the difference is always small", rejected_by="unusual_sets")
class SetNode(Reference):
    def ask(self, cells, elements=()):
        if cells > 600:
            self.query = None
            self.send(self.request[0], Reply(self.request[1], None))
        else:
            super().ask(cells, elements)


@answer("23.5", misconception="no message is lost", rejected_by="repeated_reconciliations")
class SetNode(WholeSet):
    def set_timer(self, name, after_ms):
        pass


@answer(
    "23.5", misconception="any response belongs to the current call", rejected_by="repeated_reconciliations"
)
class SetNode(WholeSet):
    def on_message(self, source, message):
        if isinstance(message, Return) and self.call:
            message = Return(self.call.number, message.body)
        super().on_message(source, message)


@answer("23.5", misconception="only the caller needs the union", rejected_by="one_sided_differences")
class SetNode(WholeSet):
    def serve(self, elements):
        return tuple(sorted(self.elements))


@answer(
    "23.5",
    misconception="returns before the last elements have arrived",
    rejected_by="repeated_reconciliations",
)
class SetNode(Reference):
    def ask(self, cells, elements=()):
        super().ask(cells, elements)
        if elements and not cells:
            self.send(self.request[0], Reply(self.request[1], None))


@answer("23.5", misconception="a request ID identifies a request", rejected_by="repeated_reconciliations")
class SetNode(Reference):
    def on_message(self, source, message):
        is_reconcile = isinstance(message, Request) and message.f == "reconcile"
        if is_reconcile and self.request and self.request[1] == message.request_id and not self.query:
            self.send(source, Reply(message.request_id, None))
        else:
            super().on_message(source, message)


@answer("23.5", misconception="a sum for each of 64 buckets is a digest", rejected_by="unusual_sets")
class SetNode(Reference):
    def digest(self):
        buckets = [[element for element in self.elements if element % 64 == index] for index in range(64)]
        return repr([(len(bucket), sum(bucket)) for bucket in buckets]).encode()


@answer("23.5", misconception="a one-byte hash is enough", rejected_by="repeated_reconciliations")
class SetNode(WholeSet):
    def digest(self):
        return len(self.elements), blake2b(repr(sorted(self.elements)).encode(), digest_size=1).digest()

    def reconcile(self):
        if (yield ("digest",)) != self.digest():
            yield from super().reconcile()

    def serve(self, elements):
        return self.digest() if elements == ("digest",) else super().serve(elements)
