"""Lab 26, milestone 2: wrong answers, as edits of the right ones."""

from grading.authoring.answers import bug

bug(
    "26.2",
    misconception="a group creates every shard, and serves any key",
    rejected_by="static_shards",
    edits={
        "reference": [
            ("if old is None and new == self.group:", "if old is None:"),
            (
                "self.config.shards[shard] == self.group and shard not in",
                "self.config.number > 0 and shard not in",
            ),
        ],
        "outbox": [("if old is None and new == self.group:", "if old is None:")],
    },
)
bug(
    "26.2",
    misconception="a get of a key in another group's shard returns None",
    rejected_by="static_shards",
    edits={
        "reference": [
            (
                "        if not self.serves(command.keys[0]):\n",
                "        if not self.serves(command.keys[0]) and isinstance(command, Command) "
                'and command.f == "get":\n'
                "            self.answer(command.client, ClientReply(command.sequence))\n"
                "        if not self.serves(command.keys[0]):\n",
            )
        ],
        "pull": [
            (
                "        elif not self.propose(command):\n",
                '        elif command.f == "get" and not self.serves(shard_of(command.key)):\n'
                "            self.send(command.client, ClientReply(command.sequence))\n"
                "        elif not self.propose(command):\n",
            )
        ],
    },
)
bug(
    "26.2",
    misconception="a shard server has no sessions",
    rejected_by="store_exactly_once",
    edits={
        "reference": [("if last is not None and command.sequence <= last.sequence:", "if False:")],
        "pull": [("if command.sequence <= last:", "if False:")],
    },
)
bug(
    "26.2",
    misconception="a shard server recognizes only a client's latest command as a duplicate",
    rejected_by="store_exactly_once",
    edits={
        "reference": [("command.sequence <= last.sequence:", "command.sequence == last.sequence:")],
        "outbox": [
            ("return command.sequence <= session.sequence", "return command.sequence == session.sequence")
        ],
    },
)
bug(
    "26.2",
    misconception="a retried write is acknowledged without its original result",
    rejected_by="store_exactly_once",
    edits={
        "reference": [
            ("self.answer(command.client, last)", "self.answer(command.client, ClientReply(last.sequence))")
        ],
        "outbox": [("ClientReply(session.sequence, session.result))", "ClientReply(session.sequence))")],
    },
)
bug(
    "26.2",
    misconception="a put is idempotent, so it needs no session",
    rejected_by="store_exactly_once",
    edits={
        "no_wait": [
            (
                "elif last is not None and last.sequence >= command.sequence:",
                'elif last is not None and last.sequence >= command.sequence and command.f != "put":',
            )
        ],
        "outbox": [('if waiter.f != "get":', 'if waiter.f == "append":')],
    },
)
bug(
    "26.2",
    misconception="a shard server's snapshot omits the sessions",
    rejected_by="store_exactly_once",
    edits={
        "reference": [
            (
                "freeze((self.sessions, migration, transactions))",
                "freeze(({shard: {} for shard in self.sessions}, migration, transactions))",
            )
        ],
        "no_wait": [("migration = (self.config, self.sessions,", "migration = (self.config, {},")],
    },
)
bug(
    "26.2",
    misconception="only the leader records a session, when it replies",
    rejected_by="store_under_faults",
    edits={
        "reference": [
            (
                "        self.sessions[shard_of(command.keys[0])][command.client] = answer",
                "        if self.log.is_leader:\n"
                "            self.sessions[shard_of(command.keys[0])][command.client] = answer",
            )
        ],
        "no_wait": [
            (
                "        self.sessions[client] = outcome\n        self.answer",
                "        if self.log.is_leader:\n"
                "            self.sessions[client] = outcome\n"
                "        self.answer",
            )
        ],
    },
)
bug(
    "26.2",
    misconception="the leader answers a get from its own state",
    rejected_by="stale_server",
    edits={
        "reference": [
            (
                "        elif not self.log.submit(command := message.command):\n",
                '        elif self.log.is_leader and message.command.f == "get" and '
                "self.serves(message.command.key):\n"
                "            self.send(source, ClientReply(message.command.sequence, "
                "self.store.read(message.command.key)))\n"
                "        elif not self.log.submit(command := message.command):\n",
            )
        ],
        "no_wait": [
            (
                "                else:\n                    self.log.submit(command)",
                '                elif command.f == "get":\n'
                "                    self.send(source, ClientReply(command.sequence, "
                "self.store.read(command.key)))\n"
                "                else:\n"
                "                    self.log.submit(command)",
            )
        ],
    },
)
bug(
    "26.2",
    misconception="a group asks only the first controller replica for configurations",
    rejected_by="independent_groups",
    edits={
        "reference": [
            (
                "for server in replicas_of(self, group):",
                "for server in replicas_of(self, group)[: 1 if group == CONTROLLER else 3]:",
            )
        ],
        "pull": [
            (
                "for replica in replicas_of(self, group):",
                "for replica in replicas_of(self, group)[: 1 if group == CONTROLLER else 3]:",
            )
        ],
    },
)
bug(
    "26.2",
    misconception="a timer that fires on a backup is not set again",
    rejected_by="independent_groups",
    edits={
        "reference": [
            (
                '        self.set_timer("tick", TICK_MS)\n        if self.log.is_leader:\n',
                '        if self.log.is_leader:\n            self.set_timer("tick", TICK_MS)\n',
            )
        ],
        "pull": [
            (
                "        self.set_timer(name, TIMERS_MS[name])",
                "        if self.log.is_leader:\n            self.set_timer(name, TIMERS_MS[name])",
            )
        ],
    },
)
bug(
    "26.2",
    misconception="a server keeps the result of every operation",
    rejected_by="static_costs",
    edits={
        "no_wait": [
            (
                "        self.sessions[client] = outcome\n        self.answer",
                '        self.sessions[client] = self.sessions[f"{client}#{outcome.sequence}"] = '
                "outcome\n"
                "        self.answer",
            )
        ],
        "pull": [
            (
                "            result = self.store.execute(command)\n",
                "            result = self.store.execute(command)\n"
                '            self.sessions[home][f"{command.client}#{command.sequence}"] = '
                "(command.sequence, result)\n",
            )
        ],
    },
)
bug(
    "26.2",
    misconception="the leader polls the controller every 5 ms",
    rejected_by="static_costs",
    edits={
        "reference": [("TICK_MS = 100", "TICK_MS = 5")],
        "pull": [('"poll": 200', '"poll": 5')],
    },
)
bug(
    "26.2",
    misconception="requests wait for a slow timer before they are submitted",
    rejected_by="static_costs",
    edits={
        "outbox": [("BATCH_MS = 8", "BATCH_MS = 150")],
        "no_wait": [
            (
                "                else:\n                    self.log.submit(command)",
                "                else:\n"
                '                    self.inbox = [*getattr(self, "inbox", ()), command]',
            ),
            (
                "        self.poll()\n        self.push()\n",
                '        for command in vars(self).pop("inbox", ()):\n'
                "            self.log.submit(command)\n"
                "        self.poll()\n"
                "        self.push()\n",
            ),
            ("TICK_MS = 100", "TICK_MS = 200"),
        ],
    },
)
bug(
    "26.2",
    misconception="the leader acknowledges a put when it submits it",
    rejected_by="stale_server",
    edits={
        "reference": [
            (
                "        elif not self.log.submit(command := message.command):\n",
                '        elif message.command.f == "put" and self.serves(message.command.key) '
                "and self.log.submit(message.command):\n"
                "            self.send(source, ClientReply(message.command.sequence))\n"
                "        elif not self.log.submit(command := message.command):\n",
            )
        ],
        "no_wait": [
            (
                "                else:\n                    self.log.submit(command)",
                '                elif self.log.submit(command) and command.f == "put":\n'
                "                    self.send(source, ClientReply(command.sequence))",
            )
        ],
    },
)
