"""Lab 04, part replication: wrong answers, each what a learner would type, named after its misconception."""

from grading.authoring.answers import answer

# -- 4.5 -------------------------------------------------------------------------------------------


@answer("4.5", misconception="every request that comes is a new one", rejected_by="executes_once")
def execute(self, request):
    reply = Reply(request.session, request.number, apply(self.data, request))
    self.answered[request.session] = reply
    return reply


@answer("4.5", misconception="numbers come without a gap", rejected_by="executes_once")
def execute(self, request):
    last = self.answered.get(request.session, Reply(request.session, 0, None))
    if request.number == last.number + 1:
        last = Reply(request.session, request.number, apply(self.data, request))
        self.answered[request.session] = last
    return last


@answer("4.5", misconception="a get may be executed again", rejected_by="copies_get_the_same")
def execute(self, request):
    last = self.answered.get(request.session)
    if last is None or request.number > last.number or request.f == "get":
        result = apply(self.data, request)
        self.answered[request.session] = Reply(request.session, request.number, result)
    return self.answered[request.session]


@answer("4.5", misconception="a copy is answered, but the result is not kept", rejected_by="copies_get_the_same")
def execute(self, request):
    last = self.answered.get(request.session)
    if last is not None and request.number <= last.number:
        return Reply(request.session, request.number, None)
    self.answered[request.session] = Reply(request.session, request.number, None)
    return Reply(request.session, request.number, apply(self.data, request))


@answer("4.5", misconception="whatever differs from the last one is new", rejected_by="old_requests_change_nothing")
def execute(self, request):
    last = self.answered.get(request.session)
    if last is None or request.number != last.number:
        result = apply(self.data, request)
        self.answered[request.session] = Reply(request.session, request.number, result)
    return self.answered[request.session]


@answer("4.5", misconception="one counter serves all sessions", rejected_by="sessions_apart")
def execute(self, request):
    highest = max((reply.number for reply in self.answered.values()), default=0)
    known = self.answered.get(request.session)
    if request.number > highest or known is None:
        result = apply(self.data, request)
        self.answered[request.session] = Reply(request.session, request.number, result)
    return self.answered[request.session]


@answer("4.5", misconception="my own table will do", rejected_by="table_of_replies")
def execute(self, request):
    self.seen = getattr(self, "seen", {})
    last = self.seen.get(request.session)
    if last is None or request.number > last.number:
        self.seen[request.session] = Reply(request.session, request.number, apply(self.data, request))
    return self.seen[request.session]


@answer("4.5", misconception="who executes also counts", rejected_by="table_of_replies")
def execute(self, request):
    last = self.answered.get(request.session)
    if last is None or request.number > last.number:
        self.executed += 1
        self.answered[request.session] = Reply(request.session, request.number, apply(self.data, request))
    return self.answered[request.session]


@answer("4.5", misconception="who found nothing may look again", rejected_by="copies_get_the_same")
def execute(self, request):
    last = self.answered.get(request.session)
    found_nothing = last is not None and request.f == "get" and last.result is None
    if last is None or request.number > last.number or (request.number == last.number and found_nothing):
        result = apply(self.data, request)
        self.answered[request.session] = Reply(request.session, request.number, result)
    return self.answered[request.session]


# -- 4.6 -------------------------------------------------------------------------------------------


@answer("4.6", misconception="answer now, the backup will follow", rejected_by="waits_for_backup")
def on_request(self, source, request):
    index = self.executed + len(self.waiting) + 1
    self.waiting[index] = source, request
    self.forward()
    self.settle(index)


@answer("4.6", misconception="execute now, and hold back only the answer", rejected_by="waits_for_backup")
def on_request(self, source, request):
    index = self.executed + len(self.waiting) + 1
    self.waiting[index] = source, request
    self.execute(request)
    if self.view.backup is None:
        self.settle(index)
    else:
        self.forward()


@answer("4.6", misconception="a read needs no backup", rejected_by="waits_for_backup")
def on_request(self, source, request):
    if request.f == "get":
        self.send(source, Reply(request.session, request.number, self.data.get(request.key)))
        return
    index = self.executed + len(self.waiting) + 1
    self.waiting[index] = source, request
    if self.view.backup is None:
        self.settle(index)
    else:
        self.forward()


