"""Lab 25: bugs that real Raft implementations shipped and fixed, each planted in one design that it fits.

An edit that only sets a constant switches on the feature that the bug needs, and is correct by itself.
"""

from grading.authoring.answers import bug

# The pull request is still open. The fork RedisLabs/raft, where this is issue 49, has the fix.
bug(
    "25.5",
    misconception="a follower that has compacted its log accepts an AppendEntries that starts at index 0",
    rejected_by="snapshots_under_faults",
    known_from=("WRaft PR 118", "https://github.com/willemt/raft/pull/118"),
    edits={
        "progress_tracker": [
            (
                "        if previous < self._commit:",
                "        if previous == 0 and log.base and request.entries:\n"
                "            log.entries += request.entries\n"
                "            return AppendEntriesReply(self._term, True, len(request.entries))\n"
                "        if previous < self._commit:",
            )
        ]
    },
)

# etcd had the same bug, and fixed it in PR 2461.
bug(
    "25.3",
    misconception="stepping down within a term clears the vote",
    rejected_by="persistence_under_faults",
    known_from=("Zeebe issue 5356", "https://github.com/camunda/camunda/issues/5356"),
    edits={
        "progress_tracker": [
            ("CHECK_QUORUM = False", "CHECK_QUORUM = True"),
            (
                "            self._become_follower(self._term, leader)\n",
                "            self._become_follower(self._term, leader)\n            self._vote = None\n",
            ),
        ]
    },
)

bug(
    "25.2",
    misconception="a pre-vote request of an older term is dropped without a reply",
    rejected_by="replication_under_faults",
    known_from=("etcd issue 8501", "https://github.com/etcd-io/etcd/issues/8501"),
    edits={
        "progress_tracker": [
            ("PRE_VOTE = False", "PRE_VOTE = True"),
            ("CHECK_QUORUM = False", "CHECK_QUORUM = True"),
            ("self._queue(source, PreVoteReply(self._term, False))", "pass"),
        ]
    },
)

bug(
    "25.5",
    misconception="a snapshot drops the entries after it, although the log matches",
    rejected_by="snapshots_under_faults",
    known_from=("etcd PR 1837", "https://github.com/etcd-io/etcd/pull/1837"),
    edits={
        "progress_tracker": [
            (
                "        if not self._log.matches(snapshot.index, snapshot.term):\n"
                "            self._snapshot,",
                "        self._snapshot,",
            )
        ]
    },
)

bug(
    "25.2",
    misconception="with Pre-Vote, a server in a higher term does not answer the leader's heartbeats",
    rejected_by="majorities",
    known_from=("etcd PR 8525", "https://github.com/etcd-io/etcd/pull/8525"),
    edits={
        "progress_tracker": [
            ("PRE_VOTE = False", "PRE_VOTE = True"),
            ("self._queue(source, AppendEntriesReply(self._term, False))", "pass"),
        ]
    },
)

bug(
    "25.1",
    misconception="a pre-candidate remembers its old leader, so each of its timeouts renews the lease",
    rejected_by="reelection",
    known_from=("raft-rs PR 84", "https://github.com/tikv/raft-rs/pull/84"),
    edits={
        "progress_tracker": [
            ("PRE_VOTE = False", "PRE_VOTE = True"),
            ("CHECK_QUORUM = False", "CHECK_QUORUM = True"),
            (
                "self._enter(role, None)",
                "self._enter(role, self._leader if role is Role.PRE_CANDIDATE else None)",
            ),
        ]
    },
)

bug(
    "25.1",
    misconception="a candidate counts a vote that was granted in an earlier term",
    rejected_by="votes_and_terms",
    known_from=(
        "WRaft commit b754309",
        "https://github.com/willemt/raft/commit/b754309102913835586354caae30369acf2ba986",
    ),
    edits={
        "progress_tracker": [
            (
                "elif message.term < self._term:",
                "elif message.term < self._term and not isinstance(message, RequestVoteReply):",
            )
        ]
    },
)

bug(
    "25.2",
    misconception="a follower truncates its uncommitted entries after every matching prev_log_index",
    rejected_by="late_messages",
    known_from=(
        "WRaft commit 77fb611",
        "https://github.com/willemt/raft/commit/77fb611736243a0c6e35993287c88e3d0a603fa0",
    ),
    edits={
        "progress_tracker": [
            (
                "        log.merge(previous, request.entries)\n",
                "        if request.entries and 0 < previous < log.last - 1:\n"
                "            log.entries = log.entries[: previous - log.base]\n"
                "        log.merge(previous, request.entries)\n",
            )
        ]
    },
)

