"""Lab 01: wrong answers, each what a learner would type, named after the misconception behind it."""

from grading.authoring.answers import answer

# -- 1.1 -------------------------------------------------------------------------------------------


@answer("1.1", misconception="the message itself can go back", rejected_by="echo_returns_the_text")
def on_echo(self, source, request):
    self.send(source, request)


@answer("1.1", misconception="everybody should hear it", rejected_by="echo_answers_the_asker")
def on_echo(self, source, request):
    self.send(source, EchoReply(request.text))
    self.broadcast(EchoReply(request.text))


@answer("1.1", misconception="who asks the same again has its answer", rejected_by="echo_answers_the_asker")
def on_echo(self, source, request):
    if getattr(self, "last", None) != (source, request.text):
        self.last = source, request.text
        self.send(source, EchoReply(request.text))


# -- 1.2 -------------------------------------------------------------------------------------------


@answer("1.2", misconception="a name and a count are enough", rejected_by="ids_differ_over_restarts")
def new_id(self):
    return f"{self.id}-{self.made}"


@answer("1.2", misconception="boots and count are enough", rejected_by="ids_differ_between_nodes")
def new_id(self):
    return f"{self.boots}-{self.made}"


@answer(
    "1.2", misconception="parts need nothing between them", rejected_by="ids_differ_between_nodes"
)
def new_id(self):
    return f"{self.id}{self.boots}{self.made}"


@answer("1.2", misconception="time never stands still", rejected_by="ids_differ_in_one_life")
def new_id(self):
    return f"{self.id}-{self.now_ms}"


@answer("1.2", misconception="a small random number is unique", rejected_by="ids_differ_in_one_life")
def new_id(self):
    return f"{self.id}-{self.random.randrange(10_000)}"


@answer("1.2", misconception="somebody must hand out the numbers", rejected_by="ids_need_nobody")
def new_id(self):
    self.broadcast(NewId())
    return f"{self.id}-{self.boots}-{self.made}"


@answer("1.2", misconception="a thousand ids are enough for a life", rejected_by="ids_differ_over_restarts")
def new_id(self):
    return f"{self.id}-{1_000 * self.boots + self.made}"


@answer("1.2", misconception="one dash separates three parts", rejected_by="ids_differ_between_nodes")
def new_id(self):
    return f"{self.id}{self.boots}-{self.made}"


@answer(
    "1.2",
    misconception="a class counts for all its nodes",
    rejected_by="ids_differ_between_nodes",
)
def new_id(self):
    IdServer.total = getattr(IdServer, "total", 0) + 1
    return str(IdServer.total)


# -- 1.3 -------------------------------------------------------------------------------------------


@answer("1.3", misconception="append is put", rejected_by="append_adds_to_the_end")
def apply(self, request):
    if request.f == "get":
        return self.tabs.get(request.key)
    self.tabs[request.key] = request.value
    return request.value if request.f == "append" else None


@answer(
    "1.3",
    misconception="nothing is an empty text",
    rejected_by="get_reads_the_latest",
)
def apply(self, request):
    if request.f == "get":
        return self.tabs.get(request.key, "")
    if request.f == "put":
        self.tabs[request.key] = request.value
        return None
    self.tabs[request.key] = self.tabs.get(request.key, "") + request.value
    return self.tabs[request.key]


@answer("1.3", misconception="there is one tab", rejected_by="keys_are_independent")
def apply(self, request):
    if request.f == "get":
        return self.tabs.get("tab")
    if request.f == "put":
        self.tabs["tab"] = request.value
        return None
    self.tabs["tab"] = self.tabs.get("tab", "") + request.value
    return self.tabs["tab"]


@answer(
    "1.3",
    misconception="the same order again is a copy",
    rejected_by="append_adds_to_the_end",
)
def apply(self, request):
    text = self.tabs.get(request.key)
    if request.f == "get":
        return text
    if request.f == "put":
        self.tabs[request.key] = request.value
        return None
    if not (text or "").endswith(request.value):
        self.tabs[request.key] = (text or "") + request.value
    return self.tabs[request.key]


@answer("1.3", misconception="appending nothing does nothing", rejected_by="append_adds_to_the_end")
def apply(self, request):
    if request.f == "put":
        self.tabs[request.key] = request.value
        return None
    if request.f == "append" and request.value:
        self.tabs[request.key] = self.tabs.get(request.key, "") + request.value
    return self.tabs.get(request.key)


@answer("1.3", misconception="looking at a tab opens it", rejected_by="get_reads_the_latest")
def apply(self, request):
    if request.f == "get":
        found = self.tabs.get(request.key)
        self.tabs.setdefault(request.key, "")
        return found
    if request.f == "put":
        self.tabs[request.key] = request.value
        return None
    self.tabs[request.key] = self.tabs.get(request.key, "") + request.value
    return self.tabs[request.key]


# -- 1.4 -------------------------------------------------------------------------------------------


@answer("1.4", misconception="messages arrive", rejected_by="request_sets_a_timer")
def on_invoke(self, operation):
    self.number += 1
    self.tries = 1
    self.pending = operation
    self.request = Request(self.id, self.number, operation.f, operation.key, operation.value)
    self.send(self.server, self.request)


