"""Correct answers for lab 27a, with other designs than the reference solutions."""

from grading.authoring.answers import answer


@answer("27.1", variant="stores only each session's latest result, and always reads back")
def increment(self, path):
    while True:
        read = yield GetData(path)
        if read.error:
            continue
        results = dict(read.data or ())
        if results.get(self.session) != self.memory.get(path):
            self.memory[path] = results[self.session]
            return self.memory[path]
        results[self.session] = read.version + 1
        yield from self.retry(SetData(path, tuple(results.items()), read.version))


@answer("27.1", variant="stores only call ids, and remembers the attempted value locally")
def increment(self, path):
    attempt = None
    while True:
        read = yield from self.retry(GetData(path))
        calls = (read.data or "").split()
        if self.call_id in calls:
            return attempt
        attempt = read.version + 1
        others = [call for call in calls if call.split(".")[0] != self.id]
        if not (yield SetData(path, " ".join([*others, self.call_id]), read.version)).error:
            return attempt


@answer("27.2", variant="keeps the owner in the data, and lists the queue once")
def acquire(self, path):
    own = None
    while own is None:
        own = (yield Create(path + "/lock-", self.session, True, True)).path
        names = sorted((yield from self.retry(GetChildren(path))).children)
        queue = [f"{path}/{name}" for name in names]
        for znode in queue:
            if own is None and (yield from self.retry(GetData(znode))).data == self.session:
                own = znode
    for znode in reversed(queue[: queue.index(own)]):
        if not (yield from self.retry(GetData(znode, watch=True))).error:
            while (yield WaitForEvent()).path != znode:
                pass
    self.memory[path] = own.rpartition("/")[2]
    return sequence_number(own) + 100


@answer("27.2", variant="deletes its duplicates, and takes the token from the parent's version")
def acquire(self, path):
    created = yield from self.retry(Create(f"{path}/{self.id}_", ephemeral=True, sequential=True))
    self.memory[path] = created.path.rpartition("/")[2]
    while True:
        names = (yield from self.retry(GetChildren(path))).children
        earlier = [name for name in names if sequence_number(name) < sequence_number(created.path)]
        if not earlier:
            return (yield from self.retry(SetData(path, None))).version
        for name in earlier:
            if name.startswith(f"{self.id}_"):
                yield from self.retry(Delete(f"{path}/{name}"))
        if not (yield from self.retry(Exists(f"{path}/{max(earlier, key=sequence_number)}", True))).error:
            yield WaitForEvent()


@answer("27.3", variant="saves the token first, and numbers only the writes")
def on_message(self, source, message):
    fence, content = f"fence {message.file}", f"content {message.file}"
    self.storage.save(**{fence: max(message.token, self.storage.get(fence, -1))})
    accepted = message.token == self.storage.get(fence)
    stamp, lines = self.storage.get(content, ((), ()))
    if accepted and isinstance(message, FencedWrite) and (message.token, message.number) > stamp:
        self.storage.save(**{content: ((message.token, message.number), message.lines)})
    self.send(source, FencedReply(message.number, accepted, lines))


@answer("27.3", variant="keeps a log of requests, and does not answer late duplicates")
def on_message(self, source, message):
    log = self.storage.get("log", ())
    earlier = [request for request in log if request.file == message.file]
    if any(request.token == message.token and request.number > message.number for request in earlier):
        return
    if any(request.token > message.token for request in earlier):
        self.send(source, FencedReply(message.number, False))
        return
    self.storage.save(log=(*log, message))
    written = [request.lines for request in earlier if isinstance(request, FencedWrite)]
    self.send(source, FencedReply(message.number, True, written[-1] if written else ()))


@answer("27.2", variant="reads everything twice, and marks its znode when it gets the lock")
def acquire(self, path):
    own = []
    while not own:
        yield Create(f"{path}/{self.call_id}-", "waiting", True, True)
        yield GetChildren(path)
        names = (yield from self.retry(GetChildren(path))).children
        own = [name for name in names if name.startswith(f"{self.call_id}-")]
    self.memory[path] = own[0]
    while earlier := [name for name in names if sequence_number(name) < sequence_number(own[0])]:
        ahead = f"{path}/{max(earlier, key=sequence_number)}"
        yield Exists(ahead)
        if not (yield Exists(ahead, watch=True)).error:
            yield WaitForEvent()
        names = (yield from self.retry(GetChildren(path))).children
    yield SetData(f"{path}/{own[0]}", "holding")
    return sequence_number(own[0])


@answer("27.3", variant="counts its replies on disk, after it has sent them")
def on_message(self, source, message):
    stamp, lines = self.storage.get(f"file {message.file}", ((0, 0), ()))
    if (message.token, message.number) > stamp:
        lines = message.lines if isinstance(message, FencedWrite) else lines
        self.storage.save(**{f"file {message.file}": ((message.token, message.number), lines)})
    self.send(source, FencedReply(message.number, message.token >= stamp[0], lines))
    self.storage.save(replies=self.storage.get("replies", 0) + 1)