@answer("4.6", misconception="the next index is one more than what is executed", rejected_by="passes_on")
def on_request(self, source, request):
    index = self.executed + 1
    self.waiting[index] = source, request
    if self.view.backup is None:
        self.settle(index)
    else:
        self.forward()


@answer("4.6", misconception="indexes start again with each view", rejected_by="passes_on")
def on_request(self, source, request):
    index = len(self.waiting) + 1
    self.waiting[index] = source, request
    if self.view.backup is None:
        self.settle(index)
    else:
        self.forward()


@answer("4.6", misconception="one request at a time", rejected_by="passes_on")
def on_request(self, source, request):
    if self.waiting:
        return
    index = self.executed + 1
    self.waiting[index] = source, request
    if self.view.backup is None:
        self.settle(index)
    else:
        self.forward()


@answer("4.6", misconception="without a backup nobody can be answered", rejected_by="alone_answers")
def on_request(self, source, request):
    self.waiting[self.executed + len(self.waiting) + 1] = source, request
    self.forward()


@answer("4.6", misconception="ask the view service whether I am still primary", rejected_by="tells_only_backup")
def on_request(self, source, request):
    index = self.executed + len(self.waiting) + 1
    self.waiting[index] = source, request
    self.send(VIEW_SERVICE, Ping(self.life, self.settled))
    if self.view.backup is None:
        self.settle(index)
    else:
        self.forward()


@answer("4.6", misconception="everyone should have a copy", rejected_by="tells_only_backup")
def on_request(self, source, request):
    index = self.executed + len(self.waiting) + 1
    self.waiting[index] = source, request
    if self.view.backup is None:
        self.settle(index)
    else:
        self.broadcast(Forward(self.view.number, index - 1, (request,)))
        self.forward()


@answer("4.6", misconception="the others have been passed on already", rejected_by=("passes_on", "waits_for_backup"))
def on_request(self, source, request):
    index = self.executed + len(self.waiting) + 1
    self.waiting[index] = source, request
    if self.view.backup is None:
        self.settle(index)
    else:
        self.send(self.view.backup[0], Forward(self.view.number, index - 1, (request,)))


@answer("4.6", misconception="a client has one request under way", rejected_by="passes_on")
def on_request(self, source, request):
    index = next((n for n, (client, _) in self.waiting.items() if client == source), None)
    if index is None:
        index = self.executed + len(self.waiting) + 1
    self.waiting[index] = source, request
    if self.view.backup is None:
        self.settle(index)
    else:
        self.forward()


@answer("4.6", misconception="who was answered once needs no answer", rejected_by="alone_answers")
def on_request(self, source, request):
    last = self.answered.get(request.session)
    if last is not None and request.number <= last.number:
        return
    index = self.executed + len(self.waiting) + 1
    self.waiting[index] = source, request
    if self.view.backup is None:
        self.settle(index)
    else:
        self.forward()


@answer("4.6", misconception="the same words are the same request", rejected_by="passes_on")
def on_request(self, source, request):
    if any((r.f, r.key, r.value) == (request.f, request.key, request.value) for _, r in self.waiting.values()):
        return
    index = self.executed + len(self.waiting) + 1
    self.waiting[index] = source, request
    if self.view.backup is None:
        self.settle(index)
    else:
        self.forward()


@answer("4.6", misconception="a session is an address", rejected_by="alone_answers")
def on_request(self, source, request):
    index = self.executed + len(self.waiting) + 1
    self.waiting[index] = request.session, request
    if self.view.backup is None:
        self.settle(index)
    else:
        self.forward()


# -- 4.7 -------------------------------------------------------------------------------------------


@answer("4.7", misconception="whatever is passed on is new", rejected_by="backup_in_order")
def on_forward(self, source, forward):
    for request in forward.requests:
        self.perform(self.executed + 1, request)
    self.send(source, ForwardReply(forward.view, self.executed))


@answer("4.7", misconception="only news is confirmed", rejected_by="backup_in_order")
def on_forward(self, source, forward):
    before = self.executed
    for index, request in enumerate(forward.requests, forward.after + 1):
        if index == self.executed + 1:
            self.perform(index, request)
    if self.executed > before:
        self.send(source, ForwardReply(forward.view, self.executed))