@answer("1.4", misconception="one number is enough", rejected_by="requests_are_numbered")
def on_invoke(self, operation):
    self.number = 1
    self.tries = 1
    self.pending = operation
    self.request = Request(self.id, self.number, operation.f, operation.key, operation.value)
    self.send(self.server, self.request)
    self.set_timer("retry", RETRY_MS)


@answer(
    "1.4", misconception="every client is the same session", rejected_by="request_carries_the_operation"
)
def on_invoke(self, operation):
    self.number += 1
    self.tries = 1
    self.pending = operation
    self.request = Request("session", self.number, operation.f, operation.key, operation.value)
    self.send(self.server, self.request)
    self.set_timer("retry", RETRY_MS)


@answer(
    "1.4",
    misconception="the first request is no try",
    rejected_by="request_is_kept",
)
def on_invoke(self, operation):
    self.number, self.tries, self.pending = self.number + 1, 0, operation
    self.request = Request(self.id, self.number, operation.f, operation.key, operation.value)
    self.send(self.server, self.request)
    self.set_timer("retry", RETRY_MS)


@answer("1.4", misconception="tries are counted for the client, not for the operation", rejected_by="tries_begin_anew")
def on_invoke(self, operation):
    self.number += 1
    self.pending, self.tries = operation, self.tries or 1
    self.request = Request(self.id, self.number, operation.f, operation.key, operation.value)
    self.send(self.server, self.request)
    self.set_timer("retry", RETRY_MS)


@answer("1.4", misconception="the same order again is the same operation", rejected_by="requests_are_numbered")
def on_invoke(self, operation):
    last = getattr(self, "request", None)
    if last is None or (last.f, last.key, last.value) != (operation.f, operation.key, operation.value):
        self.number += 1
    self.tries = 1
    self.pending = operation
    self.request = Request(self.id, self.number, operation.f, operation.key, operation.value)
    self.send(self.server, self.request)
    self.set_timer("retry", RETRY_MS)


@answer("1.4", misconception="only what changes something is counted", rejected_by="requests_are_numbered")
def on_invoke(self, operation):
    if operation.f != "get" or self.number == 0:
        self.number += 1
    self.tries = 1
    self.pending = operation
    self.request = Request(self.id, self.number, operation.f, operation.key, operation.value)
    self.send(self.server, self.request)
    self.set_timer("retry", RETRY_MS)


@answer("1.4", misconception="an operation that was given up never had its number", rejected_by="requests_are_numbered")
def on_invoke(self, operation):
    if self.tries != TRIES_MAX:
        self.number += 1
    self.tries = 1
    self.pending = operation
    self.request = Request(self.id, self.number, operation.f, operation.key, operation.value)
    self.send(self.server, self.request)
    self.set_timer("retry", RETRY_MS)


# -- 1.5 -------------------------------------------------------------------------------------------


@answer("1.5", misconception="a retry is a new request", rejected_by="retry_repeats_the_request")
def on_timer(self, name):
    if self.tries == TRIES_MAX:
        self.give_up(self.pending)
        self.pending = None
        return
    self.tries += 1
    self.number += 1
    asked = self.pending
    self.request = Request(self.id, self.number, asked.f, asked.key, asked.value)
    self.send(self.server, self.request)
    self.set_timer("retry", RETRY_MS)


@answer("1.5", misconception="silence means failure", rejected_by="silence_is_unknown")
def on_timer(self, name):
    if self.tries == TRIES_MAX:
        self.fail(self.pending)
        self.pending = None
        return
    self.tries += 1
    self.send(self.server, self.request)
    self.set_timer("retry", RETRY_MS)


@answer(
    "1.5",
    misconception="somebody must answer in the end",
    rejected_by=("silence_is_unknown", "retry_repeats_the_request"),
)
def on_timer(self, name):
    self.send(self.server, self.request)
    self.set_timer("retry", RETRY_MS)


@answer("1.5", misconception="the first try does not count", rejected_by="silence_is_unknown")
def on_timer(self, name):
    if self.tries > TRIES_MAX:
        self.give_up(self.pending)
        self.pending = None
        return
    self.tries += 1
    self.send(self.server, self.request)
    self.set_timer("retry", RETRY_MS)


@answer("1.5", misconception="a timer goes on by itself", rejected_by="retry_repeats_the_request")
def on_timer(self, name):
    if self.tries == TRIES_MAX:
        self.give_up(self.pending)
        self.pending = None
        return
    self.tries += 1
    self.send(self.server, self.request)


@answer("1.5", misconception="giving up ends the timer", rejected_by="silence_is_unknown")
def on_timer(self, name):
    self.set_timer("retry", RETRY_MS)
    if self.tries < TRIES_MAX:
        self.tries += 1
        self.send(self.server, self.request)
    elif self.pending is not None:
        self.give_up(self.pending)
        self.pending = None


@answer("1.5", misconception="a get that nobody answered did not happen", rejected_by="silence_is_unknown")
def on_timer(self, name):
    if self.tries == TRIES_MAX:
        if self.pending.f == "get":
            self.fail(self.pending)
        else:
            self.give_up(self.pending)
        self.pending = None
        return
    self.tries += 1
    self.send(self.server, self.request)
    self.set_timer("retry", RETRY_MS)


