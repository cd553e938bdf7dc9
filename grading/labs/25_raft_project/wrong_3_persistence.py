"""Lab 25, milestone 3: wrong answers, as edits of the right ones."""

from grading.authoring.answers import bug

bug(
    "25.3",
    misconception="a granted vote is not saved",
    rejected_by="durable_votes",
    edits={
        "reference": [("            self.storage.save(voted_for=source)\n", "")],
        "read_index": [("            self.storage.save(voted_for=source)\n", "")],
    },
)
bug(
    "25.3",
    misconception="the vote is saved after the reply",
    rejected_by="durable_votes",
    edits={
        "pipelined": [
            ("            self.storage.save(voted_for=source)\n", ""),
            (
                "RequestVoteReply(self.term, granted))\n",
                "RequestVoteReply(self.term, granted))\n        self.storage.save(voted_for=self.voted_for)\n",
            ),
        ],
        "role_objects": [
            ("self.save_vote(self.term, source)", "self.voted_for = source"),
            (
                "RequestVoteReply(self.term, granted))\n",
                "RequestVoteReply(self.term, granted))\n            self.save_vote(self.term, self.voted_for)\n",
            ),
        ],
    },
)
bug(
    "25.3",
    misconception="a vote needs saving only together with a new term",
    rejected_by="durable_votes",
    edits={
        "ticking": [
            ("for name, value in state.items()):", "for name, value in state.items() if name != 'vote'):")
        ],
        "reference": [
            (
                "        if message.term > self.current_term:\n",
                "        self.is_new_term = message.term > self.current_term\n        if self.is_new_term:\n",
            ),
            (
                "            self.storage.save(voted_for=source)\n",
                "            if self.is_new_term:\n                self.storage.save(voted_for=source)\n",
            ),
        ],
    },
)
bug(
    "25.3",
    misconception="a candidate's vote for itself is not saved",
    rejected_by="durable_votes",
    edits={
        "reference": [
            (
                "current_term=self.current_term, voted_for=self.id",
                "current_term=self.current_term, voted_for=None",
            )
        ],
        "read_index": [("save(term=self.term, voted_for=self.id)", "save(term=self.term, voted_for=None)")],
    },
)
bug(
    "25.3",
    misconception="a candidate saves its term after it has asked for votes",
    rejected_by="durable_votes",
    edits={
        "pipelined": [
            ("        self.storage.save(term=self.term, voted_for=self.id)\n", ""),
            (
                "        self.count_vote(self.id)",
                "        self.storage.save(term=self.term, voted_for=self.id)\n        self.count_vote(self.id)",
            ),
        ],
        "read_index": [
            ("            self.storage.save(term=self.term, voted_for=self.id)\n", ""),
            (
                "            self.count_vote(self.id)",
                "            self.storage.save(term=self.term, voted_for=self.id)\n            self.count_vote(self.id)",
            ),
        ],
    },
)
bug(
    "25.3",
    misconception="a term needs saving only together with a vote",
    rejected_by="durable_votes",
    edits={
        "pipelined": [
            ("        self.storage.save(term=term, voted_for=None)\n", ""),
            ("save(voted_for=source)", "save(term=self.term, voted_for=source)"),
        ],
        "read_index": [
            ("            self.storage.save(term=self.term, voted_for=None)\n", ""),
            ("save(voted_for=source)", "save(term=self.term, voted_for=source)"),
        ],
    },
)
bug(
    "25.3",
    misconception="the vote is cleared in one save, and the term is raised in the next",
    rejected_by="durable_votes",
    edits={
        "stop_and_wait": [
            (
                "        self.storage.save(term=term)\n        self.storage.save(voted_for=vote)",
                "        self.storage.save(voted_for=vote)\n        self.storage.save(term=term)",
            )
        ],
        "reference": [
            (
                "self.storage.save(current_term=term, voted_for=None)",
                "self.storage.save(voted_for=None)\n        self.storage.save(current_term=term)",
            )
        ],
    },
)
bug(
    "25.3",
    misconception="a follower saves entries after it has acknowledged them",
    rejected_by="durable_entries",
    edits={
        "stop_and_wait": [
            ("request.entries[position:]\n                self.save_log()", "request.entries[position:]"),
            (
                "self.send(source, self.on_append_entries(message))",
                "self.send(source, self.on_append_entries(message))\n                self.save_log()",
            ),
        ],
        "role_objects": [
            (
                "node.save_log(node.log[: index - node.base - 1] + request.entries[index - previous - 1 :])",
                "node.log = node.log[: index - node.base - 1] + request.entries[index - previous - 1 :]",
            ),
            (
                "self.node.send(source, reply)",
                "self.node.send(source, reply)\n            self.node.save_log(self.node.log)",
            ),
        ],
    },
)
bug(
    "25.3",
    misconception="a leader need not save its own entries",
    rejected_by="durable_entries",
    edits={
        "stop_and_wait": [
            (
                "        self.save_log()\n        self.advance_commit()",
                "        if not self.peers:\n            self.save_log()\n        self.advance_commit()",
            )
        ],
        "role_objects": [
            (
                "node.save_log((*node.log, LogEntry(node.term, command)))",
                "node.log += (LogEntry(node.term, command),)",
            )
        ],
    },
)
bug(
    "25.3",
    misconception="the log needs saving only when its length changes",
    rejected_by="durable_entries",
    edits={
        "reference": [
            (
                "        self.storage.save(log=self.log)\n",
                "        if len(self.log) != len(self.storage.get('log', ())):\n            self.storage.save(log=self.log)\n",
            )
        ],
        "read_index": [
            (
                "        self.storage.save(log=log)\n",
                "        if len(log) != len(self.storage.get('log', ())):\n            self.storage.save(log=log)\n",
            )
        ],
    },
)
bug(
    "25.3",
    misconception="truncated entries can stay in storage",
    rejected_by="durable_entries",
    edits={
        "pipelined": [("{entry_key(i): None for i in range(first, self.last_index + 1)}", "{}")],
        "role_objects": [
            (
                "        self.storage.save(log=log)\n",
                "        self.storage.save(log=log + self.storage.get('log', ())[len(log) :])\n",
            )
        ],
    },
)
bug(
    "25.3",
    misconception="messages are sent before the state is saved",
    rejected_by="durable_entries",
    edits={
        "ticking": [
            (
                "        if any(self.storage.get(name) != value for name, value in state.items()):\n            self.storage.save(**state)\n",
                "",
            ),
            (
                "        self._outbox.clear()\n",
                "        self._outbox.clear()\n        self.storage.save(**state)\n",
            ),
        ],
        "reference": [
            ("        self.storage.save(log=self.log)\n", "        self.set_timer('flush', 0)\n"),
            (
                "        elif self.role is Role.LEADER:\n",
                "        elif name == 'flush':\n            self.storage.save(log=self.log)\n        elif self.role is Role.LEADER:\n",
            ),
        ],
    },
)
bug(
    "25.3",
    misconception="everything in the saved log is committed",
    rejected_by="crashing_leaders",
    edits={
        "reference": [
            (
                "        self.load_snapshot()\n        self.reset_election_timer()",
                "        self.load_snapshot()\n        self.commit(self.last_index)\n        self.reset_election_timer()",
            )
        ],
        "read_index": [('self.storage.get("commit_index", 0)', "self.last_index()")],
    },
)
bug(
    "25.3",
    misconception="a restarted server that voted for itself is still the leader",
    rejected_by="durable_votes",
    edits={
        "reference": [
            (
                "        self.load_snapshot()\n        self.reset_election_timer()",
                "        self.load_snapshot()\n        self.reset_election_timer()\n        if self.voted_for == self.id:\n            self.votes = {self.id, *self.peers}\n            self.count_votes()",
            )
        ],
        "pipelined": [
            (
                "        self.restore(self.snapshot)\n        self.reset_election_timer()",
                "        self.restore(self.snapshot)\n        self.reset_election_timer()\n        if self.voted_for == self.id:\n            self.votes = set(self.peers)\n            self.count_vote(self.id)",
            )
        ],
    },
)
