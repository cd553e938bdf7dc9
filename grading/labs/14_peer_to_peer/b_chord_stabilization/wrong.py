"""Lab 14b: wrong answers, each named after its misconception."""

from grading.authoring.answers import answer


@answer("14.3", misconception="a single successor, as published", rejected_by="ring_is_correct")
def on_join_reply(self, source, reply):
    self.predecessor = source
    self.successors = reply.successors[:1]
    self.is_member = True


@answer("14.3", misconception="the predecessor's predecessor", rejected_by="complete_join")
def on_join_reply(self, source, reply):
    self.predecessor = reply.predecessor
    self.successors = reply.successors
    self.is_member = True


@answer("14.3", misconception="the sender is the successor", rejected_by="complete_join")
def on_join_reply(self, source, reply):
    self.predecessor = source
    self.successors = (source, *reply.successors)[: self.r]
    self.is_member = True


@answer("14.3", misconception="never becomes a member", rejected_by="complete_join")
def on_join_reply(self, source, reply):
    self.predecessor = source
    self.successors = reply.successors


@answer("14.3", misconception="lists have at most two entries", rejected_by="random_joins")
def on_join_reply(self, source, reply):
    self.predecessor = source
    self.successors = reply.successors[:2]
    self.is_member = True


@answer("14.4", misconception="a single successor", rejected_by="rebuilds_successor_list")
def on_stabilize_reply(self, source, reply):
    successors = [source, *reply.successors]
    if self.id in successors:
        del successors[successors.index(self.id) :]
    self.successors = tuple(successors[:1])
    self.send(source, Notify())
    candidate = reply.predecessor
    if candidate is not None and between(self.id, candidate, source):
        self.send_request(candidate, "check_candidate")


@answer("14.4", misconception="the list grows", rejected_by="rebuilds_successor_list")
def on_stabilize_reply(self, source, reply):
    successors = [source, *reply.successors]
    if self.id in successors:
        del successors[successors.index(self.id) :]
    self.successors = tuple(successors)
    self.send(source, Notify())
    candidate = reply.predecessor
    if candidate is not None and between(self.id, candidate, source):
        self.send_request(candidate, "check_candidate")


@answer("14.4", misconception="the constant instead of self.r", rejected_by="rebuilds_successor_list")
def on_stabilize_reply(self, source, reply):
    successors = [source, *reply.successors]
    if self.id in successors:
        del successors[successors.index(self.id) :]
    self.successors = tuple(successors[:SUCCESSOR_LIST_LENGTH])
    self.send(source, Notify())
    candidate = reply.predecessor
    if candidate is not None and between(self.id, candidate, source):
        self.send_request(candidate, "check_candidate")


@answer("14.4", misconception="old entries are kept", rejected_by="rebuilds_successor_list")
def on_stabilize_reply(self, source, reply):
    successors = list(dict.fromkeys([source, *self.successors, *reply.successors]))
    if self.id in successors:
        del successors[successors.index(self.id) :]
    self.successors = tuple(successors[: self.r])
    self.send(source, Notify())
    candidate = reply.predecessor
    if candidate is not None and between(self.id, candidate, source):
        self.send_request(candidate, "check_candidate")


@answer("14.4", misconception="the node lists itself", rejected_by="list_does_not_wrap")
def on_stabilize_reply(self, source, reply):
    successors = [source, *reply.successors]
    self.successors = tuple(successors[: self.r])
    self.send(source, Notify())
    candidate = reply.predecessor
    if candidate is not None and between(self.id, candidate, source):
        self.send_request(candidate, "check_candidate")


@answer("14.4", misconception="entries after the node itself are kept", rejected_by="list_does_not_wrap")
def on_stabilize_reply(self, source, reply):
    successors = [source, *reply.successors]
    if self.id in successors:
        successors.remove(self.id)
    self.successors = tuple(successors[: self.r])
    self.send(source, Notify())
    candidate = reply.predecessor
    if candidate is not None and between(self.id, candidate, source):
        self.send_request(candidate, "check_candidate")


@answer("14.4", misconception="an unchecked successor, as published", rejected_by="checks_candidate_first")
def on_stabilize_reply(self, source, reply):
    successors = [source, *reply.successors]
    if self.id in successors:
        del successors[successors.index(self.id) :]
    self.successors = tuple(successors[: self.r])
    self.send(source, Notify())
    candidate = reply.predecessor
    if candidate is not None and between(self.id, candidate, source):
        self.successors = (candidate, *self.successors)[: self.r]


