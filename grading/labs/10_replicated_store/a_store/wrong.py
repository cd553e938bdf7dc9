"""Lab 10, part `store`: wrong answers, each named after the misconception behind it."""

from grading.authoring.answers import answer

# -- 10.1 --------------------------------------------------------------------------------------


@answer(
    "10.1",
    misconception="the log has each command once",
    rejected_by="repeats_change_nothing",
)
def execute(self, command):
    client, number, f, key, value = command
    result = self.perform(f, key, value)
    self.sessions[client] = number, result
    return result


@answer(
    "10.1",
    misconception="only the same number is old",
    rejected_by="older_copies_change_nothing",
)
def execute(self, command):
    client, number, f, key, value = command
    last, result = self.sessions.get(client, (0, None))
    if number != last:
        result = self.perform(f, key, value)
        self.sessions[client] = number, result
    return result


@answer(
    "10.1",
    misconception="a command that was carried out needs no answer",
    rejected_by="repeats_are_answered",
)
def execute(self, command):
    client, number, f, key, value = command
    last, result = self.sessions.get(client, (0, None))
    if number <= last:
        return None
    result = self.perform(f, key, value)
    self.sessions[client] = number, result
    return result


@answer(
    "10.1",
    misconception="numbers are those of the store, not of a client",
    rejected_by="clients_count_for_themselves",
)
def execute(self, command):
    client, number, f, key, value = command
    last = max([n for n, _ in self.sessions.values()], default=0)
    known, result = self.sessions.get(client, (0, None))
    if number > last or (number > known and known == 0 and not self.sessions):
        result = self.perform(f, key, value)
        self.sessions[client] = number, result
        return result
    return result if number == known else None


@answer(
    "10.1",
    misconception="the next number is the last one plus one",
    rejected_by="carries_out_commands",
)
def execute(self, command):
    client, number, f, key, value = command
    last, result = self.sessions.get(client, (0, None))
    if number == last + 1:
        result = self.perform(f, key, value)
        self.sessions[client] = number, result
    return result if number in (last, last + 1) else None


@answer(
    "10.1",
    misconception="what does not write need not be remembered",
    rejected_by="repeats_are_answered",
)
def execute(self, command):
    client, number, f, key, value = command
    if f == "get":
        return self.perform(f, key, value)
    last, result = self.sessions.get(client, (0, None))
    if number > last:
        result = self.perform(f, key, value)
        self.sessions[client] = number, result
    return result if number >= last else None


@answer(
    "10.1",
    misconception="an old copy gets the newest result",
    rejected_by=("carries_out_commands", "older_copies_change_nothing"),
)
def execute(self, command):
    client, number, f, key, value = command
    last, result = self.sessions.get(client, (0, "nothing"))
    if number > last:
        result = self.perform(f, key, value)
        self.sessions[client] = number, result
    return self.sessions[client][1] if number == last else (result or "old")


@answer("10.1", misconception="to know the number is enough", rejected_by=("repeats_are_answered", "keeps_the_table"))
def execute(self, command):
    client, number, f, key, value = command
    last = self.sessions.get(client, (0, None))[0]
    if number > last:
        result = self.perform(f, key, value)
        self.sessions[client] = number, None
        return result
    return None


@answer(
    "10.1",
    misconception="an empty text need not be remembered",
    rejected_by="repeats_are_answered",
)
def execute(self, command):
    client, number, f, key, value = command
    last, result = self.sessions.get(client, (0, None))
    if number > last:
        result = self.perform(f, key, value)
        self.sessions[client] = number, result if result != "" else None
        return result
    return result if number == last else None


# -- 10.2 --------------------------------------------------------------------------------------


@answer(
    "10.2",
    misconception="the entry at my index is mine",
    rejected_by="lost_lead_is_no_answer",
)
def answer(self, index, command, result):
    client, number = self.waiting.pop(index)
    self.send(client, Reply(number, True, result, self.leader_id))


@answer(
    "10.2",
    misconception="the same client means the same call",
    rejected_by="lost_lead_is_no_answer",
)
def answer(self, index, command, result):
    client, number = self.waiting.pop(index)
    if command[0] == client:
        self.send(client, Reply(number, True, result, self.leader_id))
    else:
        self.refuse(client, number)


