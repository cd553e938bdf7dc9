"""Wrong answers that fail only at one length, one crash point or one order of events."""

from grading.authoring.answers import bug

bug(
    "25.2",
    misconception="a follower may commit up to the index after the last matching entry",
    rejected_by="backtracking",
    edits={
        "unusual": [
            (
                "min(request.leader_commit, matched))",
                "min(request.leader_commit, matched + 1, self.last_index()))",
            )
        ],
        "reference": [
            (
                "min(request.leader_commit, matched))",
                "min(request.leader_commit, matched + 1, self.last_index))",
            )
        ],
    },
)
bug(
    "25.3",
    misconception="the entry at the index of a conflict is already saved",
    rejected_by="durable_entries",
    edits={
        "unusual": [("min(self.durable, index - 1)", "min(self.durable, index)")],
        "read_index": [
            (
                "                self.save_log(kept + request.entries[index - prev - 1 :])\n",
                "                saved = min(self.last_index(), index)\n                self.log = kept + request.entries[index - prev - 1 :]\n                if self.last_index() > saved:\n                    self.save_log(self.log)\n",
            )
        ],
    },
)
bug(
    "25.3",
    misconception="a server that ignores candidates after a restart need not save its vote",
    rejected_by="durable_votes",
    edits={
        "unusual": [
            ("            self.vote = source\n            self.save()\n", "            self.vote = source\n")
        ],
        "reference": [
            ("            self.storage.save(voted_for=source)\n", ""),
            (
                "        self.commit_index = 0\n",
                "        self.commit_index = 0\n        self.silent_until = self.now_ms + (150 if self.current_term else 0)\n",
            ),
            (
                "        up_to_date = (request",
                "        if self.now_ms < self.silent_until:\n            return\n        up_to_date = (request",
            ),
        ],
    },
)
bug(
    "25.4",
    misconception="the latest heartbeat confirms a get, even if it was sent before the get arrived",
    rejected_by="no_stale_reads",
    edits={
        "unusual": [("self.reads[command] = self.request_id + 1", "self.reads[command] = self.request_id")],
        "read_index": [
            ("        self.request_id += 1\n", ""),
            (
                "    def send_heartbeats(self) -> None:\n",
                "    def send_heartbeats(self) -> None:\n        self.request_id += 1\n",
            ),
        ],
    },
)
bug(
    "25.5",
    misconception="the reply to a snapshot acknowledges the follower's whole log",
    rejected_by="late_snapshots",
    edits={
        "reference": [
            (
                "InstallSnapshotReply(self.current_term, index)",
                "InstallSnapshotReply(self.current_term, self.last_index)",
            )
        ],
        "ticking": [
            ("InstallSnapshotReply(self._term, index)", "InstallSnapshotReply(self._term, self._log.last)")
        ],
    },
)
bug(
    "25.5",
    misconception="a snapshot can be saved first, and the conflicting entries after it dropped in a second save",
    rejected_by="snapshot_recovery",
    edits={
        "reference": [
            (
                "            self.save_snapshot(request.data, self.entries_after(index) if matches else ())\n",
                "            self.save_snapshot(request.data, self.entries_after(index))\n            if not matches:\n                self.replace_after(index, ())\n",
            )
        ],
        "unusual": [
            ("self.log[index - self.base :] if agrees else []", "self.log[index - self.base :]"),
            (
                "            self.load(request.data)\n",
                "            self.load(request.data)\n            self.save()\n            self.log = self.log if agrees else []\n",
            ),
        ],
    },
)
bug(
    "25.3",
    misconception="new entries can be saved first, and the rest of a conflicting log dropped in a second save",
    rejected_by="durable_entries",
    edits={
        "reference": [
            (
                "        self.log = self.log[: index - self.snapshot.index] + entries\n",
                "        kept = self.log[: index - self.snapshot.index] + entries\n        if len(kept) < len(self.log):\n            self.storage.save(log=kept + self.log[len(kept) :])\n        self.log = kept\n",
            )
        ],
        "pipelined": [
            (
                "        self.storage.save(**fields)\n",
                "        self.storage.save(**{key: entry for key, entry in fields.items() if entry})\n        if None in fields.values():\n            self.storage.save(**fields)\n",
            )
        ],
    },
)
bug(
    "25.3",
    misconception="a term that is learnt from a reply need not be saved",
    rejected_by="durable_votes",
    edits={
        "reference": [
            (
                "self.adopt_term(message.term)",
                "self.adopt_term(message.term, not isinstance(message, AppendEntriesReply))",
            ),
            ("def adopt_term(self, term: int)", "def adopt_term(self, term: int, saves: bool)"),
            (
                "        self.storage.save(current_term=term, voted_for=None)\n",
                "        if saves:\n            self.storage.save(current_term=term, voted_for=None)\n",
            ),
        ],
        "read_index": [
            (
                "            self.storage.save(term=self.term, voted_for=None)\n",
                "            if not isinstance(message, AppendEntriesReply):\n                self.storage.save(term=self.term, voted_for=None)\n",
            )
        ],
    },
)
bug(
    "25.5",
    misconception="an InstallSnapshot from an older term restarts the election timeout",
    rejected_by="snapshot_transfers",
    edits={
        "reference": [
            (
                "            self.send(source, InstallSnapshotReply(self.current_term))\n",
                "            if self.role is not Role.LEADER:\n                self.reset_election_timer()\n            self.send(source, InstallSnapshotReply(self.current_term))\n",
            )
        ],
        "pipelined": [
            (
                "                self.send(source, InstallSnapshotReply(self.term))\n",
                '                if self.role != "leader":\n                    self.reset_election_timer()\n                self.send(source, InstallSnapshotReply(self.term))\n',
            )
        ],
    },
)
bug(
    "25.1",
    misconception="a leader that steps down through CheckQuorum may forget its vote",
    rejected_by="votes_and_terms",
    edits={
        "pipelined": [
            (
                "    def on_message(self, source: NodeId, message: Any) -> None:\n",
                '    def on_message(self, source: NodeId, message: Any) -> None:\n        if self.role == "leader" and isinstance(message, AppendEntriesReply | InstallSnapshotReply):\n            self.responsive.add(source)\n',
            ),
            (
                '            self.cancel_timer("election")\n',
                '            self.cancel_timer("election")\n            self.responsive = set()\n            self.set_timer("quorum", 500)\n',
            ),
            (
                '        if name == "election":\n',
                '        if name == "quorum":\n            if self.role == "leader" and 2 * len(self.responsive) < len(self.peers):\n                self.step_down(self.term)\n            elif self.role == "leader":\n                self.responsive = set()\n                self.set_timer("quorum", 500)\n        elif name == "election":\n',
            ),
        ],
        "stop_and_wait": [
            (
                "    def on_message(self, source: NodeId, message: Any) -> None:\n",
                '    def on_message(self, source: NodeId, message: Any) -> None:\n        if self.role == "leader" and isinstance(message, AppendEntriesReply | InstallSnapshotReply):\n            self.responsive.add(source)\n',
            ),
            (
                '            self.cancel_timer("election")\n',
                '            self.cancel_timer("election")\n            self.responsive = set()\n            self.set_timer("quorum", 500)\n',
            ),
            (
                '        if name == "election":\n',
                '        if name == "quorum":\n            if self.role == "leader" and 2 * len(self.responsive) < len(self.peers):\n                self.enter_term(self.term, None)\n            elif self.role == "leader":\n                self.responsive = set()\n                self.set_timer("quorum", 500)\n        elif name == "election":\n',
            ),
        ],
    },
)
bug(
    "25.2",
    misconception="a follower may commit its whole log, even if the leader backtracks with a growing stride",
    rejected_by="backtracking",
    edits={
        "read_index": [
            ("min(request.leader_commit, matched)", "min(request.leader_commit, self.last_index())"),
            (
                "max(reply.conflict_index, self.match_index[peer] + 1)",
                "max(4 * reply.rejected_index - 3 * self.last_index() - 1, self.match_index[peer] + 1)",
            ),
        ],
        "reference": [
            ("min(request.leader_commit, matched)", "min(request.leader_commit, self.last_index)"),
            (
                "max(reply.conflict_index, self.match_index[peer] + 1)",
                "max(4 * reply.rejected_index - 3 * self.last_index - 1, self.match_index[peer] + 1)",
            ),
        ],
    },
)