@answer("14.4", misconception="no Notify while there is a candidate", rejected_by="checks_candidate_first")
def on_stabilize_reply(self, source, reply):
    successors = [source, *reply.successors]
    if self.id in successors:
        del successors[successors.index(self.id) :]
    self.successors = tuple(successors[: self.r])
    candidate = reply.predecessor
    if candidate is not None and between(self.id, candidate, source):
        self.send_request(candidate, "check_candidate")
    else:
        self.send(source, Notify())


@answer("14.4", misconception="candidates do not wrap around", rejected_by="random_replies")
def on_stabilize_reply(self, source, reply):
    successors = [source, *reply.successors]
    if self.id in successors:
        del successors[successors.index(self.id) :]
    self.successors = tuple(successors[: self.r])
    self.send(source, Notify())
    candidate = reply.predecessor
    if candidate is not None and self.identifier < identifier_of(candidate) < identifier_of(source):
        self.send_request(candidate, "check_candidate")


@answer(
    "14.4", misconception="any other predecessor is a candidate", rejected_by="ignores_other_predecessors"
)
def on_stabilize_reply(self, source, reply):
    successors = [source, *reply.successors]
    if self.id in successors:
        del successors[successors.index(self.id) :]
    self.successors = tuple(successors[: self.r])
    self.send(source, Notify())
    candidate = reply.predecessor
    if candidate is not None and candidate != self.id:
        self.send_request(candidate, "check_candidate")


@answer("14.4", misconception="the predecessor is never None", rejected_by="ignores_other_predecessors")
def on_stabilize_reply(self, source, reply):
    successors = [source, *reply.successors]
    if self.id in successors:
        del successors[successors.index(self.id) :]
    self.successors = tuple(successors[: self.r])
    self.send(source, Notify())
    candidate = reply.predecessor
    if between(self.id, candidate, source):
        self.send_request(candidate, "check_candidate")


@answer("14.4", misconception="new members are never discovered", rejected_by="ring_recovers_in_simulation")
def on_stabilize_reply(self, source, reply):
    successors = (source, *reply.successors, self.id)
    self.successors = successors[: successors.index(self.id)][: self.r]
    self.send(source, Notify())


@answer("14.5", misconception="a stale predecessor, as published", rejected_by="ring_is_correct")
def on_notify(self, source):
    if self.predecessor is None or between(self.predecessor, source, self.id):
        self.predecessor = source


@answer("14.5", misconception="the latest claim wins", rejected_by="checks_old_predecessor")
def on_notify(self, source):
    self.predecessor = source


@answer("14.5", misconception="the claimant is checked", rejected_by="checks_old_predecessor")
def on_notify(self, source):
    old = self.predecessor
    if old is None or between(old, source, self.id):
        self.predecessor = source
    elif source != old:
        self.claimant = source
        self.send_request(source, "check_predecessor")


@answer("14.5", misconception="the predecessor competes with itself", rejected_by="adopts_closer_predecessor")
def on_notify(self, source):
    old = self.predecessor
    if old is None or between(old, source, self.id):
        self.predecessor = source
    else:
        self.claimant = source
        self.send_request(old, "check_predecessor")


@answer("14.5", misconception="predecessors do not wrap around", rejected_by="adopts_closer_predecessor")
def on_notify(self, source):
    old = self.predecessor
    if old is None or identifier_of(old) < identifier_of(source) < self.identifier:
        self.predecessor = source
    elif source != old:
        self.claimant = source
        self.send_request(old, "check_predecessor")


@answer("14.5", misconception="claims are ignored during a check", rejected_by="random_notifications")
def on_notify(self, source):
    old = self.predecessor
    if self.claimant:
        return
    if old is None or between(old, source, self.id):
        self.predecessor = source
    elif source != old:
        self.claimant = source
        self.send_request(old, "check_predecessor")


@answer(
    "14.6", misconception="the next successor waits for the next round", rejected_by="skips_failed_successors"
)
def on_timeout(self, peer, purpose):
    if purpose == "stabilize":
        if peer == self.successors[0] and len(self.successors) > 1:
            self.successors = self.successors[1:]
    elif purpose == "check_predecessor" and peer == self.predecessor:
        self.predecessor = self.claimant


@answer("14.6", misconception="the last successor is removed", rejected_by="skips_failed_successors")
def on_timeout(self, peer, purpose):
    if purpose == "stabilize":
        if peer == self.successors[0]:
            self.successors = self.successors[1:]
        if self.successors:
            self.send_request(self.successors[0], "stabilize")
    elif purpose == "check_predecessor" and peer == self.predecessor:
        self.predecessor = self.claimant


@answer(
    "14.6", misconception="a failed candidate removes the successor", rejected_by="survives_failed_candidate"
)
def on_timeout(self, peer, purpose):
    if purpose != "check_predecessor":
        if len(self.successors) > 1:
            self.successors = self.successors[1:]
            self.send_request(self.successors[0], "stabilize")
    elif purpose == "check_predecessor" and peer == self.predecessor:
        self.predecessor = self.claimant