@answer(
    "10.2",
    misconception="the same number means the same call",
    rejected_by="lost_lead_is_no_answer",
)
def answer(self, index, command, result):
    client, number = self.waiting.pop(index)
    if command[1] == number:
        self.send(client, Reply(number, True, result, self.leader_id))
    else:
        self.refuse(client, number)


@answer(
    "10.2",
    misconception="whose command it is, is answered, whoever waits",
    rejected_by="lost_lead_is_no_answer",
)
def answer(self, index, command, result):
    self.waiting.pop(index)
    if command[0]:
        self.send(command[0], Reply(command[1], True, result, self.leader_id))


@answer(
    "10.2",
    misconception="only what is done needs an answer",
    rejected_by="lost_lead_is_no_answer",
)
def answer(self, index, command, result):
    client, number = self.waiting.pop(index)
    if command[:2] == (client, number):
        self.send(client, Reply(number, True, result, self.leader_id))


@answer(
    "10.2",
    misconception="a call that was answered may go on waiting",
    rejected_by="nobody_waits_after_an_answer",
)
def answer(self, index, command, result):
    client, number = self.waiting[index]
    if command[:2] == (client, number):
        self.send(client, Reply(number, True, result, self.leader_id))
    else:
        self.refuse(client, number)


@answer(
    "10.2",
    misconception="done, and the rest the client can read",
    rejected_by="answers_after_applying",
)
def answer(self, index, command, result):
    client, number = self.waiting.pop(index)
    if command[:2] == (client, number):
        self.send(client, Reply(number, True, None, self.leader_id))
    else:
        self.refuse(client, number)


@answer(
    "10.2",
    misconception="a result that is not true means not done",
    rejected_by="answers_after_applying",
)
def answer(self, index, command, result):
    client, number = self.waiting.pop(index)
    if command[:2] == (client, number) and result:
        self.send(client, Reply(number, True, result, self.leader_id))
    else:
        self.refuse(client, number)


@answer(
    "10.2",
    misconception="who does not lead has nothing to answer",
    rejected_by="kept_entry_is_an_answer",
)
def answer(self, index, command, result):
    client, number = self.waiting.pop(index)
    if command[:2] == (client, number) and self.role is Role.LEADER:
        self.send(client, Reply(number, True, result, self.leader_id))
    else:
        self.refuse(client, number)


@answer(
    "10.2",
    misconception="a client that has gone on has had its answer",
    rejected_by="lost_lead_is_no_answer",
)
def answer(self, index, command, result):
    client, number = self.waiting.pop(index)
    if command[0] == client and command[1] >= number:
        self.send(client, Reply(number, True, result, self.leader_id))
    else:
        self.refuse(client, number)


@answer(
    "10.2",
    misconception="when one entry is lost, all are",
    rejected_by="lost_lead_is_no_answer",
)
def answer(self, index, command, result):
    client, number = self.waiting.pop(index)
    if command[:2] == (client, number):
        self.send(client, Reply(number, True, result, self.leader_id))
    else:
        self.refuse(client, number)
        for client, number in self.waiting.values():
            self.refuse(client, number)
        self.waiting = {}


# -- 10.3 --------------------------------------------------------------------------------------


@answer(
    "10.3",
    misconception="each request has a number of its own",
    rejected_by=("follows_the_hint", "goes_on_after_silence"),
)
def go_on(self, reply):
    if self.pending is None or (reply is not None and reply.number != self.number):
        return
    if reply is not None and reply.done:
        self.end(reply.result)
    elif self.tries >= TRIES_MAX:
        self.give_up(self.pending)
        self.stop()
    else:
        self.number += 1
        self.asked = (reply and reply.leader_id) or self.after(self.asked)
        self.ask_soon()


@answer(
    "10.3",
    misconception="without an answer, nothing has happened, so it is another request",
    rejected_by="goes_on_after_silence",
)
def go_on(self, reply):
    if self.pending is None or (reply is not None and reply.number != self.number):
        return
    if reply is not None and reply.done:
        self.end(reply.result)
    elif self.tries >= TRIES_MAX:
        self.give_up(self.pending)
        self.stop()
    else:
        self.number += reply is None
        self.asked = (reply and reply.leader_id) or self.after(self.asked)
        self.ask_soon()


