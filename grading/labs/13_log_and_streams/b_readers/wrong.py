"""Lab 13, part readers: wrong answers, each what a learner would type, named after its misconception."""

from grading.authoring.answers import answer

# -- 13.5 ------------------------------------------------------------------------------------------


@answer("13.5", misconception="a record is a record", rejected_by="writes_once")
def on_produce(self, source, produce):
    offset = self.append((produce.producer, produce.epoch, produce.sequence, produce.value))
    answer = Produced(produce.epoch, produce.sequence, offset)
    if produce.acks == "all":
        self.pending[offset] = source, answer
    else:
        self.send(source, answer)


@answer("13.5", misconception="a copy comes right after the first", rejected_by="writes_once")
def on_produce(self, source, produce):
    command = (produce.producer, produce.epoch, produce.sequence, produce.value)
    if not self.log or self.log[-1].command != command:
        self.append(command)
    offset = len(self.log) - 1
    answer = Produced(produce.epoch, produce.sequence, offset)
    if produce.acks == "all" and offset >= self.watermark:
        self.pending[offset] = source, answer
    else:
        self.send(source, answer)


@answer("13.5", misconception="the same words are the same record", rejected_by="writes_once")
def on_produce(self, source, produce):
    values = [record.command[3] for record in self.log]
    if produce.value in values:
        offset = values.index(produce.value)
    else:
        mine = [record.command[1:3] for record in self.log if record.command[0] == produce.producer]
        epoch, sequence = mine[-1] if mine else (0, -1)
        if produce.epoch < epoch or produce.sequence != (sequence + 1 if produce.epoch == epoch else 0):
            return
        offset = self.append((produce.producer, produce.epoch, produce.sequence, produce.value))
    answer = Produced(produce.epoch, produce.sequence, offset)
    if produce.acks == "all" and offset >= self.watermark:
        self.pending[offset] = source, answer
    else:
        self.send(source, answer)


@answer("13.5", misconception="all producers count together", rejected_by="writes_once")
def on_produce(self, source, produce):
    this = (produce.epoch, produce.sequence)
    known = [record.command[1:3] for record in self.log]
    if this in known:
        offset = known.index(this)
    elif this[1] == (known[-1][1] + 1 if known and known[-1][0] == this[0] else 0):
        offset = self.append((produce.producer, *this, produce.value))
    else:
        return
    answer = Produced(*this, offset)
    if produce.acks == "all" and offset >= self.watermark:
        self.pending[offset] = source, answer
    else:
        self.send(source, answer)


@answer("13.5", misconception="heard you the first time", rejected_by="answers_in_time")
def on_produce(self, source, produce):
    mine = {record.command[1:3]: offset for offset, record in enumerate(self.log) if record.command[0] == produce.producer}
    this = (produce.epoch, produce.sequence)
    if this in mine:
        self.send(source, Produced(*this, mine[this]))
        return
    epoch, sequence = max(mine, default=(0, -1))
    if this != (epoch, sequence + 1) and not (this[0] > epoch and this[1] == 0):
        return
    offset = self.append((produce.producer, *this, produce.value))
    if produce.acks == "all":
        self.pending[offset] = source, Produced(*this, offset)
    else:
        self.send(source, Produced(*this, offset))


@answer("13.5", misconception="whoever asks twice is not answered", rejected_by="answers_in_time")
def on_produce(self, source, produce):
    mine = [record.command[1:3] for record in self.log if record.command[0] == produce.producer]
    this = (produce.epoch, produce.sequence)
    epoch, sequence = mine[-1] if mine else (0, -1)
    if this != (epoch, sequence + 1) and not (this[0] > epoch and this[1] == 0):
        return
    offset = self.append((produce.producer, *this, produce.value))
    if produce.acks == "all":
        self.pending[offset] = source, Produced(*this, offset)
    else:
        self.send(source, Produced(*this, offset))


@answer("13.5", misconception="a copy stands at the end of the log", rejected_by="answers_in_time")
def on_produce(self, source, produce):
    mine = [record.command[1:3] for record in self.log if record.command[0] == produce.producer]
    this = (produce.epoch, produce.sequence)
    epoch, sequence = mine[-1] if mine else (0, -1)
    if this not in mine:
        if this != (epoch, sequence + 1) and not (this[0] > epoch and this[1] == 0):
            return
        self.append((produce.producer, *this, produce.value))
    offset = len(self.log) - 1
    if produce.acks == "all" and offset >= self.watermark:
        self.pending[offset] = source, Produced(*this, offset)
    else:
        self.send(source, Produced(*this, offset))


@answer("13.5", misconception="everybody waits until it is safe", rejected_by="answers_in_time")
def on_produce(self, source, produce):
    mine = {record.command[1:3]: offset for offset, record in enumerate(self.log) if record.command[0] == produce.producer}
    this = (produce.epoch, produce.sequence)
    if this not in mine:
        epoch, sequence = max(mine, default=(0, -1))
        if this != (epoch, sequence + 1) and not (this[0] > epoch and this[1] == 0):
            return
        mine[this] = self.append((produce.producer, *this, produce.value))
    self.pending[mine[this]] = source, Produced(*this, mine[this])


@answer("13.5", misconception="mind no gap", rejected_by="leaves_no_gap")
def on_produce(self, source, produce):
    mine = {record.command[1:3]: offset for offset, record in enumerate(self.log) if record.command[0] == produce.producer}
    this = (produce.epoch, produce.sequence)
    if this not in mine:
        if this < max(mine, default=(0, -1)):
            return
        mine[this] = self.append((produce.producer, *this, produce.value))
    if produce.acks == "all" and mine[this] >= self.watermark:
        self.pending[mine[this]] = source, Produced(*this, mine[this])
    else:
        self.send(source, Produced(*this, mine[this]))