bug(
    "25.2",
    misconception="a follower acknowledges its whole log, also in the reply to a heartbeat",
    rejected_by="late_messages",
    known_from=(
        "etcd commit 5fac53b",
        "https://github.com/etcd-io/raft/commit/5fac53bd86ca820f0a14097a5c55b95fa44ee7f1",
    ),
    edits={
        "progress_tracker": [
            ("True, self._commit, request_id=id)", "True, log.last, request_id=id)"),
            ("True, matched, request_id=id)", "True, log.last, request_id=id)"),
        ]
    },
)

bug(
    "25.2",
    misconception="only a new command makes the leader send a lost AppendEntries again",
    rejected_by="replication_under_faults",
    known_from=(
        "etcd commit 736ca39",
        "https://github.com/etcd-io/raft/commit/736ca39c4464fec0264acdd2a21ad78f31b5dca1",
    ),
    edits={
        "progress_tracker": [
            (
                "            progress.probe_sent = False\n"
                "            self._replicate(peer, even_if_empty=True)\n",
                "            progress.probe_sent, progress.inflight = False, []\n",
            ),
            (
                "elif all(entry.command != command for entry in self._log.after(self._commit)):",
                "else:",
            ),
        ]
    },
)

bug(
    "25.3",
    misconception="the only server of a cluster answers the client before it saves the entry",
    rejected_by="restarts",
    known_from=("etcd issue 14370", "https://github.com/etcd-io/etcd/issues/14370"),
    edits={
        "progress_tracker": [
            (
                "        self._save()\n        self._apply_committed()\n",
                "        if not self.peers:\n"
                "            self._apply_committed()\n"
                "            while self._outbox:\n"
                "                self.send(*self._outbox.pop(0))\n"
                "        self._save()\n"
                "        self._apply_committed()\n",
            )
        ]
    },
)

bug(
    "25.4",
    misconception="a server that believes that it leads answers a get without asking a majority",
    rejected_by="no_stale_reads",
    known_from=("etcd issue 741, from Jepsen", "https://github.com/etcd-io/etcd/issues/741"),
    edits={
        "progress_tracker": [
            ("READ_INDEX = False", "READ_INDEX = True"),
            ("CHECK_QUORUM = False", "CHECK_QUORUM = True"),
            (
                "self._start_read(command)",
                "self._queue(command.client, ClientReply(command.sequence, self._machine.read(command.key)))",
            ),
        ]
    },
)

bug(
    "25.4",
    misconception="a new leader uses ReadIndex before it has committed an entry of its own term",
    rejected_by="no_stale_reads",
    known_from=("etcd issue 7331", "https://github.com/etcd-io/etcd/issues/7331"),
    edits={
        "progress_tracker": [
            ("READ_INDEX = False", "READ_INDEX = True"),
            (' == "get" and has_committed_in_term:', ' == "get":'),
        ]
    },
)

bug(
    "25.4",
    misconception="a retried get reuses its heartbeat ID, so late replies confirm the gets queued before it",
    rejected_by="service_under_faults",
    known_from=("etcd issue 20418", "https://github.com/etcd-io/etcd/issues/20418"),
    edits={
        "progress_tracker": [
            ("READ_INDEX = False", "READ_INDEX = True"),
            (
                "self._last_read_id += 1",
                'self._last_read_id = int.from_bytes(f"{command.client} {command.sequence}".encode(), "big")',
            ),
        ]
    },
)

bug(
    "25.5",
    misconception="a received snapshot is saved before the commit index, and a restart refuses that state",
    rejected_by="snapshot_recovery",
    known_from=("etcd PR 11888", "https://github.com/etcd-io/etcd/pull/11888"),
    edits={
        "progress_tracker": [
            (
                "    def _save(self) -> None:\n",
                "    def _save(self) -> None:\n"
                '        if self._snapshot.index and self.storage.get("snapshot") != self._snapshot:\n'
                "            self.storage.save(snapshot=self._snapshot)\n",
            ),
            (
                'max(self.storage.get("commit", 0), self._snapshot.index)\n',
                'self.storage.get("commit", 0)\n'
                "        if self._commit < self._snapshot.index:\n"
                '            raise RuntimeError("the commit index is out of range")\n',
            ),
        ]
    },
)

bug(
    "25.5",
    misconception="with a full window, the leader sends term 0 for a compacted entry, and it matches",
    rejected_by="bounded_storage",
    known_from=(
        "etcd commit 76f1249",
        "https://github.com/etcd-io/raft/commit/76f1249811314330929f91ff8f8c2cfafb488d22",
    ),
    edits={
        "progress_tracker": [
            ("MAX_INFLIGHT = 16", "MAX_INFLIGHT = 4"),
            ("if previous < log.base:", "if previous < log.base and not is_full:"),
            (
                "    def term_at(self, index: int) -> int:\n",
                "    def term_at(self, index: int) -> int:\n"
                "        if not self.base <= index <= self.last:\n"
                "            return 0\n",
            ),
            ("return self.base <= index <= self.last and self.term_at", "return self.term_at"),
        ]
    },
)
