"""Lab 26, milestone 3: wrong answers about the handover of a shard, as edits of the right ones."""

from grading.authoring.answers import bug

bug(
    "26.3",
    misconception="ownership is checked before submit, but not in apply",
    rejected_by="one_owner_at_a_time",
    edits={
        "no_wait": [
            (
                "        if not self.serves(command.keys[0]):\n            self.answer",
                "        if shard_of(command.keys[0]) not in self.store.shards:\n            self.answer",
            )
        ],
        "pull": [
            (
                "        if not self.is_applicable(entry):\n",
                "        is_here = isinstance(entry, Command) and shard_of(entry.key) in"
                " self.store.shards\n"
                "        if not is_here and not self.is_applicable(entry):\n",
            )
        ],
    },
)
bug(
    "26.3",
    misconception="the old owner serves a shard until the new owner acknowledges it",
    rejected_by="one_owner_at_a_time",
    edits={
        "reference": [
            (
                "return self.config.shards[shard] == self.group and shard not in self.incoming",
                "return shard in self.store.shards",
            )
        ],
        "no_wait": [
            (
                "return self.owner(key) == self.group and shard_of(key) in self.store.shards",
                "return shard_of(key) in self.store.shards",
            )
        ],
    },
)
bug(
    "26.3",
    misconception="a shard is exported before the configuration that freezes it is committed",
    rejected_by="one_owner_at_a_time",
    edits={
        "reference": [
            (
                "        if not isinstance(message, ClientRequest):\n",
                "        if isinstance(message, Config) and message.number == self.config.number + 1:\n"
                "            for shard in () if self.is_migrating() else self.store.shards:\n"
                "                if message.shards[shard] != self.group:\n"
                "                    state = self.store.export(shard),"
                " tuple(self.sessions[shard].items())\n"
                "                    self.send_to_group(message.shards[shard],"
                " InstallShard(message.number, self.group, *state))\n"
                "        if not isinstance(message, ClientRequest):\n",
            )
        ],
        "pull": [
            (
                "and self.outgoing.get(message.shard) == message.number:",
                "and (\n"
                "                self.outgoing.get(message.shard) == message.number\n"
                "                or (self.serves(message.shard) and self.epochs[message.shard] + 1"
                " == message.number)\n"
                "            ):",
            )
        ],
    },
)
bug(
    "26.3",
    misconception="the old owner answers gets from its frozen copy",
    rejected_by="lost_migration_messages",
    edits={
        "reference": [
            (
                "    def on_command(self, command: Command | Transaction) -> None:\n",
                "    def on_command(self, command: Command | Transaction) -> None:\n"
                '        if isinstance(command, Command) and command.f == "get" and'
                " shard_of(command.key) in self.outgoing:\n"
                "            self.answer(command.client, ClientReply(command.sequence,"
                " self.store.read(command.key)))\n"
                "            return\n",
            )
        ],
        "pull": [
            (
                "        elif not self.propose(command):\n",
                '        elif getattr(command, "f", "") == "get" and shard_of(command.key) in'
                " self.outgoing:\n"
                "            self.reply(command, self.store.read(command.key))\n"
                "        elif not self.propose(command):\n",
            )
        ],
    },
)
bug(
    "26.3",
    misconception="a shard that comes back is served from the old copy until its data arrives",
    rejected_by="one_owner_at_a_time",
    edits={
        "reference": [
            (
                "            self.store.delete(installed.shard)\n"
                "            del self.sessions[installed.shard]\n",
                "",
            ),
            (
                "return self.config.shards[shard] == self.group and shard not in self.incoming",
                "return self.config.shards[shard] == self.group and shard in self.store.shards",
            ),
        ],
        "pull": [
            (
                "return self.configs[self.epochs[shard]].shards[shard] == self.group",
                "return self.configs[-1].shards[shard] == self.group and shard in self.store.shards",
            )
        ],
    },
)
bug(
    "26.3",
    misconception="a retransmitted shard is not acknowledged again",
    rejected_by="lost_migration_messages",
    edits={
        "reference": [
            ("        self.send_to_group(install.sender,", "            self.send_to_group(install.sender,")
        ],
        "no_wait": [("self.tell(message.group, HandoffAck(message.number, self.group))", "pass")],
    },
)
bug(
    "26.3",
    misconception="a shard from an earlier configuration is ignored instead of acknowledged",
    rejected_by="one_owner_at_a_time",
    edits={
        "reference": [
            ("if install.number > self.config.number:", "if install.number != self.config.number:")
        ],
        "no_wait": [("return handoff.number < self.config.number", "return False")],
    },
)
bug(
    "26.3",
    misconception="the old owner gives up after 100 retransmissions",
    rejected_by="lost_migration_messages",
    edits={
        "reference": [
            (
                "        self.group = group_of(self.id)\n",
                "        self.group = group_of(self.id)\n        self.tries = 0\n",
            ),
            ("if shard not in locked:", "if shard not in locked and self.tries < 100:"),
            (
                '            return\n        self.set_timer("tick", TICK_MS)\n',
                "            return\n"
                '        self.set_timer("tick", TICK_MS)\n'
                "        self.tries = self.tries + 1 if self.outgoing else 0\n",
            ),
        ],
        "no_wait": [
            (
                "        self.group = group_of(self.id)\n",
                "        self.group = group_of(self.id)\n        self.tries = 0\n",
            ),
            ("if locked.isdisjoint(shards):", "if locked.isdisjoint(shards) and self.tries < 100:"),
            (
                '            return\n        self.set_timer("tick", TICK_MS)\n',
                "            return\n"
                '        self.set_timer("tick", TICK_MS)\n'
                "        self.tries = self.tries + 1 if self.outgoing else 0\n",
            ),
        ],
    },
)
bug(
    "26.3",
    misconception="the pause between retransmissions doubles without a limit",
    rejected_by="lost_migration_messages",
    edits={
        "reference": [
            (
                "        self.group = group_of(self.id)\n",
                "        self.group = group_of(self.id)\n        self.ticks = 0\n",
            ),
            ("if shard not in locked:", "if shard not in locked and self.ticks.bit_count() <= 1:"),
            (
                '            return\n        self.set_timer("tick", TICK_MS)\n',
                "            return\n"
                '        self.set_timer("tick", TICK_MS)\n'
                "        self.ticks = self.ticks + 1 if self.outgoing else 0\n",
            ),
        ],
        "no_wait": [
            (
                "        self.group = group_of(self.id)\n",
                "        self.group = group_of(self.id)\n        self.ticks = 0\n",
            ),
            (
                "if locked.isdisjoint(shards):",
                "if locked.isdisjoint(shards) and self.ticks.bit_count() <= 1:",
            ),
            (
                '            return\n        self.set_timer("tick", TICK_MS)\n',
                "            return\n"
                '        self.set_timer("tick", TICK_MS)\n'
                "        self.ticks = self.ticks + 1 if self.outgoing else 0\n",
            ),
        ],
    },
)
bug(
    "26.3",
    misconception="a pending deletion is not cancelled when the shard comes back",
    rejected_by="lost_migration_messages",
    edits={
        "reference": [
            (
                "            self.store.delete(installed.shard)\n",
                '            self.set_timer(f"delete {installed.shard}", 400)\n',
            ),
            (
                '            return\n        self.set_timer("tick", TICK_MS)\n',
                "            return\n"
                '        if name != "tick":\n'
                "            self.log.submit(int(name[-1]))\n"
                "            return\n"
                '        self.set_timer("tick", TICK_MS)\n',
            ),
            (
                "        match entry:\n",
                "        match entry:\n            case int():\n                self.store.delete(entry)\n",
            ),
        ],
        "pull": [
            (
                "        self.outgoing.pop(shard, None)  # a shard that returns has completed its"
                " earlier move\n",
                "",
            )
        ],
    },
)
bug(
    "26.3",
    misconception="unbounded backoff happens to retransmit a shard just after an outage of 30 s",
    rejected_by="lost_migration_messages",
    edits={
        "reference": [
            (
                "        self.group = group_of(self.id)\n",
                "        self.group = group_of(self.id)\n        self.attempts = {}\n",
            ),
            (
                "            if shard not in locked:\n",
                "            move = shard, self.config.number\n"
                "            self.attempts[move] = self.attempts.get(move, 0) + 1\n"
                "            if shard not in locked and self.attempts[move] in [1, *(5 * 2**n for n in range(20))]:\n",
            ),
        ],
        "linear_commit": [
            (
                "        self.group = group_of(self.id)\n",
                "        self.group = group_of(self.id)\n        self.attempts = Counter()\n",
            ),
            (
                "        for _, parcel in sorted(self.outbox.items()):\n            self.ship(parcel)\n",
                "        for move, parcel in sorted(self.outbox.items()):\n"
                "            self.attempts[move] += 1\n"
                "            if self.attempts[move].bit_count() == 1:\n"
                "                self.ship(parcel)\n",
            ),
        ],
    },
)