@answer("13.5", misconception="whoever is new begins where he likes", rejected_by="leaves_no_gap")
def on_produce(self, source, produce):
    mine = {record.command[1:3]: offset for offset, record in enumerate(self.log) if record.command[0] == produce.producer}
    this = (produce.epoch, produce.sequence)
    if this not in mine:
        if mine:
            epoch, sequence = max(mine)
            if this != (epoch, sequence + 1) and not (this[0] > epoch and this[1] == 0):
                return
        mine[this] = self.append((produce.producer, *this, produce.value))
    if produce.acks == "all" and mine[this] >= self.watermark:
        self.pending[mine[this]] = source, Produced(*this, mine[this])
    else:
        self.send(source, Produced(*this, mine[this]))


@answer("13.5", misconception="seen that number", rejected_by="ends_epochs")
def on_produce(self, source, produce):
    mine = {record.command[2]: offset for offset, record in enumerate(self.log) if record.command[0] == produce.producer}
    if produce.sequence not in mine:
        if produce.sequence != max(mine, default=-1) + 1:
            return
        mine[produce.sequence] = self.append((produce.producer, produce.epoch, produce.sequence, produce.value))
    offset = mine[produce.sequence]
    answer = Produced(produce.epoch, produce.sequence, offset)
    if produce.acks == "all" and offset >= self.watermark:
        self.pending[offset] = source, answer
    else:
        self.send(source, answer)


@answer("13.5", misconception="each epoch is a producer of its own", rejected_by="ends_epochs")
def on_produce(self, source, produce):
    who = (produce.producer, produce.epoch)
    mine = {record.command[2]: offset for offset, record in enumerate(self.log) if record.command[:2] == who}
    if produce.sequence not in mine:
        if produce.sequence != len(mine):
            return
        mine[produce.sequence] = self.append((*who, produce.sequence, produce.value))
    offset = mine[produce.sequence]
    answer = Produced(produce.epoch, produce.sequence, offset)
    if produce.acks == "all" and offset >= self.watermark:
        self.pending[offset] = source, answer
    else:
        self.send(source, answer)


@answer("13.5", misconception="a new epoch goes on where the old one was", rejected_by="ends_epochs")
def on_produce(self, source, produce):
    mine = {record.command[1:3]: offset for offset, record in enumerate(self.log) if record.command[0] == produce.producer}
    this = (produce.epoch, produce.sequence)
    if this not in mine:
        epoch, sequence = max(mine, default=(0, -1))
        if this[0] < epoch or this[1] != sequence + 1:
            return
        mine[this] = self.append((produce.producer, *this, produce.value))
    if produce.acks == "all" and mine[this] >= self.watermark:
        self.pending[mine[this]] = source, Produced(*this, mine[this])
    else:
        self.send(source, Produced(*this, mine[this]))


@answer("13.5", misconception="a new epoch may begin anywhere", rejected_by="ends_epochs")
def on_produce(self, source, produce):
    mine = {record.command[1:3]: offset for offset, record in enumerate(self.log) if record.command[0] == produce.producer}
    this = (produce.epoch, produce.sequence)
    if this not in mine:
        epoch, sequence = max(mine, default=(0, -1))
        if this[0] < epoch or (this[0] == epoch or not mine) and this[1] != sequence + 1:
            return
        mine[this] = self.append((produce.producer, *this, produce.value))
    if produce.acks == "all" and mine[this] >= self.watermark:
        self.pending[mine[this]] = source, Produced(*this, mine[this])
    else:
        self.send(source, Produced(*this, mine[this]))


@answer("13.5", misconception="the leader remembers", rejected_by="remembers_by_the_log")
def on_produce(self, source, produce):
    self.seen = getattr(self, "seen", {})
    this = (produce.epoch, produce.sequence)
    mine = self.seen.setdefault(produce.producer, {})
    if this not in mine:
        epoch, sequence = max(mine, default=(0, -1))
        if this != (epoch, sequence + 1) and not (this[0] > epoch and this[1] == 0):
            return
        mine[this] = self.append((produce.producer, *this, produce.value))
    if produce.acks == "all" and mine[this] >= self.watermark:
        self.pending[mine[this]] = source, Produced(*this, mine[this])
    else:
        self.send(source, Produced(*this, mine[this]))


@answer("13.5", misconception="what is on my disk is known to all", rejected_by="remembers_by_the_log")
def on_produce(self, source, produce):
    seen = dict(self.storage.get("seen", ()))
    this = (produce.epoch, produce.sequence)
    mine = {key[1:]: offset for key, offset in seen.items() if key[0] == produce.producer}
    if this not in mine:
        epoch, sequence = max(mine, default=(0, -1))
        if this != (epoch, sequence + 1) and not (this[0] > epoch and this[1] == 0):
            return
        mine[this] = seen[(produce.producer, *this)] = self.append((produce.producer, *this, produce.value))
        self.storage.save(seen=tuple(seen.items()))
    if produce.acks == "all" and mine[this] >= self.watermark:
        self.pending[mine[this]] = source, Produced(*this, mine[this])
    else:
        self.send(source, Produced(*this, mine[this]))


