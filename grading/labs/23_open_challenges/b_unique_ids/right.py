"""Correct designs for challenge 23.2. "naive" and "good" are the baselines that learners see."""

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
class Latest:
    tick: int


@answer("23.2", variant="naive")
class IdNode(PersistedClock):
    pass


@answer("23.2", variant="good")
class IdNode(PersistedClock):
    def on_start(self):
        super().on_start()
        self.set_timer("share", 0, 100)

    def on_timer(self, name):
        self.broadcast(Latest(max(self.last, int(self.now_ms))))
        self.set_timer("share", 100)

    def on_message(self, source, message):
        if isinstance(message, Latest):
            self.last = max(self.last, message.tick)
        else:
            super().on_message(source, message)


@answer("23.2", variant="an incarnation number and a counter")
class IdNode(PersistedClock):
    def on_start(self):
        incarnation = self.storage.get("incarnation", 0) + 1
        self.storage.save(incarnation=incarnation)
        self.last = incarnation << 32

    def on_message(self, source, request):
        self.last += 1
        self.reply(source, request)


@answer("23.2", variant="no disk: waits out the largest clock jump")
class IdNode(PersistedClock):
    def on_start(self):
        self.last, self.ready = 0, False
        self.set_timer("ready", 401)

    def on_timer(self, name):
        self.ready = True

    def on_message(self, source, request):
        if self.ready:
            self.last = max(self.last + 1, int(self.now_ms * 1000))
            self.reply(source, request)


@answer("23.2", variant="Snowflake: waits until the clock has passed the last ID")
class IdNode(PersistedClock):
    def on_message(self, source, request):
        self.on_timer((source, request))

    def on_timer(self, name):
        if int(self.now_ms) <= self.last:
            self.set_timer(name, self.last + 1 - int(self.now_ms))
        else:
            super().on_message(*name)