@answer("14.6", misconception="a failed predecessor is kept", rejected_by="drops_failed_predecessor")
def on_timeout(self, peer, purpose):
    if purpose == "stabilize":
        if peer == self.successors[0] and len(self.successors) > 1:
            self.successors = self.successors[1:]
            self.send_request(self.successors[0], "stabilize")
    elif purpose == "check_predecessor" and peer == self.predecessor:
        self.claimant = None


@answer("14.6", misconception="a late timeout removes the new successor", rejected_by="late_timeouts")
def on_timeout(self, peer, purpose):
    if purpose == "stabilize":
        if len(self.successors) > 1:
            self.successors = self.successors[1:]
            self.send_request(self.successors[0], "stabilize")
    elif purpose == "check_predecessor" and peer == self.predecessor:
        self.predecessor = self.claimant


@answer("14.6", misconception="a late timeout replaces the new predecessor", rejected_by="late_timeouts")
def on_timeout(self, peer, purpose):
    if purpose == "stabilize":
        if peer == self.successors[0] and len(self.successors) > 1:
            self.successors = self.successors[1:]
            self.send_request(self.successors[0], "stabilize")
    elif purpose == "check_predecessor":
        self.predecessor = self.claimant


@answer("14.6", misconception="any timeout clears the predecessor", rejected_by="random_maintenance_events")
def on_timeout(self, peer, purpose):
    if purpose == "stabilize":
        if peer == self.successors[0] and len(self.successors) > 1:
            self.successors = self.successors[1:]
            self.send_request(self.successors[0], "stabilize")
    else:
        self.predecessor = self.claimant


@answer(
    "14.6", misconception="the failed successor moves to the end", rejected_by="long_maintenance_sequences"
)
def on_timeout(self, peer, purpose):
    if purpose == "stabilize":
        if peer == self.successors[0] and len(self.successors) > 1:
            self.successors = (*self.successors[1:], peer)
            self.send_request(self.successors[0], "stabilize")
    elif purpose == "check_predecessor" and peer == self.predecessor:
        self.predecessor = self.claimant


@answer("14.4", misconception="a candidate is checked only once", rejected_by="repeated_stabilizations")
def on_stabilize_reply(self, source, reply):
    nodes = [source, *reply.successors]
    if self.id in nodes:
        nodes = nodes[: nodes.index(self.id)]
    self.successors = tuple(nodes[: self.r])
    self.send(source, Notify())
    p = reply.predecessor
    if p is not None and between(self.id, p, source) and p != getattr(self, "tried", None):
        self.tried = p
        self.send_request(p, "check_candidate")


@answer("14.4", misconception="one candidate at a time", rejected_by="repeated_stabilizations")
def on_stabilize_reply(self, source, reply):
    nodes = [source, *reply.successors]
    if self.id in nodes:
        nodes = nodes[: nodes.index(self.id)]
    self.successors = tuple(nodes[: self.r])
    self.send(source, Notify())
    p = reply.predecessor
    if p is not None and between(self.id, p, source) and all(x != "check_candidate" for _, x in self.pending):
        self.send_request(p, "check_candidate")


@answer("14.5", misconception="a successor cannot be the predecessor", rejected_by="repeated_notifications")
def on_notify(self, source):
    if self.predecessor is None or between(self.predecessor, source, self.id):
        self.predecessor = source
    elif source != self.predecessor and source not in self.successors:
        self.claimant = source
        self.send_request(self.predecessor, "check_predecessor")


@answer("14.4", misconception="the predecessor is never a candidate", rejected_by="checks_candidate_first")
def on_stabilize_reply(self, source, reply):
    nodes = [source, *reply.successors]
    if self.id in nodes:
        nodes = nodes[: nodes.index(self.id)]
    self.successors = tuple(nodes[: self.r])
    self.send(source, Notify())
    p = reply.predecessor
    if p is not None and p != self.predecessor and between(self.id, p, source):
        self.send_request(p, "check_candidate")


@answer("14.3", misconception="truncates to the default list length", rejected_by="complete_join")
def on_join_reply(self, source, reply):
    self.predecessor = source
    self.successors = tuple(reply.successors[:SUCCESSOR_LIST_LENGTH])
    self.is_member = True


@answer("14.3", misconception="sorts the list by identifier", rejected_by="complete_join")
def on_join_reply(self, source, reply):
    self.predecessor = source
    self.successors = tuple(sorted(reply.successors, key=identifier_of))
    self.is_member = True