@answer("13.5", misconception="only what is safe is in the log", rejected_by="writes_once")
def on_produce(self, source, produce):
    safe = self.log[: self.watermark]
    mine = {record.command[1:3]: offset for offset, record in enumerate(safe) if record.command[0] == produce.producer}
    this = (produce.epoch, produce.sequence)
    if this not in mine:
        epoch, sequence = max(mine, default=(0, -1))
        if this != (epoch, sequence + 1) and not (this[0] > epoch and this[1] == 0):
            return
        mine[this] = self.append((produce.producer, *this, produce.value))
    if produce.acks == "all" and mine[this] >= self.watermark:
        self.pending[mine[this]] = source, Produced(*this, mine[this])
    else:
        self.send(source, Produced(*this, mine[this]))


@answer("13.5", misconception="what was read from the log once stays true", rejected_by="remembers_by_the_log")
def on_produce(self, source, produce):
    if not hasattr(self, "places"):
        self.places = {record.command[:3]: offset for offset, record in enumerate(self.log)}
    key = (produce.producer, produce.epoch, produce.sequence)
    if key not in self.places:
        mine = [(epoch, number) for who, epoch, number in self.places if who == produce.producer]
        epoch, sequence = max(mine, default=(0, -1))
        if key[1:] != (epoch, sequence + 1) and not (key[1] > epoch and key[2] == 0):
            return
        self.places[key] = self.append((*key, produce.value))
    offset = self.places[key]
    if produce.acks == "all" and offset >= self.watermark:
        self.pending[offset] = source, Produced(*key[1:], offset)
    else:
        self.send(source, Produced(*key[1:], offset))


@answer("13.5", misconception="copies come soon, or never", rejected_by="remembers_by_the_log")
def on_produce(self, source, produce):
    start = max(0, len(self.log) - 20)
    mine = {record.command[1:3]: start + place for place, record in enumerate(self.log[start:]) if record.command[0] == produce.producer}
    this = (produce.epoch, produce.sequence)
    if this not in mine:
        epoch, sequence = max(mine, default=(0, -1))
        if this != (epoch, sequence + 1) and not (this[0] > epoch and this[1] == 0):
            return
        mine[this] = self.append((produce.producer, *this, produce.value))
    if produce.acks == "all" and mine[this] >= self.watermark:
        self.pending[mine[this]] = source, Produced(*this, mine[this])
    else:
        self.send(source, Produced(*this, mine[this]))


@answer("13.5", misconception="what I have not written myself does not count", rejected_by="remembers_by_the_log")
def on_produce(self, source, produce):
    mine = {record.command[1:3]: offset for offset, record in enumerate(self.log)
            if record.command[0] == produce.producer and record.term == self.epoch}  # fmt: skip
    this = (produce.epoch, produce.sequence)
    if this not in mine:
        epoch, sequence = max(mine, default=(0, -1))
        if this != (epoch, sequence + 1) and not (this[0] > epoch and this[1] == 0):
            return
        mine[this] = self.append((produce.producer, *this, produce.value))
    if produce.acks == "all" and mine[this] >= self.watermark:
        self.pending[mine[this]] = source, Produced(*this, mine[this])
    else:
        self.send(source, Produced(*this, mine[this]))


@answer("13.5", misconception="the next epoch is one higher", rejected_by="ends_epochs")
def on_produce(self, source, produce):
    mine = {record.command[1:3]: offset for offset, record in enumerate(self.log) if record.command[0] == produce.producer}
    this = (produce.epoch, produce.sequence)
    if this not in mine:
        epoch, sequence = max(mine, default=(0, -1))
        if this not in ((epoch, sequence + 1), (epoch + 1, 0)):
            return
        mine[this] = self.append((produce.producer, *this, produce.value))
    if produce.acks == "all" and mine[this] >= self.watermark:
        self.pending[mine[this]] = source, Produced(*this, mine[this])
    else:
        self.send(source, Produced(*this, mine[this]))


@answer("13.5", misconception="whoever is too early is told where to go on", rejected_by="leaves_no_gap")
def on_produce(self, source, produce):
    mine = {record.command[1:3]: offset for offset, record in enumerate(self.log) if record.command[0] == produce.producer}
    this = (produce.epoch, produce.sequence)
    if this not in mine:
        epoch, sequence = max(mine, default=(0, -1))
        if this != (epoch, sequence + 1) and not (this[0] > epoch and this[1] == 0):
            self.send(source, Produced(*this, len(self.log)))
            return
        mine[this] = self.append((produce.producer, *this, produce.value))
    if produce.acks == "all" and mine[this] >= self.watermark:
        self.pending[mine[this]] = source, Produced(*this, mine[this])
    else:
        self.send(source, Produced(*this, mine[this]))


# -- 13.6 ------------------------------------------------------------------------------------------


@answer("13.6", misconception="musical chairs", rejected_by="moves_little")
def assign(partitions, members, before):
    members = sorted(members)
    return {partition: members[place % len(members)] for place, partition in enumerate(sorted(partitions))}


@answer("13.6", misconception="what one has, one keeps", rejected_by="deals_fairly")
def assign(partitions, members, before):
    turns = {p: before[p] for p in sorted(partitions) if before.get(p) in members}
    for partition in sorted(partitions):
        if partition not in turns:
            turns[partition] = min(sorted(members), key=list(turns.values()).count)
    return turns


