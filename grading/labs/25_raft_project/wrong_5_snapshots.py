"""Lab 25, milestone 5: wrong answers, as edits of the right ones."""

from grading.authoring.answers import bug

bug(
    "25.5",
    misconception="no snapshots are taken",
    rejected_by="bounded_storage",
    edits={
        "reference": [("threshold = self.machine.snapshot_threshold", "threshold = None")],
        "ticking": [("threshold = self._machine.snapshot_threshold", "threshold = None")],
    },
)
bug(
    "25.5",
    misconception="a leader keeps entries until every follower has them",
    rejected_by="bounded_storage",
    edits={
        "reference": [
            (
                "        if threshold is not None and",
                "        if self.role is Role.LEADER and min(self.match_index.values(), default=index) < self.snapshot.index:\n            return\n        if threshold is not None and",
            )
        ],
        "stop_and_wait": [
            (
                "        if threshold is not None and",
                "        if any(one.match_index < self.base for one in self.progress.values()):\n            return\n        if threshold is not None and",
            )
        ],
    },
)
bug(
    "25.5",
    misconception="the server remembers every command that it has executed",
    rejected_by="bounded_storage",
    edits={
        "reference": [
            (
                "            self.sessions[command.client] = sequence, result",
                "            self.sessions[command.client] = self.sessions[f'{command.client}/{sequence}'] = sequence, result",
            )
        ],
        "pipelined": [
            (
                "                self.sessions[command.client] = (command.sequence, result)",
                "                self.sessions[command.client] = (command.sequence, result)\n                self.sessions[f'{command.client}/{command.sequence}'] = (command.sequence, result)",
            )
        ],
    },
)
bug(
    "25.5",
    misconception="sessions are not part of a snapshot",
    rejected_by="snapshot_recovery",
    edits={
        "reference": [("self.sessions = dict(self.snapshot.sessions)", "self.sessions = {}")],
        "role_objects": [("self.sessions = dict(self.snapshot.sessions)", "self.sessions = {}")],
    },
)
bug(
    "25.5",
    misconception="an installed snapshot replaces the data but not the sessions",
    rejected_by="snapshot_recovery",
    edits={
        "ticking": [
            (
                "self._sessions = dict(self._log.snapshot.sessions)",
                "self._sessions = self._sessions or dict(self._log.snapshot.sessions)",
            )
        ],
        "read_index": [
            (
                "commit_index=self.commit_index)\n        self.load_snapshot()",
                "commit_index=self.commit_index)\n        self.machine.restore(snapshot.machine)",
            )
        ],
        "role_objects": [("node.load_snapshot()", "node.machine.restore(request.data.state)")],
    },
)
bug(
    "25.5",
    misconception="a snapshot needs the sequence numbers but not the results",
    rejected_by="snapshot_recovery",
    edits={
        "pipelined": [
            (
                "{c: (n, r) for c, n, r in snapshot.sessions}",
                "{c: (n, None) for c, n, r in snapshot.sessions}",
            )
        ],
        "role_objects": [
            ("dict(self.snapshot.sessions)", "{c: (n, None) for c, (n, _) in self.snapshot.sessions}")
        ],
    },
)
bug(
    "25.5",
    misconception="a snapshot from the leader is always news",
    rejected_by="late_snapshots",
    edits={
        "reference": [("        if index > self.commit_index:\n", "        if True:\n")],
        "stop_and_wait": [("        if index > self.machine.last_applied:\n", "        if True:\n")],
    },
)
bug(
    "25.5",
    misconception="a snapshot is news if it is newer than the server's own snapshot",
    rejected_by="late_snapshots",
    edits={
        "reference": [
            ("        if index > self.commit_index:\n", "        if index >= self.snapshot.index:\n")
        ],
        "read_index": [
            ("if snapshot.index <= self.commit_index:", "if snapshot.index < self.snapshot.index:")
        ],
    },
)
bug(
    "25.5",
    misconception="an installed snapshot replaces the whole log, even entries that follow it",
    rejected_by="late_snapshots",
    edits={
        "reference": [("self.entries_after(index) if matches else ()", "()")],
        "role_objects": [
            ("node.entries_after(index) if node.holds(index, request.last_included_term) else ()", "()")
        ],
    },
)
bug(
    "25.5",
    misconception="entries after an installed snapshot can stay, even if the log conflicts with it",
    rejected_by="install_snapshot",
    edits={
        "reference": [("self.entries_after(index) if matches else ()", "self.entries_after(index)")],
        "ticking": [(" if self.matches(snapshot.index, snapshot.term) else ()", "")],
    },
)
bug(
    "25.5",
    misconception="the snapshot and the log can be saved one after the other",
    rejected_by="snapshot_recovery",
    edits={
        "reference": [
            (
                "self.storage.save(snapshot=snapshot, log=log)",
                "self.storage.save(snapshot=snapshot)\n        self.storage.save(log=log)",
            )
        ],
        "stop_and_wait": [
            ("        self.trim_log()\n        self.load_snapshot()", "        self.load_snapshot()")
        ],
    },
)
bug(
    "25.5",
    misconception="the log can be trimmed before the snapshot is saved",
    rejected_by="snapshot_recovery",
    edits={
        "role_objects": [
            (
                "self.storage.save(snapshot=snapshot, log=log)",
                "self.storage.save(log=log)\n        self.storage.save(snapshot=snapshot)",
            )
        ],
        "stop_and_wait": [
            (
                "        self.storage.save(snapshot=snapshot)\n        self.trim_log()",
                "        self.trim_log()\n        self.storage.save(snapshot=snapshot)",
            )
        ],
    },
)
bug(
    "25.5",
    misconception="an installed snapshot need not be saved",
    rejected_by="install_snapshot",
    edits={
        "read_index": [
            (
                "        self.storage.save(snapshot=snapshot, log=self.log, commit_index=self.commit_index)\n",
                "",
            )
        ],
        "role_objects": [
            ("node.save_snapshot(request.data, suffix)", "node.snapshot, node.log = request.data, suffix")
        ],
    },
)
bug(
    "25.5",
    misconception="an installed snapshot is saved after the reply",
    rejected_by="install_snapshot",
    edits={
        "reference": [
            (
                "self.save_snapshot(request.data, self.entries_after(index) if matches else ())",
                "self.snapshot, self.log = request.data, self.entries_after(index) if matches else ()",
            ),
            (
                "InstallSnapshotReply(self.current_term, index))",
                "InstallSnapshotReply(self.current_term, index))\n        self.save_snapshot(self.snapshot, self.log)",
            ),
        ],
        "read_index": [
            (
                "        self.storage.save(snapshot=snapshot, log=self.log, commit_index=self.commit_index)\n",
                "",
            ),
            (
                "request_id=message.request_id))\n",
                "request_id=message.request_id))\n                self.storage.save(snapshot=self.snapshot, log=self.log, commit_index=self.commit_index)\n",
            ),
        ],
    },
)
bug(
    "25.5",
    misconception="a snapshot belongs to the current term",
    rejected_by="snapshot_recovery",
    edits={
        "reference": [("Snapshot(index, self.entry_at(index).term,", "Snapshot(index, self.current_term,")],
        "read_index": [("Snapshot(applied, self.term_at(applied),", "Snapshot(applied, self.term,")],
    },
)
bug(
    "25.5",
    misconception="an empty log ends in term 0, even after a snapshot",
    rejected_by="install_snapshot",
    edits={
        "reference": [("if self.log else self.snapshot.term", "if self.log else 0")],
        "stop_and_wait": [
            ("return self.term_at(self.last_index())", "return self.log[-1].term if self.log else 0")
        ],
    },
)
bug(
    "25.5",
    misconception="a snapshot replaces the whole log, uncommitted entries included",
    rejected_by="snapshots_under_faults",
    edits={
        "reference": [
            (
                "self.save_snapshot(snapshot, self.entries_after(index))",
                "self.save_snapshot(snapshot, self.entries_after(index) if self.role is Role.LEADER else ())",
            )
        ],
        "role_objects": [
            (
                "self.save_snapshot(snapshot, self.entries_after(applied))",
                "self.save_snapshot(snapshot, self.entries_after(applied) if isinstance(self.role, Leader) else ())",
            )
        ],
    },
)
bug(
    "25.5",
    misconception="an AppendEntries never starts before the snapshot",
    rejected_by="late_snapshots",
    edits={
        "read_index": [("if prev > self.snapshot.index and self.term_at(prev)", "if self.term_at(prev)")],
        "role_objects": [("if index > node.base and not node.holds", "if not node.holds")],
    },
)
bug(
    "25.5",
    misconception="a follower that was sent a snapshot has it",
    rejected_by="install_snapshot",
    edits={
        "reference": [
            (
                "snapshot.term, snapshot))\n",
                "snapshot.term, snapshot))\n            self.next_index[peer], self.match_index[peer] = snapshot.index + 1, snapshot.index\n",
            )
        ],
        "pipelined": [
            (
                "progress.next, progress.probe = index + 1, index",
                "progress.next, progress.probe, progress.match = index + 1, index, index",
            )
        ],
    },
)
bug(
    "25.5",
    misconception="a follower accepts a snapshot from an older term",
    rejected_by="snapshots_under_faults",
    edits={
        "reference": [
            (
                "        if request.term < self.current_term:\n            self.send(source, InstallSnapshotReply(self.current_term))\n            return\n",
                "",
            )
        ],
        "ticking": [
            (
                "case AppendEntries() | InstallSnapshot() if not is_current",
                "case AppendEntries() if not is_current",
            )
        ],
    },
)
