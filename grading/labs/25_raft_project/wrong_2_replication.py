"""Lab 25, milestone 2: wrong answers, as edits of the right ones."""

from grading.authoring.answers import bug

bug(
    "25.2",
    misconception="the longer log is the more up-to-date one",
    rejected_by="leader_completeness",
    edits={
        "reference": [
            (
                "(request.last_log_term, request.last_log_index) >= (self.last_term(), self.last_index)",
                "request.last_log_index >= self.last_index",
            )
        ],
        "read_index": [
            (
                "(request.last_log_term, request.last_log_index) >= (self.term_at(last), last)",
                "request.last_log_index >= last",
            )
        ],
    },
)
bug(
    "25.2",
    misconception="logs with the same last term are equally up-to-date",
    rejected_by="majorities",
    edits={
        "stop_and_wait": [
            (
                "(request.last_log_term, request.last_log_index) >= (self.last_term(), self.last_index())",
                "request.last_log_term >= self.last_term()",
            )
        ],
        "role_objects": [
            (
                "(request.last_log_term, request.last_log_index) >= (self.last_term, self.last_index)",
                "request.last_log_term >= self.last_term",
            )
        ],
    },
)
bug(
    "25.2",
    misconception="a candidate's log must be both as new and as long",
    rejected_by="leader_completeness",
    edits={
        "reference": [
            (
                "(request.last_log_term, request.last_log_index) >= (self.last_term(), self.last_index)",
                "request.last_log_term >= self.last_term() and request.last_log_index >= self.last_index",
            )
        ],
        "role_objects": [
            (
                "(request.last_log_term, request.last_log_index) >= (self.last_term, self.last_index)",
                "request.last_log_term >= self.last_term and request.last_log_index >= self.last_index",
            )
        ],
    },
)
bug(
    "25.2",
    misconception="a higher term always restarts the election timer",
    rejected_by="majorities",
    edits={
        "reference": [
            (
                "        if self.role is Role.LEADER:\n            self.reset_election_timer()  #",
                "        self.reset_election_timer()  #",
            )
        ],
        "ticking": [("if leader is not None or self._role is Role.LEADER:", "if True:")],
        "read_index": [
            ("voted_for=None)\n", "voted_for=None)\n            self.reset_election_timer()\n"),
        ],
    },
)
bug(
    "25.2",
    misconception="a deposed leader needs no election timer until it hears from the next one",
    rejected_by="majorities",
    edits={
        "pipelined": [
            (
                'self.cancel_timer("heartbeat")\n            self.reset_election_timer()',
                'self.cancel_timer("heartbeat")',
            )
        ],
        "stop_and_wait": [
            ('        if self.role == "leader":\n            self.reset_election_timer()\n', "")
        ],
    },
)
bug(
    "25.2",
    misconception="every AppendEntries truncates the log after its entries",
    rejected_by="late_messages",
    edits={
        "reference": [
            (
                "        matched = prev + len(request.entries)\n",
                "        matched = prev + len(request.entries)\n        if matched >= self.commit_index:\n            self.replace_after(matched, ())\n",
            )
        ],
        "read_index": [
            (
                "        matched = prev + len(request.entries)\n",
                "        matched = prev + len(request.entries)\n        if matched >= self.commit_index:\n            self.save_log(self.log[: matched - self.snapshot.index])\n",
            )
        ],
    },
)
bug(
    "25.2",
    misconception="an AppendEntries with entries replaces the rest of the log, conflict or not",
    rejected_by="late_messages",
    edits={
        "pipelined": [
            (
                "index > self.base and (index > self.last_index or self.term_at(index) != entry.term)",
                "index > self.machine.last_applied",
            )
        ],
        "role_objects": [
            ("index > node.base and not node.holds(index, entry.term)", "index > node.commit_index")
        ],
    },
)
bug(
    "25.2",
    misconception="an entry at the same index is the same entry",
    rejected_by="backtracking",
    edits={
        "pipelined": [
            ("(index > self.last_index or self.term_at(index) != entry.term)", "index > self.last_index")
        ],
        "role_objects": [("not node.holds(index, entry.term)", "index > node.last_index")],
    },
)
bug(
    "25.2",
    misconception="the consistency check needs only the index",
    rejected_by="backtracking",
    edits={
        "reference": [("self.term_at(prev) != request.prev_log_term", "self.term_at(prev) is None")],
        "stop_and_wait": [(" or (index >= self.base and self.term_at(index) != request.prev_log_term)", "")],
    },
)
bug(
    "25.2",
    misconception="a heartbeat needs no consistency check",
    rejected_by="backtracking",
    edits={
        "pipelined": [
            ("if prev > self.base and (conflict", "if request.entries and prev > self.base and (conflict")
        ],
        "stop_and_wait": [("or (index >= self.base and", "or (request.entries and index >= self.base and")],
    },
)
bug(
    "25.2",
    misconception="a follower may commit up to the end of its log, not just the matched prefix",
    rejected_by="backtracking",
    edits={
        "reference": [("min(request.leader_commit, matched)", "min(request.leader_commit, self.last_index)")],
        "read_index": [
            ("min(request.leader_commit, matched)", "min(request.leader_commit, self.last_index())")
        ],
    },
)
bug(
    "25.2",
    misconception="a follower acknowledges its whole log, not just the matched prefix",
    rejected_by="backtracking",
    edits={
        "ticking": [
            (
                "AppendEntriesReply(self._term, True, matched)",
                "AppendEntriesReply(self._term, True, self._log.last)",
            )
        ],
        "reference": [
            (
                "AppendEntriesReply(self.current_term, True, matched)",
                "AppendEntriesReply(self.current_term, True, self.last_index)",
            )
        ],
    },
)
bug(
    "25.2",
    misconception="an entry of an earlier term is committed once a majority has it (figure 8)",
    rejected_by="leader_completeness",
    edits={
        "reference": [("if self.term_at(index) == self.current_term:", "if True:")],
        "pipelined": [(" and self.term_at(index) == self.term:", ":")],
        "read_index": [("if replicated >= self.no_op_index:", "if True:")],
    },
)
bug(
    "25.2",
    misconception="old entries may be counted once the leader's log ends in its own term",
    rejected_by="leader_completeness",
    edits={
        "stop_and_wait": [("and self.term_at(index) == self.term:", "and self.last_term() == self.term:")],
        "ticking": [
            ("self._log.term_at(index) == self._term", "self._log.term_at(self._log.last) == self._term")
        ],
    },
)
bug(
    "25.2",
    misconception="an acknowledgement from an earlier term still counts",
    rejected_by="late_messages",
    edits={
        "reference": [
            (
                "case _ if message.term < self.current_term:",
                "case RequestVoteReply() if message.term < self.current_term:",
            )
        ],
        "read_index": [('"leader" and message.term == self.term and', '"leader" and')],
    },
)
bug(
    "25.2",
    misconception="match_index survives from one term as leader to the next",
    rejected_by="late_messages",
    edits={
        "reference": [
            (
                "self.match_index = dict.fromkeys(self.peers, 0)",
                "self.match_index = self.match_index or dict.fromkeys(self.peers, 0)",
            )
        ],
        "read_index": [
            (
                "self.match_index = dict.fromkeys(self.peers, 0)",
                'self.match_index = getattr(self, "match_index", dict.fromkeys(self.peers, 0))',
            )
        ],
    },
)
bug(
    "25.2",
    misconception="a successful reply acknowledges everything that was sent so far",
    rejected_by="replication_under_faults",
    edits={
        "pipelined": [
            (
                "progress.match = max(progress.match, index)",
                "progress.match = max(progress.match, index, progress.next - 1 if progress.probe is None else 0)",
            )
        ],
        "role_objects": [
            (
                "max(progress.match_index, message.match_index)",
                "self.node.last_index if isinstance(message, AppendEntriesReply) else max(progress.match_index, message.match_index)",
            )
        ],
    },
)
bug(
    "25.2",
    misconception="the median of an even cluster is on a majority",
    rejected_by="agreement",
    edits={
        "stop_and_wait": [("held[(len(held) - 1) // 2]", "held[len(held) // 2]")],
        "ticking": [("sorted(held)[-self._quorum]", "sorted(held)[len(held) // 2]")],
    },
)
bug(
    "25.2",
    misconception="only a reply can advance the commit index, even with one server",
    rejected_by="agreement",
    edits={
        "stop_and_wait": [
            ("        self.save_log()\n        self.advance_commit()", "        self.save_log()")
        ],
        "pipelined": [("self.replicate(peer)\n            self.advance_commit()", "self.replicate(peer)")],
    },
)
bug(
    "25.2",
    misconception="the leader backs up one entry per rejection",
    rejected_by="backtracking",
    edits={
        "reference": [("max(reply.conflict_index, self", "max(reply.rejected_index, self")],
        "stop_and_wait": [("            progress.step *= 2\n", "")],
    },
)
bug(
    "25.2",
    misconception="after a first heartbeat at index 0, the leader may back up one entry per rejection",
    rejected_by="backtracking",
    edits={
        "reference": [
            ("max(reply.conflict_index, self", "max(reply.rejected_index, self"),
            (
                "        self.send_heartbeats()\n        self.advance_commit_index()\n",
                "        self.broadcast(AppendEntries(self.current_term, self.id, 0, 0, (), 0))\n"
                "        self.send_heartbeats()\n        self.advance_commit_index()\n",
            ),
        ],
        "stop_and_wait": [
            ("            progress.step *= 2\n", ""),
            (
                "            self.progress = {peer:",
                "            self.broadcast(AppendEntries(self.term, self.id, 0, 0, (), 0))\n"
                "            self.progress = {peer:",
            ),
        ],
    },
)
bug(
    "25.2",
    misconception="the leader sends its whole log every time",
    rejected_by="replication_cost",
    edits={
        "role_objects": [
            ("previous = progress.next_index - 1\n", "previous = min(progress.next_index - 1, node.base)\n")
        ],
        "read_index": [
            (
                "prev, commit = self.next_index[peer] - 1, self.commit_index",
                "prev, commit = self.snapshot.index, self.commit_index\n        entries = self.log",
            )
        ],
    },
)
bug(
    "25.2",
    misconception="new entries can wait for the next heartbeat",
    rejected_by="replication_cost",
    edits={
        "read_index": [("if peer not in self.in_flight:", "if False:")],
        "stop_and_wait": [
            (
                "            if not progress.in_flight:\n                self.transmit(peer)",
                "            pass",
            )
        ],
    },
)
bug(
    "25.2",
    misconception="whatever is applied at a request's index answers that request",
    rejected_by="late_messages",
    edits={
        "reference": [
            ("        self.commit_index = 0\n", "        self.commit_index = 0\n        self.asked = {}\n"),
            (
                "        self.waiting[command.client] = command.sequence\n",
                "        self.waiting[command.client] = command.sequence\n        self.asked[self.last_index + 1] = command\n",
            ),
            (
                "        if self.waiting.get(command.client) == sequence:\n",
                "        if (asked := self.asked.pop(index, command)) != command:\n            self.send(asked.client, ClientReply(asked.sequence, result))\n        if self.waiting.get(command.client) == sequence:\n",
            ),
        ],
        "stop_and_wait": [
            ("        self.transfer = (0, 0)\n", "        self.transfer = (0, 0)\n        self.asked = {}\n"),
            (
                "        self.log += (entry,)\n",
                "        self.log += (entry,)\n        self.asked[self.last_index()] = command\n",
            ),
            (
                'if reply is not None and self.role == "leader" and entry.term == self.term:',
                "if reply is not None and (asked := self.asked.pop(index, None)):",
            ),
            (
                "self.send(entry.command.client, reply)",
                "self.send(asked.client, ClientReply(asked.sequence, reply.result))",
            ),
        ],
    },
)
bug(
    "25.2",
    misconception="a put can be confirmed as soon as the leader has appended it",
    rejected_by="agreement",
    edits={
        "reference": [
            (
                "        self.waiting[command.client] = command.sequence\n",
                "        self.waiting[command.client] = command.sequence\n        if command.f == 'put':\n            self.send(command.client, ClientReply(command.sequence))\n",
            )
        ],
        "ticking": [
            (
                "            self._batch.append(command)",
                "            self._batch.append(command)\n            if command.f == 'put':\n                self._answer(command, None)",
            )
        ],
    },
)
bug(
    "25.2",
    misconception="without a no-op, a retry that is already in the log needs no new entry",
    rejected_by="majorities",
    edits={
        "stop_and_wait": [
            (
                "if entry in self.log[self.machine.last_applied - self.base :]:",
                "if command in [one.command for one in self.log[self.machine.last_applied - self.base :]]:",
            )
        ],
        "role_objects": [("        node.save_log((*node.log, LogEntry(node.term)))\n", "")],
    },
)
bug(
    "25.2",
    misconception="a follower accepts AppendEntries from an older term",
    rejected_by="late_messages",
    edits={
        "reference": [
            (
                "        if request.term < self.current_term:\n            self.send(source, AppendEntriesReply(self.current_term, False, rejected_index=-1))\n            return\n",
                "",
            )
        ],
        "stop_and_wait": [("        if request.term < self.term:\n            return rejection\n", "")],
    },
)
bug(
    "25.2",
    misconception="a candidate advertises its current term as its last log term",
    rejected_by="majorities",
    edits={
        "pipelined": [
            (
                "self.id, self.last_index, self.term_at(self.last_index))",
                "self.id, self.last_index, self.term - 1 if self.log else self.base_term)",
            )
        ],
        "stop_and_wait": [
            (
                "self.id, self.last_index(), self.last_term())",
                "self.id, self.last_index(), self.term - 1 if self.log else self.last_term())",
            )
        ],
    },
)
bug(
    "25.2",
    misconception="only a successful AppendEntries restarts the election timer",
    rejected_by="replication_under_faults",
    edits={
        "reference": [
            (
                "        self.follow(source)\n        prev =",
                "        self.role = Role.FOLLOWER\n        prev =",
            ),
            ("        matched = prev", "        self.follow(source)\n        matched = prev"),
        ],
        "stop_and_wait": [
            (
                "        self.follow(request.leader_id)\n        index = request.prev",
                "        self.role = 'follower'\n        index = request.prev",
            ),
            (
                "        match_index = index +",
                "        self.follow(request.leader_id)\n        match_index = index +",
            ),
        ],
    },
)
