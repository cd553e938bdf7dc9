"""Wrong answers for lab 18b, each named after its misconception."""

from grading.authoring.answers import answer


def ordinary(records):
    return [record for record in records if not record.reading.alarm]


def removable(records, *, by_sensor=True, alarms=False, max_gap_ms=None):
    found = []
    for sensor in SENSORS:
        own = [r for r in records if r.reading.sensor == sensor or not by_sensor]
        for before, record, after in zip(own, own[1:], own[2:], strict=False):
            gap_ms = after.reading.time_ms - before.reading.time_ms
            if gap_ms <= (max_gap_ms or MAX_GAP_MS) and (alarms or not record.reading.alarm):
                found.append(record)
    return found


@answer("18.3", misconception="deletes readings once they are sent", rejected_by="survives_outages")
def enqueue(self, reading):
    self.buffer.append(Record(self.next_seq, reading))
    self.next_seq += 1
    if len(self.buffer) > self.capacity:
        self.buffer.remove((removable(self.buffer) or ordinary(self.buffer))[0])
    self.upload()
    self.buffer = []
    self.storage.save(buffer=tuple(self.buffer), next_seq=self.next_seq)


@answer("18.3", misconception="sequence numbers restart at 1", rejected_by="persists_readings")
def enqueue(self, reading):
    self.buffer.append(Record(self.next_seq, reading))
    self.next_seq += 1
    if len(self.buffer) > self.capacity:
        self.buffer.remove((removable(self.buffer) or ordinary(self.buffer))[0])
    self.storage.save(buffer=tuple(self.buffer))


@answer("18.3", misconception="saves the buffer before the counter", rejected_by="persists_readings")
def enqueue(self, reading):
    self.buffer.append(Record(self.next_seq, reading))
    self.next_seq += 1
    if len(self.buffer) > self.capacity:
        self.buffer.remove((removable(self.buffer) or ordinary(self.buffer))[0])
    self.storage.save(buffer=tuple(self.buffer))
    self.storage.save(next_seq=self.next_seq)


@answer("18.3", misconception="makes room one record early", rejected_by="persists_readings")
def enqueue(self, reading):
    self.buffer.append(Record(self.next_seq, reading))
    self.next_seq += 1
    if len(self.buffer) >= self.capacity:
        self.buffer.remove((removable(self.buffer) or ordinary(self.buffer))[0])
    self.storage.save(buffer=tuple(self.buffer), next_seq=self.next_seq)


@answer("18.3", misconception="drops the newest reading", rejected_by="downsamples_when_full")
def enqueue(self, reading):
    self.buffer.append(Record(self.next_seq, reading))
    self.next_seq += 1
    if len(self.buffer) > self.capacity:
        self.buffer.remove(ordinary(self.buffer)[-1])
    self.storage.save(buffer=tuple(self.buffer), next_seq=self.next_seq)


@answer("18.3", misconception="drops the oldest reading", rejected_by="downsamples_when_full")
def enqueue(self, reading):
    self.buffer.append(Record(self.next_seq, reading))
    self.next_seq += 1
    if len(self.buffer) > self.capacity:
        self.buffer.remove(ordinary(self.buffer)[0])
    self.storage.save(buffer=tuple(self.buffer), next_seq=self.next_seq)


@answer("18.3", misconception="downsamples alarms too", rejected_by="downsamples_when_full")
def enqueue(self, reading):
    self.buffer.append(Record(self.next_seq, reading))
    self.next_seq += 1
    if len(self.buffer) > self.capacity:
        self.buffer.remove((removable(self.buffer, alarms=True) or ordinary(self.buffer))[0])
    self.storage.save(buffer=tuple(self.buffer), next_seq=self.next_seq)


@answer("18.3", misconception="neighbours may be from any sensor", rejected_by="downsamples_when_full")
def enqueue(self, reading):
    self.buffer.append(Record(self.next_seq, reading))
    self.next_seq += 1
    if len(self.buffer) > self.capacity:
        self.buffer.remove((removable(self.buffer, by_sensor=False) or ordinary(self.buffer))[0])
    self.storage.save(buffer=tuple(self.buffer), next_seq=self.next_seq)


@answer("18.3", misconception="gaps may grow without limit", rejected_by="downsamples_when_full")
def enqueue(self, reading):
    self.buffer.append(Record(self.next_seq, reading))
    self.next_seq += 1
    if len(self.buffer) > self.capacity:
        self.buffer.remove((removable(self.buffer, max_gap_ms=10**9) or ordinary(self.buffer))[0])
    self.storage.save(buffer=tuple(self.buffer), next_seq=self.next_seq)


