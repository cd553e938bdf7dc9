"""Mistakes in the optimisations of raft.py that only a directed scenario rejects reliably.

The format is that of a project's wrong*.py files: this file is parsed, and never imported.
"""

from grading.authoring.answers import bug

bug(
    "25.2",
    misconception="messages that arrived early are still merged in a later term",
    rejected_by="late_messages",
    edits={"raft": [("        self.early = {}\n", "")]},
)

bug(
    "25.2",
    misconception="messages that arrived early survive the server's own candidacy",
    rejected_by="late_messages",
    edits={
        "raft": [("        self.early = {}\n", "        if vote is None:\n            self.early = {}\n")]
    },
)

bug(
    "25.3",
    misconception="the leader counts itself before its disk write",
    rejected_by="durable_entries",
    edits={"raft": [("sorted([self.durable, ", "sorted([self.last, ")]},
)

bug(
    "25.3",
    misconception="a new leader counts its no-op before the disk write",
    rejected_by="durable_entries",
    edits={"raft": [("        self.first = self.last\n", "        self.first = self.durable = self.last\n")]},
)

bug(
    "25.3",
    misconception="a batch that joins a pending disk write counts as saved",
    rejected_by="durable_entries",
    edits={
        "raft": [
            (
                '        if self.role == "leader":\n            self.soon("disk", DISK_MS)\n',
                '        if self.role == "leader":\n            if \'disk\' in self.armed:\n                self.durable = self.last\n            self.soon("disk", DISK_MS)\n',
            )
        ]
    },
)

bug(
    "25.4",
    misconception="a round of ReadIndex counts replies instead of servers",
    rejected_by="no_stale_reads",
    edits={"raft": [(" and peer not in self.acks:", ":")]},
)

bug(
    "25.4",
    misconception="any commit confirms the round of ReadIndex that is in flight",
    rejected_by="no_stale_reads",
    edits={
        "raft": [
            (
                "            self.commit_to(index)\n",
                "            self.commit_to(index)\n            self.confirmed = self.round\n",
            )
        ]
    },
)

bug(
    "25.4",
    misconception="a waiting get keeps its read index until the server leads again",
    rejected_by="no_stale_reads",
    edits={"raft": [("        self.reads = {}\n", "")]},
)

bug(
    "25.4",
    misconception="a waiting get survives only if CheckQuorum deposes the leader",
    rejected_by="no_stale_reads",
    edits={
        "raft": [
            ("        self.reads = {}\n", ""),
            (
                "    def enter(self, term, vote):\n",
                "    def enter(self, term, vote):\n        if self.role == 'leader':\n            self.reads = {}\n",
            ),
        ]
    },
)

bug(
    "25.4",
    misconception="a get inherits the round and the read index of its client's abandoned get",
    rejected_by="no_stale_reads",
    edits={
        "raft": [
            (
                "            self.reads.setdefault(c, (self.round + 1, max(self.commit, self.first)))\n",
                "            older = [self.reads.pop(other) for other in list(self.reads) if other.client == c.client]\n            self.reads[c] = older[0] if older else (self.round + 1, max(self.commit, self.first))\n",
            )
        ]
    },
)

bug(
    "25.5",
    misconception="a background snapshot that finishes late replaces a newer one from the leader",
    rejected_by="late_snapshots",
    edits={"raft": [("if snap and snap.index > self.snap.index:", "if snap:")]},
)

bug(
    "25.5",
    misconception="a snapshot of committed entries is acknowledged while their disk write is pending",
    rejected_by="late_snapshots",
    edits={"raft": [("        elif index > self.durable:\n            self.save()\n", "")]},
)

bug(
    "25.5",
    misconception="installing a snapshot does not clear the cache of chunks",
    rejected_by="snapshot_transfers",
    edits={"raft": [("            self.chunks = None\n", "")]},
)

bug(
    "25.5",
    misconception="installing a snapshot updates the data of the cached chunks, but not their sessions",
    rejected_by="snapshot_transfers",
    edits={
        "raft": [
            (
                "            self.chunks = None\n",
                "            self.chunks = self.chunks and [(data[n::CHUNKS], c[1]) for n, c in enumerate(self.chunks)]\n",
            )
        ]
    },
)

bug(
    "25.5",
    misconception="a late chunk of an older snapshot becomes part of a newer one",
    rejected_by="snapshot_transfers",
    edits={
        "raft": [
            (
                "            if (m.term, index) != self.parts_of:\n                return\n",
                "            if (m.term, index) != self.parts_of:\n                self.parts[m.offset] = m.data\n                return\n",
            )
        ]
    },
)

bug(
    "25.5",
    misconception="a background snapshot reads its last term only when the write ends",
    rejected_by="snapshot_transfers",
    edits={
        "raft": [
            (
                "        if snap and snap.index > self.snap.index:\n",
                "        if snap and snap.index > self.snap.index:\n"
                "            term = self.term_at(self.machine.last_applied)\n"
                "            snap = Snapshot(snap.index, term, snap.data, snap.sessions)\n",
            )
        ]
    },
)