@answer("1.5", misconception="no answer means that nothing is there", rejected_by="silence_is_unknown")
def on_timer(self, name):
    if self.tries == TRIES_MAX:
        if self.pending.f == "get":
            self.complete(self.pending, None)
        else:
            self.give_up(self.pending)
        self.pending = None
        return
    self.tries += 1
    self.send(self.server, self.request)
    self.set_timer("retry", RETRY_MS)


@answer(
    "1.5",
    misconception="its own count of tries goes on in the next operation",
    rejected_by=("silence_is_unknown", "retry_repeats_the_request"),
)
def on_timer(self, name):
    self.total = getattr(self, "total", 1) + 1
    if self.total > TRIES_MAX:
        self.total = 1
        self.give_up(self.pending)
        self.pending = None
    else:
        self.send(self.server, self.request)
        self.set_timer("retry", RETRY_MS)


# -- 1.6 -------------------------------------------------------------------------------------------


@answer(
    "1.6", misconception="any reply is my reply", rejected_by="stale_replies_are_ignored"
)
def on_reply(self, reply):
    if self.pending is not None:
        self.cancel_timer("retry")
        self.complete(self.pending, reply.result)
        self.pending = None


@answer(
    "1.6", misconception="a timer that is not needed does no harm", rejected_by="reply_completes"
)
def on_reply(self, reply):
    if self.pending is not None and reply.number == self.number:
        self.complete(self.pending, reply.result)
        self.pending = None


@answer(
    "1.6", misconception="a reply comes once", rejected_by=("idle_client_ignores_replies", "reply_completes")
)
def on_reply(self, reply):
    if reply.number == self.number:
        self.cancel_timer("retry")
        self.complete(self.pending, reply.result)


@answer(
    "1.6",
    misconception="a stale reply means that all is well",
    rejected_by="stale_replies_are_ignored",
)
def on_reply(self, reply):
    self.cancel_timer("retry")
    if self.pending is not None and reply.number == self.number:
        self.complete(self.pending, reply.result)
        self.pending = None


@answer("1.6", misconception="a stale reply means that the server needs a reminder", rejected_by="stale_replies_are_ignored")
def on_reply(self, reply):
    if self.pending is None:
        return
    if reply.number != self.number:
        self.send(self.server, self.request)
        return
    self.cancel_timer("retry")
    self.complete(self.pending, reply.result)
    self.pending = None


@answer("1.6", misconception="a stale reply is a sign of life, so wait longer", rejected_by="stale_replies_are_ignored")
def on_reply(self, reply):
    if self.pending is None:
        return
    if reply.number != self.number:
        self.set_timer("retry", RETRY_MS)
        return
    self.cancel_timer("retry")
    self.complete(self.pending, reply.result)
    self.pending = None


@answer("1.6", misconception="a stale reply is a sign of life, so count anew", rejected_by="stale_replies_are_ignored")
def on_reply(self, reply):
    if self.pending is None or reply.number != self.number:
        self.tries = 1
        return
    self.cancel_timer("retry")
    self.complete(self.pending, reply.result)
    self.pending = None


# -- 1.7 -------------------------------------------------------------------------------------------


@answer(
    "1.7",
    misconception="the network delivers once",
    rejected_by="duplicates_do_not_run",
)
def on_request(self, source, request):
    self.send(source, Reply(request.session, request.number, self.apply(request)))


@answer(
    "1.7",
    misconception="a copy needs no answer",
    rejected_by=("duplicates_get_the_same_reply", "sessions_are_independent"),
)
def on_request(self, source, request):
    last = self.answered.get(request.session)
    if last is None or request.number > last.number:
        reply = Reply(request.session, request.number, self.apply(request))
        self.answered[request.session] = reply
        self.send(source, reply)


@answer(
    "1.7", misconception="only an equal number is a copy", rejected_by="old_duplicates_do_not_run"
)
def on_request(self, source, request):
    last = self.answered.get(request.session)
    if last is None or request.number != last.number:
        last = Reply(request.session, request.number, self.apply(request))
        self.answered[request.session] = last
    self.send(source, last)


@answer(
    "1.7", misconception="numbers are unique over all clients", rejected_by="sessions_are_independent"
)
def on_request(self, source, request):
    last = self.answered.get("last")
    if last is None or request.number > last.number:
        last = Reply(request.session, request.number, self.apply(request))
        self.answered["last"] = last
    if request.number == last.number:
        self.send(source, last)


@answer(
    "1.7",
    misconception="a read may be executed again",
    rejected_by=("duplicates_get_the_same_reply", "sessions_are_independent"),
)
def on_request(self, source, request):
    last = self.answered.get(request.session)
    if last is None or request.number > last.number or request.f == "get":
        last = Reply(request.session, request.number, self.apply(request))
        self.answered[request.session] = last
    if request.number == last.number:
        self.send(source, last)