@answer("18.3", misconception="the largest gap is excluded", rejected_by="downsamples_when_full")
def enqueue(self, reading):
    self.buffer.append(Record(self.next_seq, reading))
    self.next_seq += 1
    if len(self.buffer) > self.capacity:
        self.buffer.remove((removable(self.buffer, max_gap_ms=MAX_GAP_MS - 1) or ordinary(self.buffer))[0])
    self.storage.save(buffer=tuple(self.buffer), next_seq=self.next_seq)


@answer("18.3", misconception="saves before making room", rejected_by="downsamples_when_full")
def enqueue(self, reading):
    self.buffer.append(Record(self.next_seq, reading))
    self.next_seq += 1
    self.storage.save(buffer=tuple(self.buffer), next_seq=self.next_seq)
    if len(self.buffer) > self.capacity:
        self.buffer.remove((removable(self.buffer) or ordinary(self.buffer))[0])
    self.storage.save(buffer=tuple(self.buffer), next_seq=self.next_seq)


@answer("18.3", misconception="the last resort may be an alarm", rejected_by="evicts_as_last_resort")
def enqueue(self, reading):
    self.buffer.append(Record(self.next_seq, reading))
    self.next_seq += 1
    if len(self.buffer) > self.capacity:
        self.buffer.remove((removable(self.buffer) or self.buffer)[0])
    self.storage.save(buffer=tuple(self.buffer), next_seq=self.next_seq)


@answer("18.3", misconception="some record is always removable", rejected_by="random_buffer_events")
def enqueue(self, reading):
    self.buffer.append(Record(self.next_seq, reading))
    self.next_seq += 1
    if len(self.buffer) > self.capacity:
        self.buffer.remove(removable(self.buffer)[0])
    self.storage.save(buffer=tuple(self.buffer), next_seq=self.next_seq)


@answer("18.3", misconception="acknowledgements are cumulative", rejected_by="handles_acknowledgements")
def on_ack(self, ack):
    before = len(self.buffer)
    self.buffer = [r for r in self.buffer if r.seq > max(ack.seqs)]
    self.storage.save(buffer=tuple(self.buffer))
    if 0 < len(self.buffer) < before:
        self.upload()


@answer(
    "18.3", misconception="an acknowledgement removes a whole batch", rejected_by="handles_acknowledgements"
)
def on_ack(self, ack):
    before = len(self.buffer)
    self.buffer = self.buffer[len(ack.seqs) :]
    self.storage.save(buffer=tuple(self.buffer))
    if 0 < len(self.buffer) < before:
        self.upload()


@answer(
    "18.3", misconception="uploads after a duplicate acknowledgement", rejected_by="handles_acknowledgements"
)
def on_ack(self, ack):
    self.buffer = [r for r in self.buffer if r.seq not in ack.seqs]
    self.storage.save(buffer=tuple(self.buffer))
    if self.buffer:
        self.upload()


@answer("18.3", misconception="leaves the backlog to the timer", rejected_by="handles_acknowledgements")
def on_ack(self, ack):
    self.buffer = [r for r in self.buffer if r.seq not in ack.seqs]
    self.storage.save(buffer=tuple(self.buffer))


@answer("18.3", misconception="does not persist the deletion", rejected_by="handles_acknowledgements")
def on_ack(self, ack):
    before = len(self.buffer)
    self.buffer = [r for r in self.buffer if r.seq not in ack.seqs]
    if 0 < len(self.buffer) < before:
        self.upload()


@answer("18.4", misconception="compares with the last observed reading", rejected_by="stays_within_tolerance")
def should_report(self, reading):
    seen = vars(self).setdefault("seen", {})
    previous, seen[reading.sensor] = seen.get(reading.sensor), reading
    reports = self.reports[reading.sensor]
    if reading.alarm or not reports:
        return True
    last = reports[-1]
    is_due = reading.time_ms - last.time_ms >= HEARTBEAT_MS
    return is_due or abs(reading.value - previous.value) > TOLERANCE[reading.sensor]


@answer("18.4", misconception="reports only increases", rejected_by="stays_within_tolerance")
def should_report(self, reading):
    reports = self.reports[reading.sensor]
    if reading.alarm or not reports:
        return True
    last = reports[-1]
    is_due = reading.time_ms - last.time_ms >= HEARTBEAT_MS
    return is_due or reading.value - last.value > TOLERANCE[reading.sensor]


