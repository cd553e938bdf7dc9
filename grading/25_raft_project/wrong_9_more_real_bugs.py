"""Lab 25: more bugs that real systems had and fixed, each adapted to one design."""

from grading.authoring.answers import bug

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
