"""Lab 26, milestone 3: wrong answers about sessions, as edits of the right ones."""

from grading.authoring.answers import bug

bug(
    "26.3",
    misconception="sessions do not move with their shard",
    rejected_by="exactly_once_across_moves",
    edits={
        "reference": [("sessions = tuple(self.sessions[shard].items())", "sessions = ()")],
        "outbox": [("sessions = tuple(self.states[shard].sessions.items())", "sessions = ()")],
    },
)
bug(
    "26.3",
    misconception="sequence numbers move with a shard, but results do not",
    rejected_by="exactly_once_across_moves",
    edits={
        "reference": [
            (
                "self.sessions[shard] = dict(install.sessions)",
                "self.sessions[shard] = {c: ClientReply(last.sequence) for c, last in install.sessions}",
            )
        ],
        "outbox": [
            ("dict(handover.sessions)", "{c: Session(last.sequence) for c, last in handover.sessions}")
        ],
    },
)
bug(
    "26.3",
    misconception="arriving sessions overwrite newer ones",
    rejected_by="exactly_once_across_moves",
    edits={
        "reference": [
            (
                "self.sessions[shard] = dict(install.sessions)",
                "self.sessions[shard] = dict(install.sessions)\n"
                "            for table in self.sessions.values():\n"
                "                table.update(install.sessions)",
            )
        ],
        "no_wait": [
            (
                "if client not in self.sessions or self.sessions[client].sequence < outcome.sequence:",
                "if outcome is not None:",
            )
        ],
    },
)
bug(
    "26.3",
    misconception="the new owner prefers its own older session",
    rejected_by="exactly_once_across_moves",
    edits={
        "reference": [
            ("            del self.sessions[installed.shard]\n", ""),
            (
                "self.sessions[shard] = dict(install.sessions)",
                "self.sessions[shard] = dict(install.sessions) | self.sessions.get(shard, {})",
            ),
        ],
        "no_wait": [
            (
                "if client not in self.sessions or self.sessions[client].sequence < outcome.sequence:",
                "if client not in self.sessions:",
            )
        ],
    },
)
bug(
    "26.3",
    misconception="a session that ends with a read need not move",
    rejected_by="exactly_once_across_moves",
    edits={
        "reference": [
            (
                "sessions = tuple(self.sessions[shard].items())",
                "sessions = tuple(s for s in self.sessions[shard].items() if type(s[1].result) is not str)",
            )
        ],
        "no_wait": [
            ("in handoff.sessions:", "in [s for s in handoff.sessions if type(s[1].result) is not str]:")
        ],
    },
)
bug(
    "26.3",
    misconception="deleting a shard also deletes the sessions of the shards that stay",
    rejected_by="exactly_once_across_moves",
    edits={
        "reference": [
            (
                "            self.store.delete(installed.shard)\n",
                "            self.store.delete(installed.shard)\n"
                "            self.sessions = {shard: {} for shard in self.sessions}\n",
            )
        ],
        "no_wait": [
            (
                "                self.store.delete(shard)\n",
                "                self.store.delete(shard)\n            self.sessions.clear()\n",
            )
        ],
    },
)
bug(
    "26.3",
    misconception="a command that waits for its shard is executed without a look at the sessions",
    rejected_by="exactly_once_across_moves",
    edits={
        "reference": [
            (
                "        self.group = group_of(self.id)\n",
                "        self.group = group_of(self.id)\n        self.parked = {}\n",
            ),
            (
                "            self.answer(command.client, WrongGroup(command.sequence))\n            return\n",
                "            if shard_of(command.keys[0]) in self.incoming:\n"
                "                self.parked[command] = shard_of(command.keys[0])\n"
                "            self.answer(command.client, WrongGroup(command.sequence))\n"
                "            return\n",
            ),
            (
                "            self.incoming.remove(shard)\n",
                "            self.incoming.remove(shard)\n"
                "            for command in [one for one, awaited in self.parked.items() if awaited"
                " == shard]:\n"
                "                del self.parked[command]\n"
                "                self.conclude(command, ClientReply(command.sequence,"
                " self.store.execute(command)))\n",
            ),
            (
                "return self.store.snapshot(), freeze((self.sessions, migration, transactions))",
                "return self.store.snapshot(), freeze((self.sessions, migration, transactions, self.parked))",
            ),
            ("migration, transactions = thaw", "migration, transactions, self.parked = thaw"),
        ],
        "outbox": [
            (
                "        if self.serves(shard_of(command.keys[0])):\n",
                "        if self.config.shards[shard_of(command.keys[0])] == self.group:\n",
            ),
            (
                "        if not self.serves(shard):\n",
                "        if self.config.shards[shard] == self.group and shard not in self.store.shards:\n"
                "            self.states[shard].waiters += [waiter] * (waiter not in"
                " self.states[shard].waiters)\n"
                "        elif not self.serves(shard):\n",
            ),
            (
                "        self.states[handover.data.shard].sessions = dict(handover.sessions)\n"
                "        self.advance(handover.data.shard)\n",
                "        self.advance(handover.data.shard)\n"
                "        state = self.states[handover.data.shard]\n"
                "        state.sessions = dict(handover.sessions) | state.sessions\n",
            ),
        ],
    },
)
