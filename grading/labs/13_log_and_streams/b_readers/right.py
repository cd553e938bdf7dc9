"""Lab 13, part readers: right answers, written differently from the course's."""

from grading.authoring.answers import answer


def key_of(record):
    """The producer, its epoch and the number of a record."""
    return record.command[:3]


# -- backwards through the log -------------------------------------------------------------------------


@answer("13.5", variant="backwards through the log")
def on_produce(self, source, produce):
    newest = None
    for offset in reversed(range(len(self.log))):
        if self.log[offset].command[0] == produce.producer:
            newest = offset
            break
    epoch, sequence = (0, -1) if newest is None else self.log[newest].command[1:3]
    if (produce.epoch, produce.sequence) == (epoch, sequence):
        place = newest
    elif (produce.epoch == epoch and produce.sequence == sequence + 1) or (produce.epoch > epoch and produce.sequence == 0):
        place = self.append((produce.producer, produce.epoch, produce.sequence, produce.value))
    else:
        return  # an old copy is not answered either: its producer has gone on
    said = Produced(epoch=produce.epoch, sequence=produce.sequence, offset=place)
    if produce.acks == "all":
        self.pending[place] = (source, said)
    else:
        self.send(source, said)


@answer("13.6", variant="backwards through the log")
def assign(partitions, members, before):
    partitions, members = sorted(partitions), sorted(members)
    least, more = divmod(len(partitions), len(members))
    turns = {}
    for most in (least, least + 1):
        for partition in partitions:
            had = before.get(partition)
            if partition in turns or had not in members:
                continue
            count = list(turns.values()).count(had)
            if count < most and (count < least or more > 0):
                more -= count == least
                turns[partition] = had
    for partition in partitions:
        if partition not in turns:
            turns[partition] = min(members, key=lambda member: (list(turns.values()).count(member), member))
    return turns


@answer("13.7", variant="backwards through the log")
def on_batch(self, partition, offset, records):
    if partition not in self.positions or partition in self.open:
        return
    if offset != self.positions[partition]:
        return
    lines = []
    for record in records:
        lines.extend(self.work(record))
    self.open[partition] = Transaction(generation=self.generation, partition=partition, position=offset + len(records), lines=tuple(lines))


@answer("13.7", variant="backwards through the log")
def on_transaction(self, source, transaction):
    if transaction.generation != self.generation:
        return
    if self.turns.get(transaction.partition) != source:
        return
    if transaction.position <= self.positions[transaction.partition]:
        return
    self.positions |= {transaction.partition: transaction.position}
    self.bill |= {transaction.partition: (*self.bill[transaction.partition], *transaction.lines)}
    self.keep()


# -- with notes of its own -----------------------------------------------------------------------------


@answer("13.5", variant="with notes of its own")
def on_produce(self, source, produce):
    notes = getattr(self, "notes", ((), {}))
    if notes[0] != self.log:  # somebody else has led
        notes = (self.log, {key_of(record): offset for offset, record in enumerate(self.log)})
    places = dict(notes[1])
    key = (produce.producer, produce.epoch, produce.sequence)
    epochs = [epoch for who, epoch, _ in places if who == produce.producer]
    if key not in places:
        is_first = produce.sequence == 0 and produce.epoch > max(epochs, default=0)
        is_next = produce.epoch == max(epochs, default=0) and (*key[:2], produce.sequence - 1) in places
        if not (is_first or is_next):
            return
        places[key] = self.append((*key, produce.value))
    self.notes = (self.log, places)
    answer = Produced(produce.epoch, produce.sequence, places[key])
    if produce.acks == "1" or places[key] < self.watermark:
        self.send(source, answer)
    else:
        self.pending[places[key]] = source, answer


@answer("13.6", variant="with notes of its own")
def assign(partitions, members, before):
    size = len(partitions) // len(members)
    extra = len(partitions) % len(members)
    hands = {member: sorted(p for p in partitions if before.get(p) == member) for member in members}
    rich = sorted(members, key=lambda member: (len(hands[member]), member), reverse=True)
    share = {member: size + 1 if place < extra else size for place, member in enumerate(rich)}
    table = sorted(set(partitions) - {p for member in members for p in hands[member][: share[member]]})
    turns = {}
    for member in sorted(members):
        mine = hands[member][: share[member]]
        while len(mine) < share[member]:
            mine.append(table.pop())
        turns.update((p, member) for p in mine)
    return turns


@answer("13.7", variant="with notes of its own")
def on_batch(self, partition, offset, records):
    self.last_read = (partition, offset, len(records))
    is_next = (partition, offset) in self.positions.items()
    if is_next and not self.open.get(partition):
        work = sum((self.work(record) for record in records), ())
        transaction = Transaction(self.generation, partition, offset + len(records), work)
        self.open[partition] = transaction
        self.send(coordinator_of(self.id), transaction)


@answer("13.7", variant="with notes of its own")
def on_transaction(self, source, transaction):
    partition = transaction.partition
    self.refused = getattr(self, "refused", 0)
    is_late = transaction.generation < self.generation or transaction.position <= self.positions[partition]
    if is_late:
        self.refused = min(self.refused + 1, 3)
    else:
        positions = {**self.positions, partition: transaction.position}
        bill = {**self.bill, partition: self.bill[partition] + transaction.lines}
        self.storage.save(positions=tuple(positions.items()), bill=tuple(bill.items()))
        self.positions, self.bill = positions, bill


@answer("13.7", variant="uses the new part of an overlapping batch")
def on_batch(self, partition, offset, records):
    start, end = self.positions.get(partition, -1), offset + len(records)
    if offset <= start < end:
        lines = sum(map(self.work, records[start - offset :]), ())
        self.open.setdefault(partition, Transaction(self.generation, partition, end, lines))
