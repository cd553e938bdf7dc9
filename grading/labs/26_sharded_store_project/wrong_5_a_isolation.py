"""Lab 26, milestone 5: wrong answers about results, isolation, contention and independence."""

from grading.authoring.answers import bug

bug(
    "26.5",
    misconception="a transfer that is not covered aborts",
    rejected_by="transactions",
    edits={
        "reference": [
            (
                "            self.decide(vote.id, ClientReply(record.transaction.sequence, result), "
                "writes)\n",
                "            if any(one is False for one in result):\n"
                "                self.decide(vote.id, Aborted(record.transaction.sequence), {})\n"
                "                return\n"
                "            self.decide(vote.id, ClientReply(record.transaction.sequence, result), "
                "writes)\n",
            )
        ],
        "no_wait": [
            (
                "            result, writes = evaluate(record.command, values)\n",
                "            result, writes = evaluate(record.command, values)\n"
                "            if any(one is False for one in result):\n"
                "                self.decide(vote.transaction, Aborted(record.command.sequence), {})\n"
                "                return\n",
            )
        ],
    },
)
bug(
    "26.5",
    misconception="a participant skips a write of the empty string",
    rejected_by="transactions",
    edits={
        "reference": [("            if key in keys:\n", "            if key in keys and value:\n")],
        "no_wait": [("            if key in written:\n", "            if written.get(key):\n")],
    },
)
bug(
    "26.5",
    misconception="a participant without writes needs no decision",
    rejected_by="transactions",
    edits={
        "no_wait": [
            (
                "            decision = Decision(transaction, self.group, share)\n",
                "            if writes and not share:\n"
                "                continue\n"
                "            decision = Decision(transaction, self.group, share)\n",
            )
        ],
        "outbox": [
            (
                "            decisions.append((owner, Decision(prepare, session, local)))\n",
                "            if writes and not local:\n"
                "                continue\n"
                "            decisions.append((owner, Decision(prepare, session, local)))\n",
            )
        ],
    },
)
bug(
    "26.5",
    misconception="the coordinator repeats its decisions forever",
    rejected_by="transactions",
    edits={
        "reference": [("            del self.coordinating[applied.id]\n", "            pass\n")],
        "no_wait": [("self.decisions.pop((entry.transaction, entry.group), None)", "pass")],
    },
)
bug(
    "26.5",
    misconception="a get ignores locks",
    rejected_by="isolation",
    edits={
        "reference": [
            (
                "        elif self.is_free(command.keys):\n",
                "        elif self.is_free(command.keys) or (isinstance(command, Command) and "
                'command.f == "get"):\n',
            )
        ],
        "outbox": [
            (
                "        elif waiter not in self.states[shard].waiters:\n",
                '        elif isinstance(waiter, Command) and waiter.f == "get":\n'
                "            self.answer(waiter.client, ClientReply(waiter.sequence, "
                "self.store.execute(waiter)))\n"
                "        elif waiter not in self.states[shard].waiters:\n",
            )
        ],
    },
)
bug(
    "26.5",
    misconception="a put ignores locks, because it reads nothing",
    rejected_by="isolation",
    edits={
        "no_wait": [
            ("elif command.key in self.locks:", 'elif command.key in self.locks and command.f != "put":')
        ],
        "pull": [
            (
                "elif any(key in self.locks[home] for key in command.keys):",
                'elif getattr(command, "f", "") != "put" and any(key in self.locks[home] for key in '
                "command.keys):",
            )
        ],
    },
)
bug(
    "26.5",
    misconception="a transaction within one group checks only the lock of its first key",
    rejected_by="isolation",
    edits={
        "no_wait": [("if not self.can_lock(local):", "if not self.can_lock(local if keys else local[:1]):")],
        "pull": [
            (
                "elif any(key in self.locks[home] for key in command.keys):",
                "elif command.keys[0] in self.locks[home]:",
            )
        ],
    },
)
bug(
    "26.5",
    misconception="a transaction that only reads takes no locks at the participants",
    rejected_by="isolation",
    edits={
        "reference": [
            (
                "    coordinator: GroupId\n    keys: tuple[str, ...]\n",
                "    coordinator: GroupId\n    keys: tuple[str, ...]\n    only_reads: bool\n",
            ),
            ("Prepare(id, self.group, keys[group]))", "Prepare(id, self.group, keys[group], only_reads))"),
            (
                "        for group in record.waiting:\n",
                '        only_reads = all(getattr(step, "f", "") == "get" for step in '
                "record.transaction.steps)\n"
                "        for group in record.waiting:\n",
            ),
            (
                "                self.send_to_group(entry.coordinator, self.vote(entry.id, entry.keys))\n",
                "                self.send_to_group(entry.coordinator, self.vote(entry.id, "
                "entry.keys))\n"
                "                if entry.only_reads:\n"
                "                    self.prepared.pop(entry.id, None)\n",
            ),
        ],
        "outbox": [
            (
                "        self.states[prepare.shard].lock = prepare\n",
                '        if any(getattr(step, "f", "") != "get" for step in '
                "prepare.transaction.steps):\n"
                "            self.states[prepare.shard].lock = prepare\n",
            )
        ],
    },
)
bug(
    "26.5",
    misconception="only the keys that a transaction writes need locks",
    rejected_by="isolation",
    edits={
        "reference": [
            (
                "    coordinator: GroupId\n    keys: tuple[str, ...]\n",
                "    coordinator: GroupId\n    keys: tuple[str, ...]\n    written: tuple[str, ...]\n",
            ),
            ("Prepare(id, self.group, keys[group]))", "Prepare(id, self.group, keys[group], written))"),
            (
                "        for group in record.waiting:\n",
                '        steps = tuple(step for step in record.transaction.steps if getattr(step, "f", '
                '"") != "get")\n'
                "        written = replace(record.transaction, steps=steps).keys\n"
                "        for group in record.waiting:\n",
            ),
            (
                "                self.send_to_group(entry.coordinator, self.vote(entry.id, entry.keys))\n",
                "                self.send_to_group(entry.coordinator, self.vote(entry.id, "
                "entry.keys))\n"
                "                if entry.id in self.prepared and not set(entry.keys) & "
                "set(entry.written):\n"
                "                    del self.prepared[entry.id]\n",
            ),
        ],
        "outbox": [
            (
                "        self.states[prepare.shard].lock = prepare\n",
                "        steps = tuple(step for step in prepare.transaction.steps if getattr(step, "
                '"f", "") != "get")\n'
                '        if prepare.shard in map(shard_of, Transaction("", 0, steps).keys):\n'
                "            self.states[prepare.shard].lock = prepare\n",
            )
        ],
    },
)
bug(
    "26.5",
    misconception="transactions wait for locks in any order",
    rejected_by="contention",
    edits={
        "reference": [
            (
                "        if vote.values is None:\n"
                "            self.decide(vote.id, Aborted(record.transaction.sequence), {})\n",
                "        if vote.values is None:\n",
            )
        ],
        "pull": [
            (
                "return tuple(sorted({shard_of(key) for key in command.keys}))",
                "return tuple(dict.fromkeys(shard_of(key) for key in command.keys))",
            )
        ],
    },
)
bug(
    "26.5",
    misconception="a sequence number identifies the holder of a lock",
    rejected_by="contention",
    edits={
        "no_wait": [("if holder == transaction]", "if holder[1] == transaction[1]]")],
        "pull": [
            (
                "in self.locks[shard].items() if holder != txn}",
                "in self.locks[shard].items() if holder[1] != sequence}",
            )
        ],
    },
)
bug(
    "26.5",
    misconception="an abort leaves the coordinator's own keys locked",
    rejected_by="contention",
    edits={
        "reference": [
            (
                "        self.finish(decision)\n",
                "        if isinstance(answer, ClientReply):\n            self.finish(decision)\n",
            )
        ],
        "no_wait": [
            (
                "        self.release(transaction, tuple(writes.items()))\n",
                "        if isinstance(outcome, ClientReply):\n"
                "            self.release(transaction, tuple(writes.items()))\n",
            )
        ],
    },
)
bug(
    "26.5",
    misconception="a group coordinates one transaction at a time",
    rejected_by="independent_transactions",
    edits={
        "reference": [
            (
                "        elif (command.client, command.sequence) in self.coordinating:\n",
                "        elif self.coordinating and isinstance(command, Transaction):\n",
            )
        ],
        "no_wait": [("        if transaction in self.undecided:\n", "        if self.undecided:\n")],
    },
)
bug(
    "26.5",
    misconception="every member of the configuration takes part in every transaction",
    rejected_by="independent_transactions",
    edits={
        "reference": [
            (
                "    keys: dict[GroupId, tuple[str, ...]] = {}\n",
                "    keys: dict[GroupId, tuple[str, ...]] = dict.fromkeys(config.groups, ())\n",
            )
        ],
        "pull": [
            (
                "Coordination(command, False, shards, ())",
                "Coordination(command, False, tuple(range(SHARDS)), ())",
            )
        ],
    },
)
bug(
    "26.5",
    misconception="a command's lock is checked before submit, and not again in apply",
    rejected_by="isolation",
    edits={
        "reference": [
            (
                "        elif self.is_free(command.keys):\n",
                "        elif isinstance(command, Command) or self.is_free(command.keys):\n",
            ),
            (
                "        elif not self.log.submit(command := message.command):\n",
                "        elif isinstance(message.command, Command) and not "
                "self.is_free(message.command.keys):\n"
                "            self.send(source, WrongGroup(message.command.sequence))\n"
                "        elif not self.log.submit(command := message.command):\n",
            ),
        ],
        "no_wait": [
            (
                "        elif command.key in self.locks:\n"
                "            self.answer(command.client, WrongGroup(command.sequence))\n",
                "",
            ),
            (
                "                elif not self.serves(command.keys[0]):\n",
                '                elif not self.serves(command.keys[0]) or getattr(command, "key", '
                "None) in self.locks:\n",
            ),
        ],
    },
)
