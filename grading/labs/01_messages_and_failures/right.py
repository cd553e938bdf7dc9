"""Lab 01: right answers, written differently from the course's."""

from grading.authoring.answers import answer


def is_news(remembered, request):
    """Has this request not been executed yet?"""
    return remembered is None or remembered.number < request.number


# -- numbers and results apart, and a helper function ----------------------------------------------


@answer("1.1", variant="by the letter")
def on_echo(self, source, request):
    reply = EchoReply(text=request.text)
    self.send(source, reply)


@answer("1.2", variant="by the letter")
def new_id(self):
    return "/".join((self.id, str(self.boots), str(self.made)))


@answer("1.3", variant="by the letter")
def apply(self, request):
    before = self.tabs.get(request.key)
    if request.f == "get":
        return before
    if request.f == "put":
        self.tabs = {**self.tabs, request.key: request.value}
        return None
    after = request.value if before is None else before + request.value
    self.tabs = {**self.tabs, request.key: after}
    return after


@answer("1.4", variant="by the letter")
def on_invoke(self, operation):
    self.pending, self.tries, self.number = operation, 1, self.number + 1
    self.request = Request(
        session=self.id, number=self.number, f=operation.f, key=operation.key, value=operation.value
    )
    self.set_timer("retry", RETRY_MS)
    self.send(self.server, self.request)


@answer("1.5", variant="by the letter")
def on_timer(self, name):
    if self.tries < TRIES_MAX:
        self.set_timer(name, RETRY_MS)
        self.tries = self.tries + 1
        return self.send(self.server, self.request)
    unknown, self.pending = self.pending, None
    self.give_up(unknown)


@answer("1.6", variant="by the letter")
def on_reply(self, reply):
    if self.pending and (reply.session, reply.number) == (self.id, self.number):
        done, self.pending = self.pending, None
        self.complete(done, reply.result)
        self.cancel_timer("retry")


@answer("1.7", variant="by the letter")
def on_request(self, source, request):
    remembered = self.answered.get(request.session)
    if is_news(remembered, request):
        result = self.apply(request)
        self.answered.update({request.session: Reply(request.session, request.number, result)})
    elif remembered.number > request.number:
        return
    self.send(source, self.answered[request.session])


@answer("1.9", variant="by the letter")
def on_request(self, source, request):
    if is_news(self.answered.get(request.session), request):
        self.answered[request.session] = Reply(request.session, request.number, self.apply(request))
    self.storage.save(answered=pairs(self.answered), tabs=pairs(self.tabs))
    if self.answered[request.session].number == request.number:
        self.send(source, self.answered[request.session])


@answer("1.8", variant="by the letter")
def recover(self):
    for name in ("tabs", "answered"):
        setattr(self, name, dict(self.storage.get(name) or ()))


# -- as few lines as possible ------------------------------------------------------------------------


@answer("1.2", variant="dice")
def new_id(self):
    return f"{self.id}:{self.random.getrandbits(128):032x}"


@answer("1.2", variant="count on the disk")
def new_id(self):
    count = self.storage.get("count", 0) + 1
    self.storage.save(count=count)
    return f"{self.id}#{count}"


@answer("1.5", variant="count down")
def on_timer(self, name):
    if self.pending is None:
        return
    self.tries += 1
    if self.tries > TRIES_MAX:
        self.give_up(self.pending)
        self.pending = self.request = None
    else:
        self.send(self.server, self.request)
        self.set_timer("retry", RETRY_MS)


@answer("1.7", variant="guards first")
def on_request(self, source, request):
    known = self.answered.get(request.session, Reply(request.session, 0, None))
    if request.number < known.number:
        return
    if request.number == known.number:
        self.send(source, known)
        return
    self.answered[request.session] = reply = Reply(request.session, request.number, self.apply(request))
    self.send(source, reply)


# -- other designs for duplicate detection -----------------------------------------------------------


@answer("1.7", variant="high-water marks")
def on_request(self, source, request):
    if not hasattr(self, "highest"):
        self.highest = {session: reply.number for session, reply in self.answered.items()}
        self.results = {session: reply.result for session, reply in self.answered.items()}
    if request.number > self.highest.get(request.session, 0):
        self.highest[request.session] = request.number
        self.results[request.session] = self.apply(request)
    if request.number == self.highest[request.session]:
        self.send(source, Reply(request.session, request.number, self.results[request.session]))


@answer("1.7", variant="compacted reply log")
def on_request(self, source, request):
    log = getattr(self, "replies", list(self.answered.values()))
    if not any(old.session == request.session and old.number >= request.number for old in log):
        log = [old for old in log if old.session != request.session]
        log.append(Reply(request.session, request.number, self.apply(request)))
    self.replies = log
    for reply in log:
        if (reply.session, reply.number) == (request.session, request.number):
            self.send(source, reply)


@answer("1.2", variant="blocks reserved on disk")
def new_id(self):
    if self.made % 100 == 1:
        self.block = self.storage.get("block", 0) + 1
        self.storage.save(block=self.block)
    return f"{self.id}-{100 * self.block + (self.made - 1) % 100}"


@answer("1.4", variant="the sequence number is persisted")
def on_invoke(self, operation):
    self.number = self.storage.get("number", 0) + 1
    self.storage.save(number=self.number)
    self.pending, self.tries = operation, 1
    self.request = Request(self.id, self.number, operation.f, operation.key, operation.value)
    self.send(self.server, self.request)
    self.set_timer("retry", RETRY_MS)