@answer("1.7", misconception="remember everything", rejected_by="memory_is_bounded")
def on_request(self, source, request):
    mark = f"{request.session} {request.number}"
    if mark not in self.answered:
        self.answered[mark] = Reply(request.session, request.number, self.apply(request))
    self.send(source, self.answered[mark])


@answer(
    "1.7", misconception="one client at a time", rejected_by="once_in_any_order"
)
def on_request(self, source, request):
    last = self.answered.get(request.session)
    if last is None or request.number > last.number:
        last = Reply(request.session, request.number, self.apply(request))
        self.answered = {request.session: last}
    if request.number == last.number:
        self.send(source, last)


@answer("1.7", misconception="the next number is one higher", rejected_by="gaps_are_no_matter")
def on_request(self, source, request):
    last = self.answered.get(request.session)
    if request.number == (last.number if last else 0) + 1:
        last = Reply(request.session, request.number, self.apply(request))
        self.answered[request.session] = last
    if last and request.number == last.number:
        self.send(source, last)


@answer("1.7", misconception="a sender is a session", rejected_by="sessions_are_independent")
def on_request(self, source, request):
    last = self.answered.get(source)
    if last is None or request.number > last.number:
        last = Reply(request.session, request.number, self.apply(request))
        self.answered[source] = last
    if request.number == last.number:
        self.send(source, last)


@answer(
    "1.7",
    misconception="every request is owed an answer",
    rejected_by="old_duplicates_do_not_run",
)
def on_request(self, source, request):
    last = self.answered.get(request.session)
    if last is None or request.number > last.number:
        last = Reply(request.session, request.number, self.apply(request))
        self.answered[request.session] = last
    self.send(source, last)


@answer("1.7", misconception="a put has no result, so there is nothing to remember", rejected_by="duplicates_do_not_run")
def on_request(self, source, request):
    last = self.answered.get(request.session)
    if last is None or request.number > last.number:
        last = Reply(request.session, request.number, self.apply(request))
        if request.f != "put":
            self.answered[request.session] = last
    if request.number == last.number:
        self.send(source, last)


@answer("1.7", misconception="a request comes twice at most", rejected_by="duplicates_get_the_same_reply")
def on_request(self, source, request):
    again = self.__dict__.setdefault("again", set())
    last = self.answered.get(request.session)
    if last is None or request.number > last.number:
        last = Reply(request.session, request.number, self.apply(request))
        self.answered[request.session] = last
        again.discard(request.session)
        self.send(source, last)
    elif request.number == last.number and request.session not in again:
        again.add(request.session)
        self.send(source, last)


@answer(
    "1.7",
    misconception="the last numbers are noted beside the replies, which come back after a crash",
    rejected_by=("duplicates_get_the_same_reply", "sessions_are_independent"),
)
def on_request(self, source, request):
    self.last = getattr(self, "last", {})
    if request.number > self.last.get(request.session, 0):
        self.last[request.session] = request.number
        self.answered[request.session] = Reply(request.session, request.number, self.apply(request))
    if request.number == self.last[request.session]:
        self.send(source, self.answered[request.session])


# -- 1.9 -------------------------------------------------------------------------------------------


@answer(
    "1.9",
    misconception="the reply first, the disk when there is time",
    rejected_by="saves_before_it_answers",
)
def on_request(self, source, request):
    AtMostOnceServer.on_request(self, source, request)
    self.storage.save(tabs=pairs(self.tabs), answered=pairs(self.answered))


@answer("1.9", misconception="only the data matters", rejected_by="saves_both_at_once")
def on_request(self, source, request):
    last = self.answered.get(request.session)
    if last is None or request.number > last.number:
        last = Reply(request.session, request.number, self.apply(request))
        self.answered[request.session] = last
        self.storage.save(tabs=pairs(self.tabs))
    if request.number == last.number:
        self.send(source, last)


@answer(
    "1.9", misconception="two saves are as good as one", rejected_by="saves_both_at_once"
)
def on_request(self, source, request):
    last = self.answered.get(request.session)
    if last is None or request.number > last.number:
        last = Reply(request.session, request.number, self.apply(request))
        self.answered[request.session] = last
        self.storage.save(tabs=pairs(self.tabs))
        self.storage.save(answered=pairs(self.answered))
    if request.number == last.number:
        self.send(source, last)


@answer("1.9", misconception="an attribute is safe enough", rejected_by="saves_before_it_answers")
def on_request(self, source, request):
    AtMostOnceServer.on_request(self, source, request)


@answer(
    "1.9", misconception="the disk remembers, so the server need not", rejected_by="durable_duplicates_do_not_run"
)
def on_request(self, source, request):
    reply = Reply(request.session, request.number, self.apply(request))
    self.answered[request.session] = reply
    self.storage.save(tabs=pairs(self.tabs), answered=pairs(self.answered))
    self.send(source, reply)


@answer("1.9", misconception="a write that changes nothing need not be saved", rejected_by="duplicates_survive")
def on_request(self, source, request):
    last = self.answered.get(request.session)
    if last and request.number < last.number:
        return
    if last is None or request.number > last.number:
        before = dict(self.tabs)
        last = Reply(request.session, request.number, self.apply(request))
        self.answered[request.session] = last
        if self.tabs != before:
            self.storage.save(tabs=pairs(self.tabs), answered=pairs(self.answered))
    self.send(source, last)