@answer("4.7", misconception="the backup answers the client, too", rejected_by="backup_in_order")
def on_forward(self, source, forward):
    for index, request in enumerate(forward.requests, forward.after + 1):
        if index == self.executed + 1:
            self.send(request.session, self.perform(index, request))
    self.send(source, ForwardReply(forward.view, self.executed))


@answer("4.7", misconception="a message is all new or all old", rejected_by="backup_takes_the_new")
def on_forward(self, source, forward):
    if forward.after == self.executed:
        for index, request in enumerate(forward.requests, forward.after + 1):
            self.perform(index, request)
    self.send(source, ForwardReply(forward.view, self.executed))


@answer("4.7", misconception="each message brings one request", rejected_by="backup_takes_the_new")
def on_forward(self, source, forward):
    if forward.after == self.executed:
        self.perform(forward.after + 1, forward.requests[0])
    self.send(source, ForwardReply(forward.view, self.executed))


@answer("4.7", misconception="what is above the last one is next", rejected_by="gaps_wait")
def on_forward(self, source, forward):
    for index, request in enumerate(forward.requests, forward.after + 1):
        if index > self.executed:
            self.perform(index, request)
    self.send(source, ForwardReply(forward.view, self.executed))


@answer("4.7", misconception="confirm what was passed on", rejected_by=("gaps_wait", "old_confirmed_again"))
def on_forward(self, source, forward):
    for index, request in enumerate(forward.requests, forward.after + 1):
        if index == self.executed + 1:
            self.perform(index, request)
    self.send(source, ForwardReply(forward.view, forward.after + len(forward.requests)))


@answer("4.7", misconception="the confirmation names the last of this message", rejected_by="old_confirmed_again")
def on_forward(self, source, forward):
    last = forward.after + len(forward.requests)
    for index, request in enumerate(forward.requests, forward.after + 1):
        if index == self.executed + 1:
            self.perform(index, request)
    self.send(source, ForwardReply(forward.view, min(last, self.executed)))


@answer("4.7", misconception="the backup keeps the data, the primary keeps the table", rejected_by="backup_remembers_replies")
def on_forward(self, source, forward):
    for index, request in enumerate(forward.requests, forward.after + 1):
        if index == self.executed + 1:
            apply(self.data, request)
            self.executed = index
    self.send(source, ForwardReply(forward.view, self.executed))


@answer("4.7", misconception="a request that was executed needs no index", rejected_by="backup_remembers_replies")
def on_forward(self, source, forward):
    for index, request in enumerate(forward.requests, forward.after + 1):
        last = self.answered.get(request.session)
        is_new = last is None or request.number > last.number
        if index == self.executed + 1 and is_new:
            self.perform(index, request)
    self.send(source, ForwardReply(forward.view, self.executed))


@answer("4.7", misconception="a late message is answered in the present view", rejected_by="backup_in_order")
def on_forward(self, source, forward):
    for index, request in enumerate(forward.requests, forward.after + 1):
        if index == self.executed + 1:
            self.perform(index, request)
    self.send(source, ForwardReply(self.view.number, self.executed))


# -- 4.8 -------------------------------------------------------------------------------------------


@answer("4.8", misconception="a confirmation speaks for one request", rejected_by="confirms_several")
def on_forward_reply(self, source, reply):
    if reply.index in self.waiting:
        self.settle(reply.index)


@answer("4.8", misconception="any confirmation is one for all", rejected_by="answers_confirmed")
def on_forward_reply(self, source, reply):
    self.settle_all()


@answer("4.8", misconception="up to the index, without it", rejected_by="answers_confirmed")
def on_forward_reply(self, source, reply):
    for index in sorted(self.waiting):
        if index < reply.index:
            self.settle(index)


@answer("4.8", misconception="the newest first", rejected_by="confirms_several")
def on_forward_reply(self, source, reply):
    for index in sorted(self.waiting, reverse=True):
        if index <= reply.index:
            self.settle(index)


@answer("4.8", misconception="each message answers one more client", rejected_by="old_confirmations")
def on_forward_reply(self, source, reply):
    for index in sorted(self.waiting)[: max(1, reply.index - self.executed)]:
        self.settle(index)


