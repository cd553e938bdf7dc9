"""Lab 25, milestone 1: wrong answers, as edits of the right ones."""

from grading.authoring.answers import bug

bug(
    "25.1",
    misconception="a server may vote again in the same term",
    rejected_by="votes_and_terms",
    edits={
        "reference": [(" and self.voted_for in (None, source)", "")],
        "read_index": [(" and self.voted_for in (None, source)", "")],
    },
)
bug(
    "25.1",
    misconception="a heartbeat clears the vote of the current term",
    rejected_by="votes_and_terms",
    edits={
        "stop_and_wait": [
            ('= "follower", leader\n', '= "follower", leader\n        self.voted_for = None\n')
        ],
        "ticking": [("Role.FOLLOWER, leader\n", "Role.FOLLOWER, leader\n        self._vote = None\n")],
    },
)
bug(
    "25.1",
    misconception="a vote from an earlier term still counts",
    rejected_by="votes_and_terms",
    edits={
        "stop_and_wait": [("True) if term == self.term and self.role", "True) if self.role")],
        "read_index": [('"candidate" and message.term == self.term and', '"candidate" and')],
    },
)
bug(
    "25.1",
    misconception="every reply is a new vote, even a duplicate",
    rejected_by="votes_and_terms",
    edits={
        "reference": [("self.votes.add(source)", "self.votes.add(f'{source}/{len(self.votes)}')")],
        "read_index": [("self.votes.add(voter)", "self.votes.add(f'{voter}/{len(self.votes)}')")],
    },
)
bug(
    "25.1",
    misconception="the votes of the last election carry over",
    rejected_by="votes_and_terms",
    edits={
        "pipelined": [("        self.votes = set()\n", "")],
        "ticking": [("        self._votes.clear()\n", "")],
    },
)
bug(
    "25.1",
    misconception="half of the cluster is a majority",
    rejected_by="initial_election",
    edits={
        "reference": [("(len(self.peers) + 1) // 2 + 1", "len(self.peers) // 2 + 1")],
        "role_objects": [("(len(self.peers) + 1) // 2 + 1", "len(self.peers) // 2 + 1")],
    },
)
bug(
    "25.1",
    misconception="a candidate needs a majority besides itself",
    rejected_by="reelection",
    edits={
        "reference": [("len(self.votes) < self.majority", "len(self.votes) <= self.majority and self.peers")],
        "ticking": [
            ("len(self._votes) >= self._quorum", "len(self._votes) > self._quorum or not self.peers")
        ],
    },
)
bug(
    "25.1",
    misconception="a RequestVote from an older term can be granted",
    rejected_by="votes_and_terms",
    edits={
        "reference": [("granted = request.term == self.current_term and ", "granted = ")],
        "role_objects": [("granted = is_current and self.voted_for", "granted = self.voted_for")],
    },
)
bug(
    "25.1",
    misconception="only requests carry news of a higher term",
    rejected_by="votes_and_terms",
    edits={
        "stop_and_wait": [
            (
                "if message.term > self.term:",
                "if message.term > self.term and not isinstance(message, AppendEntriesReply):",
            )
        ],
        "ticking": [
            (
                "if message.term > self._term:",
                "if message.term > self._term and not isinstance(message, AppendEntriesReply):",
            )
        ],
    },
)
bug(
    "25.1",
    misconception="a refused candidate ignores the voter's higher term",
    rejected_by="votes_and_terms",
    edits={
        "stop_and_wait": [
            (
                "if message.term > self.term:",
                "if message.term > self.term and not isinstance(message, RequestVoteReply):",
            )
        ],
        "ticking": [
            (
                "if message.term > self._term:",
                "if message.term > self._term and not isinstance(message, RequestVoteReply):",
            )
        ],
    },
)
bug(
    "25.1",
    misconception="the election timeout is fixed",
    rejected_by="initial_election",
    edits={
        "reference": [('"election", *ELECTION_MS', '"election", 200')],
        "ticking": [("self.random.randint(*ELECTION_TICKS)", "16")],
    },
)
bug(
    "25.1",
    misconception="the election timeout is drawn once, at boot",
    rejected_by="election_timers",
    edits={
        "reference": [
            (
                "        self.commit_index = 0\n",
                "        self.commit_index = 0\n        self.timeout = self.random.uniform(*ELECTION_MS)\n",
            ),
            ('"election", *ELECTION_MS', '"election", self.timeout'),
        ],
        "ticking": [
            (
                "= self.random.randint(*ELECTION_TICKS)",
                '= getattr(self, "_timeout", 0) or self.random.randint(*ELECTION_TICKS)',
            )
        ],
    },
)
bug(
    "25.1",
    misconception="granting a vote does not restart the election timer",
    rejected_by="election_timers",
    edits={
        "reference": [
            ("save(voted_for=source)\n            self.reset_election_timer()", "save(voted_for=source)")
        ],
        "ticking": [
            ("self._vote = source\n                    self._reset_timeout()", "self._vote = source")
        ],
    },
)
bug(
    "25.1",
    misconception="any AppendEntries restarts the election timer, even from an older term",
    rejected_by="election_timers",
    edits={
        "pipelined": [
            (
                "self.send(source, AppendEntriesReply(self.term, False))",
                "self.send(source, AppendEntriesReply(self.term, False))\n                if self.role != 'leader':\n                    self.reset_election_timer()",
            )
        ],
        "role_objects": [
            (
                "self.send(source, AppendEntriesReply(self.term, False))",
                "self.send(source, AppendEntriesReply(self.term, False))\n            if not isinstance(self.role, Leader):\n                self.reset_election_timer()",
            )
        ],
    },
)
bug(
    "25.1",
    misconception="a leader's election timer keeps running",
    rejected_by="initial_election",
    edits={
        "reference": [('        self.cancel_timer("election")\n', "")],
        "pipelined": [('            self.cancel_timer("election")\n', "")],
    },
)
bug(
    "25.1",
    misconception="a candidate that does not win waits forever",
    rejected_by="election_timers",
    edits={
        "reference": [("None, {self.id}\n        self.reset_election_timer()", "None, {self.id}")],
        "stop_and_wait": [
            ('"candidate", set()\n            self.reset_election_timer()', '"candidate", set()')
        ],
    },
)
bug(
    "25.1",
    misconception="every reply triggers the next heartbeat",
    rejected_by="initial_election",
    edits={
        "stop_and_wait": [
            (
                "        if progress.next_index <= self.last_index():\n            self.transmit(peer)",
                "        self.transmit(peer)",
            )
        ],
        "role_objects": [("if is_behind and progress.in_flight is None", "if progress.in_flight is None")],
    },
)
bug(
    "25.1",
    misconception="a candidate that has stepped down still counts votes",
    rejected_by="elections_under_faults",
    edits={
        "reference": [
            (
                "if self.role is Role.CANDIDATE and reply.vote_granted",
                "if self.role is not Role.LEADER and reply.vote_granted",
            ),
            (
                "            case _ if message.term < self.current_term:",
                "            case AppendEntriesReply() | InstallSnapshotReply() if message.term < self.current_term:",
            ),
        ],
        "ticking": [
            (
                "if is_current and self._role is Role.CANDIDATE",
                "if self._role is Role.FOLLOWER or (is_current and self._role is Role.CANDIDATE)",
            )
        ],
    },
)