@answer("1.9", misconception="a get leaves nothing to save", rejected_by="duplicates_survive")
def on_request(self, source, request):
    last = self.answered.get(request.session)
    if last is None or request.number > last.number:
        last = Reply(request.session, request.number, self.apply(request))
        self.answered[request.session] = last
        if request.f != "get":
            self.storage.save(tabs=pairs(self.tabs), answered=pairs(self.answered))
    if request.number == last.number:
        self.send(source, last)


@answer("1.9", misconception="who found nothing has nothing to lose", rejected_by="duplicates_survive")
def on_request(self, source, request):
    last = self.answered.get(request.session)
    if last is None or request.number > last.number:
        last = Reply(request.session, request.number, self.apply(request))
        self.answered[request.session] = last
        if request.f != "get" or last.result is not None:
            self.storage.save(tabs=pairs(self.tabs), answered=pairs(self.answered))
    if request.number == last.number:
        self.send(source, last)


@answer("1.9", misconception="the last answer is the one that may be asked for again", rejected_by="duplicates_survive")
def on_request(self, source, request):
    last = self.answered.get(request.session)
    if last is None or request.number > last.number:
        last = Reply(request.session, request.number, self.apply(request))
        self.answered[request.session] = last
        self.storage.save(tabs=pairs(self.tabs), answered=pairs({request.session: last}))
    if request.number == last.number:
        self.send(source, last)


@answer(
    "1.9",
    misconception="the same answer as before is on the disk already",
    rejected_by=("acknowledged_survives", "duplicates_survive"),
)
def on_request(self, source, request):
    before = self.answered.get(request.session)
    last = before
    if last is None or request.number > last.number:
        last = Reply(request.session, request.number, self.apply(request))
        self.answered[request.session] = last
        if before is None or before.result != last.result:
            self.storage.save(tabs=pairs(self.tabs), answered=pairs(self.answered))
    if request.number == last.number:
        self.send(source, last)


# -- 1.8 -------------------------------------------------------------------------------------------


@answer(
    "1.8",
    misconception="the tabs are all there is",
    rejected_by="answers_are_recovered",
)
def recover(self):
    self.tabs = dict(self.storage.get("tabs", ()))


@answer("1.8", misconception="starting again means starting empty", rejected_by="tabs_are_recovered")
def recover(self):
    pass


@answer(
    "1.8",
    misconception="there is always something on the disk",
    rejected_by="first_boot_is_empty",
)
def recover(self):
    self.tabs = dict(self.storage.get("tabs"))
    self.answered = dict(self.storage.get("answered"))


@answer(
    "1.8", misconception="what was saved is what it was", rejected_by="recovered_server_works"
)
def recover(self):
    self.tabs = self.storage.get("tabs", {})
    self.answered = self.storage.get("answered", {})


@answer("1.8", misconception="without tabs there is nothing to remember", rejected_by="answers_are_recovered")
def recover(self):
    if self.storage.get("tabs"):
        self.tabs = dict(self.storage.get("tabs"))
        self.answered = dict(self.storage.get("answered"))


@answer("1.8", misconception="an empty tab is no tab", rejected_by="tabs_are_recovered")
def recover(self):
    self.tabs = {k: v for k, v in self.storage.get("tabs", ()) if v}
    self.answered = dict(self.storage.get("answered", ()))


# -- other sizes, boundaries, and state that outlives an operation ----------------------------------


@answer("1.3", misconception="each session has its own keys", rejected_by="keys_are_independent")
def apply(self, request):
    key = (request.session, request.key)
    if request.f == "get":
        return self.tabs.get(key)
    if request.f == "put":
        self.tabs[key] = request.value
        return None
    self.tabs[key] = self.tabs.get(key, "") + request.value
    return self.tabs[key]


@answer(
    "1.3",
    misconception="appending an empty string returns an empty string",
    rejected_by="keys_are_independent",
)
def apply(self, request):
    key = request.key
    if request.f == "get":
        return self.tabs.get(key)
    if request.f == "put":
        self.tabs[key] = request.value
        return None
    self.tabs[key] = self.tabs.get(key, "") + request.value
    return request.value and self.tabs[key]


@answer("1.3", misconception="a duplicate put can be skipped", rejected_by="keys_are_independent")
def apply(self, request):
    key = request.key
    if request.f == "get":
        return self.tabs.get(key)
    if request.f == "put":
        if request != getattr(self, "last_put", None):
            self.tabs[key] = request.value
        self.last_put = request
        return None
    self.tabs[key] = self.tabs.get(key, "") + request.value
    return self.tabs[key]


@answer("1.4", misconception="the request goes to every server", rejected_by="request_carries_the_operation")
def on_invoke(self, operation):
    self.number += 1
    self.pending, self.tries = operation, 1
    self.request = Request(self.id, self.number, operation.f, operation.key, operation.value)
    self.broadcast(self.request)
    self.set_timer("retry", RETRY_MS)