@answer("4.8", misconception="answer, and leave it waiting", rejected_by=("old_confirmations", "answers_confirmed"))
def on_forward_reply(self, source, reply):
    for index in sorted(self.waiting):
        if index <= reply.index:
            client, request = self.waiting[index]
            if index == self.executed + 1:
                self.send(client, self.perform(index, request))


@answer("4.8", misconception="what is confirmed was taken here", rejected_by="confirms_several")
def on_forward_reply(self, source, reply):
    for index in range(self.executed + 1, reply.index + 1):
        self.settle(index)


@answer("4.8", misconception="a client waits for one answer", rejected_by="confirms_several")
def on_forward_reply(self, source, reply):
    done = set()
    for index in sorted(self.waiting):
        client = self.waiting[index][0]
        if index <= reply.index and client not in done:
            done.add(client)
            self.settle(index)


@answer("4.8", misconception="indexes compare as text", rejected_by="confirms_several")
def on_forward_reply(self, source, reply):
    for index in sorted(self.waiting, key=str):
        if index <= reply.index:
            self.settle(index)


# -- 4.9 -------------------------------------------------------------------------------------------


@answer("4.9", misconception="the backup has what it needs", rejected_by="state_first")
def enter(self, view):
    self.view, self.settled = view, view.number
    if not self.is_primary:
        self.waiting = {}
    elif view.backup is None:
        self.settle_all()
    self.resend()


@answer("4.9", misconception="send the state, and go on at once", rejected_by="state_first")
def enter(self, view):
    self.view, self.settled = view, view.number
    if not self.is_primary:
        self.waiting = {}
    elif view.backup is None:
        self.settle_all()
    else:
        self.send_state()


@answer("4.9", misconception="who is told a view acknowledges it", rejected_by="acknowledges_after_state")
def enter(self, view):
    self.view = view
    if self.is_primary and view.backup is not None:
        self.send_state()
        self.send(VIEW_SERVICE, Ping(self.life, view.number))
        return
    self.settled = view.number
    if self.is_primary:
        self.settle_all()
    else:
        self.waiting = {}


@answer("4.9", misconception="only the primary settles", rejected_by="acknowledges_after_state")
def enter(self, view):
    self.view = view
    if not self.is_primary:
        self.waiting = {}
    elif view.backup is not None:
        self.send_state()
    else:
        self.settled = view.number
        self.settle_all()


@answer("4.9", misconception="what was waiting is void in the next view", rejected_by="alone_settles")
def enter(self, view):
    self.view, self.waiting = view, {}
    if self.is_primary and view.backup is not None:
        self.send_state()
    else:
        self.settled = view.number


@answer("4.9", misconception="a new view is a good moment to answer everybody", rejected_by="waits_on")
def enter(self, view):
    self.view = view
    if not self.is_primary:
        self.waiting = {}
    self.settle_all()
    if self.is_primary and view.backup is not None:
        self.send_state()
    else:
        self.settled = view.number


@answer("4.9", misconception="what waits can wait until I am primary again", rejected_by="nobody_waits")
def enter(self, view):
    self.view = view
    if self.is_primary and view.backup is not None:
        self.send_state()
        return
    self.settled = view.number
    if self.is_primary:
        self.settle_all()


@answer(
    "4.9",
    misconception="a backup settles when it has the state, and nobody else sends any",
    rejected_by=("rejoining_catches_up", "state_first"),
)
def enter(self, view):
    had_backup = self.is_primary and self.view.backup is not None
    self.view = view
    if self.is_primary and view.backup is not None and (had_backup or self.executed == 0):
        self.send_state()
        return
    self.settled = view.number
    if self.is_primary:
        self.settle_all()
    else:
        self.waiting = {}


@answer("4.9", misconception="a node is its name", rejected_by="new_life_is_no_primary")
def enter(self, view):
    self.view = view
    if view.primary is None or view.primary[0] != self.id:
        self.waiting, self.settled = {}, view.number
    elif view.backup is None:
        self.settled = view.number
        self.settle_all()
    else:
        self.send_state()