@answer("18.4", misconception="one tolerance for all sensors", rejected_by="random_signals")
def should_report(self, reading):
    reports = self.reports[reading.sensor]
    if reading.alarm or not reports:
        return True
    last = reports[-1]
    is_due = reading.time_ms - last.time_ms >= HEARTBEAT_MS
    return is_due or abs(reading.value - last.value) > TOLERANCE["wind"]


@answer("18.4", misconception="no heartbeat", rejected_by="reports_alarms_and_heartbeats")
def should_report(self, reading):
    reports = self.reports[reading.sensor]
    if reading.alarm or not reports:
        return True
    last = reports[-1]
    return abs(reading.value - last.value) > TOLERANCE[reading.sensor]


@answer("18.4", misconception="the heartbeat is one sample late", rejected_by="reports_alarms_and_heartbeats")
def should_report(self, reading):
    reports = self.reports[reading.sensor]
    if reading.alarm or not reports:
        return True
    last = reports[-1]
    is_due = reading.time_ms - last.time_ms > HEARTBEAT_MS
    return is_due or abs(reading.value - last.value) > TOLERANCE[reading.sensor]


@answer("18.4", misconception="one heartbeat for all sensors", rejected_by="reports_alarms_and_heartbeats")
def should_report(self, reading):
    reports = self.reports[reading.sensor]
    if reading.alarm or not reports:
        return True
    last = reports[-1]
    is_due = reading.time_ms - max(r[-1].time_ms for r in self.reports.values() if r) >= HEARTBEAT_MS
    return is_due or abs(reading.value - last.value) > TOLERANCE[reading.sensor]


@answer("18.4", misconception="filters repeated alarms", rejected_by="reports_alarms_and_heartbeats")
def should_report(self, reading):
    reports = self.reports[reading.sensor]
    if not reports:
        return True
    last = reports[-1]
    is_due = reading.time_ms - last.time_ms >= HEARTBEAT_MS
    return is_due or abs(reading.value - last.value) > TOLERANCE[reading.sensor]


@answer("18.4", misconception="reports every change", rejected_by="saves_bandwidth")
def should_report(self, reading):
    reports = self.reports[reading.sensor]
    if reading.alarm or not reports:
        return True
    last = reports[-1]
    is_due = reading.time_ms - last.time_ms >= HEARTBEAT_MS
    return is_due or abs(reading.value - last.value) > 0


@answer("18.4", misconception="reports everything", rejected_by="beats_the_baselines")
def should_report(self, reading):
    return True


@answer("18.4", misconception="smooths the reports", rejected_by="stays_within_tolerance")
def reconstruct(reports, time_ms):
    return sum(report.value for report in reports) / len(reports)


@answer("18.5", misconception="applies each chunk as it arrives", rejected_by="applies_config_atomically")
def on_config(self, chunk):
    if self.config and chunk.version <= self.config.version:
        return
    parts = self.chunks.setdefault(chunk.version, {})
    parts[chunk.index] = chunk.rules
    if parts:
        rules = tuple(rule for i in sorted(parts) for rule in parts[i])
        self.config = Config(chunk.version, chunk.valid_until_ms, rules)
        self.storage.save(config=self.config)


@answer(
    "18.5",
    misconception="the last chunk completes the configuration",
    rejected_by="applies_config_atomically",
)
def on_config(self, chunk):
    if self.config and chunk.version <= self.config.version:
        return
    parts = self.chunks.setdefault(chunk.version, {})
    parts[chunk.index] = chunk.rules
    if chunk.index == chunk.count - 1:
        rules = tuple(rule for i in sorted(parts) for rule in parts[i])
        self.config = Config(chunk.version, chunk.valid_until_ms, rules)
        self.storage.save(config=self.config)


@answer("18.5", misconception="mixes chunks of different versions", rejected_by="applies_config_atomically")
def on_config(self, chunk):
    if self.config and chunk.version <= self.config.version:
        return
    parts = self.chunks.setdefault(chunk.count, {})
    parts[chunk.index] = chunk.rules
    if len(parts) == chunk.count:
        rules = tuple(rule for i in sorted(parts) for rule in parts[i])
        self.config = Config(chunk.version, chunk.valid_until_ms, rules)
        self.storage.save(config=self.config)


@answer("18.5", misconception="keeps the rules in order of arrival", rejected_by="applies_config_atomically")
def on_config(self, chunk):
    if self.config and chunk.version <= self.config.version:
        return
    parts = self.chunks.setdefault(chunk.version, {})
    parts[chunk.index] = chunk.rules
    if len(parts) == chunk.count:
        rules = tuple(rule for i in parts for rule in parts[i])
        self.config = Config(chunk.version, chunk.valid_until_ms, rules)
        self.storage.save(config=self.config)


