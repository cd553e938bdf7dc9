"""Lab 25: wrong answers that keep state across a change of role, a restart or a snapshot transfer."""

from grading.authoring.answers import bug

bug(
    "25.1",
    misconception="a pre-vote goes on after the server hears from its leader",
    rejected_by="election_timers",
    edits={
        "read_index": [
            ("        self.pre_votes = set()\n", ""),
            (
                "            self.poll += 1\n",
                "            self.poll += 1\n            self.pre_votes = set()\n",
            ),
            ("            self.votes = set()\n", "            self.votes, self.pre_votes = set(), set()\n"),
        ],
        "role_objects": [
            (
                "InstallSnapshot):\n                self.stop_campaigning()\n",
                "InstallSnapshot):\n                if isinstance(self.role, PreCandidate):\n                    Follower(self).receive(source, message)\n                else:\n                    self.stop_campaigning()\n",
            )
        ],
    },
)
bug(
    "25.1",
    misconception="granting a pre-vote restarts the election timer",
    rejected_by="election_timers",
    edits={
        "read_index": [
            (
                "                self.send(source, PreVoteReply(",
                "                if granted:\n                    self.reset_election_timer()\n                self.send(source, PreVoteReply(",
            )
        ],
        "role_objects": [
            (
                "            self.send(source, PreVoteReply(",
                "            if granted:\n                self.reset_election_timer()\n            self.send(source, PreVoteReply(",
            )
        ],
    },
)
bug(
    "25.2",
    misconception="a deposed leader needs no election timer until it hears from the next leader",
    rejected_by="majorities",
    edits={
        "role_objects": [
            (
                "            if isinstance(self.role, Leader):\n                self.reset_election_timer()\n",
                "",
            )
        ],
        "read_index": [("{}, {}\n            self.reset_election_timer()\n", "{}, {}\n")],
    },
)
bug(
    "25.4",
    misconception="the rejection of an older term's request can confirm a read",
    rejected_by="no_stale_reads",
    edits={
        "read_index": [
            (
                "AppendEntriesReply(self.term, False))",
                "AppendEntriesReply(self.term, False, request_id=message.request_id))",
            )
        ],
        "role_objects": [
            (
                "AppendEntriesReply(self.term, False))",
                "AppendEntriesReply(self.term, False, request_id=message.request_id))",
            ),
            (
                "        self.requests = 0\n",
                "        self.requests = 0\n        self.echoed = dict.fromkeys(node.peers, 0)\n",
            ),
            (
                "        progress = self.progress[source]\n",
                "        progress = self.progress[source]\n        self.echoed[source] = max(self.echoed[source], getattr(message, 'request_id', 0))\n",
            ),
            (
                "        pending = [entry.command",
                "        if command.f == 'get' and 1 + sum(id > self.requests for id in self.echoed.values()) >= node.majority > 1:\n            node.send(command.client, ClientReply(command.sequence, node.machine.read(command.key)))\n            return\n        pending = [entry.command",
            ),
        ],
    },
)
bug(
    "25.4",
    misconception="only applied writes can supersede an abandoned one",
    rejected_by="exactly_once",
    edits={
        "role_objects": [("command.sequence < max([sequence, *writes])", "command.sequence < sequence")],
        "pipelined": [
            (
                "            elif command.sequence > sequence:\n",
                "            elif command.sequence != sequence:\n",
            )
        ],
    },
)
bug(
    "25.5",
    misconception="a server's own sessions take precedence over those of a snapshot",
    rejected_by="snapshot_recovery",
    edits={
        "reference": [("dict(self.snapshot.sessions)", "dict(self.snapshot.sessions) | self.sessions")],
        "read_index": [
            ("dict(self.snapshot.sessions)", "dict(self.snapshot.sessions) | self.sessions"),
            (
                "        self.machine = StateMachine(self)\n",
                "        self.machine, self.sessions = StateMachine(self), {}\n",
            ),
        ],
    },
)
bug(
    "25.5",
    misconception="a restarted server's commit index may be below its snapshot",
    rejected_by="snapshot_transfers",
    edits={
        "read_index": [("log=self.log, commit_index=self.commit_index)", "log=self.log)")],
        "reference": [
            (
                "        self.commit_index = 0\n        self.load_snapshot()\n",
                "        self.load_snapshot()\n        self.commit_index = 0\n",
            )
        ],
    },
)
bug(
    "25.5",
    misconception="the snapshot that a leader sends can carry the term in which it was taken",
    rejected_by="snapshot_transfers",
    edits={
        "pipelined": [("Snapshot(self.term_at(applied), ", "Snapshot(self.term, ")],
        "stop_and_wait": [("Snapshot(applied, self.term_at(applied), ", "Snapshot(applied, self.term, ")],
    },
)
bug(
    "25.5",
    misconception="all parts of a snapshot that arrive in one term belong together",
    rejected_by="snapshot_transfers",
    edits={
        "stop_and_wait": [
            ("if self.transfer != (request.term, index):", "if self.transfer[0] != request.term:")
        ],
        "reference": [
            (
                "            self.send(peer, InstallSnapshot(term, self.id, snapshot.index, snapshot.term, snapshot))\n",
                "            self.send(peer, InstallSnapshot(term, self.id, snapshot.index, snapshot.term, snapshot.state.data, 0, False))\n            self.send(peer, InstallSnapshot(term, self.id, snapshot.index, snapshot.term, snapshot.sessions, 1, True))\n",
            ),
            ("        self.commit_index = 0\n", "        self.commit_index = 0\n        self.parts = {}\n"),
            (
                "            matches = self.term_at(index)",
                "            self.parts.setdefault((request.term, request.offset), request.data)\n            data, sessions = (self.parts.get((request.term, offset)) for offset in (0, 1))\n            if data is None or sessions is None:\n                return\n            self.parts = {}\n            whole = Snapshot(index, request.last_included_term, MachineState(index, data), sessions)\n            matches = self.term_at(index)",
            ),
            ("self.save_snapshot(request.data, ", "self.save_snapshot(whole, "),
        ],
    },
)
bug(
    "25.5",
    misconception="the last part of a snapshot belongs to whichever first part arrives",
    rejected_by="snapshot_transfers",
    edits={
        "reference": [
            (
                "            self.send(peer, InstallSnapshot(term, self.id, snapshot.index, snapshot.term, snapshot))\n",
                "            self.send(peer, InstallSnapshot(term, self.id, snapshot.index, snapshot.term, snapshot.state, 0, False))\n            self.send(peer, InstallSnapshot(term, self.id, snapshot.index, snapshot.term, snapshot.sessions, 1, True))\n",
            ),
            ("        self.commit_index = 0\n", "        self.commit_index = 0\n        self.parts = {}\n"),
            (
                "            matches = self.term_at(index)",
                "            self.parts[request.offset] = request.data\n            if len(self.parts) < 2 or self.parts[0].index != index:\n                return\n            whole = Snapshot(index, request.last_included_term, self.parts.pop(0), self.parts.pop(1))\n            matches = self.term_at(index)",
            ),
            ("self.save_snapshot(request.data, ", "self.save_snapshot(whole, "),
        ],
        "ticking": [
            (
                "log.snapshot.term, log.snapshot)\n",
                "log.snapshot.term, log.snapshot.sessions, 1, True)\n            self._outbox.append((peer, InstallSnapshot(self._term, self.id, log.base, log.snapshot.term, log.snapshot.machine, 0, False)))\n",
            ),
            (
                "        self._machine = StateMachine(self)\n",
                "        self._machine = StateMachine(self)\n        self._parts = {}\n",
            ),
            (
                "                    self._log.compact(message.data)\n",
                "                    self._parts[message.offset] = message.data\n                    if len(self._parts) < 2 or self._parts[0].index != index:\n                        return\n                    self._log.compact(Snapshot(index, message.last_included_term, self._parts.pop(0), self._parts.pop(1)))\n",
            ),
        ],
    },
)
bug(
    "25.5",
    misconception="a snapshot omits the sessions whose result is None",
    rejected_by="snapshot_recovery",
    edits={
        "read_index": [
            (
                "dict(self.snapshot.sessions)",
                "{client: session for client, session in self.snapshot.sessions if session[1] is not None}",
            )
        ],
        "ticking": [
            (
                "sorted(self._sessions.items())",
                "sorted(one for one in self._sessions.items() if one[1][1] is not None)",
            )
        ],
    },
)
bug(
    "25.1",
    misconception="a candidate that loses gets its vote back",
    rejected_by="votes_and_terms",
    edits={
        "reference": [
            (
                "        self.role, self.leader_id = Role.FOLLOWER, leader_id\n",
                "        if self.role is Role.CANDIDATE:\n            self.voted_for = None\n        self.role, self.leader_id = Role.FOLLOWER, leader_id\n",
            )
        ],
        "pipelined": [
            (
                '        self.role, self.leader = "follower", leader\n',
                '        if self.role == "candidate":\n            self.voted_for = None\n        self.role, self.leader = "follower", leader\n',
            )
        ],
    },
)
bug(
    "25.2",
    misconception="only a successful AppendEntries delays the next pre-vote",
    rejected_by="majorities",
    edits={
        "read_index": [
            (
                "                self.follow(source)\n                self.send(source, self.append_entries(message))\n",
                "                self.role = 'follower'\n                reply = self.append_entries(message)\n                if reply.success:\n                    self.follow(source)\n                self.send(source, reply)\n",
            )
        ],
        "role_objects": [
            (
                '            self.leader = source\n            self.node.set_timer("role", LEADER_ALIVE_MS)\n            self.node.reset_election_timer()\n',
                "",
            ),
            (
                "else self.install(message)\n",
                'else self.install(message)\n            if getattr(reply, "success", True):\n                self.leader = source\n                self.node.set_timer("role", LEADER_ALIVE_MS)\n                self.node.reset_election_timer()\n',
            ),
        ],
    },
)
bug(
    "25.5",
    misconception="the conflicting entries after a snapshot can stay on disk until they are overwritten",
    rejected_by="snapshot_recovery",
    edits={
        "pipelined": [
            (
                "                self.discard(self.last_index, index, snapshot.term)\n",
                "                self.discard(index, index, snapshot.term)\n                self.log.clear()\n",
            )
        ],
        "read_index": [
            ("        self.poll = 0\n", "        self.poll, self.leftovers = 0, ()\n"),
            (
                "        self.log = self.entries_after(snapshot.index) if matches else ()\n",
                "        self.leftovers = () if matches else self.entries_after(snapshot.index)\n        self.log = self.entries_after(snapshot.index) if matches else ()\n",
            ),
            ("self.storage.save(log=log)", "self.storage.save(log=log + self.leftovers[len(log) :])"),
        ],
    },
)