@answer("4.9", misconception="the state and what waits can go together", rejected_by="waits_on")
def enter(self, view):
    self.view = view
    if not self.is_primary:
        self.waiting, self.settled = {}, view.number
    elif view.backup is None:
        self.settled = view.number
        self.settle_all()
    else:
        self.send_state()
        if self.waiting:
            requests = tuple(self.waiting[index][1] for index in sorted(self.waiting))
            self.send(view.backup[0], Forward(view.number, min(self.waiting) - 1, requests))


@answer("4.9", misconception="the backup that was there has the data", rejected_by="state_first")
def enter(self, view):
    before, self.view = self.view.backup, view
    if not self.is_primary:
        self.waiting, self.settled = {}, view.number
    elif view.backup is None:
        self.settled = view.number
        self.settle_all()
    elif before is not None and before[0] == view.backup[0]:
        self.settled = view.number
        self.forward()
    else:
        self.send_state()


@answer("4.9", misconception="who was primary has everything", rejected_by="state_first")
def enter(self, view):
    before, self.view = self.view.primary, view
    if not self.is_primary:
        self.waiting, self.settled = {}, view.number
    elif view.backup is None:
        self.settled = view.number
        self.settle_all()
    elif before == view.backup:
        self.settled = view.number
        self.resend()
    else:
        self.send_state()


@answer("4.9", misconception="the backup of the last view that I saw has everything", rejected_by="state_first")
def enter(self, view):
    last, self.view = self.view, view
    if self.is_primary and view.backup is not None and view.backup != last.backup:
        self.send_state()
        return
    self.settled = view.number
    if not self.is_primary:
        self.waiting = {}
    elif view.backup is None:
        self.settle_all()


@answer("4.9", misconception="without a backup, everybody may answer", rejected_by="nobody_waits")
def enter(self, view):
    self.view = view
    if view.backup is None:
        self.settled = view.number
        self.settle_all()
    elif self.is_primary:
        self.send_state()
    else:
        self.settled = view.number
        self.waiting = {}


@answer("4.9", misconception="only a backup has to forget what waits", rejected_by="nobody_waits")
def enter(self, view):
    self.view = view
    if self.is_primary and view.backup is not None:
        self.send_state()
        return
    self.settled = view.number
    if self.is_primary:
        self.settle_all()
    elif self.me == view.backup:
        self.waiting = {}


# -- 4.10 ------------------------------------------------------------------------------------------


@answer("4.10", misconception="everything from a peer is welcome", rejected_by="backup_is_fenced")
def belongs(self, message):
    seat = self.view.backup if isinstance(message, Forward | State) else self.view.primary
    return seat == self.me


@answer("4.10", misconception="a newer view cannot hurt", rejected_by="backup_is_fenced")
def belongs(self, message):
    seat = self.view.backup if isinstance(message, Forward | State) else self.view.primary
    return message.view >= self.view.number and seat == self.me


@answer("4.10", misconception="only requests are fenced", rejected_by="primary_is_fenced")
def belongs(self, message):
    if isinstance(message, ForwardReply | StateReply):
        return self.is_primary
    return message.view == self.view.number and self.view.backup == self.me


@answer("4.10", misconception="an older view's confirmation still counts", rejected_by="primary_is_fenced")
def belongs(self, message):
    if isinstance(message, ForwardReply | StateReply):
        return message.view <= self.view.number and self.is_primary
    return message.view == self.view.number and self.view.backup == self.me


@answer("4.10", misconception="the number of the view is enough", rejected_by="seats_have_messages")
def belongs(self, message):
    return message.view == self.view.number


@answer("4.10", misconception="a node is its name", rejected_by="new_life_is_nobody")
def belongs(self, message):
    seat = self.view.backup if isinstance(message, Forward | State) else self.view.primary
    return message.view == self.view.number and seat is not None and seat[0] == self.id


@answer("4.10", misconception="whoever has a seat may listen to everything", rejected_by="seats_have_messages")
def belongs(self, message):
    return message.view == self.view.number and self.me in (self.view.primary, self.view.backup)


@answer("4.10", misconception="a State is for whoever has a seat", rejected_by="seats_have_messages")
def belongs(self, message):
    if message.view != self.view.number:
        return False
    if isinstance(message, State):
        return self.me in (self.view.primary, self.view.backup)
    seat = self.view.backup if isinstance(message, Forward) else self.view.primary
    return seat == self.me


