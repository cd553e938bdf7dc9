"""Lab 26: more bugs that real systems had and fixed, each adapted to one design."""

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
