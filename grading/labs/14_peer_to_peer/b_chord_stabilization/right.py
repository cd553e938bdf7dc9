"""Lab 14b: correct answers that differ from the reference solutions."""

from itertools import takewhile

from grading.authoring.answers import answer


@answer("14.4", variant="clear the predecessor")
def on_stabilize_reply(self, source, reply):
    if reply.predecessor and between(self.identifier, reply.predecessor, source):
        self.send_request(reply.predecessor, "check_candidate")
    self.successors = (source, *takewhile(lambda node: node != self.id, reply.successors[: self.r - 1]))
    self.send(self.successors[0], Notify())


@answer("14.5", variant="clear the predecessor")
def on_notify(self, source):
    if source == self.predecessor:
        return
    if self.predecessor and between(source, self.predecessor, self.id):
        self.send_request(self.predecessor, "check_predecessor")
        self.claimant = self.claimant or source
    else:
        self.predecessor = source


@answer("14.6", variant="clear the predecessor")
def on_timeout(self, peer, purpose):
    if self.predecessor == peer:
        self.predecessor = None
    first = self.successors[0]
    self.successors = tuple(node for node in self.successors if node != peer) or self.successors
    if self.successors[0] != first:
        self.send_request(self.successors[0], "stabilize")


@answer("14.3", variant="lists, and stabilize on joining")
def on_join_reply(self, source, reply):
    self.is_member, self.predecessor, self.successors = True, source, list(reply.successors[: self.r])
    self.send_request(self.successors[0], "stabilize")


@answer("14.6", variant="lists, and stabilize on joining")
def on_timeout(self, peer, purpose):
    if purpose == "check_predecessor":
        if peer == self.predecessor:
            self.predecessor = self.claimant
    elif purpose == "stabilize":
        if len(self.successors) > 1:
            self.successors = [node for node in self.successors if node != peer]
        self.send_request(self.successors[0], "stabilize")


@answer("14.5", variant="extra state")
def on_notify(self, source):
    self.notified_by = {source: True}
    if self.predecessor in (None, source) or between(self.predecessor, source, self.id):
        self.predecessor = source
        return
    if self.claimant is None or between(self.claimant, source, self.id):
        self.claimant = source
    self.send_request(self.predecessor, "check_predecessor")


@answer("14.3", variant="fewest messages, and no claimant")
def on_join_reply(self, source, reply):
    self.predecessor = None
    self.successors = reply.successors
    self.is_member = True


@answer("14.4", variant="fewest messages, and no claimant")
def on_stabilize_reply(self, source, reply):
    ring = (source, *reply.successors, self.id)
    self.successors = ring[: min(self.r, ring.index(self.id))]
    if reply.predecessor == self.id:
        return
    self.send(source, Notify())
    if reply.predecessor and between(self.id, reply.predecessor, source):
        self.send_request(reply.predecessor, "stabilize")


@answer("14.5", variant="fewest messages, and no claimant")
def on_notify(self, source):
    old = self.predecessor
    if old is None or between(old, source, self.id):
        self.predecessor = source
    elif source != old:
        self.send_request(old, "check_predecessor")


@answer("14.4", variant="at most one turn of the ring")
def on_stabilize_reply(self, source, reply):
    self.successors = (source,)
    for node in reply.successors[: self.r - 1]:
        if not between(self.successors[-1], node, self.id):
            break
        self.successors += (node,)
    self.send(source, Notify())
    if reply.predecessor and between(self.id, reply.predecessor, source):
        self.send_request(reply.predecessor, "check_candidate")
