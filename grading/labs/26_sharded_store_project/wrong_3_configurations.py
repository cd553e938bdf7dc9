"""Lab 26, milestone 3: wrong answers about configurations, as edits of the right ones."""

from grading.authoring.answers import bug

bug(
    "26.3",
    misconception="a group that joins starts with empty shards",
    rejected_by="joins_and_leaves",
    edits={
        "reference": [
            (
                "if old is None and new == self.group:",
                "if self.group not in self.config.groups and new == self.group:",
            )
        ],
        "pull": [
            (
                "if new == self.group and old is None:",
                "if new == self.group and self.group not in self.configs[number - 1].groups:",
            )
        ],
    },
)
bug(
    "26.3",
    misconception="a group that has left stops polling, so it cannot join again",
    rejected_by="joins_and_leaves",
    edits={
        "reference": [
            (
                "        self.group = group_of(self.id)\n",
                "        self.group = group_of(self.id)\n        self.has_left = False\n",
            ),
            (
                "        self.config = config\n",
                "        self.has_left = self.group in set(self.config.groups) - set(config.groups)\n"
                "        self.config = config\n",
            ),
            (
                "        if not self.is_migrating():\n",
                "        if not self.is_migrating() and not self.has_left:\n",
            ),
        ],
        "no_wait": [
            (
                "        self.group = group_of(self.id)\n",
                "        self.group = group_of(self.id)\n        self.has_left = False\n",
            ),
            (
                "        self.config = config\n",
                "        self.has_left = self.group in set(self.config.groups) - set(config.groups)\n"
                "        self.config = config\n",
            ),
            (
                "        if not self.is_migrating():\n",
                "        if not self.is_migrating() and not self.has_left:\n",
            ),
        ],
    },
)
bug(
    "26.3",
    misconception="an empty shard is not sent",
    rejected_by="joins_and_leaves",
    edits={
        "reference": [
            ("if shard not in locked:", "if shard not in locked and self.store.export(shard).items:")
        ],
        "pull": [("self.send(source, Handoff(", "data.items and self.send(source, Handoff(")],
    },
)
bug(
    "26.3",
    misconception="a shard moves only when a client asks for it",
    rejected_by="shards_really_move",
    edits={
        "reference": [
            (
                "        self.group = group_of(self.id)\n",
                "        self.group = group_of(self.id)\n        self.wanted = set()\n",
            ),
            (
                "        if not isinstance(message, ClientRequest):\n",
                "        if isinstance(message, ClientRequest):\n"
                "            self.wanted.add(shard_of(message.command.keys[0]))\n"
                "        elif isinstance(message, InstallShard) and message.data.shard not in"
                " self.wanted:\n"
                "            return\n"
                "        if not isinstance(message, ClientRequest):\n",
            ),
        ],
        "pull": [
            (
                "        self.group = group_of(self.id)\n",
                "        self.group = group_of(self.id)\n        self.wanted = set()\n",
            ),
            (
                "            self.on_request(message.command)\n",
                "            self.wanted.add(shard_of(message.command.keys[0]))\n"
                "            self.on_request(message.command)\n",
            ),
            (
                "if epoch + 1 < len(self.configs):",
                "if epoch + 1 < len(self.configs) and shard in self.wanted:",
            ),
        ],
    },
)
bug(
    "26.3",
    misconception="each configuration starts another retry timer, which never stops",
    rejected_by="shards_really_move",
    edits={
        "reference": [
            (
                "        self.config = config\n",
                '        self.config = config\n        self.set_timer(f"tick {config.number}", TICK_MS)\n',
            ),
            (
                '            return\n        self.set_timer("tick", TICK_MS)\n',
                "            return\n        self.set_timer(name, TICK_MS)\n",
            ),
        ],
        "no_wait": [
            (
                "        self.config = config\n",
                '        self.config = config\n        self.set_timer(f"tick {config.number}", TICK_MS)\n',
            ),
            (
                '            return\n        self.set_timer("tick", TICK_MS)\n',
                "            return\n        self.set_timer(name, TICK_MS)\n",
            ),
        ],
    },
)
bug(
    "26.3",
    misconception="a group jumps to the latest configuration",
    rejected_by="missed_configurations",
    edits={
        "reference": [
            (
                "self.send(source, self.configs[number])",
                "self.send(source, self.configs[-1 if number > 1 else 1])",
            ),
            ("config.number != self.config.number + 1", "config.number <= self.config.number"),
        ],
        "no_wait": [
            ("self.configs[entry.number])", "self.configs[-1 if entry.number > 1 else 1])"),
            ("config.number == self.config.number + 1", "config.number > self.config.number"),
        ],
    },
)
bug(
    "26.3",
    misconception="a group adopts the next configuration before its shards have arrived",
    rejected_by="missed_configurations",
    edits={
        "reference": [("bool(self.incoming or self.outgoing)", "bool(self.outgoing)")],
        "no_wait": [("bool(self.incoming or self.outgoing)", "bool(self.outgoing)")],
    },
)
bug(
    "26.3",
    misconception="a group adopts the next configuration before its shards have left",
    rejected_by="missed_configurations",
    edits={
        "reference": [("bool(self.incoming or self.outgoing)", "bool(self.incoming)")],
        "no_wait": [("bool(self.incoming or self.outgoing)", "bool(self.incoming)")],
    },
)
bug(
    "26.3",
    misconception="a group that lags acknowledges a shard that it has not installed",
    rejected_by="missed_configurations",
    edits={
        "reference": [
            (
                "        if install.number > self.config.number:\n"
                "            return  # the sender retries until this group has caught up\n",
                "",
            )
        ],
        "no_wait": [("return handoff.number < self.config.number", "return True")],
    },
)
bug(
    "26.3",
    misconception="the first acknowledgement ends all moves of a configuration",
    rejected_by="missed_configurations",
    edits={
        "reference": [
            (
                "            self.store.delete(installed.shard)\n"
                "            del self.sessions[installed.shard]\n"
                "            self.outgoing.remove(installed.shard)\n",
                "            while self.outgoing:\n"
                "                self.store.delete(self.outgoing[-1])\n"
                "                del self.sessions[self.outgoing.pop()]\n",
            )
        ],
        "no_wait": [
            (
                "for shard in self.outgoing.pop(ack.group):",
                "for shard in [s for group in list(self.outgoing) for s in self.outgoing.pop(group)]:",
            )
        ],
    },
)
