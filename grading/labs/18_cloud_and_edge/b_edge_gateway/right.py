"""Right answers for lab 18b, designed differently from the reference solutions."""

from itertools import pairwise

from grading.authoring.answers import answer


@answer("18.3", variant="thins everything at once, extrapolates, persists chunks")
def enqueue(self, reading):
    records = [*self.buffer, Record(self.next_seq, reading)]
    self.next_seq += 1
    self.storage.save(next_seq=self.next_seq)
    if len(records) > self.capacity:
        dropped = set()
        for sensor in SENSORS:
            own = [record for record in records if record.reading.sensor == sensor]
            kept = own[:1]
            for record, after in pairwise(own[1:]):
                if record.reading.alarm or after.reading.time_ms - kept[-1].reading.time_ms > MAX_GAP_MS:
                    kept.append(record)
                else:
                    dropped.add(record.seq)
        dropped = dropped or {min(record.seq for record in records if not record.reading.alarm)}
        records = [record for record in records if record.seq not in dropped]
    self.buffer = records
    self.storage.save(buffer=tuple(records))


@answer("18.3", variant="thins everything at once, extrapolates, persists chunks")
def on_ack(self, ack):
    acknowledged = [record for record in self.buffer if record.seq in ack.seqs]
    for record in acknowledged:
        self.buffer.remove(record)
    if acknowledged and self.buffer:
        self.upload()
    self.storage.save(buffer=tuple(self.buffer), next_seq=self.next_seq)


@answer("18.4", variant="thins everything at once, extrapolates, persists chunks")
def reconstruct(reports, time_ms):
    first, last = reports[-2:][0], reports[-1]
    slope = (last.value - first.value) / max(1, last.time_ms - first.time_ms)
    return last.value + slope * (time_ms - last.time_ms)


@answer("18.5", variant="thins everything at once, extrapolates, persists chunks")
def on_config(self, chunk):
    current = self.config.version if self.config else 0
    pending = frozenset(c for c in (*self.storage.get("pending", ()), chunk) if c.version > current)
    parts = sorted((c for c in pending if c.version == chunk.version), key=lambda c: c.index)
    if len(parts) == chunk.count:
        self.config = Config(chunk.version, chunk.valid_until_ms, sum((c.rules for c in parts), ()))
    self.storage.save(config=self.config, pending=pending)


@answer("18.3", variant="thins the oldest first, narrow deadband")
def enqueue(self, reading):
    self.buffer.append(Record(self.next_seq, reading))
    self.next_seq += 1
    if len(self.buffer) > self.capacity:
        ordinary = [record for record in self.buffer if not record.reading.alarm]
        victim = ordinary[0]
        for record in ordinary:
            own = [other for other in self.buffer if other.reading.sensor == record.reading.sensor]
            i = own.index(record)
            if 0 < i < len(own) - 1 and own[i + 1].reading.time_ms - own[i - 1].reading.time_ms <= MAX_GAP_MS:
                victim = record
                break
        self.buffer.remove(victim)
    self.storage.save(next_seq=self.next_seq + 10, buffer=tuple(self.buffer))


@answer("18.4", variant="thins the oldest first, narrow deadband")
def should_report(self, reading):
    for last in self.reports[reading.sensor][-1:]:
        is_recent = reading.time_ms - last.time_ms < HEARTBEAT_MS / 2
        if is_recent and abs(reading.value - last.value) < TOLERANCE[reading.sensor] / 2:
            return reading.alarm
    return True


@answer("18.5", variant="thins the oldest first, narrow deadband")
def decide(self):
    calm = {sensor: reading.value for sensor, reading in self.latest.items() if not reading.alarm}
    return (
        self.config
        and set(calm) == set(SENSORS)
        and self.now_ms < self.config.valid_until_ms - MAX_SKEW_MS
        and not [rule for rule in self.config.rules if not rule.low <= calm[rule.sensor] <= rule.high]
    )
