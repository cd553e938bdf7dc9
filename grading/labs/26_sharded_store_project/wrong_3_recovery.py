"""Lab 26, milestone 3: wrong answers about duplicates and restarts, as edits of the right ones."""

from grading.authoring.answers import bug

bug(
    "26.3",
    misconception="a duplicate of a shard is installed again",
    rejected_by="stale_migration_messages",
    edits={
        "reference": [
            (
                "if install.number == self.config.number and shard in self.incoming:",
                "if install.number == self.config.number:",
            ),
            (
                "self.incoming.remove(shard)",
                "self.incoming = [other for other in self.incoming if other != shard]",
            ),
        ],
        "pull": [
            (
                "self.epochs[entry.shard] + 1 == entry.number",
                "entry.number - self.epochs[entry.shard] in (0, 1)",
            )
        ],
    },
)
bug(
    "26.3",
    misconception="an awaited shard is installed whichever configuration it is from",
    rejected_by="stale_migration_messages",
    edits={
        "reference": [
            (
                "if install.number == self.config.number and shard in self.incoming:",
                "if shard in self.incoming:",
            )
        ],
        "no_wait": [
            (
                "            case Handoff() if self.has_installed(message):\n",
                "            case Handoff() if message.number < self.config.number and message.group"
                " in self.incoming:\n"
                "                self.log.submit(message)\n"
                "            case Handoff() if self.has_installed(message):\n",
            ),
            (
                "if handoff.number == self.config.number and handoff.group in self.incoming:",
                "if handoff.group in self.incoming:",
            ),
        ],
    },
)
bug(
    "26.3",
    misconception="an acknowledgement counts whichever configuration it is from",
    rejected_by="stale_migration_messages",
    edits={
        "reference": [("installed.number == self.config.number and ", "")],
        "pull": [
            ("return self.outgoing.get(entry.shard) == entry.number", "return entry.shard in self.outgoing")
        ],
    },
)
bug(
    "26.3",
    misconception="a late copy of an old configuration is adopted again",
    rejected_by="stale_migration_messages",
    edits={
        "reference": [("config.number != self.config.number + 1", "config.number == self.config.number")],
        "no_wait": [("config.number == self.config.number + 1", "config.number != self.config.number")],
    },
)
bug(
    "26.3",
    misconception="duplicates of a shard are detected by a set that a restart loses",
    rejected_by="stale_migration_messages",
    edits={
        "reference": [
            (
                "        self.group = group_of(self.id)\n",
                "        self.group = group_of(self.id)\n        self.seen = set()\n",
            ),
            (
                "if install.number == self.config.number and shard in self.incoming:",
                "if install.number == self.config.number and (install.number, shard) not in self.seen:\n"
                "            self.seen.add((install.number, shard))",
            ),
            (
                "self.incoming.remove(shard)",
                "self.incoming = [other for other in self.incoming if other != shard]",
            ),
        ],
        "pull": [
            (
                "        self.group = group_of(self.id)\n",
                "        self.group = group_of(self.id)\n        self.seen = set()\n",
            ),
            (
                "self.epochs[entry.shard] + 1 == entry.number",
                "entry.number - self.epochs[entry.shard] in (0, 1) and entry not in self.seen",
            ),
            (
                "        self.store.install(entry.data)\n",
                "        self.store.install(entry.data)\n        self.seen.add(entry)\n",
            ),
        ],
    },
)
bug(
    "26.3",
    misconception="the snapshot omits the shards that have yet to leave",
    rejected_by="restarts_during_migration",
    edits={
        "reference": [
            (
                "migration = self.config, self.incoming, self.outgoing",
                "migration = self.config, self.incoming, []",
            )
        ],
        "no_wait": [
            (
                "migration = (self.config, self.sessions, self.incoming, self.outgoing)",
                "migration = (self.config, self.sessions, self.incoming, {})",
            )
        ],
    },
)
bug(
    "26.3",
    misconception="apply starts the retransmissions, but restore does not",
    rejected_by="restarts_during_migration",
    edits={
        "reference": [
            (
                "        self.group = group_of(self.id)\n",
                "        self.group = group_of(self.id)\n        self.is_sending = False\n",
            ),
            ("if shard not in locked:", "if shard not in locked and self.is_sending:"),
            (
                "        self.config = config\n",
                "        self.config = config\n        self.is_sending = True\n",
            ),
        ],
        "no_wait": [
            (
                "        self.group = group_of(self.id)\n",
                "        self.group = group_of(self.id)\n        self.is_sending = False\n",
            ),
            ("if locked.isdisjoint(shards):", "if locked.isdisjoint(shards) and self.is_sending:"),
            (
                "        self.config = config\n",
                "        self.config = config\n        self.is_sending = True\n",
            ),
        ],
    },
)
bug(
    "26.3",
    misconception="a restart resumes an unfinished move, but a snapshot from the leader does not",
    rejected_by="restarts_during_migration",
    edits={
        "reference": [
            (
                "        self.group = group_of(self.id)\n",
                "        self.group = group_of(self.id)\n        self.sending = 0\n",
            ),
            ("if shard not in locked:", "if shard not in locked and self.sending == self.config.number:"),
            (
                "        self.config = config\n",
                "        self.config = config\n        self.sending = config.number\n",
            ),
            (
                "        self.log.start(self)\n        self.set_timer",
                "        self.log.start(self)\n"
                "        self.sending = self.config.number\n"
                "        self.set_timer",
            ),
        ],
        "no_wait": [
            (
                "        self.group = group_of(self.id)\n",
                "        self.group = group_of(self.id)\n        self.sending = 0\n",
            ),
            (
                "if locked.isdisjoint(shards):",
                "if locked.isdisjoint(shards) and self.sending == self.config.number:",
            ),
            (
                "        self.config = config\n",
                "        self.config = config\n        self.sending = config.number\n",
            ),
            (
                "        self.log.start(self)\n        self.set_timer",
                "        self.log.start(self)\n"
                "        self.sending = self.config.number\n"
                "        self.set_timer",
            ),
        ],
    },
)
bug(
    "26.3",
    misconception="a shard that arrives early is acknowledged, and kept only in memory",
    rejected_by="restarts_during_migration",
    edits={
        "reference": [
            (
                "        self.group = group_of(self.id)\n",
                "        self.group = group_of(self.id)\n        self.early = []\n",
            ),
            (
                "            return  # the sender retries until this group has caught up\n",
                "            self.early.append(install)\n",
            ),
            (
                "        self.config = config\n",
                "        self.config = config\n"
                "        for early in [one for one in self.early if one.number == config.number]:\n"
                "            self.log.submit(early)\n",
            ),
        ],
        "no_wait": [
            (
                "        self.group = group_of(self.id)\n",
                "        self.group = group_of(self.id)\n        self.early = []\n",
            ),
            (
                "        match message:\n",
                "        match message:\n"
                "            case Handoff() if message.number > self.config.number:\n"
                "                self.early.append(message)\n"
                "                self.tell(message.group, HandoffAck(message.number, self.group))\n",
            ),
            (
                "        self.config = config\n",
                "        self.config = config\n"
                "        for early in [one for one in self.early if one.number == config.number]:\n"
                "            self.log.submit(early)\n",
            ),
        ],
    },
)