# -- whole systems ---------------------------------------------------------------------------------


@answer("4.4", misconception="the stores will notice who is primary (whole service)", rejected_by="views_in_any_order")
def reconsider(self):
    self.install(self.next_view())


@answer("4.10", misconception="whoever has been backup may listen for ever", rejected_by="old_primary_is_silent")
def belongs(self, message):
    return True


@answer("4.6", misconception="old primaries may answer reads", rejected_by="old_primary_is_silent")
def on_request(self, source, request):
    if request.f == "get":
        self.send(source, Reply(request.session, request.number, self.data.get(request.key)))
        return
    index = self.executed + len(self.waiting) + 1
    self.waiting[index] = source, request
    if self.view.backup is None:
        self.settle(index)
    else:
        self.forward()


@answer("4.6", misconception="answer at once, copy later (whole store)", rejected_by="unheard_is_unanswered")
def on_request(self, source, request):
    index = self.executed + len(self.waiting) + 1
    self.waiting[index] = source, request
    self.forward()
    self.send(source, self.execute(request))


@answer("4.6", misconception="the ping timer passes it on soon enough (whole store)", rejected_by="unheard_is_unanswered")
def on_request(self, source, request):
    index = self.executed + len(self.waiting) + 1
    self.waiting[index] = source, request
    self.send(source, self.execute(request))


@answer("4.9", misconception="who is alone has nothing to acknowledge (whole store)", rejected_by="survives_one_crash")
def enter(self, view):
    self.view = view
    if not self.is_primary:
        self.waiting, self.settled = {}, view.number
    elif view.backup is None:
        self.settle_all()
    else:
        self.send_state()


@answer("4.7", misconception="the table of replies stays with the primary (whole store)", rejected_by="crash_between_steps")
def on_forward(self, source, forward):
    for index, request in enumerate(forward.requests, forward.after + 1):
        if index == self.executed + 1:
            apply(self.data, request)
            self.executed = index
    self.send(source, ForwardReply(forward.view, self.executed))


@answer(
    "4.7",
    misconception="what is executed is counted beside self.executed, which a State moves",
    rejected_by="backup_takes_the_new",
)
def on_forward(self, source, forward):
    self.done = getattr(self, "done", self.executed)
    for index, request in enumerate(forward.requests, forward.after + 1):
        if index == self.done + 1:
            self.perform(index, request)
            self.done = index
    self.send(source, ForwardReply(forward.view, self.executed))


@answer("4.4", misconception="a view is followed only when it is acknowledged (whole store)", rejected_by="dead_newcomers_are_replaced")
def reconsider(self):
    if self.acknowledged == self.view.number:
        self.install(self.next_view())


@answer("4.6", misconception="ask the view service at each request (whole store)", rejected_by="few_messages_to_service")
def on_request(self, source, request):
    index = self.executed + len(self.waiting) + 1
    self.waiting[index] = source, request
    self.send(VIEW_SERVICE, Ping(self.life, self.settled))
    if self.view.backup is None:
        self.settle(index)
    else:
        self.forward()


@answer(
    "4.6",
    misconception="the index is counted beside self.executed, which a State moves",
    rejected_by="alone_answers",
)
def on_request(self, source, request):
    self.index = getattr(self, "index", self.executed) + 1
    self.waiting[self.index] = source, request
    if self.view.backup is None:
        self.settle(self.index)
    else:
        self.forward()


@answer("4.9", misconception="send the state, and go on at once (whole store)", rejected_by="linear_through_faults")
def enter(self, view):
    self.view, self.settled = view, view.number
    if not self.is_primary:
        self.waiting = {}
    elif view.backup is None:
        self.settle_all()
    else:
        self.send_state()


@answer("4.4", misconception="the stores will notice who is primary (whole store)", rejected_by="linear_in_any_order")
def reconsider(self):
    self.install(self.next_view())


@answer("4.5", misconception="whatever differs from the last one is new (whole store)", rejected_by="linear_in_any_order")
def execute(self, request):
    last = self.answered.get(request.session)
    if last is None or request.number != last.number:
        result = apply(self.data, request)
        self.answered[request.session] = Reply(request.session, request.number, result)
    return self.answered[request.session]