@answer(
    "10.3",
    misconception="any reply answers what is asked now",
    rejected_by="ignores_late_replies",
)
def go_on(self, reply):
    if self.pending is None:
        return
    if reply is not None and reply.done:
        self.end(reply.result)
    elif self.tries >= TRIES_MAX:
        self.give_up(self.pending)
        self.stop()
    else:
        self.asked = (reply and reply.leader_id) or self.after(self.asked)
        self.ask_soon()


@answer(
    "10.3",
    misconception="a late refusal is a refusal",
    rejected_by="ignores_late_replies",
)
def go_on(self, reply):
    if self.pending is None:
        return
    if reply is not None and reply.done:
        if reply.number == self.number:
            self.end(reply.result)
    elif self.tries >= TRIES_MAX:
        self.give_up(self.pending)
        self.stop()
    else:
        self.asked = (reply and reply.leader_id) or self.after(self.asked)
        self.ask_soon()


@answer(
    "10.3",
    misconception="no answer after so long means that it failed",
    rejected_by="gives_up_as_unknown",
)
def go_on(self, reply):
    if self.pending is None or (reply is not None and reply.number != self.number):
        return
    if reply is not None and reply.done:
        self.end(reply.result)
    elif self.tries >= TRIES_MAX:
        self.fail(self.pending)
        self.stop()
    else:
        self.asked = (reply and reply.leader_id) or self.after(self.asked)
        self.ask_soon()


@answer(
    "10.3",
    misconception="one may ask for ever",
    rejected_by="gives_up_as_unknown",
)
def go_on(self, reply):
    if self.pending is None or (reply is not None and reply.number != self.number):
        return
    if reply is not None and reply.done:
        self.end(reply.result)
    else:
        self.asked = (reply and reply.leader_id) or self.after(self.asked)
        self.ask_soon()


@answer(
    "10.3",
    misconception="hints are for others, the next node will do",
    rejected_by="follows_the_hint",
)
def go_on(self, reply):
    if self.pending is None or (reply is not None and reply.number != self.number):
        return
    if reply is not None and reply.done:
        self.end(reply.result)
    elif self.tries >= TRIES_MAX:
        self.give_up(self.pending)
        self.stop()
    else:
        self.asked = self.after(self.asked)
        self.ask_soon()


@answer(
    "10.3",
    misconception="who led once will answer in the end",
    rejected_by="goes_on_after_silence",
)
def go_on(self, reply):
    if self.pending is None or (reply is not None and reply.number != self.number):
        return
    if reply is not None and reply.done:
        self.end(reply.result)
    elif self.tries >= TRIES_MAX:
        self.give_up(self.pending)
        self.stop()
    else:
        if reply is not None:
            self.asked = reply.leader_id or self.after(self.asked)
        self.ask_soon()


@answer(
    "10.3",
    misconception="an answer without a result is no answer",
    rejected_by="answers_end_calls",
)
def go_on(self, reply):
    if self.pending is None or (reply is not None and reply.number != self.number):
        return
    if reply is not None and reply.result:
        self.end(reply.result)
    elif self.tries >= TRIES_MAX:
        self.give_up(self.pending)
        self.stop()
    else:
        self.asked = (reply and reply.leader_id) or self.after(self.asked)
        self.ask_soon()


@answer(
    "10.3",
    misconception="who refuses is there, and will do it some day",
    rejected_by="gives_up_as_unknown",
)
def go_on(self, reply):
    if self.pending is None or (reply and reply.number != self.number):
        return
    if reply and reply.done:
        self.end(reply.result)
    elif reply is None and self.tries >= TRIES_MAX:
        self.give_up(self.pending)
        self.stop()
    else:
        self.asked = (reply and reply.leader_id) or self.after(self.asked)
        self.ask_soon()


@answer("10.3", misconception="the last try is one too many", rejected_by="gives_up_as_unknown")
def go_on(self, reply):
    if self.pending is None or (reply and reply.number != self.number):
        return
    if self.tries >= TRIES_MAX:
        self.give_up(self.pending)
        self.stop()
        return
    if reply and reply.done:
        self.end(reply.result)
        return
    self.asked = (reply and reply.leader_id) or self.after(self.asked)
    self.ask_soon()


