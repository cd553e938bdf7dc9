"""Lab 26, milestone 5: wrong answers that need another coordinator, an internal retry or a late question.

tests/labs/test_lab26_design_bugs.py runs them.
"""

from grading.authoring.answers import bug

bug(
    "26.5",
    misconception="the owner of the highest shard coordinates, and acts on a no vote after its decision",
    rejected_by="conflicts",
    edits={
        "reference": [
            (
                "        if not self.serves(command.keys[0]):\n",
                "        home = max(command.keys, key=shard_of)\n"
                "        owner = self.config.shards[shard_of(home)]\n"
                "        if self.serves(command.keys[0]) and owner != self.group:\n"
                "            self.send_to_group(owner, command)\n"
                "            return\n"
                "        if not self.serves(home):\n",
            ),
            ("last = self.sessions[shard_of(command.keys[0])]", "last = self.sessions[shard_of(home)]"),
            (
                "self.sessions[shard_of(command.keys[0])][command.client] = answer",
                "self.sessions[max(map(shard_of, command.keys))][command.client] = answer",
            ),
            (
                "        if record is None or record.decision is not None or vote",
                "        if record is not None and record.decision is not None and vote.values is None:\n"
                "            abort = Decision(vote.id, self.group, ())\n"
                "            self.coordinating[vote.id] = replace(record, decision=abort)\n"
                "        if record is None or record.decision is not None or vote",
            ),
        ]
    },
)
bug(
    "26.5",
    misconception="a yes vote of any attempt counts",
    rejected_by="conflicts",
    edits={
        "internal_retries": [
            (
                "        if not self.is_current(vote.id, vote.attempt):\n",
                "        is_yes = vote.id in self.coordinating and vote.values is not None\n"
                "        if not (is_yes or self.is_current(vote.id, vote.attempt)):\n",
            )
        ]
    },
)
bug(
    "26.5",
    misconception="an abort releases the locks of any attempt",
    rejected_by="conflicts",
    edits={
        "internal_retries": [
            ("if held is not None and held.attempt <= decision.attempt:", "if held is not None:")
        ]
    },
)
bug(
    "26.5",
    misconception="attempt numbers restart at a new coordinator",
    rejected_by="transactions_across_moves",
    edits={
        "internal_retries": [
            ("(self.config.number, counter)", "(1, counter)"),
            ("    keys: tuple[str, ...]\n\n\n", "    keys: tuple[str, ...]\n    number: int\n\n\n"),
            ("keys[self.group]))", "keys[self.group], self.config.number))"),
            ("keys[group]))", "keys[group], self.config.number))"),
            ("attempt[0] == self.config.number", "prepare.number == self.config.number"),
        ]
    },
)
bug(
    "26.5",
    misconception="the acknowledgement of an abort counts for the abort of any attempt",
    rejected_by="conflicts",
    edits={
        "internal_retries": [
            (
                "if decision is not None and decision.attempt == acknowledge.attempt:",
                "if decision and (isinstance(decision, Abort) or decision.attempt == acknowledge.attempt):",
            )
        ]
    },
)
bug(
    "26.5",
    misconception="participants inquire after three ticks, and a deposed leader answers outside the log",
    rejected_by="commit_failover",
    edits={
        "wound_wait": [
            ("        self.clock = 0\n", "        self.clock = 0\n        self.ticks = {}\n"),
            (
                "            self.tell(request.coordinator, Inquire(txn, self.group))\n",
                "            self.ticks[txn] = self.ticks.get(txn, 0) + 1\n"
                "            if self.ticks[txn] > 3:\n"
                "                self.tell(request.coordinator, Inquire(txn, self.group))\n",
            ),
            (
                "has no record.\n                self.log.submit(message)\n",
                "has no record.\n                self.answer_inquiry(message.txn, message.group)\n",
            ),
        ]
    },
)
bug(
    "26.5",
    misconception="a repeated commit is evaluated again, with the coordinator's current values",
    rejected_by="lost_commit_messages",
    edits={
        "reference": [
            ("waiting=others, values=(), decision", "waiting=others, decision"),
            (
                "            for id in self.coordinating:\n                self.contact_participants(id)\n",
                "            for id, record in self.coordinating.items():\n"
                "                if record.decision is None or not record.decision.writes:\n"
                "                    self.contact_participants(id)\n"
                "                    continue\n"
                "                own = filter(self.serves, record.transaction.keys)\n"
                "                values = dict(record.values) | {key: self.store.read(key) for key in own}\n"
                "                writes = tuple(evaluate(record.transaction, values)[1].items())\n"
                "                for group in record.waiting:\n"
                "                    self.send_to_group(group, Decision(id, self.group, writes))\n",
            ),
        ]
    },
)
bug(
    "26.5",
    misconception="any owner of a key coordinates, so two groups can coordinate one request",
    rejected_by="late_commit_messages",
    edits={
        "internal_retries": [("return max(keys_by_group(transaction, self.config))", "return self.group")]
    },
)
bug(
    "26.5",
    misconception="participants of a read take no locks, and the coordinator keeps their newest votes",
    rejected_by="isolation",
    edits={
        "internal_retries": [
            ("    keys: tuple[str, ...]\n\n\n", "    keys: tuple[str, ...]\n    reads: bool = False\n\n\n"),
            (
                "            self.prepared[id] = prepare\n",
                "            if prepare.reads:\n"
                "                values = tuple((key, self.store.read(key)) for key in prepare.keys)\n"
                "                return Vote(id, attempt, self.group, values)\n"
                "            self.prepared[id] = prepare\n",
            ),
            (
                "        for group in record.waiting:\n"
                "            self.send_to_group(group, Prepare(id, record.attempt, self.group, keys[group]))",
                '        reads = all(getattr(step, "f", "") == "get" for step in record.transaction.steps)\n'
                "        for group in sorted(keys.keys() - {self.group}):\n"
                "            prepare = Prepare(id, record.attempt, self.group, keys[group], reads)\n"
                "            self.send_to_group(group, prepare)",
            ),
            ("if record.is_aborted or vote.participant not in record.waiting:", "if record.is_aborted:"),
        ]
    },
)
bug(
    "26.5",
    misconception="acknowledgements are counted as distinct messages, and carry a configuration number",
    rejected_by="late_commit_messages",
    edits={
        "reference": [
            (
                "class DecisionApplied:\n    id: TransactionId\n",
                "class DecisionApplied:\n    number: int\n    id: TransactionId\n",
            ),
            ("DecisionApplied(entry.id,", "DecisionApplied(self.config.number, entry.id,"),
            (
                "    decision: Decision | None = None\n",
                "    decision: Decision | None = None\n    applied: frozenset[Any] = frozenset()\n",
            ),
            (
                "if waiting := tuple(group for group in record.waiting if group != applied.participant):\n"
                "            self.coordinating[applied.id] = replace(record, waiting=waiting)\n",
                "if len(received := record.applied | {applied}) < len(record.waiting):\n"
                "            self.coordinating[applied.id] = replace(record, applied=received)\n",
            ),
        ]
    },
)
bug(
    "26.5",
    misconception="aborted attempts are not in the snapshot",
    rejected_by="transactions_across_moves",
    edits={
        "internal_retries": [
            ("transactions = self.prepared, self.aborted, ", "transactions = self.prepared, "),
            (
                "self.prepared, self.aborted, self.coordinating, self.decisions = transactions",
                "self.prepared, self.coordinating, self.decisions = transactions",
            ),
        ]
    },
)
bug(
    "26.5",
    misconception="a participant that becomes the coordinator drops its locks of an attempt that committed",
    rejected_by="transactions_across_moves",
    edits={
        "internal_retries": [
            (
                "        own = self.vote(",
                "        if id in self.prepared and self.prepared[id].attempt < attempt:\n"
                "            del self.prepared[id]\n"
                "        own = self.vote(",
            )
        ]
    },
)
