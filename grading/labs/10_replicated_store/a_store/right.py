"""Lab 10, part `store`: right answers, written differently from the course's."""

from grading.authoring.answers import answer

# -- guards first --------------------------------------------------------------------------------


@answer("10.1", variant="guards first")
def execute(self, command):
    client, number = command[0], command[1]
    known = self.sessions.get(client)
    if known and known[0] > number:
        return None
    if known and known[0] == number:
        return known[1]
    outcome = self.perform(*command[2:])
    self.sessions = {**self.sessions, client: (number, outcome)}
    return outcome


@answer("10.2", variant="guards first")
def answer(self, index, command, result):
    waits = self.waiting[index]
    del self.waiting[index]
    if (command[0], command[1]) != waits:
        self.refuse(*waits)
        return
    self.send(waits[0], Reply(number=waits[1], done=True, result=result, leader_id=self.leader_id))


@answer("10.3", variant="guards first")
def go_on(self, reply):
    if not self.pending:
        return
    if reply is None:
        hint = None
    elif reply.number != self.number:
        return
    elif reply.done:
        self.complete(self.pending, reply.result)
        self.cancel_timer("patience")
        self.cancel_timer("pause")
        self.pending = None
        return
    else:
        hint = reply.leader_id
    if self.tries == TRIES_MAX:
        unknown, self.pending = self.pending, None
        self.cancel_timer("patience")
        self.cancel_timer("pause")
        self.give_up(unknown)
        return
    self.asked = hint if hint is not None else self.after(self.asked)
    self.ask_soon()


# -- tables and helpers ----------------------------------------------------------------------------


def is_late(clerk, reply):
    return clerk.pending is None or (reply is not None and reply.number != clerk.number)


@answer("10.1", variant="helpers")
def execute(self, command):
    client, number, *call = command
    last = self.sessions.setdefault(client, (0, None))[0]
    if number > last:
        self.sessions[client] = (number, self.perform(*call))
    at, result = self.sessions[client]
    return result if at == number else None


@answer("10.2", variant="helpers")
def answer(self, index, command, result):
    (client, number), mine = self.waiting.pop(index), False
    if command != NOOP:
        mine = command[0] == client and command[1] == number
    reply = Reply(number, True, result, self.leader_id) if mine else Reply(number, False, None, self.leader_id)
    self.send(client, reply)


@answer("10.3", variant="helpers")
def go_on(self, reply):
    if is_late(self, reply):
        return
    match reply:
        case Reply(done=True):
            return self.end(reply.result)
        case Reply(leader_id=str(hint)):
            whom = hint
        case _:
            whom = self.after(self.asked)
    if self.tries < TRIES_MAX:
        self.asked = whom
        return self.ask_soon()
    self.give_up(self.pending)
    self.stop()