@answer(
    "10.3",
    misconception="the sooner it asks again, the better",
    rejected_by="follows_the_hint",
)
def go_on(self, reply):
    if reply and (self.pending is None or reply.number != self.number):
        return
    if reply and reply.done:
        self.end(reply.result)
    elif self.tries >= TRIES_MAX:
        self.give_up(self.pending)
        self.stop()
    else:
        hint = reply.leader_id if reply else None
        self.asked = hint or self.after(self.asked)
        self.ask()


@answer(
    "10.3",
    misconception="without a pending call, no timer fires",
    rejected_by="gives_up_as_unknown",
)
def go_on(self, reply):
    if reply and (self.pending is None or reply.number != self.number):
        return
    if reply and reply.done:
        self.end(reply.result)
    elif self.tries >= TRIES_MAX:
        self.give_up(self.pending)
        self.pending = None
    else:
        hint = reply.leader_id if reply else None
        self.asked = hint or self.after(self.asked)
        self.ask_soon()


@answer(
    "10.3",
    misconception="the next one is counted from the first",
    rejected_by="follows_the_hint",
)
def go_on(self, reply):
    if reply and (self.pending is None or reply.number != self.number):
        return
    if reply and reply.done:
        self.end(reply.result)
    elif self.tries >= TRIES_MAX:
        self.give_up(self.pending)
        self.stop()
    else:
        hint = reply.leader_id if reply else None
        self.asked = hint or self.peers[self.tries % len(self.peers)]
        self.ask_soon()


@answer(
    "10.1",
    misconception="what has failed may be tried again",
    rejected_by="repeats_are_answered",
)
def execute(self, command):
    client, number, f, key, value = command
    last, result = self.sessions.get(client, (0, None))
    if number > last or (number == last and result is False):
        result = self.perform(f, key, value)
        self.sessions[client] = number, result
    return result if number >= last else None


@answer(
    "10.2",
    misconception="whoever is refused may know the result all the same",
    rejected_by="lost_lead_is_no_answer",
)
def answer(self, index, command, result):
    client, number = self.waiting.pop(index)
    is_done = command[:2] == (client, number)
    self.send(client, Reply(number, is_done, result, self.leader_id))


@answer(
    "10.2",
    misconception="who leads again has lost no call",
    rejected_by="lost_lead_is_no_answer",
)
def answer(self, index, command, result):
    client, number = self.waiting.pop(index)
    if command[:2] == (client, number):
        self.send(client, Reply(number, True, result, self.leader_id))
    elif self.role is not Role.LEADER:
        self.refuse(client, number)


@answer(
    "10.1",
    misconception="whatever is old has the last result",
    rejected_by="older_copies_change_nothing",
)
def execute(self, command):
    client, number, f, key, value = command
    last, result = self.sessions.get(client, (0, None))
    if number > last:
        result = self.perform(f, key, value)
        self.sessions[client] = number, result
    return result


@answer(
    "10.1",
    misconception="the last number of each client is noted beside the table, which a snapshot replaces",
    rejected_by="older_copies_change_nothing",
)
def execute(self, command):
    client, number, f, key, value = command
    self.top = getattr(self, "top", {})
    if number > self.top.get(client, 0):
        self.top[client] = number
        self.sessions[client] = number, self.perform(f, key, value)
    last, result = self.sessions.get(client, (0, None))
    return result if number == last else None


@answer(
    "10.3",
    misconception="a late reply may still say who leads",
    rejected_by="ignores_late_replies",
)
def go_on(self, reply):
    if reply is not None and reply.leader_id:
        self.asked = reply.leader_id
    if self.pending is None or (reply is not None and reply.number != self.number):
        return
    if reply is not None and reply.done:
        self.end(reply.result)
    elif self.tries >= TRIES_MAX:
        self.give_up(self.pending)
        self.stop()
    else:
        if reply is None or not reply.leader_id:
            self.asked = self.after(self.asked)
        self.ask_soon()


@answer(
    "10.3",
    misconception="whoever answers knows who leads",
    rejected_by="answers_end_calls",
)
def go_on(self, reply):
    if self.pending is None or (reply is not None and reply.number != self.number):
        return
    if reply is not None and reply.done:
        self.asked = reply.leader_id
        self.end(reply.result)
    elif self.tries >= TRIES_MAX:
        self.give_up(self.pending)
        self.stop()
    else:
        self.asked = (reply and reply.leader_id) or self.after(self.asked)
        self.ask_soon()