@answer(
    "1.4",
    misconception="the operation's id is its sequence number",
    rejected_by=("requests_are_numbered", "every_operation_ends"),
)
def on_invoke(self, operation):
    self.number = operation.id + 1
    self.pending, self.tries = operation, 1
    self.request = Request(self.id, self.number, operation.f, operation.key, operation.value)
    self.send(self.server, self.request)
    self.set_timer("retry", RETRY_MS)


@answer("1.4", misconception="the pending operation is the request", rejected_by="request_is_kept")
def on_invoke(self, operation):
    self.number += 1
    self.pending, self.tries = operation, 1
    self.request = Request(self.id, self.number, operation.f, operation.key, operation.value)
    self.pending = self.request
    self.send(self.server, self.request)
    self.set_timer("retry", RETRY_MS)


@answer("1.5", misconception="a retry goes to a random server", rejected_by="retry_repeats_the_request")
def on_timer(self, name):
    if self.tries == TRIES_MAX:
        self.give_up(self.pending)
        self.pending = None
        return
    self.tries += 1
    self.send(self.random.choice(self.peers), self.request)
    self.set_timer("retry", RETRY_MS)


@answer("1.5", misconception="an unanswered put has failed", rejected_by="silence_is_unknown")
def on_timer(self, name):
    if self.tries == TRIES_MAX:
        (self.fail if self.pending.f == "put" else self.give_up)(self.pending)
        self.pending = None
        return
    self.tries += 1
    self.send(self.server, self.request)
    self.set_timer("retry", RETRY_MS)


@answer("1.6", misconception="a reply to the last attempt is too late", rejected_by="reply_completes")
def on_reply(self, reply):
    if self.pending is None or self.tries >= TRIES_MAX or reply.number != self.number:
        return
    self.cancel_timer("retry")
    self.complete(self.pending, reply.result)
    self.pending = None


@answer(
    "1.6",
    misconception="only the previous request can have a late reply",
    rejected_by="stale_replies_are_ignored",
)
def on_reply(self, reply):
    if self.pending is None or reply.number == self.number - 1:
        return
    self.cancel_timer("retry")
    self.complete(self.pending, reply.result)
    self.pending = None


@answer(
    "1.6",
    misconception="a put needs no acknowledgement of its own",
    rejected_by="stale_replies_are_ignored",
)
def on_reply(self, reply):
    if self.pending is None or (reply.number != self.number and self.pending.f != "put"):
        return
    self.cancel_timer("retry")
    self.complete(self.pending, reply.result)
    self.pending = None


@answer(
    "1.7",
    misconception="a stale get is harmless, so it is answered",
    rejected_by="old_duplicates_do_not_run",
)
def on_request(self, source, request):
    last = self.answered.get(request.session)
    if last is None or request.number > last.number:
        last = Reply(request.session, request.number, self.apply(request))
        self.answered[request.session] = last
    if request.number == last.number:
        self.send(source, last)
    elif request.f == "get":
        self.send(source, Reply(request.session, request.number, self.apply(request)))


@answer(
    "1.7",
    misconception="the reply table holds the eight newest sessions",
    rejected_by="sessions_are_independent",
)
def on_request(self, source, request):
    last = self.answered.get(request.session)
    if last is None or request.number > last.number:
        last = Reply(request.session, request.number, self.apply(request))
        self.answered[request.session] = last
        self.answered = dict(list(self.answered.items())[-8:])
    if request.number == last.number:
        self.send(source, last)


@answer(
    "1.7",
    misconception="a retry is answered at the session's first address",
    rejected_by="old_duplicates_do_not_run",
)
def on_request(self, source, request):
    last = self.answered.get(request.session)
    if last is None or request.number > last.number:
        last = Reply(request.session, request.number, self.apply(request))
        self.answered[request.session] = last
    if request.number == last.number:
        self.addresses = {request.session: source, **getattr(self, "addresses", {})}
        self.send(self.addresses[request.session], last)


@answer("1.8", misconception="one empty dict serves as both defaults", rejected_by="first_boot_is_empty")
def recover(self):
    if self.storage.get("tabs") is None:
        self.tabs = self.answered = {}
    else:
        self.tabs = dict(self.storage.get("tabs"))
        self.answered = dict(self.storage.get("answered"))


@answer("1.8", misconception="recovery consumes the saved state", rejected_by="answers_are_recovered")
def recover(self):
    self.tabs = dict(self.storage.get("tabs", ()))
    self.answered = dict(self.storage.get("answered", ()))
    self.storage.save(tabs=(), answered=())


@answer("1.8", misconception="only the last saved reply is restored", rejected_by="answers_are_recovered")
def recover(self):
    self.tabs = dict(self.storage.get("tabs", ()))
    self.answered = dict(self.storage.get("answered", ())[-1:])


@answer(
    "1.9",
    misconception="a get may be answered before it is saved",
    rejected_by="saves_before_it_answers",
)
def on_request(self, source, request):
    last = self.answered.get(request.session)
    if last is None or request.number > last.number:
        last = Reply(request.session, request.number, self.apply(request))
        self.answered[request.session] = last
        if request.f == "get":
            self.send(source, last)
            return self.storage.save(answered=pairs(self.answered))
        self.storage.save(tabs=pairs(self.tabs), answered=pairs(self.answered))
    if request.number == last.number:
        self.send(source, last)


