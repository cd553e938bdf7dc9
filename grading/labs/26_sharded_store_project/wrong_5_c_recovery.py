"""Lab 26, milestone 5: wrong answers about restarts and leader changes."""

from grading.authoring.answers import bug

bug(
    "26.5",
    misconception="locks are not in the snapshot",
    rejected_by="commit_recovery",
    edits={
        "reference": [
            (
                "transactions = self.prepared, self.finished, self.coordinating",
                "transactions = {}, self.finished, self.coordinating",
            )
        ],
        "pull": [
            (
                "tables = tuple(self.export_tables(shard) for shard in range(SHARDS))",
                "tables = tuple(freeze((self.sessions[s], {}, self.released[s], self.records[s])) for "
                "s in range(SHARDS))",
            )
        ],
    },
)
bug(
    "26.5",
    misconception="unacknowledged decisions are not in the snapshot",
    rejected_by="commit_recovery",
    edits={
        "no_wait": [
            (
                "commit = (self.locks, self.finished, self.undecided, self.votes, self.decisions)",
                "commit = (self.locks, self.finished, self.undecided, self.votes, {})",
            )
        ],
        "reference": [
            (
                "transactions = self.prepared, self.finished, self.coordinating",
                "transactions = self.prepared, self.finished, {k: v for k, v in "
                "self.coordinating.items() if not v.decision}",
            )
        ],
    },
)
bug(
    "26.5",
    misconception="the table of finished transactions is not in the snapshot",
    rejected_by="commit_recovery",
    edits={
        "no_wait": [
            (
                "commit = (self.locks, self.finished, self.undecided,",
                "commit = (self.locks, {}, self.undecided,",
            )
        ],
        "pull": [
            (
                "tables = tuple(self.export_tables(shard) for shard in range(SHARDS))",
                "tables = tuple(freeze((self.sessions[s], self.locks[s], {}, self.records[s])) for s "
                "in range(SHARDS))",
            )
        ],
    },
)
bug(
    "26.5",
    misconception="restore adds to the locks instead of replacing them",
    rejected_by="commit_recovery",
    edits={
        "reference": [
            (
                "        self.prepared, self.finished, self.coordinating = transactions\n",
                "        prepared, self.finished, self.coordinating = transactions\n"
                "        self.prepared.update(prepared)\n",
            )
        ],
        "no_wait": [
            (
                "        self.locks, self.finished, self.undecided, self.votes, self.decisions = "
                "thaw(commit)\n",
                "        locks, self.finished, self.undecided, self.votes, self.decisions = "
                "thaw(commit)\n"
                "        self.locks.update(locks)\n",
            )
        ],
    },
)
bug(
    "26.5",
    misconception="the counter that names transactions is not in the snapshot",
    rejected_by="commit_recovery",
    edits={
        "outbox": [("return freeze((self.started, self.attempts))", "return freeze((0, self.attempts))")],
        "no_wait": [
            (
                "        self.group = group_of(self.id)\n",
                "        self.group = group_of(self.id)\n        self.started = 0\n",
            ),
            (
                "        transaction = (command.client, command.sequence)\n"
                "        if transaction in self.undecided:\n"
                "            return\n",
                "        if any(record.command == command for record in self.undecided.values()):\n"
                "            return\n"
                "        self.started += 1\n"
                '        transaction = (f"{self.group} {self.started}", 1)\n',
            ),
        ],
    },
)
bug(
    "26.5",
    misconception="a leader that has waited 2 s for votes answers Aborted without committing that decision",
    rejected_by="commit_failover",
    edits={
        "reference": [
            (
                "        self.coordinating[id] = Coordination(transaction, self.config, tuple(keys), "
                "own.values)\n",
                "        self.coordinating[id] = Coordination(transaction, self.config, tuple(keys), "
                "own.values)\n"
                '        self.set_timer(f"expire {id[0]} {id[1]}", 2_000)\n',
            ),
            (
                '        self.set_timer("tick", TICK_MS)\n        if self.log.is_leader:\n',
                '        if name.startswith("expire"):\n'
                "            id = name.split()[1], int(name.split()[2])\n"
                "            record = self.coordinating.get(id)\n"
                "            if record and not record.decision and self.log.submit(Vote(id, "
                "record.waiting[0], None)):\n"
                "                self.send(id[0], Aborted(id[1]))\n"
                "            return\n"
                '        self.set_timer("tick", TICK_MS)\n'
                "        if self.log.is_leader:\n",
            ),
        ],
        "no_wait": [
            (
                "            self.votes[transaction] = {}\n",
                "            self.votes[transaction] = {}\n"
                '            self.set_timer(f"expire {command.client} {command.sequence}", 2_000)\n',
            ),
            (
                '        self.set_timer("tick", TICK_MS)\n        if not self.log.is_leader:\n',
                '        if name.startswith("expire"):\n'
                "            id = name.split()[1], int(name.split()[2])\n"
                "            if id in self.undecided and self.log.submit(Vote(id, self.group, None)):\n"
                "                self.send(id[0], Aborted(id[1]))\n"
                "            return\n"
                '        self.set_timer("tick", TICK_MS)\n'
                "        if not self.log.is_leader:\n",
            ),
        ],
    },
)
bug(
    "26.5",
    misconception="a participant votes before its locks are committed",
    rejected_by="commit_failover",
    edits={
        "reference": [
            (
                "        if not isinstance(message, ClientRequest):\n",
                "        if isinstance(message, Prepare) and self.is_free(message.keys):\n"
                "            values = tuple((key, self.store.read(key)) for key in message.keys)\n"
                "            self.send_to_group(message.coordinator, Vote(message.id, self.group, "
                "values))\n"
                "        if not isinstance(message, ClientRequest):\n",
            )
        ],
        "no_wait": [
            (
                "            case Prepare() | Vote() | Decision() | DecisionAck():\n",
                "            case Prepare() | Vote() | Decision() | DecisionAck():\n"
                "                if isinstance(message, Prepare) and self.can_lock(message.keys):\n"
                "                    values = tuple((key, self.store.read(key)) for key in "
                "message.keys)\n"
                "                    self.tell(message.coordinator, Vote(message.transaction, "
                "self.group, values))\n",
            )
        ],
    },
)
bug(
    "26.5",
    misconception="a participant acknowledges a decision before it is committed",
    rejected_by="commit_failover",
    edits={
        "reference": [
            (
                "        if not isinstance(message, ClientRequest):\n",
                "        if isinstance(message, Decision):\n"
                "            self.send_to_group(message.coordinator, DecisionApplied(message.id, "
                "self.group))\n"
                "        if not isinstance(message, ClientRequest):\n",
            )
        ],
        "pull": [
            (
                "        else:\n            self.propose(message)\n",
                "        elif self.propose(message) and isinstance(message, Commit):\n"
                "            self.send_group(message.reply_to, Committed(message.home, message.txn, "
                "message.shard))\n",
            )
        ],
    },
)
bug(
    "26.5",
    misconception="only the leader that began a transaction repeats its messages",
    rejected_by="commit_failover",
    edits={
        "reference": [
            (
                "        self.group = group_of(self.id)\n",
                "        self.group = group_of(self.id)\n"
                "        self.inherited: set[TransactionId] = set()\n",
            ),
            (
                "        id = transaction.client, transaction.sequence\n",
                "        id = transaction.client, transaction.sequence\n"
                "        if self.log.leader_id not in (None, self.id):\n"
                "            self.inherited.add(id)\n",
            ),
            (
                "            for id in self.coordinating:\n",
                "            for id in [id for id in self.coordinating if id not in self.inherited]:\n",
            ),
        ],
        "no_wait": [
            (
                "        self.group = group_of(self.id)\n",
                "        self.group = group_of(self.id)\n"
                "        self.inherited: set[TransactionId] = set()\n",
            ),
            (
                "        transaction = (command.client, command.sequence)\n",
                "        transaction = (command.client, command.sequence)\n"
                "        if self.log.leader_id not in (None, self.id):\n"
                "            self.inherited.add(transaction)\n",
            ),
            (
                "        for transaction in self.undecided:\n",
                "        for transaction in [one for one in self.undecided if one not in self.inherited]:\n",
            ),
        ],
    },
)
bug(
    "26.5",
    misconception="a leader answers a transaction that only reads from its own store",
    rejected_by="commit_failover",
    edits={
        "reference": [
            (
                "        elif not self.log.submit(command := message.command):\n",
                "        elif (\n"
                "            isinstance(read := message.command, Transaction)\n"
                '            and all(getattr(step, "f", "") == "get" for step in read.steps)\n'
                "            and self.log.is_leader\n"
                "            and self.is_free(read.keys)\n"
                "        ):\n"
                "            self.send(read.client, ClientReply(read.sequence, "
                "self.store.execute(read)))\n"
                "        elif not self.log.submit(command := message.command):\n",
            )
        ],
        "no_wait": [
            (
                "                else:\n                    self.log.submit(command)\n",
                "                elif (\n"
                "                    isinstance(command, Transaction)\n"
                '                    and all(getattr(step, "f", "") == "get" for step in '
                "command.steps)\n"
                "                    and self.can_lock(command.keys)\n"
                "                ):\n"
                "                    self.send(command.client, ClientReply(command.sequence, "
                "self.store.execute(command)))\n"
                "                else:\n"
                "                    self.log.submit(command)\n",
            )
        ],
    },
)
