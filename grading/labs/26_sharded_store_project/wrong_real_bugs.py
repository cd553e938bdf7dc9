"""Lab 26: bugs that real systems shipped and fixed, each translated into the design that it fits."""

from grading.authoring.answers import bug

bug(
    "26.5",
    misconception="recovery rolls back a prepared transaction without a commit record, even if it is still running",
    rejected_by="contention",
    known_from=("Citus, issue 1030", "https://github.com/citusdata/citus/issues/1030"),
    edits={
        "reference": [
            (
                "@message\nclass DecisionApplied:\n",
                "@message\n"
                "class Rollback:\n"
                "    id: TransactionId\n"
                "    coordinator: GroupId\n"
                "\n"
                "\n"
                "@message\n"
                "class DecisionApplied:\n",
            ),
            (
                "        self.group = group_of(self.id)\n",
                "        self.group = group_of(self.id)\n        self.has_recovered = False\n",
            ),
            (
                '        self.set_timer("tick", TICK_MS)\n        if self.log.is_leader:\n',
                '        self.set_timer("tick", TICK_MS)\n'
                "        if self.log.is_leader and not self.has_recovered:\n"
                "            for id, record in self.coordinating.items():\n"
                "                for group in keys_by_group(record.transaction, record.config):\n"
                "                    if record.decision is None and group != self.group:\n"
                "                        self.send_to_group(group, Rollback(id, self.group))\n"
                "        self.has_recovered = self.log.is_leader\n"
                "        if self.log.is_leader:\n",
            ),
            (
                "            case DecisionApplied():\n",
                "            case Rollback() if entry.id in self.prepared:\n"
                "                self.finish(Decision(entry.id, entry.coordinator, ()))\n"
                "            case DecisionApplied():\n",
            ),
        ]
    },
)
bug(
    "26.5",
    misconception="a leader that has not applied a transaction's Prepare yet can mark its abort as done without the log",
    rejected_by="contention",
    known_from=("Dgraph, PR 2274", "https://github.com/dgraph-io/dgraph/pull/2274"),
    edits={
        "reference": [
            (
                "        self.group = group_of(self.id)\n",
                "        self.group = group_of(self.id)\n        self.done: dict[NodeId, int] = {}\n",
            ),
            (
                "        if not isinstance(message, ClientRequest):\n",
                "        is_abort = isinstance(message, Decision) and not message.writes\n"
                "        if is_abort and self.log.is_leader and message.id not in self.prepared:\n"
                "            client, sequence = message.id\n"
                "            self.done[client] = max(sequence, self.done.get(client, 0))\n"
                "            self.send_to_group(message.coordinator, DecisionApplied(message.id, self.group))\n"
                "        elif isinstance(message, Prepare) and message.id[1] <= self.done.get(message.id[0], 0):\n"
                "            self.send_to_group(message.coordinator, Vote(message.id, self.group, None))\n"
                "        elif not isinstance(message, ClientRequest):\n",
            ),
        ]
    },
)

# A rollback that arrived before its prewrite left no record, so the prewrite then locked the key.
bug(
    "26.5",
    misconception="a participant records a decision only if it holds the transaction's locks",
    known_from=("TiKV 1649", "https://github.com/tikv/tikv/issues/1649"),
    rejected_by="conflicts",
    edits={
        "reference": [
            (
                "        client, sequence = decision.id\n",
                "        client, sequence = decision.id\n        if decision.id not in self.prepared:\n            return\n",
            )
        ]
    },
)
# A rollback record replaced the previous one, so a late lock request of the earlier transaction succeeded.
bug(
    "26.5",
    misconception="a participant remembers every commit, but only its latest abort",
    known_from=("TiKV 7364", "https://github.com/tikv/tikv/issues/7364"),
    rejected_by="late_commit_messages",
    edits={
        "reference": [
            ("    writes: tuple[Any, ...]\n", "    writes: tuple[Any, ...]\n    is_abort: bool\n"),
            ("tuple(writes.items()))", "tuple(writes.items()), isinstance(answer, Aborted))"),
            (
                "        self.finished[client] = max(sequence, self.finished.get(client, 0))\n",
                "        if decision.is_abort:\n"
                '            self.finished["aborted"] = decision.id\n'
                "        else:\n"
                "            self.finished[client] = max(sequence, self.finished.get(client, 0))\n",
            ),
            ("            if sequence <= self.finished", '            if id == self.finished.get("aborted") or sequence <= self.finished'),
        ]
    },
)
# A stale lock request that arrived after its transaction had committed locked the key again.
bug(
    "26.5",
    misconception="only an abort, and not a commit, stops a late request for a lock",
    known_from=("TiDB 43540", "https://github.com/pingcap/tidb/issues/43540"),
    rejected_by="late_commit_messages",
    edits={
        "reference": [
            (
                "        self.finished[client] = max(",
                "        if not decision.writes:\n            self.finished[client] = max(",
            )
        ]
    },
)
# A range that took over another's keys did not take over what kept its aborted transactions from committing.
bug(
    "26.5",
    misconception="a shard's new owner does not learn which of its transactions were aborted",
    known_from=("CockroachDB PR 36349", "https://github.com/cockroachdb/cockroach/pull/36349"),
    rejected_by="conflicts",
    edits={
        "reference": [
            (
                "dict(install.sessions)",
                "{client: last for client, last in install.sessions if not isinstance(last, Aborted)}",
            )
        ]
    },
)