@answer(
    "4.5",
    misconception="the last numbers are noted beside the table, which a State replaces",
    rejected_by="table_of_replies",
)
def execute(self, request):
    self.top = getattr(self, "top", {})
    if request.number > self.top.get(request.session, 0):
        self.top[request.session] = request.number
        result = apply(self.data, request)
        self.answered[request.session] = Reply(request.session, request.number, result)
    return self.answered[request.session]


@answer("4.3", misconception="any living member can be primary (whole service)", rejected_by="views_through_faults")
def next_view(self):
    view, alive = self.view, self.alive
    order = [m for m in (view.primary, view.backup) if m in alive]
    order += [m for m in alive if m not in order]
    primary, backup = ([*order, None, None])[:2]
    if (primary, backup) == (view.primary, view.backup) or primary is None:
        return view
    return View(view.number + 1, primary, backup)


@answer("4.3", misconception="a dead backup stays (whole service)", rejected_by="always_a_primary")
def next_view(self):
    view, alive = self.view, self.alive
    primary, backup = view.primary, view.backup
    if primary is None and alive:
        primary = alive[0]
    elif primary not in alive and backup in alive:
        primary, backup = backup, None
    if backup is None and primary in alive:
        backup = next((m for m in alive if m != primary), None)
    if (primary, backup) == (view.primary, view.backup):
        return view
    return View(view.number + 1, primary, backup)


@answer("4.2", misconception="one missed ping is death (whole service)", rejected_by="quiet_views")
def is_alive(self, member):
    node, life = member
    newest = max(n for other, n in self.silent if other == node)
    return life == newest and self.silent[member] <= 0


@answer("4.4", misconception="after a crash, the service starts all over", rejected_by="service_comes_back")
def reconsider(self):
    following = self.next_view()
    if following.primary == self.view.primary or self.acknowledged == self.view.number:
        self.view = following


@answer("4.6", misconception="who only reads need not wait", rejected_by="waits_for_backup")
def on_request(self, source, request):
    if request.f == "get" and not self.waiting:
        self.send(source, Reply(request.session, request.number, self.data.get(request.key)))
        return
    index = self.executed + len(self.waiting) + 1
    self.waiting[index] = (source, request)
    if self.view.backup is None:
        self.settle(index)
    else:
        self.forward()


@answer(
    "4.5",
    misconception="a put is idempotent, so its duplicate may be executed",
    rejected_by="executes_once",
)
def execute(self, request):
    last = self.answered.get(request.session)
    if last is None or request.number > last.number or (request.number == last.number and request.f == "put"):
        self.answered[request.session] = Reply(request.session, request.number, apply(self.data, request))
    return self.answered[request.session]


@answer(
    "4.5",
    misconception="an old get is harmless, so it is executed and recorded",
    rejected_by="old_requests_change_nothing",
)
def execute(self, request):
    last = self.answered.get(request.session)
    if last is None or request.number > last.number or (request.number < last.number and request.f == "get"):
        self.answered[request.session] = Reply(request.session, request.number, apply(self.data, request))
    return self.answered[request.session]


@answer(
    "4.6",
    misconception="requests are dropped during a state transfer",
    rejected_by="waits_for_backup",
)
def on_request(self, source, request):
    if self.settled != self.view.number:
        return
    index = self.executed + len(self.waiting) + 1
    self.waiting[index] = source, request
    if self.view.backup is None:
        self.settle(index)
    else:
        self.forward()


@answer(
    "4.6",
    misconception="with a backup, the reply goes to the session instead of the sender",
    rejected_by="passes_on",
)
def on_request(self, source, request):
    index = self.executed + len(self.waiting) + 1
    if self.view.backup is None:
        self.waiting[index] = source, request
        self.settle(index)
    else:
        self.waiting[index] = request.session, request
        self.forward()


@answer(
    "4.7",
    misconception="the backup need not execute a get",
    rejected_by="backup_remembers_replies",
)
def on_forward(self, source, forward):
    for index, request in enumerate(forward.requests, forward.after + 1):
        if index == self.executed + 1:
            if request.f == "get":
                self.executed = index
            else:
                self.perform(index, request)
    self.send(source, ForwardReply(forward.view, self.executed))


