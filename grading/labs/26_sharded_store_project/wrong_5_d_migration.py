"""Lab 26, milestone 5: wrong answers about transactions during migration."""

from grading.authoring.answers import bug

bug(
    "26.5",
    misconception="a group that has left stops repeating its decisions",
    rejected_by="migration_under_transactions",
    edits={
        "reference": [
            (
                "            for id in self.coordinating:\n",
                "            for id in self.coordinating if self.store.shards else ():\n",
            )
        ],
        "no_wait": [
            (
                "        for (_, group), decision in self.decisions.items():\n",
                "        for (_, group), decision in self.decisions.items() if self.store.shards else ():\n",
            )
        ],
    },
)
bug(
    "26.5",
    misconception="a Prepare's shards are checked before submit, and not again in apply",
    rejected_by="transactions_across_moves",
    edits={
        "reference": [
            (
                "if sequence <= self.finished.get(client, 0) or not self.is_free(keys):",
                "is_locked = any(key in keys for locked in self.prepared.values() for key in locked)\n"
                "            is_here = all(shard_of(key) in self.store.shards for key in keys)\n"
                "            if sequence <= self.finished.get(client, 0) or is_locked or not is_here:",
            ),
            (
                "        if not isinstance(message, ClientRequest):\n",
                "        if isinstance(message, Prepare) and message.id not in self.prepared:\n"
                "            if not all(map(self.serves, message.keys)):\n"
                "                self.send_to_group(message.coordinator, Vote(message.id, self.group, "
                "None))\n"
                "                return\n"
                "        if not isinstance(message, ClientRequest):\n",
            ),
        ],
        "no_wait": [
            (
                "        if prepare.number == self.config.number and self.can_lock(prepare.keys):\n",
                "        if all(shard_of(key) in self.store.shards and key not in self.locks for key "
                "in prepare.keys):\n",
            ),
            (
                "            case Prepare() | Vote() | Decision() | DecisionAck():\n",
                "            case Prepare() if message.number != self.config.number:\n"
                "                self.tell(message.coordinator, Vote(message.transaction, self.group, "
                "None))\n"
                "            case Prepare() | Vote() | Decision() | DecisionAck():\n",
            ),
        ],
    },
)
bug(
    "26.5",
    misconception="a shard moves although it is locked",
    rejected_by="transactions_across_moves",
    edits={
        "reference": [("            if shard not in locked:\n", "            if True:\n")],
        "outbox": [
            (
                "            if state.lock is None:\n                self.hand_over",
                "            state.lock = None\n            if True:\n                self.hand_over",
            )
        ],
    },
)
bug(
    "26.5",
    misconception="a participant locks keys of a shard that it has already exported",
    rejected_by="transactions_across_moves",
    edits={
        "reference": [
            (
                "return all(map(self.serves, keys)) and not is_locked",
                "return all(shard_of(key) in self.store.shards for key in keys) and not is_locked",
            )
        ],
        "pull": [
            (
                "            return self.serves(entry.shard)\n",
                "            return entry.shard in self.store.shards\n",
            )
        ],
    },
)
bug(
    "26.5",
    misconception="a group that does not own the first key answers Aborted",
    rejected_by="transactions_across_moves",
    edits={
        "reference": [
            (
                "        if not self.serves(command.keys[0]):\n"
                "            self.answer(command.client, WrongGroup(command.sequence))\n",
                "        if not self.serves(command.keys[0]):\n"
                "            refusal = Aborted if isinstance(command, Transaction) else WrongGroup\n"
                "            self.answer(command.client, refusal(command.sequence))\n",
            )
        ],
        "pull": [
            ("from given import (\n", "from given import (\n    Aborted,\n"),
            (
                "            self.send(command.client, WrongGroup(command.sequence))\n",
                "            refusal = Aborted if isinstance(command, Transaction) else WrongGroup\n"
                "            self.send(command.client, refusal(command.sequence))\n",
            ),
        ],
    },
)
bug(
    "26.5",
    misconception="the results of transactions do not move with the shard",
    rejected_by="transactions_across_moves",
    edits={
        "reference": [
            (
                "sessions = tuple(self.sessions[shard].items())",
                "sessions = tuple(s for s in self.sessions[shard].items() if type(getattr(s[1], "
                '"result", 0)) is not tuple)',
            )
        ],
        "outbox": [
            (
                "sessions = tuple(self.states[shard].sessions.items())",
                "sessions = tuple(s for s in self.states[shard].sessions.items() if type(s[1].result) "
                "is not tuple)",
            )
        ],
    },
)
bug(
    "26.5",
    misconception="a decision goes to the owners in the current configuration",
    rejected_by="transactions_across_moves",
    edits={
        "reference": [
            (
                "keys_by_group(record.transaction, record.config) if group",
                "keys_by_group(record.transaction, self.config) if group",
            )
        ],
        "no_wait": [
            (
                "            self.decisions[transaction, group] = decision\n",
                "            group = self.owner(prepare.keys[0])\n"
                "            self.decisions[transaction, group] = decision\n",
            )
        ],
    },
)
bug(
    "26.5",
    misconception="a group forgets finished transactions when a shard arrives",
    rejected_by="transactions_across_moves",
    edits={
        "reference": [
            (
                "            self.incoming.remove(shard)\n",
                "            self.incoming.remove(shard)\n            self.finished = {}\n",
            )
        ],
        "pull": [
            (
                "        self.import_tables(shard, entry.tables)\n",
                "        self.import_tables(shard, entry.tables)\n        self.released[shard] = {}\n",
            )
        ],
    },
)
bug(
    "26.5",
    misconception="a group adopts a configuration only when it happens to have no locks",
    rejected_by="migration_under_transactions",
    edits={
        "reference": [
            (
                "if config.number != self.config.number + 1 or self.is_migrating():",
                "if config.number != self.config.number + 1 or self.is_migrating() or self.prepared:",
            )
        ],
        "no_wait": [
            (
                "return config.number == self.config.number + 1 and not self.is_migrating()",
                "return config.number == self.config.number + 1 and not self.is_migrating() and not "
                "self.locks",
            )
        ],
    },
)
bug(
    "26.5",
    misconception="a participant takes over locks that another transaction holds",
    rejected_by="transactions_under_faults",
    edits={
        "no_wait": [
            (
                "if prepare.number == self.config.number and self.can_lock(prepare.keys):",
                "if prepare.number == self.config.number and all(map(self.serves, prepare.keys)):",
            )
        ],
        "pull": [
            (
                "        if any(locks.get(key, txn) != txn for key in prepare.keys):\n"
                "            self.wait(shard, prepare)\n"
                "            return\n",
                "",
            )
        ],
    },
)
bug(
    "26.5",
    misconception="a participant that is asked for a shard that it has lost stays silent",
    rejected_by="transactions_across_moves",
    edits={
        "reference": [
            (
                "            case Prepare():\n",
                "            case Prepare() if entry.id in self.prepared or all(map(self.serves, "
                "entry.keys)):\n",
            )
        ],
        "no_wait": [
            (
                "        if sequence <= self.finished.get(client, 0):\n",
                "        if sequence <= self.finished.get(client, 0) or prepare.number < "
                "self.config.number:\n",
            )
        ],
    },
)
bug(
    "26.5",
    misconception="a coordinator stops repeating an abort when the configuration changes",
    rejected_by="transactions_across_moves",
    edits={
        "reference": [
            ("    writes: tuple[Any, ...]\n", "    writes: tuple[Any, ...]\n    is_abort: bool\n"),
            ("tuple(writes.items()))", "tuple(writes.items()), isinstance(answer, Aborted))"),
            (
                "        self.config = config\n",
                "        self.config = config\n"
                "        for id, record in list(self.coordinating.items()):\n"
                "            if record.decision is not None and record.decision.is_abort:\n"
                "                del self.coordinating[id]\n",
            ),
        ],
        "no_wait": [
            (
                "        self.config = config\n",
                "        self.config = config\n"
                "        self.decisions = {id: one for id, one in self.decisions.items() if one.writes}\n",
            )
        ],
    },
)