@answer("13.6", misconception="everybody may have the larger share", rejected_by="deals_fairly")
def assign(partitions, members, before):
    most = -(-len(partitions) // len(members))
    turns = {}
    for partition in sorted(partitions):
        had = before.get(partition)
        if had in members and list(turns.values()).count(had) < most:
            turns[partition] = had
    for partition in sorted(partitions):
        if partition not in turns:
            turns[partition] = min(sorted(members), key=list(turns.values()).count)
    return turns


@answer("13.6", misconception="everybody keeps the smaller share", rejected_by="moves_little")
def assign(partitions, members, before):
    least = len(partitions) // len(members)
    turns = {}
    for partition in sorted(partitions):
        had = before.get(partition)
        if had in members and list(turns.values()).count(had) < least:
            turns[partition] = had
    for partition in sorted(partitions):
        if partition not in turns:
            turns[partition] = min(sorted(members), key=list(turns.values()).count)
    return turns


@answer("13.6", misconception="the first ones get the larger shares", rejected_by="moves_little")
def assign(partitions, members, before):
    least, more = divmod(len(partitions), len(members))
    room = {member: least + (place < more) for place, member in enumerate(sorted(members))}
    turns = {}
    for partition in sorted(partitions):
        had = before.get(partition)
        if room.get(had, 0) > 0:
            turns[partition] = had
            room[had] -= 1
    for partition in sorted(partitions):
        if partition not in turns:
            turns[partition] = next(member for member in sorted(members) if room[member])
            room[turns[partition]] -= 1
    return turns


@answer("13.6", misconception="nobody ever leaves", rejected_by="deals_fairly")
def assign(partitions, members, before):
    everybody = sorted({*members, *before.values()})
    least, more = divmod(len(partitions), len(everybody))
    had = {member: [p for p in sorted(partitions) if before.get(p) == member] for member in everybody}
    stays, free = {}, []
    for place, member in enumerate(sorted(had, key=lambda member: -len(had[member]))):
        share = least + (place < more)
        stays |= dict.fromkeys(had[member][:share], member)
        free += [member] * (share - len(had[member]))
    return stays | dict(zip([p for p in sorted(partitions) if p not in stays], free))


@answer("13.6", misconception="partitions are for ever", rejected_by="deals_fairly")
def assign(partitions, members, before):
    every = sorted({*partitions, *before})
    least, more = divmod(len(every), len(members))
    had = {member: [p for p in every if before.get(p) == member] for member in sorted(members)}
    stays, free = {}, []
    for place, member in enumerate(sorted(had, key=lambda member: -len(had[member]))):
        share = least + (place < more)
        stays |= dict.fromkeys(had[member][:share], member)
        free += [member] * (share - len(had[member]))
    return stays | dict(zip([p for p in every if p not in stays], free))


@answer("13.6", misconception="first come, first served", rejected_by="ignores_order")
def assign(partitions, members, before):
    least, more = divmod(len(partitions), len(members))
    had = {member: [p for p in partitions if before.get(p) == member] for member in members}
    stays, free = {}, []
    for place, member in enumerate(sorted(had, key=lambda member: -len(had[member]))):
        share = least + (place < more)
        stays |= dict.fromkeys(had[member][:share], member)
        free += [member] * (share - len(had[member]))
    return stays | dict(zip([p for p in partitions if p not in stays], free))


@answer("13.6", misconception="only the members need an order", rejected_by="ignores_order")
def assign(partitions, members, before):
    least, more = divmod(len(partitions), len(members))
    had = {member: [p for p, who in before.items() if who == member and p in partitions] for member in sorted(members)}
    stays, free = {}, []
    for place, member in enumerate(sorted(had, key=lambda member: -len(had[member]))):
        share = least + (place < more)
        stays |= dict.fromkeys(had[member][:share], member)
        free += [member] * (share - len(had[member]))
    return stays | dict(zip([p for p in sorted(partitions) if p not in stays], free))


@answer("13.6", misconception="each member has a list", rejected_by="deals_fairly")
def assign(partitions, members, before):
    members = sorted(members)
    return {member: sorted(partitions)[place :: len(members)] for place, member in enumerate(members)}


@answer("13.6", misconception="a new member takes one from everybody", rejected_by="deals_fairly")
def assign(partitions, members, before):
    turns = {p: before[p] for p in sorted(partitions) if before.get(p) in members}
    free = [p for p in sorted(partitions) if p not in turns]
    for newcomer in sorted(set(members) - set(turns.values())):
        for member in sorted(set(turns.values())):
            mine = [p for p in turns if turns[p] == member]
            if len(mine) > 1:
                turns[mine[-1]] = newcomer
    for partition in free:
        turns[partition] = min(sorted(members), key=list(turns.values()).count)
    return turns


# -- 13.7, the member --------------------------------------------------------------------------------


@answer("13.7", misconception="what comes is what I asked for", rejected_by="hands_in_the_next")
def on_batch(self, partition, offset, records):
    if partition in self.positions and partition not in self.open:
        lines = tuple(line for record in records for line in self.work(record))
        self.open[partition] = Transaction(self.generation, partition, offset + len(records), lines)


@answer("13.7", misconception="whoever has read it may do it", rejected_by="hands_in_the_next")
def on_batch(self, partition, offset, records):
    if self.positions.get(partition, offset) == offset and partition not in self.open:
        lines = tuple(line for record in records for line in self.work(record))
        self.open[partition] = Transaction(self.generation, partition, offset + len(records), lines)


@answer("13.7", misconception="more has come, so I hand in more", rejected_by="waits_for_the_answer")
def on_batch(self, partition, offset, records):
    if self.positions.get(partition) == offset:
        lines = tuple(line for record in records for line in self.work(record))
        self.open[partition] = Transaction(self.generation, partition, offset + len(records), lines)


@answer("13.7", misconception="sent is done", rejected_by="waits_for_the_answer")
def on_batch(self, partition, offset, records):
    if self.positions.get(partition) == offset and partition not in self.open:
        lines = tuple(line for record in records for line in self.work(record))
        self.send(coordinator_of(self.id), Transaction(self.generation, partition, offset + len(records), lines))


@answer("13.7", misconception="handed in is done", rejected_by="waits_for_the_answer")
def on_batch(self, partition, offset, records):
    if self.positions.get(partition) == offset and partition not in self.open:
        lines = tuple(line for record in records for line in self.work(record))
        self.positions[partition] = offset + len(records)
        self.open[partition] = Transaction(self.generation, partition, self.positions[partition], lines)


@answer("13.7", misconception="one thing at a time", rejected_by="waits_for_the_answer")
def on_batch(self, partition, offset, records):
    if self.positions.get(partition) == offset and not self.open:
        lines = tuple(line for record in records for line in self.work(record))
        self.open[partition] = Transaction(self.generation, partition, offset + len(records), lines)


@answer("13.7", misconception="each record has a line", rejected_by="hands_in_all")
def on_batch(self, partition, offset, records):
    if self.positions.get(partition) == offset and partition not in self.open:
        lines = tuple(line for record in records for line in self.work(record))
        self.open[partition] = Transaction(self.generation, partition, offset + len(lines), lines)


@answer("13.7", misconception="the position is that of the last record", rejected_by="hands_in_all")
def on_batch(self, partition, offset, records):
    if self.positions.get(partition) == offset and partition not in self.open:
        lines = tuple(line for record in records for line in self.work(record))
        self.open[partition] = Transaction(self.generation, partition, offset + len(records) - 1, lines)


@answer("13.7", misconception="nothing to charge, nothing to hand in", rejected_by="hands_in_all")
def on_batch(self, partition, offset, records):
    if self.positions.get(partition) == offset and partition not in self.open:
        lines = tuple(line for record in records for line in self.work(record))
        if lines:
            self.open[partition] = Transaction(self.generation, partition, offset + len(records), lines)


@answer("13.7", misconception="what is read is what is charged", rejected_by="hands_in_all")
def on_batch(self, partition, offset, records):
    if self.positions.get(partition) == offset and partition not in self.open:
        lines = tuple(record.command[3] for record in records)
        self.open[partition] = Transaction(self.generation, partition, offset + len(records), lines)


@answer("13.7", misconception="one record, one transaction", rejected_by="hands_in_all")
def on_batch(self, partition, offset, records):
    if self.positions.get(partition) == offset and partition not in self.open:
        for place, record in enumerate(records, offset + 1):
            self.open[partition] = Transaction(self.generation, partition, place, self.work(record))


# -- 13.7, the coordinator ---------------------------------------------------------------------------


@answer("13.7", misconception="the undead", rejected_by="refuses_the_undead")
def on_transaction(self, source, transaction):
    if transaction.position > self.positions[transaction.partition]:
        self.bill[transaction.partition] += transaction.lines
        self.positions[transaction.partition] = transaction.position
        self.keep()


@answer("13.7", misconception="it is this member's turn", rejected_by="refuses_the_undead")
def on_transaction(self, source, transaction):
    partition = transaction.partition
    if self.turns.get(partition) == source and transaction.position > self.positions[partition]:
        self.bill[partition] += transaction.lines
        self.positions[partition] = transaction.position
        self.keep()


@answer("13.7", misconception="whoever is in the group may hand in", rejected_by="refuses_the_undead")
def on_transaction(self, source, transaction):
    if source in self.members and transaction.position > self.positions[transaction.partition]:
        self.bill[transaction.partition] += transaction.lines
        self.positions[transaction.partition] = transaction.position
        self.keep()


@answer("13.7", misconception="a message comes once", rejected_by="counts_once")
def on_transaction(self, source, transaction):
    if transaction.generation == self.generation:
        self.bill[transaction.partition] += transaction.lines
        self.positions[transaction.partition] = transaction.position
        self.keep()


@answer("13.7", misconception="another position is news", rejected_by="counts_once")
def on_transaction(self, source, transaction):
    if transaction.generation == self.generation and transaction.position != self.positions[transaction.partition]:
        self.bill[transaction.partition] += transaction.lines
        self.positions[transaction.partition] = transaction.position
        self.keep()


@answer("13.7", misconception="each line moves the position by one", rejected_by="counts_once")
def on_transaction(self, source, transaction):
    partition, lines = transaction.partition, transaction.lines
    if transaction.generation == self.generation and transaction.position == self.positions[partition] + len(lines):
        self.bill[partition] += lines
        self.positions[partition] = transaction.position
        self.keep()


@answer("13.7", misconception="no lines, no news", rejected_by="counts_once")
def on_transaction(self, source, transaction):
    partition = transaction.partition
    if transaction.generation == self.generation and transaction.lines and transaction.position > self.positions[partition]:
        self.bill[partition] += transaction.lines
        self.positions[partition] = transaction.position
        self.keep()


@answer("13.7", misconception="the memory is enough", rejected_by="counts_once")
def on_transaction(self, source, transaction):
    if transaction.generation == self.generation and transaction.position > self.positions[transaction.partition]:
        self.bill[transaction.partition] += transaction.lines
        self.positions[transaction.partition] = transaction.position


@answer("13.7", misconception="keep first, then change", rejected_by="counts_once")
def on_transaction(self, source, transaction):
    if transaction.generation == self.generation and transaction.position > self.positions[transaction.partition]:
        self.keep()
        self.bill[transaction.partition] += transaction.lines
        self.positions[transaction.partition] = transaction.position


@answer("13.7", misconception="sign first, then work", rejected_by="counts_wholly")
def on_transaction(self, source, transaction):
    if transaction.generation == self.generation and transaction.position > self.positions[transaction.partition]:
        self.positions[transaction.partition] = transaction.position
        self.keep()
        self.bill[transaction.partition] += transaction.lines
        self.keep()


@answer("13.7", misconception="work, then sign", rejected_by="counts_wholly")
def on_transaction(self, source, transaction):
    if transaction.generation == self.generation and transaction.position > self.positions[transaction.partition]:
        self.bill[transaction.partition] += transaction.lines
        self.keep()
        self.positions[transaction.partition] = transaction.position
        self.keep()


@answer("13.7", misconception="a line is a step of its own", rejected_by="counts_wholly")
def on_transaction(self, source, transaction):
    if transaction.generation == self.generation and transaction.position > self.positions[transaction.partition]:
        self.positions[transaction.partition] = transaction.position
        for line in transaction.lines:
            self.bill[transaction.partition] += (line,)
            self.keep()


@answer("13.7", misconception="the bill of today is the whole bill", rejected_by="counts_once")
def on_transaction(self, source, transaction):
    if transaction.generation == self.generation and transaction.position > self.positions[transaction.partition]:
        self.bill[transaction.partition] = transaction.lines
        self.positions[transaction.partition] = transaction.position
        self.keep()


@answer("13.7", misconception="a line that is there is a copy", rejected_by="counts_once")
def on_transaction(self, source, transaction):
    bill = self.bill[transaction.partition]
    if transaction.generation == self.generation and not any(line in bill for line in transaction.lines):
        self.bill[transaction.partition] = bill + transaction.lines
        self.positions[transaction.partition] = max(transaction.position, self.positions[transaction.partition])
        self.keep()


@answer("13.6", misconception="who had much gets more, though it is gone", rejected_by="moves_little")
def assign(partitions, members, before):
    # ana had p1 and two that are gone, ben has p2 and p3: ana gets the one more, and p3 moves
    least, more = divmod(len(partitions), len(members))
    had = {member: sum(owner == member for owner in before.values()) for member in members}
    ranking = sorted(members, key=lambda member: (-had[member], member))
    room = {member: least + (place < more) for place, member in enumerate(ranking)}
    turns = {}
    for partition in sorted(partitions):
        owner = before.get(partition)
        if room.get(owner, 0) > 0:
            turns[partition] = owner
            room[owner] -= 1
    for partition in sorted(set(partitions) - set(turns)):
        taker = next(member for member in ranking if room[member] > 0)
        turns[partition] = taker
        room[taker] -= 1
    return turns


@answer("13.5", misconception="acknowledges an old duplicate at once", rejected_by="answers_in_time")
def on_produce(self, source, produce):
    offsets = {record.command[1:3]: offset
               for offset, record in enumerate(self.log)
               if record.command[0] == produce.producer}
    this = produce.epoch, produce.sequence
    epoch, sequence = max(offsets, default=(0, -1))
    if this not in offsets:
        starts_epoch = produce.epoch > epoch and produce.sequence == 0
        if this != (epoch, sequence + 1) and not starts_epoch:
            return
        offsets[this] = self.append((produce.producer, *this, produce.value))
    ack = Produced(*this, offsets[this])
    if produce.acks == "all" and this >= (epoch, sequence) and offsets[this] >= self.watermark:
        self.pending[offsets[this]] = source, ack
    else:
        self.send(source, ack)


@answer("13.5", misconception="acknowledges an old duplicate with the latest offset", rejected_by="answers_in_time")
def on_produce(self, source, produce):
    offsets = {record.command[1:3]: offset
               for offset, record in enumerate(self.log)
               if record.command[0] == produce.producer}
    this = produce.epoch, produce.sequence
    epoch, sequence = max(offsets, default=(0, -1))
    if this not in offsets:
        starts_epoch = produce.epoch > epoch and produce.sequence == 0
        if this != (epoch, sequence + 1) and not starts_epoch:
            return
        offsets[this] = self.append((produce.producer, *this, produce.value))
    ack = Produced(*this, max(offsets.values()))
    if produce.acks == "all" and offsets[this] >= self.watermark:
        self.pending[offsets[this]] = source, ack
    else:
        self.send(source, ack)


@answer("13.5", misconception="drops empty values", rejected_by="writes_once")
def on_produce(self, source, produce):
    offsets = {record.command[1:3]: offset
               for offset, record in enumerate(self.log)
               if record.command[0] == produce.producer}
    if not produce.value:
        return
    this = produce.epoch, produce.sequence
    epoch, sequence = max(offsets, default=(0, -1))
    if this not in offsets:
        starts_epoch = produce.epoch > epoch and produce.sequence == 0
        if this != (epoch, sequence + 1) and not starts_epoch:
            return
        offsets[this] = self.append((produce.producer, *this, produce.value))
    ack = Produced(*this, offsets[this])
    if produce.acks == "all" and offsets[this] >= self.watermark:
        self.pending[offsets[this]] = source, ack
    else:
        self.send(source, ack)


@answer("13.7", misconception="accepts a batch from beyond its position", rejected_by="hands_in_the_next")
def on_batch(self, partition, offset, records):
    if partition in self.positions and offset >= self.positions[partition] and partition not in self.open:
        lines = tuple(line for record in records for line in self.work(record))
        end = offset + len(records)
        self.open[partition] = Transaction(self.generation, partition, end,
                                           lines)


@answer("13.7", misconception="filters parcels itself instead of calling self.work", rejected_by="hands_in_all")
def on_batch(self, partition, offset, records):
    if self.positions.get(partition) == offset and partition not in self.open:
        lines = tuple(record.command[3] for record in records if record.command[3].startswith("parcel"))
        end = offset + len(records)
        self.open[partition] = Transaction(self.generation, partition, end,
                                           lines)


@answer("13.7", misconception="removes repeated lines", rejected_by="hands_in_all")
def on_batch(self, partition, offset, records):
    if self.positions.get(partition) == offset and partition not in self.open:
        lines = tuple(dict.fromkeys(line for record in records for line in self.work(record)))
        end = offset + len(records)
        self.open[partition] = Transaction(self.generation, partition, end,
                                           lines)


@answer("13.5", misconception="looks only at the last 100 records", rejected_by="remembers_by_the_log")
def on_produce(self, source, produce):
    mine = [(o, r.command) for o, r in enumerate(self.log) if r.command[0] == produce.producer and o >= len(self.log) - 100]
    offset, (_, epoch, sequence, _) = mine[-1] if mine else (None, (None, -1, -1, None))
    if produce.epoch < epoch:
        return
    expected = sequence + 1 if produce.epoch == epoch else 0
    if produce.sequence == expected:
        offset = self.append((produce.producer, produce.epoch, produce.sequence, produce.value))
    elif (produce.epoch, produce.sequence) != (epoch, sequence):
        return
    reply = Produced(produce.epoch, produce.sequence, offset)
    if produce.acks == "all":
        self.pending[offset] = source, reply
    else:
        self.send(source, reply)


@answer("13.5", misconception="remembers the last 100 producers", rejected_by="remembers_by_the_log")
def on_produce(self, source, produce):
    mine = [(o, r.command) for o, r in enumerate(self.log) if r.command[0] == produce.producer]
    if produce.producer not in list(dict.fromkeys(r.command[0] for r in reversed(self.log)))[:100]:
        mine = []
    offset, (_, epoch, sequence, _) = mine[-1] if mine else (None, (None, -1, -1, None))
    if produce.epoch < epoch:
        return
    expected = sequence + 1 if produce.epoch == epoch else 0
    if produce.sequence == expected:
        offset = self.append((produce.producer, produce.epoch, produce.sequence, produce.value))
    elif (produce.epoch, produce.sequence) != (epoch, sequence):
        return
    reply = Produced(produce.epoch, produce.sequence, offset)
    if produce.acks == "all":
        self.pending[offset] = source, reply
    else:
        self.send(source, reply)


@answer("13.5", misconception="rebuilds its index only when the log's length changes", rejected_by="remembers_by_the_log")
def on_produce(self, source, produce):
    cached = getattr(self, "cached", ())
    if len(cached) != len(self.log) or not cached:
        self.cached = self.log
    mine = [(offset, r.command) for offset, r in enumerate(self.cached) if r.command[0] == produce.producer]
    offset, (_, epoch, sequence, _) = mine[-1] if mine else (None, (None, -1, -1, None))
    if (produce.epoch, produce.sequence) == (epoch, sequence + 1) or (produce.epoch > epoch and produce.sequence == 0):
        offset = self.append((produce.producer, produce.epoch, produce.sequence, produce.value))
    elif (produce.epoch, produce.sequence) != (epoch, sequence):
        return
    reply = Produced(produce.epoch, produce.sequence, offset)
    if produce.acks == "all":
        self.pending[offset] = source, reply
    else:
        self.send(source, reply)


@answer("13.5", misconception="extends or shortens its index to the log's length", rejected_by="remembers_by_the_log")
def on_produce(self, source, produce):
    self.cached = getattr(self, "cached", ())
    cached = self.cached
    self.cached = cached[: len(self.log)] + self.log[len(cached) :]
    mine = [(offset, r.command) for offset, r in enumerate(self.cached) if r.command[0] == produce.producer]
    offset, (_, epoch, sequence, _) = mine[-1] if mine else (None, (None, -1, -1, None))
    if (produce.epoch, produce.sequence) == (epoch, sequence + 1) or (produce.epoch > epoch and produce.sequence == 0):
        offset = self.append((produce.producer, produce.epoch, produce.sequence, produce.value))
    elif (produce.epoch, produce.sequence) != (epoch, sequence):
        return
    reply = Produced(produce.epoch, produce.sequence, offset)
    if produce.acks == "all":
        self.pending[offset] = source, reply
    else:
        self.send(source, reply)


@answer("13.5", misconception="rebuilds its index after a truncation, and otherwise extends it", rejected_by="remembers_by_the_log")
def on_produce(self, source, produce):
    self.cached = getattr(self, "cached", ())
    cached = self.cached
    self.cached = self.log if len(self.log) <= len(cached) and self.log != cached else cached + self.log[len(cached) :]
    mine = [(offset, r.command) for offset, r in enumerate(self.cached) if r.command[0] == produce.producer]
    offset, (_, epoch, sequence, _) = mine[-1] if mine else (None, (None, -1, -1, None))
    if (produce.epoch, produce.sequence) == (epoch, sequence + 1) or (produce.epoch > epoch and produce.sequence == 0):
        offset = self.append((produce.producer, produce.epoch, produce.sequence, produce.value))
    elif (produce.epoch, produce.sequence) != (epoch, sequence):
        return
    reply = Produced(produce.epoch, produce.sequence, offset)
    if produce.acks == "all":
        self.pending[offset] = source, reply
    else:
        self.send(source, reply)


@answer("13.5", misconception="rebuilds its index when the length or the high watermark changes", rejected_by="remembers_by_the_log")
def on_produce(self, source, produce):
    self.cached = getattr(self, "cached", ())
    cached = self.cached
    if getattr(self, "stamp", None) != (len(self.log), self.watermark):
        self.cached, self.stamp = self.log, (len(self.log), self.watermark)
    mine = [(offset, r.command) for offset, r in enumerate(self.cached) if r.command[0] == produce.producer]
    offset, (_, epoch, sequence, _) = mine[-1] if mine else (None, (None, -1, -1, None))
    if (produce.epoch, produce.sequence) == (epoch, sequence + 1) or (produce.epoch > epoch and produce.sequence == 0):
        offset = self.append((produce.producer, produce.epoch, produce.sequence, produce.value))
    elif (produce.epoch, produce.sequence) != (epoch, sequence):
        return
    reply = Produced(produce.epoch, produce.sequence, offset)
    if produce.acks == "all":
        self.pending[offset] = source, reply
    else:
        self.send(source, reply)


@answer("13.5", misconception="remembers the first offset of each record", rejected_by="remembers_by_the_log")
def on_produce(self, source, produce):
    mine = [(offset, r.command) for offset, r in enumerate(self.log) if r.command[0] == produce.producer]
    offset, (_, epoch, sequence, _) = mine[-1] if mine else (None, (None, -1, -1, None))
    if (produce.epoch, produce.sequence) == (epoch, sequence + 1) or (produce.epoch > epoch and produce.sequence == 0):
        offset = self.append((produce.producer, produce.epoch, produce.sequence, produce.value))
    elif (produce.epoch, produce.sequence) != (epoch, sequence):
        return
    self.first = getattr(self, "first", {})
    offset = self.first.setdefault((produce.producer, produce.epoch, produce.sequence), offset)
    reply = Produced(produce.epoch, produce.sequence, offset)
    if produce.acks == "all":
        self.pending[offset] = source, reply
    else:
        self.send(source, reply)


@answer("13.5", misconception="ignores uncommitted records that it fetched from another leader", rejected_by="remembers_by_the_log")
def on_produce(self, source, produce):
    mine = [(offset, r.command) for offset, r in enumerate(self.log) if r.command[0] == produce.producer
            and (offset < self.watermark or r.term == self.epoch or r.term == self.log[0].term)]
    offset, (_, epoch, sequence, _) = mine[-1] if mine else (None, (None, -1, -1, None))
    if (produce.epoch, produce.sequence) == (epoch, sequence + 1) or (produce.epoch > epoch and produce.sequence == 0):
        offset = self.append((produce.producer, produce.epoch, produce.sequence, produce.value))
    elif (produce.epoch, produce.sequence) != (epoch, sequence):
        return
    reply = Produced(produce.epoch, produce.sequence, offset)
    if produce.acks == "all":
        self.pending[offset] = source, reply
    else:
        self.send(source, reply)


@answer("13.7", misconception="outputs only the first line of a record", rejected_by="hands_in_all")
def on_batch(self, partition, offset, records):
    if self.positions.get(partition) != offset or partition in self.open:
        return
    lines = tuple(line for record in records for line in self.work(record)[:1])
    self.open[partition] = Transaction(self.generation, partition, offset + len(records), lines)


@answer("13.7", misconception="outputs only the last line of a record", rejected_by="hands_in_all")
def on_batch(self, partition, offset, records):
    if self.positions.get(partition) != offset or partition in self.open:
        return
    lines = tuple(self.work(record)[-1] for record in records if self.work(record))
    self.open[partition] = Transaction(self.generation, partition, offset + len(records), lines)


@answer("13.7", misconception="joins the lines of a record", rejected_by="hands_in_all")
def on_batch(self, partition, offset, records):
    if self.positions.get(partition) != offset or partition in self.open:
        return
    lines = tuple(" ".join(self.work(record)) for record in records if self.work(record))
    self.open[partition] = Transaction(self.generation, partition, offset + len(records), lines)


@answer("13.7", misconception="sorts the lines of a record", rejected_by="hands_in_all")
def on_batch(self, partition, offset, records):
    if self.positions.get(partition) != offset or partition in self.open:
        return
    lines = tuple(line for record in records for line in sorted(self.work(record)))
    self.open[partition] = Transaction(self.generation, partition, offset + len(records), lines)


@answer("13.7", misconception="drops repeated lines of a record", rejected_by="hands_in_all")
def on_batch(self, partition, offset, records):
    if self.positions.get(partition) != offset or partition in self.open:
        return
    lines = tuple(line for record in records for line in dict.fromkeys(self.work(record)))
    self.open[partition] = Transaction(self.generation, partition, offset + len(records), lines)


@answer("13.7", misconception="advances by the number of lines if there are more lines than records", rejected_by="hands_in_all")
def on_batch(self, partition, offset, records):
    if self.positions.get(partition) != offset or partition in self.open:
        return
    lines = tuple(line for record in records for line in self.work(record))
    self.open[partition] = Transaction(self.generation, partition, offset + max(len(records), len(lines)), lines)


@answer("13.7", misconception="processes all of an overlapping batch", rejected_by="hands_in_the_next")
def on_batch(self, partition, offset, records):
    start, end = self.positions.get(partition, -1), offset + len(records)
    if offset <= start < end:
        self.open.setdefault(partition, Transaction(self.generation, partition, end, sum(map(self.work, records), ())))
