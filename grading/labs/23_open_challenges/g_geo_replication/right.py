"""Correct designs for challenge 23.7. "naive" and "good" are the baselines that learners see."""

from grading.authoring.answers import answer


@message
class Phase:
    op: tuple
    number: int
    key: str
    entry: tuple


@message
class PhaseReply:
    op: tuple
    number: int
    entry: tuple


class Abd(Node):
    """Phase 1 finds the newest entry at a majority, and phase 2 stores an entry at a majority."""

    def on_start(self):
        self.nodes, self.ops = [self.id, *self.peers], {}

    def entry(self, key):
        return self.storage.get(key, ((0, ()), None))

    def keep(self, key, entry):
        self.storage.save(**{key: entry})

    def needs_write_back(self, entries):
        return True

    def version_after(self, version, op):
        return version[0] + 1, op

    def begin(self, request, phase):
        self.ops[phase.op] = request, phase, {}
        self.on_timer(phase.op)

    def on_timer(self, op):
        if op in self.ops:
            for node in self.nodes:
                if node not in self.ops[op][2]:
                    self.send(node, self.ops[op][1])
            self.set_timer(op, 400)

    def on_message(self, source, message):
        if isinstance(message, Request):
            self.begin(message, Phase((source, message.request_id), 1, message.key, ()))
        elif isinstance(message, Phase):
            if message.number == 2 and message.entry[0] > self.entry(message.key)[0]:
                self.keep(message.key, message.entry)
            self.send(source, PhaseReply(message.op, message.number, self.entry(message.key)))
        elif message.op in self.ops and message.number == self.ops[message.op][1].number:
            entries = self.ops[message.op][2]
            entries[source] = message.entry
            if len(entries) > len(self.nodes) // 2:
                self.finish_phase(*self.ops.pop(message.op))

    def finish_phase(self, request, phase, entries):
        op, newest = phase.op, max(entries.values(), key=lambda entry: entry[0])
        if phase.number == 2:
            self.send(op[0], Reply(op[1], phase.entry[1]))
        elif request.f == "write":
            self.begin(request, Phase(op, 2, phase.key, (self.version_after(newest[0], op), request.value)))
        elif self.needs_write_back(entries.values()):
            self.begin(request, Phase(op, 2, phase.key, newest))
        else:
            self.send(op[0], Reply(op[1], newest[1]))


@message
class Relayed:
    client: str
    body: object


@answer("23.7", variant="naive")
class GeoNode(Abd):
    pass


@answer("23.7", variant="good")
class GeoNode(Abd):
    def needs_write_back(self, entries):
        return len(set(entries)) > 1


@answer("23.7", variant="a single primary, unavailable while it is down")
class GeoNode(Node):
    def on_message(self, source, message):
        if isinstance(message, Request):
            self.send("n2", Relayed(source, message))
        elif isinstance(request := message.body, Request):
            if request.f == "write":
                self.storage.save(**{request.key: request.value})
            self.send(
                source, Relayed(message.client, Reply(request.request_id, self.storage.get(request.key)))
            )
        else:
            self.send(message.client, message.body)


@answer("23.7", variant="write to all, read locally once the value is known to be everywhere")
class GeoNode(Abd):
    def on_start(self):
        super().on_start()
        self.everywhere = {}

    def on_message(self, source, message):
        if isinstance(message, Request):
            op, entry = (source, message.request_id), self.entry(message.key)
            if message.f == "write":
                entry = self.version_after(entry[0], op), message.value
            if entry == self.everywhere.get(message.key):
                self.send(source, Reply(message.request_id, entry[1]))
            else:
                self.begin(message, Phase(op, 2, message.key, entry))
        else:
            super().on_message(source, message)

    def finish_phase(self, request, phase, entries):
        if len(entries) < len(self.nodes):
            self.ops[phase.op] = request, phase, entries
        else:
            self.everywhere[phase.key] = phase.entry
            super().finish_phase(request, phase, entries)