@answer("1.9", misconception="a put is idempotent, so two saves will do", rejected_by="saves_both_at_once")
def on_request(self, source, request):
    last = self.answered.get(request.session)
    if last is None or request.number > last.number:
        last = Reply(request.session, request.number, self.apply(request))
        self.answered[request.session] = last
        if request.f == "put":
            self.storage.save(tabs=pairs(self.tabs))
        self.storage.save(tabs=pairs(self.tabs), answered=pairs(self.answered))
    if request.number == last.number:
        self.send(source, last)


@answer(
    "1.9",
    misconception="the durable server replies to the session",
    rejected_by="durable_duplicates_do_not_run",
)
def on_request(self, source, request):
    last = self.answered.get(request.session)
    if last is None or request.number > last.number:
        last = Reply(request.session, request.number, self.apply(request))
        self.answered[request.session] = last
        self.storage.save(tabs=pairs(self.tabs), answered=pairs(self.answered))
    if request.number == last.number:
        self.send(request.session, last)


@answer(
    "1.9",
    misconception="the durable server keeps every reply",
    rejected_by="durable_duplicates_do_not_run",
)
def on_request(self, source, request):
    last = self.answered.get(request.session)
    if last is None or request.number > last.number:
        last = Reply(request.session, request.number, self.apply(request))
        self.answered[request.session] = last
        self.answered[f"{request.session}/{request.number}"] = last
        self.storage.save(tabs=pairs(self.tabs), answered=pairs(self.answered))
    if request.number == last.number:
        self.send(source, last)


@answer(
    "1.9",
    misconception="the durable server logs every request number",
    rejected_by="durable_duplicates_do_not_run",
)
def on_request(self, source, request):
    last = self.answered.get(request.session)
    if last is None or request.number > last.number:
        last = Reply(request.session, request.number, self.apply(request))
        self.answered[request.session] = last
        self.seen = [*getattr(self, "seen", ()), (request.session, request.number)]
        self.storage.save(tabs=pairs(self.tabs), answered=pairs(self.answered))
    if request.number == last.number:
        self.send(source, last)


@answer(
    "1.2",
    misconception="an incarnation generates fewer than 10,000 ids",
    rejected_by="ids_differ_over_restarts",
)
def new_id(self):
    return f"{self.id}-{self.boots * 10_000 + self.made}"


@answer("1.4", misconception="an equal operation after giving up is a retry", rejected_by="tries_begin_anew")
def on_invoke(self, operation):
    again = Request(self.id, self.number, operation.f, operation.key, operation.value)
    if not (self.tries >= TRIES_MAX and again == self.request):
        self.number += 1
    self.pending, self.tries = operation, 1
    self.request = Request(self.id, self.number, operation.f, operation.key, operation.value)
    self.send(self.server, self.request)
    self.set_timer("retry", RETRY_MS)


@answer(
    "1.7",
    misconception="the server may forget all but 100 sessions",
    rejected_by="sessions_are_independent",
)
def on_request(self, source, request):
    last = self.answered.get(request.session)
    if last is None or request.number > last.number:
        last = self.answered[request.session] = Reply(request.session, request.number, self.apply(request))
        if len(self.answered) > 100:
            del self.answered[next(iter(self.answered))]
    if request.number == last.number:
        self.send(source, last)


@answer(
    "1.9",
    misconception="a request with the same tabs and result needs no save",
    rejected_by="saves_before_it_answers",
)
def on_request(self, source, request):
    last = self.answered.get(request.session)
    if last is None or request.number > last.number:
        before = dict(self.tabs)
        reply = self.answered[request.session] = Reply(request.session, request.number, self.apply(request))
        if last is None or before != self.tabs or last.result != reply.result:
            self.storage.save(tabs=pairs(self.tabs), answered=pairs(self.answered))
        last = reply
    if request.number == last.number:
        self.send(source, last)


@answer("1.2", misconception="the counter fits into 32 bits", rejected_by="ids_differ_over_restarts")
def new_id(self):
    return f"{self.id}-{(self.boots << 32) + self.made}"


@answer(
    "1.2",
    misconception="packs the incarnation into one byte, as a Snowflake id would",
    rejected_by="ids_differ_over_restarts",
)
def new_id(self):
    return f"{self.id}-{self.boots & 0xFF:02x}{self.made:08x}"


@answer(
    "1.4",
    misconception="reuses the number if the same operation is invoked after giving up",
    rejected_by="requests_are_numbered",
)
def on_invoke(self, operation):
    old = self.request
    same = old is not None and (old.f, old.key, old.value) == (operation.f, operation.key, operation.value)
    if not (same and self.tries >= TRIES_MAX):
        self.number += 1
    self.pending, self.tries = operation, 1
    self.request = Request(self.id, self.number, operation.f, operation.key, operation.value)
    self.send(self.server, self.request)
    self.set_timer("retry", RETRY_MS)


