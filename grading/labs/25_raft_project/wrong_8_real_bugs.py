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

bug(
    "25.4",
    misconception="a follower can echo the highest read round that it has seen, even from an earlier term",
    rejected_by="no_stale_reads",
    known_from=(
        "RabbitMQ ra, commit 6bc27d3a",
        "https://github.com/rabbitmq/ra/commit/6bc27d3a5d14c8f14f57eb71d1f0d83ddc25cab0",
    ),
    edits={
        "read_index": [
            (
                "        self.poll = 0\n",
                "        self.poll = 0\n        self.read_round = 0\n",
            ),
            (
                "        prev, id = request.prev_log_index, request.request_id\n",
                "        self.read_round = max(self.read_round, request.request_id)\n"
                "        prev, id = request.prev_log_index, self.read_round\n",
            ),
        ]
    },
)
bug(
    "25.2",
    misconception="an acknowledgement that waits for the disk is still valid after the term has changed",
    rejected_by="replication_under_faults",
    known_from=(
        "canonical raft, commit 35479fc",
        "https://github.com/canonical/raft/commit/35479fc555a7a6518d65a61dfa6964f0415f10eb",
    ),
    edits={
        "unusual": [
            (
                "        self.leader = self.ack = None\n",
                "        self.leader = None\n",
            ),
            (
                "        if self.ack is not None:\n"
                "            leader, index, request_id = self.ack\n"
                "            self.send(leader, AppendEntriesReply(self.term, True, index, request_id=request_id))\n",
                "        if self.ack is not None:\n"
                "            _, index, request_id = self.ack\n"
                '            if self.role == "follower" and self.leader is not None:\n'
                "                self.send(self.leader, AppendEntriesReply(self.term, True, index, request_id=request_id))\n",
            ),
        ]
    },
)
bug(
    "25.2",
    misconception="a candidate keeps campaigning, and need not answer the pre-votes of its term",
    rejected_by="replication_under_faults",
    known_from=("RabbitMQ ra, issue 439", "https://github.com/rabbitmq/ra/issues/439"),
    edits={
        "role_objects": [
            (
                "            self.become(PreCandidate)\n",
                "            self.become(Candidate if isinstance(self.role, Candidate) else PreCandidate)\n",
            ),
            (
                "        if isinstance(message, PreVote):\n",
                "        if isinstance(message, PreVote):\n"
                "            if isinstance(self.role, Candidate):\n"
                "                return\n",
            ),
        ]
    },
)
bug(
    "25.5",
    misconception="a follower always has the earlier chunks of a snapshot, even after a restart",
    rejected_by="snapshots_under_faults",
    known_from=(
        "LogCabin, issue 174",
        "https://github.com/logcabin/logcabin/commit/b883ea1b467a23eedd4db4bd5e0a3ae2bc469e87",
    ),
    edits={
        "stop_and_wait": [
            (
                "            expected = request.offset == len(self.received)\n",
                "            if request.offset > len(self.received):\n"
                '                raise RuntimeError("the leader must send the chunks in order")\n'
                "            expected = request.offset == len(self.received)\n",
            ),
        ]
    },
)
bug(
    "25.5",
    misconception="the leader can ignore the refusal of a snapshot that the follower already has",
    rejected_by="install_snapshot",
    known_from=(
        "RabbitMQ ra, commit 51f9810e",
        "https://github.com/rabbitmq/ra/commit/51f9810e0168dfec45b0780d293ab8e88beb3813",
    ),
    edits={
        "reference": [
            (
                "            self.load_snapshot()\n"
                "        self.send(source, InstallSnapshotReply(self.current_term, index))\n",
                "            self.load_snapshot()\n"
                "            self.send(source, InstallSnapshotReply(self.current_term, index))\n"
                "        else:\n"
                "            self.send(source, AppendEntriesReply(self.current_term, False, rejected_index=-1))\n",
            ),
        ]
    },
)
bug(
    "25.5",
    misconception="a new leader whose log is empty after compaction has nothing to replicate",
    rejected_by="snapshots_under_faults",
    known_from=(
        "openraft, issue 1828",
        "https://github.com/databendlabs/openraft/commit/afd6508bd1d6ee7c938dbf7711043d09ab0a2e33",
    ),
    edits={
        "stop_and_wait": [
            (
                "        if previous >= self.base:\n",
                "        if not self.log and progress.match_index == 0:\n"
                "            previous = self.base\n"
                "        if previous >= self.base:\n",
            ),
            (
                "        if progress.next_index <= self.last_index():\n",
                "        if progress.next_index <= self.last_index() and (self.log or progress.match_index):\n",
            ),
        ]
    },
)
bug(
    "25.5",
    misconception="until a restarted follower learns the commit index, a discarded entry counts as a conflict",
    rejected_by="snapshots_under_faults",
    known_from=(
        "openraft, commit 71a290cd",
        "https://github.com/databendlabs/openraft/commit/71a290cd0a41c80e0bbbb455baa976a7f2945bc9",
    ),
    edits={
        "reference": [
            (
                "        self.commit_index = 0\n",
                "        self.commit_index = 0\n        self.knows_commit_index = False\n",
            ),
            (
                "        self.commit_index = max(self.commit_index, index)\n",
                "        self.commit_index = max(self.commit_index, index)\n"
                "        self.knows_commit_index = True\n",
            ),
            (
                "        if prev >= self.snapshot.index and self.term_at(prev) != request.prev_log_term:\n",
                "        if 0 < prev < self.snapshot.index and not self.knows_commit_index:\n"
                "            self.replace_after(self.snapshot.index, ())\n"
                "            hint = self.snapshot.index + 1\n"
                "            self.send(source, AppendEntriesReply(request.term, False, 0, prev, hint))\n"
                "            return\n"
                "        if prev >= self.snapshot.index and self.term_at(prev) != request.prev_log_term:\n",
            ),
        ]
    },
)
bug(
    "25.5",
    misconception="only a truncation, and never a snapshot, removes an entry that a client waits for",
    rejected_by="late_snapshots",
    known_from=("openraft, PR 1762", "https://github.com/databendlabs/openraft/pull/1762"),
    edits={
        "reference": [
            (
                "        self.commit_index = 0\n",
                "        self.commit_index = 0\n"
                "        self.proposed: dict[int, int] = {}  # index -> term\n",
            ),
            (
                "        self.log = self.log[: index - self.snapshot.index] + entries\n",
                "        self.proposed = {at: term for at, term in self.proposed.items() if at <= index}\n"
                "        self.log = self.log[: index - self.snapshot.index] + entries\n",
            ),
            (
                "(LogEntry(self.current_term, command),))\n",
                "(LogEntry(self.current_term, command),))\n"
                "        self.proposed[self.last_index] = self.current_term\n",
            ),
            (
                "        command = self.entry_at(index).command\n",
                "        for at in [at for at in self.proposed if at <= index]:\n"
                "            if self.term_at(at) != self.proposed.pop(at):\n"
                '                raise RuntimeError(f"the proposed entry {at} is not in the log")\n'
                "        command = self.entry_at(index).command\n",
            ),
            (
                "            matches = self.term_at(index) == request.last_included_term\n",
                "            matches = self.term_at(index) == request.last_included_term\n"
                "            if index <= self.last_index and not matches:\n"
                "                self.replace_after(self.commit_index, ())\n",
            ),
        ]
    },
)