@answer("18.5", misconception="forgets the chunks of newer versions", rejected_by="applies_config_atomically")
def on_config(self, chunk):
    if self.config and chunk.version <= self.config.version:
        return
    parts = self.chunks.setdefault(chunk.version, {})
    parts[chunk.index] = chunk.rules
    if len(parts) == chunk.count:
        rules = tuple(rule for i in sorted(parts) for rule in parts[i])
        self.config = Config(chunk.version, chunk.valid_until_ms, rules)
        self.storage.save(config=self.config)
        self.chunks.clear()


@answer("18.5", misconception="does not persist the configuration", rejected_by="operates_disconnected")
def on_config(self, chunk):
    if self.config and chunk.version <= self.config.version:
        return
    parts = self.chunks.setdefault(chunk.version, {})
    parts[chunk.index] = chunk.rules
    if len(parts) == chunk.count:
        rules = tuple(rule for i in sorted(parts) for rule in parts[i])
        self.config = Config(chunk.version, chunk.valid_until_ms, rules)


@answer("18.5", misconception="accepts any complete version", rejected_by="ignores_older_versions")
def on_config(self, chunk):
    parts = self.chunks.setdefault(chunk.version, {})
    parts[chunk.index] = chunk.rules
    if len(parts) == chunk.count:
        rules = tuple(rule for i in sorted(parts) for rule in parts[i])
        self.config = Config(chunk.version, chunk.valid_until_ms, rules)
        self.storage.save(config=self.config)


@answer("18.5", misconception="the later expiry wins", rejected_by="ignores_older_versions")
def on_config(self, chunk):
    if self.config and chunk.valid_until_ms < self.config.valid_until_ms:
        return
    parts = self.chunks.setdefault(chunk.version, {})
    parts[chunk.index] = chunk.rules
    if len(parts) == chunk.count:
        rules = tuple(rule for i in sorted(parts) for rule in parts[i])
        self.config = Config(chunk.version, chunk.valid_until_ms, rules)
        self.storage.save(config=self.config)


@answer("18.5", misconception="counts duplicate chunks", rejected_by="random_control_events")
def on_config(self, chunk):
    if self.config and chunk.version <= self.config.version:
        return
    parts = self.chunks.setdefault(chunk.version, {})
    parts[chunk.index, len(parts)] = chunk.rules
    if len(parts) == chunk.count:
        rules = tuple(rule for i in sorted(parts) for rule in parts[i])
        self.config = Config(chunk.version, chunk.valid_until_ms, rules)
        self.storage.save(config=self.config)


@answer(
    "18.5", misconception="asks the cloud and keeps the roof as it is", rejected_by="operates_disconnected"
)
def decide(self):
    self.upload()
    return self.roof_open is not False


@answer("18.5", misconception="never expires a configuration", rejected_by="fails_safe")
def decide(self):
    if len(self.latest) < len(SENSORS) or any(r.alarm for r in self.latest.values()):
        return False
    if self.config is None:
        return False
    return all(r.low <= self.latest[r.sensor].value <= r.high for r in self.config.rules)


@answer("18.5", misconception="trusts its own clock", rejected_by="fails_safe")
def decide(self):
    if len(self.latest) < len(SENSORS) or any(r.alarm for r in self.latest.values()):
        return False
    if self.config is None or self.now_ms >= self.config.valid_until_ms:
        return False
    return all(r.low <= self.latest[r.sensor].value <= r.high for r in self.config.rules)


@answer("18.5", misconception="applies the skew in the wrong direction", rejected_by="fails_safe")
def decide(self):
    if len(self.latest) < len(SENSORS) or any(r.alarm for r in self.latest.values()):
        return False
    if self.config is None or self.now_ms - MAX_SKEW_MS >= self.config.valid_until_ms:
        return False
    return all(r.low <= self.latest[r.sensor].value <= r.high for r in self.config.rules)


@answer("18.5", misconception="valid at the expiry time itself", rejected_by="fails_safe")
def decide(self):
    if len(self.latest) < len(SENSORS) or any(r.alarm for r in self.latest.values()):
        return False
    if self.config is None or self.now_ms + MAX_SKEW_MS > self.config.valid_until_ms:
        return False
    return all(r.low <= self.latest[r.sensor].value <= r.high for r in self.config.rules)