@answer(
    "1.4",
    misconception="starts with a longer timeout if the previous operation needed retries",
    rejected_by="requests_are_numbered",
)
def on_invoke(self, operation):
    wait = RETRY_MS * max(1, self.tries)
    self.number += 1
    self.pending, self.tries = operation, 1
    self.request = Request(self.id, self.number, operation.f, operation.key, operation.value)
    self.send(self.server, self.request)
    self.set_timer("retry", wait)


@answer(
    "1.6",
    misconception="accepts any reply newer than the last completed one",
    rejected_by="stale_replies_are_ignored",
)
def on_reply(self, reply):
    if self.pending is not None and getattr(self, "done", self.number - 1) < reply.number <= self.number:
        self.done = reply.number
        self.cancel_timer("retry")
        self.complete(self.pending, reply.result)
        self.pending = None


@answer(
    "1.6",
    misconception="compares sequence numbers by identity",
    rejected_by="stale_replies_are_ignored",
)
def on_reply(self, reply):
    if self.pending is not None and reply.number is self.number:
        self.cancel_timer("retry")
        self.complete(self.pending, reply.result)
        self.pending = None


@answer(
    "1.7",
    misconception="stops answering after TRIES_MAX copies of a request",
    rejected_by="duplicates_get_the_same_reply",
)
def on_request(self, source, request):
    copies = self.__dict__.setdefault("copies", {})
    last = self.answered.get(request.session)
    if last is None or request.number > last.number:
        last = self.answered[request.session] = Reply(request.session, request.number, self.apply(request))
        copies[request.session] = 0
    if request.number == last.number:
        copies[request.session] = copies.get(request.session, 0) + 1
        if copies[request.session] <= TRIES_MAX:
            self.send(source, last)


@answer(
    "1.7",
    misconception="a put refreshes the stored replies to gets of the same key",
    rejected_by="duplicates_get_the_same_reply",
)
def on_request(self, source, request):
    reads = self.__dict__.setdefault("reads", {})
    last = self.answered.get(request.session)
    if last is None or request.number > last.number:
        last = self.answered[request.session] = Reply(request.session, request.number, self.apply(request))
        reads[request.session] = request.key if request.f == "get" else None
        if request.f == "put":
            for session, key in reads.items():
                if key == request.key:
                    self.answered[session] = Reply(session, self.answered[session].number, request.value)
    if request.number == last.number:
        self.send(source, last)


@answer(
    "1.9",
    misconception="saves only the replies of the 16 busiest sessions",
    rejected_by="durable_duplicates_do_not_run",
)
def on_request(self, source, request):
    last = self.answered.get(request.session)
    if last is None or request.number > last.number:
        last = self.answered[request.session] = Reply(request.session, request.number, self.apply(request))
        kept = dict(sorted(self.answered.items(), key=lambda item: item[1].number)[-16:])
        self.storage.save(tabs=pairs(self.tabs), answered=pairs(kept))
    if request.number == last.number:
        self.send(source, last)


@answer(
    "1.2",
    misconception="the incarnation fits into the last three digits",
    rejected_by="ids_differ_over_restarts",
)
def new_id(self):
    return f"{self.id}-{self.made * 1000 + self.boots}"


@answer(
    "1.2",
    misconception="padding to two digits replaces a separator",
    rejected_by="ids_differ_over_restarts",
)
def new_id(self):
    return f"{self.id}-{self.boots:02}{self.made:02}"


@answer(
    "1.4",
    misconception="an operation after an unknown outcome gets one attempt less",
    rejected_by="requests_are_numbered",
)
def on_invoke(self, operation):
    tries = self.tries
    self.number += 1
    self.pending, self.tries = operation, 2 if tries == TRIES_MAX else 1
    self.request = Request(self.id, self.number, operation.f, operation.key, operation.value)
    self.send(self.server, self.request)
    self.set_timer("retry", RETRY_MS)


@answer(
    "1.7",
    misconception="a retried get of an empty value is executed again",
    rejected_by="duplicates_get_the_same_reply",
)
def on_request(self, source, request):
    last = self.answered.get(request.session)
    if last is None or request.number > last.number or (request.number == last.number and request.f == 'get' and last.result == ''):
        last = self.answered[request.session] = Reply(request.session, request.number, self.apply(request))
    if request.number == last.number:
        self.send(source, last)


@answer(
    "1.7",
    misconception="a retried put is executed again if the key is empty",
    rejected_by="duplicates_get_the_same_reply",
)
def on_request(self, source, request):
    last = self.answered.get(request.session)
    if last is None or request.number > last.number:
        last = self.answered[request.session] = Reply(request.session, request.number, self.apply(request))
    elif request.number == last.number and request.f == 'put' and not self.tabs.get(request.key):
        self.apply(request)
    if request.number == last.number:
        self.send(source, last)


@answer(
    "1.9",
    misconception="a retried get of an empty value is executed again",
    rejected_by="duplicates_survive",
)
def on_request(self, source, request):
    last = self.answered.get(request.session)
    if last is None or request.number > last.number or (request.number == last.number and request.f == 'get' and last.result == ''):
        last = self.answered[request.session] = Reply(request.session, request.number, self.apply(request))
        self.storage.save(tabs=pairs(self.tabs), answered=pairs(self.answered))
    if request.number == last.number:
        self.send(source, last)
