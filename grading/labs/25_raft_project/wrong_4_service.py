"""Lab 25, milestone 4: wrong answers, as edits of the right ones."""

from grading.authoring.answers import bug

bug(
    "25.4",
    misconception="there are no sessions",
    rejected_by="exactly_once",
    edits={
        "reference": [("if command.sequence > sequence:", "if True:")],
        "stop_and_wait": [("session = self.sessions.get(command.client)", "session = None")],
    },
)
bug(
    "25.4",
    misconception="it is enough to filter duplicates when a request arrives",
    rejected_by="exactly_once",
    edits={
        "pipelined": [("            elif command.sequence > sequence:\n", "            elif True:\n")],
        "role_objects": [
            (
                "if command not in pending:",
                "if LogEntry(node.term, command) not in node.entries_after(node.commit_index):",
            )
        ],
    },
)
bug(
    "25.4",
    misconception="only a command with the latest sequence number is a duplicate",
    rejected_by="exactly_once",
    edits={
        "reference": [("if command.sequence > sequence:", "if command.sequence != sequence:")],
        "ticking": [("command.sequence <= session[0]", "command.sequence == session[0]")],
    },
)
bug(
    "25.4",
    misconception="sequence numbers have no gaps",
    rejected_by="exactly_once",
    edits={
        "reference": [("if command.sequence > sequence:", "if command.sequence == sequence + 1:")],
        "stop_and_wait": [
            ("and command.sequence <= session.sequence:", "and command.sequence != session.sequence + 1:"),
            (
                '        if command.f != "get":\n',
                "        if session is None or command.sequence > session.sequence:\n",
            ),
        ],
    },
)
bug(
    "25.4",
    misconception="a retry can be answered from the current state",
    rejected_by="exactly_once",
    edits={
        "reference": [
            (
                "            self.machine.skip(index, command)\n",
                "            self.machine.skip(index, command)\n            if command.f == 'append':\n                result = len(self.machine.read(command.key) or '')\n",
            )
        ],
        "read_index": [
            (
                "            self.send(command.client, ClientReply(sequence, result))",
                "            self.send(command.client, ClientReply(sequence, result and len(self.machine.read(command.key))))",
            )
        ],
    },
)
bug(
    "25.4",
    misconception="only the leader keeps sessions",
    rejected_by="exactly_once",
    edits={
        "reference": [
            (
                "            self.sessions[command.client] = sequence, result",
                "            if self.role is Role.LEADER:\n                self.sessions[command.client] = sequence, result",
            )
        ],
        "ticking": [
            (
                '                if command.f != "get":\n',
                '                if command.f != "get" and self._role is Role.LEADER:\n',
            )
        ],
    },
)
bug(
    "25.4",
    misconception="a put is idempotent, so it needs no session",
    rejected_by="exactly_once",
    edits={
        "stop_and_wait": [
            (
                'if command.f != "get" and session is not None',
                'if command.f == "append" and session is not None',
            )
        ],
        "ticking": [('return command.f != "get" and', 'return command.f == "append" and')],
    },
)
bug(
    "25.4",
    misconception="sessions are saved, although the state machine is rebuilt from the log",
    rejected_by="exactly_once",
    edits={
        "reference": [
            (
                "            self.sessions[command.client] = sequence, result",
                "            self.sessions[command.client] = sequence, result\n            self.storage.save(sessions=tuple(self.sessions.items()))",
            ),
            (
                "        self.load_snapshot()\n        self.reset_election_timer()",
                "        self.load_snapshot()\n        self.sessions = dict(self.storage.get('sessions', ()))\n        self.reset_election_timer()",
            ),
        ],
        "read_index": [
            (
                "                self.sessions[command.client] = (command.sequence, result)",
                "                self.sessions[command.client] = (command.sequence, result)\n                self.storage.save(sessions=tuple(self.sessions.items()))",
            ),
            (
                "        self.load_snapshot()\n        self.apply_committed()",
                "        self.load_snapshot()\n        self.sessions = dict(self.storage.get('sessions', ()))\n        self.apply_committed()",
            ),
        ],
    },
)
bug(
    "25.4",
    misconception="a leader can answer a get from its own state",
    rejected_by="no_stale_reads",
    edits={
        "reference": [
            (
                "        if command.sequence <= self.waiting",
                "        if command.f == 'get' and self.term_at(self.commit_index) == self.current_term:\n            self.send(command.client, ClientReply(command.sequence, self.machine.read(command.key)))\n            return\n        if command.sequence <= self.waiting",
            )
        ],
        "read_index": [("if read.request_id <= confirmed and read.index", "if read.index")],
    },
)
bug(
    "25.4",
    misconception="a recent acknowledgement from a majority is a lease",
    rejected_by="no_stale_reads",
    edits={
        "read_index": [
            (
                "        self.responsive.add(peer)\n",
                "        self.responsive.add(peer)\n        self.seen = {**getattr(self, 'seen', {}), peer: self.now_ms}\n",
            ),
            (
                "            if read.request_id <= confirmed and",
                "            recent = sum(self.now_ms - ms < 100 for ms in getattr(self, 'seen', {}).values())\n            if (recent + 1 >= self.majority or read.request_id <= confirmed) and",
            ),
        ],
        "reference": [
            (
                "        if self.role is not Role.LEADER or match_index <=",
                "        self.seen = {**getattr(self, 'seen', {}), peer: self.now_ms}\n        if self.role is not Role.LEADER or match_index <=",
            ),
            (
                "        if command.sequence <= self.waiting",
                "        recent = sum(self.now_ms - ms < 100 for ms in getattr(self, 'seen', {}).values())\n        if command.f == 'get' and recent + 1 >= self.majority and self.commit_index == self.last_index:\n            self.send(command.client, ClientReply(command.sequence, self.machine.read(command.key)))\n            return\n        if command.sequence <= self.waiting",
            ),
        ],
    },
)
bug(
    "25.4",
    misconception="any reply that arrives after a get confirms leadership",
    rejected_by="no_stale_reads",
    edits={
        "read_index": [("max(self.echoed[peer], reply.request_id)", "self.request_id")],
        "reference": [
            ("        self.commit_index = 0\n", "        self.commit_index = 0\n        self.reads = {}\n"),
            (
                "        if command.sequence <= self.waiting",
                "        if command.f == 'get' and self.peers and self.term_at(self.commit_index) == self.current_term:\n            self.reads[command] = {self.id}\n            self.send_heartbeats()\n            return\n        if command.sequence <= self.waiting",
            ),
            (
                "        if self.role is not Role.LEADER or match_index <=",
                "        for read, heard in list(self.reads.items()):\n            heard.add(peer)\n            if len(heard) >= self.majority:\n                del self.reads[read]\n                self.send(read.client, ClientReply(read.sequence, self.machine.read(read.key)))\n        if self.role is not Role.LEADER or match_index <=",
            ),
        ],
    },
)
bug(
    "25.4",
    misconception="a new leader knows the commit index",
    rejected_by="no_stale_reads",
    edits={
        "read_index": [("max(self.commit_index, self.no_op_index)", "self.commit_index")],
        "pipelined": [
            (
                "        self.machine = StateMachine(self)\n",
                "        self.machine = StateMachine(self)\n        self.reads, self.round = {}, 0\n",
            ),
            (
                "        if command.sequence == sequence:\n",
                "        if command.f == 'get' and self.peers:\n            self.round += 1\n            self.reads[self.term, self.round] = command, {self.id}\n            self.broadcast(Ping(self.term, self.round, False))\n        elif command.sequence == sequence:\n",
            ),
            (
                "@dataclass\n",
                "@message\nclass Ping:\n    term: int\n    round: int\n    is_reply: bool\n\n\n@dataclass\n",
            ),
            (
                "            case RequestVoteReply(vote_granted=True)",
                "            case Ping(is_reply=False):\n                self.send(source, Ping(self.term, message.round, True))\n            case Ping() if (self.term, message.round) in self.reads:\n                read, heard = self.reads[self.term, message.round]\n                heard.add(source)\n                if len(heard) >= self.majority:\n                    del self.reads[self.term, message.round]\n                    self.send(read.client, ClientReply(read.sequence, self.machine.read(read.key)))\n            case RequestVoteReply(vote_granted=True)",
            ),
        ],
    },
)
bug(
    "25.4",
    misconception="a follower can answer a get",
    rejected_by="no_stale_reads",
    edits={
        "pipelined": [
            (
                '        if self.role != "leader":\n',
                '        if self.leader not in (None, self.id) and command.f == "get":\n            self.send(command.client, ClientReply(command.sequence, self.machine.read(command.key)))\n            return\n        if self.role != "leader":\n',
            )
        ],
        "read_index": [
            (
                '        if self.role != "leader":\n',
                '        if self.leader_id not in (None, self.id) and command.f == "get":\n            self.send(command.client, ClientReply(command.sequence, self.machine.read(command.key)))\n            return\n        if self.role != "leader":\n',
            )
        ],
    },
)
bug(
    "25.4",
    misconception="a duplicate needs no reply",
    rejected_by="exactly_once",
    edits={
        "reference": [
            (
                "            self.machine.skip(index, command)\n",
                "            self.machine.skip(index, command)\n            return\n",
            )
        ],
        "role_objects": [("                node.send(command.client, ClientReply(sequence, result))\n", "")],
    },
)