@answer("18.5", misconception="uses the sensor's clock", rejected_by="fails_safe")
def decide(self):
    if len(self.latest) < len(SENSORS) or any(r.alarm for r in self.latest.values()):
        return False
    if self.config is None or self.latest["wind"].time_ms + MAX_SKEW_MS >= self.config.valid_until_ms:
        return False
    return all(r.low <= self.latest[r.sensor].value <= r.high for r in self.config.rules)


@answer("18.5", misconception="opens before the hail sensor has reported", rejected_by="fails_safe")
def decide(self):
    if not {"temperature", "wind"} <= set(self.latest) or any(r.alarm for r in self.latest.values()):
        return False
    if self.config is None or self.now_ms + MAX_SKEW_MS >= self.config.valid_until_ms:
        return False
    return all(r.low <= self.latest[r.sensor].value <= r.high for r in self.config.rules)


@answer(
    "18.5", misconception="only the newest reading can be an alarm", rejected_by="follows_rules_and_alarms"
)
def decide(self):
    if len(self.latest) < len(SENSORS) or max(self.latest.values(), key=lambda r: r.time_ms).alarm:
        return False
    if self.config is None or self.now_ms + MAX_SKEW_MS >= self.config.valid_until_ms:
        return False
    return all(r.low <= self.latest[r.sensor].value <= r.high for r in self.config.rules)


@answer("18.5", misconception="only hail raises alarms", rejected_by="follows_rules_and_alarms")
def decide(self):
    if len(self.latest) < len(SENSORS) or self.latest["hail"].alarm:
        return False
    if self.config is None or self.now_ms + MAX_SKEW_MS >= self.config.valid_until_ms:
        return False
    return all(r.low <= self.latest[r.sensor].value <= r.high for r in self.config.rules)


@answer("18.5", misconception="the limits are exclusive", rejected_by="follows_rules_and_alarms")
def decide(self):
    if len(self.latest) < len(SENSORS) or any(r.alarm for r in self.latest.values()):
        return False
    if self.config is None or self.now_ms + MAX_SKEW_MS >= self.config.valid_until_ms:
        return False
    return all(r.low < self.latest[r.sensor].value <= r.high for r in self.config.rules)


@answer("18.5", misconception="one satisfied rule is enough", rejected_by="other_outages")
def decide(self):
    if len(self.latest) < len(SENSORS):
        return False
    if self.config is None or self.now_ms + MAX_SKEW_MS >= self.config.valid_until_ms:
        return False
    return any(r.low <= self.latest[r.sensor].value <= r.high for r in self.config.rules)


@answer(
    "18.3",
    misconception="searches only the older half of a large buffer",
    rejected_by="downsamples_when_full",
)
def enqueue(self, reading):
    self.buffer.append(Record(self.next_seq, reading))
    self.next_seq += 1
    if len(self.buffer) > self.capacity:
        options = []
        for sensor in SENSORS:
            own = [r for r in self.buffer if r.reading.sensor == sensor]
            for a, b, c in zip(own, own[1:], own[2:], strict=False):
                gap = c.reading.time_ms - a.reading.time_ms
                if (
                    b in self.buffer[: max(20, self.capacity // 2)]
                    and not b.reading.alarm
                    and gap <= MAX_GAP_MS
                ):
                    options.append((gap, b.seq, b))
        if options:
            self.buffer.remove(min(options)[2])
        else:
            self.buffer.remove(next(r for r in self.buffer if not r.reading.alarm))
    self.storage.save(buffer=tuple(self.buffer), next_seq=self.next_seq)


@answer(
    "18.5",
    misconception="keeps only the three newest incomplete versions",
    rejected_by="applies_config_atomically",
)
def on_config(self, chunk):
    if self.config is not None and chunk.version <= self.config.version:
        return
    parts = self.chunks.setdefault(chunk.version, {})
    parts[chunk.index] = chunk.rules
    for old in sorted(self.chunks)[:-3]:
        del self.chunks[old]
    if len(parts) == chunk.count:
        rules = tuple(r for i in sorted(parts) for r in parts[i])
        self.config = Config(chunk.version, chunk.valid_until_ms, rules)
        self.storage.save(config=self.config)


@answer(
    "18.5", misconception="orders chunks by their index as a string", rejected_by="applies_config_atomically"
)
def on_config(self, chunk):
    if self.config is not None and chunk.version <= self.config.version:
        return
    parts = self.chunks.setdefault(chunk.version, {})
    parts[chunk.index] = chunk.rules
    if len(parts) == chunk.count:
        rules = tuple(r for i in sorted(parts, key=str) for r in parts[i])
        self.config = Config(chunk.version, chunk.valid_until_ms, rules)
        self.storage.save(config=self.config)