@answer(
    "4.7",
    misconception="a request's index is found by searching the batch for it",
    rejected_by="backup_remembers_replies",
)
def on_forward(self, source, forward):
    for request in forward.requests:
        index = forward.after + 1 + forward.requests.index(request)
        if index == self.executed + 1:
            self.perform(index, request)
    self.send(source, ForwardReply(forward.view, self.executed))


@answer(
    "4.7",
    misconception="an empty backup may start at any index",
    rejected_by="gaps_wait",
)
def on_forward(self, source, forward):
    for index, request in enumerate(forward.requests, forward.after + 1):
        if index == self.executed + 1 or self.executed == 0:
            self.perform(index, request)
    self.send(source, ForwardReply(forward.view, self.executed))


@answer(
    "4.8",
    misconception="the primary counts completed requests apart from self.executed",
    rejected_by="answers_confirmed",
)
def on_forward_reply(self, source, reply):
    self.done = getattr(self, "done", self.executed)
    while self.done < reply.index and self.done + 1 in self.waiting:
        self.done += 1
        self.settle(self.done)


@answer(
    "4.9",
    misconception="the previous view always has the previous number",
    rejected_by="acknowledges_after_state",
)
def enter(self, view):
    self.view = view
    if self.is_primary and view.backup is not None:
        self.settled = view.number - 1
        self.send_state()
        return
    self.settled = view.number
    if self.is_primary:
        self.settle_all()
    else:
        self.waiting = {}


@answer(
    "4.6",
    misconception="a separate index counter stays valid after the primary is deposed",
    rejected_by="passes_on",
)
def on_request(self, source, request):
    self.last_index = index = max(getattr(self, "last_index", 0), self.executed) + 1
    self.waiting[index] = (source, request)
    if self.view.backup is None:
        self.settle(index)
    else:
        self.forward()


@answer(
    "4.6",
    misconception="a request that a view change dropped is still pending",
    rejected_by="passes_on",
)
def on_request(self, source, request):
    last = self.answered.get(request.session)
    queued = self.__dict__.setdefault("queued", {})
    if queued.get(request.session) == request.number and (last is None or last.number < request.number):
        self.forward()
        return
    queued[request.session] = request.number
    index = self.executed + len(self.waiting) + 1
    self.waiting[index] = (source, request)
    if self.view.backup is None:
        self.settle(index)
    else:
        self.forward()


@answer(
    "4.7",
    misconception="executed requests stay valid after a state transfer",
    rejected_by="backup_takes_the_new",
)
def on_forward(self, source, forward):
    buffer = self.__dict__.setdefault("buffer", {})
    if forward.after <= self.executed:
        buffer.update(enumerate(forward.requests, forward.after + 1))
    while self.executed + 1 in buffer:
        self.perform(self.executed + 1, buffer[self.executed + 1])
    self.send(source, ForwardReply(forward.view, self.executed))


@answer(
    "4.7",
    misconception="buffered requests stay valid in the next view",
    rejected_by="gaps_wait",
)
def on_forward(self, source, forward):
    self.buffer = getattr(self, "buffer", {}) | dict(enumerate(forward.requests, forward.after + 1))
    while self.executed + 1 in self.buffer:
        self.perform(self.executed + 1, self.buffer.pop(self.executed + 1))
    self.send(source, ForwardReply(forward.view, self.executed))


@answer(
    "4.8",
    misconception="a pending retry can be discarded",
    rejected_by="confirms_several",
)
def on_forward_reply(self, source, reply):
    done = set()
    for index in sorted(self.waiting):
        if index <= reply.index:
            request = self.waiting[index][1]
            if (request.session, request.number) in done:
                del self.waiting[index]
            else:
                done.add((request.session, request.number))
                self.settle(index)


@answer(
    "4.8",
    misconception="an acknowledgement of an index that is not pending is outdated",
    rejected_by="confirms_several",
)
def on_forward_reply(self, source, reply):
    if reply.index in self.waiting:
        for index in range(min(self.waiting), reply.index + 1):
            self.settle(index)
