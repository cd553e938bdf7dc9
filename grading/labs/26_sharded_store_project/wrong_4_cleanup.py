"""Lab 26, milestone 4: wrong answers about deleting shards, as edits of the right ones."""

from grading.authoring.answers import bug

bug(
    "26.4",
    misconception="a moved shard is never deleted",
    rejected_by="moved_shards_are_deleted",
    edits={
        "reference": [("            self.store.delete(installed.shard)\n", "")],
        "pull": [("        self.store.delete(shard)\n", "")],
    },
)
bug(
    "26.4",
    misconception="a group that has left does not delete its shards",
    rejected_by="moved_shards_are_deleted",
    edits={
        "reference": [
            (
                "            self.store.delete(installed.shard)\n",
                "            if self.group in self.config.groups:\n"
                "                self.store.delete(installed.shard)\n",
            )
        ],
        "pull": [
            (
                "        self.store.delete(shard)\n",
                "        if self.group in self.configs[-1].groups:\n            self.store.delete(shard)\n",
            )
        ],
    },
)
bug(
    "26.4",
    misconception="the old owner keeps what it has sent, in case it is needed again",
    rejected_by="moved_shards_are_deleted",
    edits={
        "reference": [
            (
                "        self.group = group_of(self.id)\n",
                "        self.group = group_of(self.id)\n        self.exported = {}\n",
            ),
            (
                "                self.send_to_group(self.config.shards[shard], install)\n",
                "                self.exported[shard] = install\n"
                "                self.send_to_group(self.config.shards[shard], install)\n",
            ),
        ],
        "outbox": [
            (
                "        self.received: dict[str, int] = {}\n",
                "        self.received: dict[str, int] = {}\n        self.delivered = []\n",
            ),
            (
                "            self.acknowledged[receipt.receiver] = receipt.total\n",
                "            self.delivered += sent[:count]\n"
                "            self.acknowledged[receipt.receiver] = receipt.total\n",
            ),
            (
                "        if (count := self.covered(receipt)) > 0:\n",
                "        sent = self.outbox.get(receipt.receiver, ())\n"
                "        if (count := self.covered(receipt)) > 0:\n",
            ),
        ],
    },
)
bug(
    "26.4",
    misconception="a backup buffers arriving shards, and never discards them",
    rejected_by="moved_shards_are_deleted",
    edits={
        "reference": [
            (
                "        self.group = group_of(self.id)\n",
                "        self.group = group_of(self.id)\n        self.buffer = {}\n",
            ),
            (
                "        if not isinstance(message, ClientRequest):\n",
                "        if isinstance(message, InstallShard) and not self.log.is_leader:\n"
                "            self.buffer[message.data.shard] = message\n"
                "        if not isinstance(message, ClientRequest):\n",
            ),
        ],
        "no_wait": [
            (
                "        self.group = group_of(self.id)\n",
                "        self.group = group_of(self.id)\n        self.buffer = {}\n",
            ),
            (
                "        match message:\n",
                "        if isinstance(message, Handoff) and not self.log.is_leader:\n"
                "            self.buffer[message.group] = message\n"
                "        match message:\n",
            ),
        ],
    },
)
bug(
    "26.4",
    misconception="the message that allows a deletion is sent only once",
    rejected_by="deletion_under_faults",
    edits={
        "pull": [
            ("self.send_group(self.configs[number].shards[shard], ConfirmInstall(shard, number))", "pass")
        ],
        "outbox": [("self.multicast(message.sender, self.channels.receipt(message.sender))", "pass")],
    },
)
bug(
    "26.4",
    misconception="a pending deletion is only a timer, which a crash cancels",
    rejected_by="deletion_under_faults",
    edits={
        "reference": [
            (
                "            self.store.delete(installed.shard)\n",
                '            self.set_timer(f"delete {installed.shard}", 700)\n',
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
                "        match entry:\n"
                "            case int() if entry not in self.sessions:\n"
                "                self.store.delete(entry)\n",
            ),
        ],
        "pull": [
            ("        self.store.delete(shard)\n", '        self.set_timer(f"delete {shard}", 700)\n'),
            (
                "        self.set_timer(name, TIMERS_MS[name])\n",
                "        if name not in TIMERS_MS:\n"
                "            self.log.submit(int(name[-1]))\n"
                "            return\n"
                "        self.set_timer(name, TIMERS_MS[name])\n",
            ),
            (
                "        if not self.is_applicable(entry):\n",
                "        if isinstance(entry, int) and not self.serves(entry) and entry not in"
                " self.outgoing:\n"
                "            self.store.delete(entry)\n"
                "        if not self.is_applicable(entry):\n",
            ),
        ],
    },
)
bug(
    "26.4",
    misconception="a deletion is confirmed only while the new owner still has the shard",
    rejected_by="deletion_under_faults",
    edits={
        "pull": [
            (
                "self.epochs[message.shard] >= message.number:",
                "self.epochs[message.shard] >= message.number and self.serves(message.shard):",
            )
        ],
        "outbox": [
            (
                "            else:\n                self.multicast(message.sender,",
                "            elif self.group == CONTROLLER or self.store.shards:\n"
                "                self.multicast(message.sender,",
            )
        ],
    },
)
bug(
    "26.4",
    misconception="a late duplicate brings a deleted shard back",
    rejected_by="deletion_under_faults",
    edits={
        "reference": [
            (
                "        if install.number == self.config.number and shard in self.incoming:",
                "        if shard not in self.store.shards:\n"
                "            self.store.install(install.data)\n"
                "        if install.number == self.config.number and shard in self.incoming:",
            )
        ],
        "pull": [
            (
                "return self.epochs[entry.shard] + 1 == entry.number",
                "is_missing = entry.shard not in self.store.shards\n"
                "            return self.epochs[entry.shard] + 1 == entry.number or is_missing",
            ),
            (
                "        self.store.install(entry.data)\n",
                "        self.store.install(entry.data)\n"
                "        if self.epochs[shard] + 1 != entry.number:\n"
                "            return\n",
            ),
        ],
    },
)