@answer(
    "10.3",
    misconception="its own count of tries goes on in the next call",
    rejected_by="gives_up_as_unknown",
)
def go_on(self, reply):
    if self.pending is None or (reply is not None and reply.number != self.number):
        return
    if reply is not None and reply.done:
        self.end(reply.result)
        return
    self.total = getattr(self, "total", 0) + 1
    if self.total >= TRIES_MAX:
        self.give_up(self.pending)
        self.stop()
    else:
        self.asked = (reply and reply.leader_id) or self.after(self.asked)
        self.ask_soon()


# -- Other sizes, edge cases, and state that outlives its operation ----------------------------------


@answer("10.1", misconception="a skipped number is still new", rejected_by="older_copies_change_nothing")
def execute(self, command):
    client, number, f, key, value = command
    last, result = self.sessions.get(client, (0, None))
    self._seen = getattr(self, "_seen", set())
    is_skipped = number < last and (client, last) in self._seen and (client, number) not in self._seen
    self._seen.add((client, number))
    if is_skipped:
        return self.perform(f, key, value)
    if number > last:
        result = self.perform(f, key, value)
        self.sessions[client] = number, result
    return result if number >= last else None


@answer("10.1", misconception="an older get may be executed again", rejected_by="older_copies_change_nothing")
def execute(self, command):
    client, number, f, key, value = command
    last, result = self.sessions.get(client, (0, None))
    if number < last and f == "get":
        return self.perform(f, key, value)
    if number > last:
        result = self.perform(f, key, value)
        self.sessions[client] = number, result
    return result if number >= last else None


@answer(
    "10.1",
    misconception="a get that found nothing has no cached result",
    rejected_by="older_copies_change_nothing",
)
def execute(self, command):
    client, number, f, key, value = command
    last, result = self.sessions.get(client, (0, None))
    if number > last or (number == last and f == "get" and result is None):
        result = self.perform(f, key, value)
        self.sessions[client] = number, result
    return result if number >= last else None


@answer(
    "10.1",
    misconception="the same operation twice in a row is a duplicate",
    rejected_by="older_copies_change_nothing",
)
def execute(self, command):
    client, number, f, key, value = command
    last, result = self.sessions.get(client, (0, None))
    if number > last:
        self._last = getattr(self, "_last", {})
        if self._last.get(client) != (f, key, value):
            result = self.perform(f, key, value)
        self._last[client] = f, key, value
        self.sessions[client] = number, result
    return result if number >= last else None


@answer("10.1", misconception="the session table keeps only eight clients", rejected_by="clients_count_for_themselves")
def execute(self, command):
    client, number, f, key, value = command
    last, result = self.sessions.get(client, (0, None))
    if number > last:
        result = self.perform(f, key, value)
        self.sessions[client] = number, result
        self.sessions = dict(list(self.sessions.items())[-8:])
    return result if number >= last else None


@answer("10.1", misconception="the session table must be persisted", rejected_by="keeps_the_table")
def execute(self, command):
    client, number, f, key, value = command
    self.sessions = dict(self.storage.get("sessions", ())) | self.sessions
    last, result = self.sessions.get(client, (0, None))
    if number > last:
        result = self.perform(f, key, value)
        self.sessions[client] = number, result
        self.storage.save(sessions=tuple(self.sessions.items()))
    return result if number >= last else None


@answer(
    "10.2",
    misconception="a request in the session table is the applied command",
    rejected_by="lost_lead_is_no_answer",
)
def answer(self, index, command, result):
    client, number = self.waiting.pop(index)
    if command[:2] == (client, number) or self.sessions.get(client, (0,))[0] == number:
        self.send(client, Reply(number, True, result, self.leader_id))
    else:
        self.refuse(client, number)


@answer("10.2", misconception="a refusal ends all of that client's requests", rejected_by="lost_lead_is_no_answer")
def answer(self, index, command, result):
    client, number = self.waiting.pop(index)
    if command[:2] == (client, number):
        self.send(client, Reply(number, True, result, self.leader_id))
    else:
        self.refuse(client, number)
        self.waiting = {at: one for at, one in self.waiting.items() if one[0] != client}


