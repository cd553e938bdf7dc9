"""Lab 26, milestone 4: wrong answers about availability, as edits of the right ones."""

from grading.authoring.answers import bug

bug(
    "26.4",
    misconception="a group serves nothing during a migration",
    rejected_by="unaffected_shards",
    edits={
        "reference": [
            (
                "return self.config.shards[shard] == self.group and shard not in self.incoming",
                "return self.config.shards[shard] == self.group and shard not in self.incoming and"
                " not self.is_migrating()",
            )
        ],
        "no_wait": [
            (
                "return self.owner(key) == self.group and shard_of(key) in self.store.shards",
                "return self.owner(key) == self.group and shard_of(key) in self.store.shards and not"
                " self.is_migrating()",
            )
        ],
    },
)
bug(
    "26.4",
    misconception="a group serves nothing until its shards have left",
    rejected_by="unaffected_shards",
    edits={
        "reference": [
            (
                "return self.config.shards[shard] == self.group and shard not in self.incoming",
                "return self.config.shards[shard] == self.group and shard not in self.incoming and"
                " not self.outgoing",
            )
        ],
        "no_wait": [
            (
                "return self.owner(key) == self.group and shard_of(key) in self.store.shards",
                "return self.owner(key) == self.group and shard_of(key) in self.store.shards and not"
                " self.outgoing",
            )
        ],
    },
)
bug(
    "26.4",
    misconception="a group that restarts during a migration serves nothing until it is over",
    rejected_by="unaffected_shards",
    edits={
        "reference": [
            (
                "        self.group = group_of(self.id)\n",
                "        self.group = group_of(self.id)\n        self.is_recovering = True\n",
            ),
            (
                "        if not isinstance(message, ClientRequest):\n",
                "        self.is_recovering = self.is_recovering and self.is_migrating()\n"
                "        if self.is_recovering and isinstance(message, ClientRequest):\n"
                "            return\n"
                "        if not isinstance(message, ClientRequest):\n",
            ),
        ],
        "no_wait": [
            (
                "        self.group = group_of(self.id)\n",
                "        self.group = group_of(self.id)\n        self.is_recovering = True\n",
            ),
            (
                "        match message:\n",
                "        self.is_recovering = self.is_recovering and self.is_migrating()\n"
                "        if self.is_recovering and isinstance(message, ClientRequest):\n"
                "            return\n"
                "        match message:\n",
            ),
        ],
    },
)
bug(
    "26.4",
    misconception="a request that waits for its shard holds up all later requests",
    rejected_by="unaffected_shards",
    edits={
        "reference": [
            (
                "        self.group = group_of(self.id)\n",
                "        self.group = group_of(self.id)\n        self.head = None\n",
            ),
            (
                "        if not isinstance(message, ClientRequest):\n",
                "        if isinstance(message, ClientRequest):\n"
                "            self.head = self.head or message.command.keys[0]\n"
                "            if self.config.shards[shard_of(self.head)] == self.group and not"
                " self.serves(self.head):\n"
                "                return\n"
                "            self.head = None\n"
                "        if not isinstance(message, ClientRequest):\n",
            ),
        ],
        "no_wait": [
            (
                "        self.group = group_of(self.id)\n",
                "        self.group = group_of(self.id)\n        self.head = None\n",
            ),
            (
                "        match message:\n",
                "        if isinstance(message, ClientRequest):\n"
                "            self.head = self.head or message.command.keys[0]\n"
                "            if self.config.shards[shard_of(self.head)] == self.group and not"
                " self.serves(self.head):\n"
                "                return\n"
                "            self.head = None\n"
                "        match message:\n",
            ),
        ],
    },
)
bug(
    "26.4",
    misconception="a group pauses after each change, to let the requests in flight finish",
    rejected_by="latency_during_migration",
    edits={
        "reference": [
            (
                "        self.group = group_of(self.id)\n",
                "        self.group = group_of(self.id)\n        self.pause_ms = 0\n",
            ),
            (
                "        if not isinstance(message, ClientRequest):\n",
                "        if isinstance(message, ClientRequest) and self.now_ms < self.pause_ms:\n"
                "            return\n"
                "        if not isinstance(message, ClientRequest):\n",
            ),
            (
                "        self.config = config\n",
                "        self.config = config\n"
                "        self.pause_ms = self.now_ms + 150 * (config.number > 1)\n",
            ),
        ],
        "no_wait": [
            (
                "        self.group = group_of(self.id)\n",
                "        self.group = group_of(self.id)\n        self.pause_ms = 0\n",
            ),
            (
                "        match message:\n",
                "        if isinstance(message, ClientRequest) and self.now_ms < self.pause_ms:\n"
                "            return\n"
                "        match message:\n",
            ),
            (
                "        self.config = config\n",
                "        self.config = config\n"
                "        self.pause_ms = self.now_ms + 150 * (config.number > 1)\n",
            ),
        ],
    },
)
bug(
    "26.4",
    misconception="a new shard is served only when all new shards have arrived",
    rejected_by="independent_moves",
    edits={
        "reference": [
            (
                "            self.incoming.remove(shard)\n",
                "            if set(self.incoming) <= set(self.store.shards):\n"
                "                self.incoming.clear()\n",
            )
        ],
        "no_wait": [
            (
                "return self.owner(key) == self.group and shard_of(key) in self.store.shards",
                "return self.owner(key) == self.group and shard_of(key) in self.store.shards and"
                " shard_of(key) not in sum(self.incoming.values(), [])",
            ),
            (
                "            del self.incoming[handoff.group]\n",
                "            if set(sum(self.incoming.values(), [])) <= set(self.store.shards):\n"
                "                self.incoming.clear()\n",
            ),
        ],
    },
)
bug(
    "26.4",
    misconception="the old owner sends to one group after another",
    rejected_by="independent_moves",
    edits={
        "reference": [
            (
                "for shard in self.outgoing:",
                "for shard in [s for s in self.outgoing if self.config.shards[s] =="
                " self.config.shards[self.outgoing[0]]]:",
            )
        ],
        "no_wait": [("in self.outgoing.items():", "in list(self.outgoing.items())[:1]:")],
    },
)
bug(
    "26.4",
    misconception="the new owner takes over from one group after another",
    rejected_by="independent_moves",
    edits={
        "no_wait": [
            (
                "if handoff.number == self.config.number and handoff.group in self.incoming:",
                "if handoff.number == self.config.number and handoff.group == min(self.incoming,"
                " default=None):",
            )
        ],
        "pull": [
            (
                "        if epoch + 1 < len(self.configs):\n",
                "        awaited = [(e, self.configs[e].shards[s]) for s, e in"
                " enumerate(self.epochs) if e + 1 < len(self.configs)]\n"
                "        first = min((one for one in awaited if one[1]), default=None)\n"
                "        if epoch + 1 < len(self.configs) and (epoch,"
                " self.configs[epoch].shards[shard]) == first:\n",
            )
        ],
    },
)
bug(
    "26.4",
    misconception="the controller releases a configuration only when all members have asked for it",
    rejected_by="independent_moves",
    edits={
        "reference": [
            (
                "        self.configs = [Config()]\n",
                "        self.configs = [Config()]\n        self.asked = {}\n",
            ),
            (
                "                self.send(source, self.configs[number])",
                "                self.asked[group_of(source)] = number\n"
                "                if number > 1 and any(self.asked.get(g, number) < number for g in"
                " self.configs[number].groups):\n"
                "                    return\n"
                "                self.send(source, self.configs[number])",
            ),
        ],
        "no_wait": [
            (
                "        self.configs: list[Config] = [Config()]\n",
                "        self.configs: list[Config] = [Config()]\n        self.asked = {}\n",
            ),
            (
                "                self.send(entry.server,",
                "                number = self.asked[group_of(entry.server)] = entry.number\n"
                "                if number > 1 and any(self.asked.get(g, number) < number for g in"
                " self.configs[number].groups):\n"
                "                    return\n"
                "                self.send(entry.server,",
            ),
        ],
    },
)
