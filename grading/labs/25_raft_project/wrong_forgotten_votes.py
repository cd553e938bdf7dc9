"""Lab 25: wrong answers in which a server forgets its vote while its term stays the same."""

from grading.authoring.answers import bug

bug(
    "25.1",
    misconception="starting a pre-vote clears the vote",
    rejected_by="votes_and_terms",
    edits={
        "read_index": [
            (
                "            self.poll += 1\n",
                "            self.poll += 1\n            self.voted_for = None\n",
            )
        ],
        "role_objects": [
            (
                "            self.become(PreCandidate)",
                "            self.voted_for = None\n            self.become(PreCandidate)",
            )
        ],
        "progress_tracker": [
            ("PRE_VOTE = False", "PRE_VOTE = True"),
            (
                "        self._enter(role, None)\n",
                "        self._enter(role, None)\n        self._vote = None\n",
            ),
        ],
    },
)
bug(
    "25.1",
    misconception="a candidate that times out gets its vote back for the pre-vote",
    rejected_by="votes_and_terms",
    edits={
        "read_index": [
            (
                "            self.poll += 1\n",
                "            self.poll += 1\n"
                "            if self.voted_for == self.id:\n"
                "                self.voted_for = None\n",
            )
        ],
        "role_objects": [
            (
                "            self.become(PreCandidate)",
                "            if self.voted_for == self.id:\n"
                "                self.voted_for = None\n"
                "            self.become(PreCandidate)",
            )
        ],
    },
)
bug(
    "25.1",
    misconception="granting a pre-vote clears the vote",
    rejected_by="votes_and_terms",
    edits={
        "read_index": [
            (
                "                self.send(source, PreVoteReply(self.term, message.poll, granted))",
                "                if granted:\n"
                "                    self.voted_for = None\n"
                "                self.send(source, PreVoteReply(self.term, message.poll, granted))",
            )
        ],
        "role_objects": [
            (
                "            self.send(source, PreVoteReply(self.term, message.nonce, granted))",
                "            if granted:\n"
                "                self.voted_for = None\n"
                "            self.send(source, PreVoteReply(self.term, message.nonce, granted))",
            )
        ],
    },
)
bug(
    "25.1",
    misconception="a granted pre-vote replaces the vote",
    rejected_by="votes_and_terms",
    edits={
        "read_index": [
            (
                "                self.send(source, PreVoteReply(self.term, message.poll, granted))",
                "                if granted and self.voted_for:\n"
                "                    self.voted_for = source\n"
                "                self.send(source, PreVoteReply(self.term, message.poll, granted))",
            )
        ],
        "role_objects": [
            (
                "            self.send(source, PreVoteReply(self.term, message.nonce, granted))",
                "            if granted and self.voted_for:\n"
                "                self.voted_for = source\n"
                "            self.send(source, PreVoteReply(self.term, message.nonce, granted))",
            )
        ],
    },
)
bug(
    "25.1",
    misconception="a refused pre-vote clears the vote",
    rejected_by="elections_under_faults",
    edits={
        "read_index": [
            (
                "                if self.pre_votes and message.poll",
                "                if self.pre_votes and not message.granted:\n"
                "                    self.voted_for = None\n"
                "                if self.pre_votes and message.poll",
            )
        ],
        "role_objects": [
            (
                "        if isinstance(message, PreVoteReply) and",
                "        if isinstance(message, PreVoteReply) and not message.granted:\n"
                "            self.node.voted_for = None\n"
                "        if isinstance(message, PreVoteReply) and",
            )
        ],
    },
)
bug(
    "25.1",
    misconception="a vote expires when the leader falls silent",
    rejected_by="elections_under_faults",
    edits={
        "read_index": [('"leader silent":\n', '"leader silent":\n            self.voted_for = None\n')],
        "role_objects": [
            (
                "    def tick(self) -> None:\n        self.leader = None\n",
                "    def tick(self) -> None:\n        self.leader = self.node.voted_for = None\n",
            )
        ],
    },
)
bug(
    "25.1",
    misconception="a pre-candidate that hears from its leader again clears the vote",
    rejected_by="elections_under_faults",
    edits={
        "read_index": [
            (
                '        self.set_timer("leader silent"',
                "        if self.pre_votes:\n"
                "            self.voted_for = None\n"
                '        self.set_timer("leader silent"',
            )
        ],
        "role_objects": [
            (
                "            if isinstance(message, AppendEntries | InstallSnapshot):\n"
                "                self.stop",
                "            if isinstance(message, AppendEntries) and isinstance(self.role, PreCandidate):\n"
                "                self.voted_for = None\n"
                "            if isinstance(message, AppendEntries | InstallSnapshot):\n"
                "                self.stop",
            )
        ],
    },
)
bug(
    "25.1",
    misconception="a candidate that a majority refuses gets its vote back",
    rejected_by="votes_and_terms",
    edits={
        "reference": [
            (
                "        self.role, self.leader_id, self.votes = Role.CANDIDATE, None, {self.id}\n",
                "        self.role, self.leader_id, self.votes = Role.CANDIDATE, None, {self.id}\n"
                "        self.refusals = set()\n",
            ),
            (
                "        if self.role is Role.CANDIDATE and reply.vote_granted",
                "        if self.role is Role.CANDIDATE and not reply.vote_granted:\n"
                "            self.refusals.add(source)\n"
                "            if len(self.refusals) >= self.majority:\n"
                "                self.role, self.voted_for = Role.FOLLOWER, None\n"
                "        if self.role is Role.CANDIDATE and reply.vote_granted",
            ),
        ],
        "role_objects": [
            (
                "            self.count(source, message.vote_granted)\n",
                "            self.count(source, message.vote_granted)\n"
                "            if list(self.answers.values()).count(False) >= self.node.majority:\n"
                "                self.node.voted_for = None\n"
                "                self.node.become(Follower)\n",
            )
        ],
    },
)
bug(
    "25.5",
    misconception="installing a snapshot clears the vote",
    rejected_by="snapshot_recovery",
    edits={
        "reference": [
            (
                "            matches = self.term_at(index)",
                "            self.voted_for = None\n            matches = self.term_at(index)",
            )
        ],
        "role_objects": [
            (
                "            node.load_snapshot()\n",
                "            node.load_snapshot()\n            node.voted_for = None\n",
            )
        ],
    },
)
