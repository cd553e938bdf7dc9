"""Wrong designs for challenge 23.2, each with the check that rejects it."""

from grading.authoring.answers import answer


class PersistedClock(Node):
    def on_start(self):
        self.last = self.storage.get("last", 0)

    def on_message(self, source, request):
        self.last = max(self.last + 1, int(self.now_ms))
        self.storage.save(last=self.last)
        self.reply(source, request)

    def reply(self, client, request):
        self.send(client, Reply(request.request_id, self.last * 10 + int(self.id[1:])))


@message
class Hello:
    pass


@answer("23.2", misconception="the clock is monotonic across a crash", rejected_by="crash_and_clock_jump")
class IdNode(PersistedClock):
    def on_start(self):
        self.last = 0


@answer("23.2", misconception="replies before saving", rejected_by="crash_and_clock_jump")
class IdNode(PersistedClock):
    def on_message(self, source, request):
        self.last += 1
        self.reply(source, request)
        self.storage.save(last=self.last)


@answer("23.2", misconception="a block of 1,000 never runs out", rejected_by="crash_and_clock_jump")
class IdNode(PersistedClock):
    def on_start(self):
        super().on_start()
        self.storage.save(last=self.last + 1_000)

    def on_message(self, source, request):
        self.last += 1
        self.reply(source, request)


@answer("23.2", misconception="one request per millisecond", rejected_by="simultaneous_requests")
class IdNode(PersistedClock):
    def on_message(self, source, request):
        self.last = int(self.now_ms)
        self.reply(source, request)


@answer("23.2", misconception="clocks of different nodes never agree", rejected_by="simultaneous_requests")
class IdNode(PersistedClock):
    def reply(self, client, request):
        self.send(client, Reply(request.request_id, self.last))


@answer("23.2", misconception="random IDs are enough", rejected_by="scored_ids")
class IdNode(Node):
    def on_message(self, source, request):
        self.send(source, Reply(request.request_id, self.random.getrandbits(64)))


@answer("23.2", misconception="must hear from a peer after a restart", rejected_by="partitioned_nodes")
class IdNode(PersistedClock):
    def on_start(self):
        super().on_start()
        self.ready = False
        self.on_timer("hello")

    def on_timer(self, name):
        self.broadcast(Hello())
        self.set_timer("hello", 200)

    def on_message(self, source, message):
        if isinstance(message, Hello):
            self.ready = True
        elif self.ready:
            super().on_message(source, message)


@answer("23.2", misconception="the clock only jumps during a crash", rejected_by="frequent_clock_jumps")
class IdNode(PersistedClock):
    def on_start(self):
        self.offset = max(0, self.storage.get("last", 0) + 1 - int(self.now_ms * 1000))
        self.count = 0

    def on_message(self, source, request):
        self.count += 1
        self.last = int(self.now_ms * 1000) + self.offset + self.count
        self.storage.save(last=self.last)
        self.reply(source, request)


@answer(
    "23.2",
    misconception="a timer can keep the saved bound ahead of the clock",
    rejected_by="crash_and_clock_jump",
)
class IdNode(PersistedClock):
    def on_start(self):
        super().on_start()
        self.on_timer("save")

    def on_timer(self, name):
        self.storage.save(last=max(self.last, int(self.now_ms)) + 200)
        self.set_timer("save", 100)

    def on_message(self, source, request):
        self.last = max(self.last + 1, int(self.now_ms))
        self.reply(source, request)


@answer("23.2", misconception="reserves the next block after replying", rejected_by="crash_and_clock_jump")
class IdNode(PersistedClock):
    def on_message(self, source, request):
        self.last += 1
        self.reply(source, request)
        if self.last > self.storage.get("last", 0):
            self.storage.save(last=self.last + 1_000)


@answer("23.2", misconception="a sequence number of 6 bits is enough", rejected_by="load_after_clock_jump")
class IdNode(PersistedClock):
    def on_message(self, source, request):
        tick, sequence = divmod(self.last, 64)
        self.last = int(self.now_ms) * 64 if int(self.now_ms) > tick else tick * 64 + (sequence + 1) % 64
        self.storage.save(last=self.last)
        self.reply(source, request)