@answer("10.2", misconception="any waiting client's command will do", rejected_by="lost_lead_is_no_answer")
def answer(self, index, command, result):
    client, number = self.waiting.pop(index)
    if command[:2] in [(client, number), *self.waiting.values()]:
        self.send(client, Reply(number, True, result, self.leader_id))
    else:
        self.refuse(client, number)


@answer("10.2", misconception="a request is refused only once", rejected_by="lost_lead_is_no_answer")
def answer(self, index, command, result):
    client, number = self.waiting.pop(index)
    if command[:2] == (client, number):
        self.send(client, Reply(number, True, result, self.leader_id))
    elif (client, number) not in getattr(self, "_refused", ()):
        self._refused = {*getattr(self, "_refused", ()), (client, number)}
        self.refuse(client, number)


@answer("10.3", misconception="the cluster is n1, n2 and n3", rejected_by="goes_on_after_silence")
def go_on(self, reply):
    is_stale = reply is not None and reply.number != self.number
    if self.pending is None or is_stale:
        return
    if reply is not None and reply.done:
        self.end(reply.result)
    elif self.tries >= TRIES_MAX:
        self.give_up(self.pending)
        self.stop()
    else:
        self.asked = (reply and reply.leader_id) or f"n{int(self.asked[1:]) % 3 + 1}"
        self.ask_soon()


@answer("10.3", misconception="a stale reply counts against the last attempt", rejected_by="gives_up_as_unknown")
def go_on(self, reply):
    is_stale = reply is not None and reply.number != self.number
    if self.pending is None or (is_stale and self.tries < TRIES_MAX):
        return
    if reply is not None and reply.done and not is_stale:
        self.end(reply.result)
    elif self.tries >= TRIES_MAX:
        self.give_up(self.pending)
        self.stop()
    else:
        self.asked = (reply and reply.leader_id) or self.after(self.asked)
        self.ask_soon()


@answer("10.3", misconception="a refusal without a hint is always retried", rejected_by="gives_up_as_unknown")
def go_on(self, reply):
    is_stale = reply is not None and reply.number != self.number
    if self.pending is None or is_stale:
        return
    if reply is not None and reply.done:
        self.end(reply.result)
    elif self.tries >= TRIES_MAX and (reply is None or reply.leader_id):
        self.give_up(self.pending)
        self.stop()
    else:
        self.asked = (reply and reply.leader_id) or self.after(self.asked)
        self.ask_soon()


@answer("10.3", misconception="only a lower number is stale", rejected_by="ignores_late_replies")
def go_on(self, reply):
    is_stale = reply is not None and reply.number < self.number
    if self.pending is None or is_stale:
        return
    if reply is not None and reply.done:
        self.end(reply.result)
    elif self.tries >= TRIES_MAX:
        self.give_up(self.pending)
        self.stop()
    else:
        self.asked = (reply and reply.leader_id) or self.after(self.asked)
        self.ask_soon()


@answer("10.3", misconception="a stale reply restarts the timeout", rejected_by="ignores_late_replies")
def go_on(self, reply):
    is_stale = reply is not None and reply.number != self.number
    if self.pending is not None and is_stale:
        self.set_timer("patience", PATIENCE_MS)
    if self.pending is None or is_stale:
        return
    if reply is not None and reply.done:
        self.end(reply.result)
    elif self.tries >= TRIES_MAX:
        self.give_up(self.pending)
        self.stop()
    else:
        self.asked = (reply and reply.leader_id) or self.after(self.asked)
        self.ask_soon()


@answer("10.3", misconception="no retry is scheduled when a result arrives", rejected_by="answers_end_calls")
def go_on(self, reply):
    is_stale = reply is not None and reply.number != self.number
    if self.pending is None or is_stale:
        return
    if reply is not None and reply.done:
        self.complete(self.pending, reply.result)
        self.cancel_timer("patience")
        self.pending = None
    elif self.tries >= TRIES_MAX:
        self.give_up(self.pending)
        self.stop()
    else:
        self.asked = (reply and reply.leader_id) or self.after(self.asked)
        self.ask_soon()
