"""Lab 24, milestone 3: bugs in state transfer and restarts."""

from grading.authoring.answers import bug

bug(
    "24.3",
    misconception="the state transfer omits the session table",
    rejected_by="state_transfer",
    edits={
        "reference": [("            self.sessions = dict(transfer.sessions)\n", "")],
        "one_at_a_time": [("                self.replies = dict(message.replies)\n", "")],
        "pipelined": [
            (
                "            self.sessions = {client: (sequence, result) for client, sequence, result in transfer.sessions}\n",
                "",
            )
        ],
        "batched": [("            self.sessions = dict(transfer.sessions)\n", "")],
        "ticking": [("add((), tuple(sorted(self._sessions.items())))", "add((), ())")],
        "full_sync": [("self.store.snapshot(), tuple(self.sessions.values())", "self.store.snapshot(), ()")],
        "unusual": [
            (
                "sorted(self.changed_sessions if self.in_sync else self.sessions)",
                "sorted(self.changed_sessions)",
            )
        ],
    },
)
bug(
    "24.3",
    misconception="the state transfer has the sequence numbers, but not the results",
    rejected_by="state_transfer",
    edits={
        "pipelined": [("{client: (sequence, result) for", "{client: (sequence, None) for")],
        "batched": [
            (
                "dict(transfer.sessions)",
                "{client: (session[0], None) for client, session in transfer.sessions}",
            )
        ],
        "reference": [
            (
                "dict(transfer.sessions)",
                "{client: Reply(reply.sequence, None) for client, reply in transfer.sessions}",
            )
        ],
        "one_at_a_time": [
            (
                "dict(message.replies)",
                "{client: Reply(reply.sequence, None) for client, reply in message.replies}",
            )
        ],
        "ticking": [
            (
                "tuple(sorted(self._sessions.items()))",
                "tuple((client, Reply(reply.sequence, None)) for client, reply in self._sessions.items())",
            )
        ],
        "full_sync": [
            (
                "tuple(self.sessions.values())",
                "tuple(Session(s.client, s.sequence, None, s.version) for s in self.sessions.values())",
            )
        ],
        "unusual": [
            (
                "(client, self.sessions[client]) for",
                "(client, self.sessions[client] if self.in_sync else Reply(self.sessions[client].sequence, None)) for",
            )
        ],
    },
)
bug(
    "24.3",
    misconception="the state transfer drops a part of the store",
    rejected_by="state_transfer",
    edits={
        "reference": [
            (
                "self.store.restore(transfer.data)",
                "self.store.restore(tuple(pair for pair in transfer.data if pair[1]))",
            )
        ],
        "ticking": [("range(0, len(values), CHUNK_KEYS)", "range(0, min(len(values), WINDOW), CHUNK_KEYS)")],
        "one_at_a_time": [
            (
                "self.store.restore(message.data)",
                "self.store.restore(tuple(pair for pair in message.data if pair[1]))",
            )
        ],
        "pipelined": [("self.store.restore(transfer.data)", "self.store.restore(transfer.data[:16])")],
        "batched": [
            (
                "self.store.restore(transfer.store)",
                "self.store.restore(tuple(pair for pair in transfer.store if pair[1]))",
            )
        ],
        "full_sync": [("self.store.snapshot()", "self.store.snapshot()[:16]")],
        "unusual": [("else self.store.data)", "else filter(self.store.data.get, self.store.data))")],
    },
)
bug(
    "24.3",
    misconception="the primary acknowledges a view as soon as it learns of it",
    rejected_by="disturbed_state_transfer",
    edits={
        "reference": [
            ("Ping(self.me.incarnation, self.synced_view)", "Ping(self.me.incarnation, self.view.number)")
        ],
        "one_at_a_time": [("self.view.number if self.is_serving() else 0", "self.view.number")],
        "pipelined": [
            ("Ping(self.me.incarnation, self.acknowledged)", "Ping(self.me.incarnation, self.view.number)")
        ],
        "batched": [
            ("Ping(self.me.incarnation, self.acknowledged)", "Ping(self.me.incarnation, self.view.number)")
        ],
        "ticking": [("self._view.number if is_ready else 0", "self._view.number")],
        "full_sync": [("self.view.number if is_ready else 0", "self.view.number")],
        "unusual": [("if primary == self.me and self.in_sync else 0", "if primary == self.me else 0")],
    },
)
bug(
    "24.3",
    misconception="a part of the state is enough to acknowledge the view",
    rejected_by="disturbed_state_transfer",
    edits={
        "ticking": [("self._sender.acknowledged >= self._transfer_end", "self._sender.acknowledged >= 1")],
        "pipelined": [
            (
                "        if self.applied != NO_STATE:\n            self.drain(primary)\n",
                "        self.applied = max(self.applied, 0)\n        self.drain(primary)\n",
            )
        ],
    },
)
bug(
    "24.3",
    misconception="the primary serves alone until the transfer of an older snapshot is confirmed",
    rejected_by="disturbed_state_transfer",
    edits={
        "reference": [
            (
                "if self.view.backup is None or not",
                "if self.synced_view < self.view.number or self.view.backup is None or not",
            )
        ],
        "pipelined": [
            (
                "        if self.view.backup is None:\n            self.send(",
                "        if self.view.backup is None or self.applied == NO_STATE:\n            self.send(",
            )
        ],
        "one_at_a_time": [
            ("if self.is_serving():\n", "if self.view.primary == self.me:\n"),
            (
                "            elif self.view.backup is None:\n",
                "            elif self.view.backup is None or not self.synchronized:\n                self.executed -= 1\n",
            ),
        ],
        "batched": [
            (
                "        elif request.sequence > sequence and not",
                '        elif request.sequence > sequence and self.next_number == 0 and request.command.f != "get":\n            self.execute(request)\n        elif request.sequence > sequence and not',
            )
        ],
        "ticking": [
            (
                "if position <= self._sender.acknowledged:",
                "if position <= self._sender.acknowledged or self._sender.acknowledged < self._transfer_end:",
            )
        ],
        "full_sync": [
            (
                "if self.view.backup is None or (self.confirmed is not None and session.version <= self.confirmed):",
                "if self.view.backup is None or self.confirmed is None or session.version <= self.confirmed:",
            )
        ],
        "unusual": [
            (
                "        self.changed_sessions[request.client] =",
                "        if not self.in_sync:\n            self.send(request.client, self.sessions[request.client])\n        self.changed_sessions[request.client] =",
            )
        ],
    },
)
bug(
    "24.3",
    misconception="a duplicate of a nonempty state transfer is installed again",
    rejected_by="disturbed_state_transfer",
    edits={
        "reference": [
            ("if self.synced_view < transfer.view:", "if transfer.data or self.synced_view < transfer.view:")
        ],
        "batched": [
            (
                "        if self.next_number == 0:\n            self.store.restore",
                "        if transfer.store or self.next_number == 0:\n            self.store.restore",
            )
        ],
        "one_at_a_time": [
            (
                "self.view.backup == self.me and not self.synchronized:",
                "self.view.backup == self.me and (message.data or not self.synchronized):",
            )
        ],
        "pipelined": [
            (
                "        if self.applied == NO_STATE:\n            self.store.restore(transfer.data)\n",
                "        if transfer.data:\n            self.store.restore(transfer.data)\n        if self.applied == NO_STATE:\n",
            )
        ],
        "ticking": [
            (
                "                for record in self._receiver",
                "                if message.position == 1 and message.values:\n                    self._install(message)\n                for record in self._receiver",
            )
        ],
        "full_sync": [
            (
                "and update.version <= self.version:",
                "and update.version <= self.version and not (update.is_whole and update.values):",
            )
        ],
        "unusual": [
            (
                "if update.serial <= self.received:",
                "if update.serial <= self.received and not (update.is_complete and update.data):",
            )
        ],
    },
)
bug(
    "24.3",
    misconception="the confirmation of the state transfer is sent only once",
    rejected_by="disturbed_state_transfer",
    edits={
        "reference": [
            (
                "            self.synced_view = transfer.view\n        self.send(",
                "            self.synced_view = transfer.view\n            self.send(",
            )
        ],
        "batched": [
            (
                "            self.next_number = 1\n        self.send(",
                "            self.next_number = 1\n            self.send(",
            )
        ],
        "one_at_a_time": [
            (
                "            self.ping()\n            self.report()\n",
                "            self.ping()\n            if not self.synchronized:\n                self.report()\n",
            )
        ],
        "pipelined": [
            (
                "            self.applied = 0\n        self.drain(",
                "            self.applied = 0\n            self.drain(",
            )
        ],
        "ticking": [
            (
                "                for record in self._receiver",
                "                if message.position <= self._receiver.position and len(message.sessions) != 1:\n                    return\n                for record in self._receiver",
            )
        ],
        "full_sync": [
            (
                "                    self.absorb(message)\n",
                "                    if message.is_whole and self.installed_view == message.view.number:\n                        return\n                    self.absorb(message)\n",
            )
        ],
        "unusual": [
            (
                '        self.arm("confirm", CONFIRM_MS)\n',
                '        if not (update.is_complete and self.received):\n            self.arm("confirm", CONFIRM_MS)\n',
            )
        ],
    },
)
bug(
    "24.3",
    misconception="the incarnation is not persisted",
    rejected_by="restarts",
    edits={
        "reference": [("        self.storage.save(incarnation=self.me.incarnation)\n", "")],
        "ticking": [("        self.storage.save(incarnation=self._server.incarnation)\n", "")],
    },
)
bug(
    "24.3",
    misconception="the incarnation is saved after the first ping",
    rejected_by="restarts",
    edits={
        "reference": [
            ("        self.storage.save(incarnation=self.me.incarnation)\n", ""),
            (
                '        self.on_timer("tick")\n',
                '        self.on_timer("tick")\n        self.storage.save(incarnation=self.me.incarnation)\n',
            ),
        ],
        "batched": [
            ("        self.storage.save(incarnation=self.me.incarnation)\n", ""),
            (
                "        self.is_collecting = False\n        self.ping()\n",
                "        self.is_collecting = False\n        self.ping()\n        self.storage.save(incarnation=self.me.incarnation)\n",
            ),
        ],
    },
)
bug(
    "24.3",
    misconception="a restarted server is still the primary if the view has its id",
    rejected_by="restarts",
    edits={
        "reference": [
            (
                "        self.view, self.executed, self.log = view, 0, {}\n",
                "        if view.primary.id == self.id:\n            view = View(view.number, self.me, view.backup)\n        self.view, self.executed, self.log = view, 0, {}\n",
            )
        ],
        "ticking": [("if view.primary == self._server:", "if view.primary.id == self.id:")],
    },
)
bug(
    "24.3",
    misconception="a backup with the same id needs no state transfer",
    rejected_by="state_transfer",
    edits={
        "reference": [
            (
                "        self.view, self.executed, self.log = view, 0, {}\n",
                "        is_same = view.backup and self.view.backup and view.backup.id == self.view.backup.id\n        self.view, self.executed, self.log = view, 0, {}\n",
            ),
            ("            if view.backup is None:\n", "            if view.backup is None or is_same:\n"),
        ],
        "one_at_a_time": [
            (
                "        self.view = view\n        self.synchronized = view.backup is None\n",
                "        is_same = view.backup and self.view.backup and view.backup.id == self.view.backup.id\n        self.view = view\n        self.synchronized = view.backup is None or bool(is_same)\n",
            ),
        ],
        "pipelined": [
            (
                "        self.view = view\n",
                "        is_same = view.backup and self.view.backup and view.backup.id == self.view.backup.id\n        self.view = view\n",
            ),
            ("            if view.backup is None:\n", "            if view.backup is None or is_same:\n"),
        ],
        "batched": [
            (
                "        self.view = view\n",
                "        is_same = view.backup and self.view.backup and view.backup.id == self.view.backup.id\n        self.view = view\n",
            ),
            (
                "            self.transmit()\n        else:\n            self.queue",
                "            self.finish_batch() if is_same else self.transmit()\n        else:\n            self.queue",
            ),
        ],
        "ticking": [
            (
                "        self._view = view\n",
                "        is_same = view.backup and self._view.backup and view.backup.id == self._view.backup.id\n        self._view = view\n",
            ),
            (
                "            self._start_transfer()\n",
                "            self._transfer_end = 0\n            if not is_same:\n                self._start_transfer()\n",
            ),
        ],
        "full_sync": [
            (
                "            self.view = view\n            self.confirmed = None\n",
                "            is_same = view.backup and self.view.backup and view.backup.id == self.view.backup.id\n            self.view = view\n            self.confirmed = self.confirmed if is_same else None\n",
            )
        ],
        "unusual": [
            (
                "        self.in_sync = view.backup is None\n",
                "        is_same = view.backup and self.view.backup and view.backup.id == self.view.backup.id\n        self.in_sync = view.backup is None or bool(is_same)\n",
            )
        ],
    },
)
bug(
    "24.3",
    misconception="a promoted backup keeps the operations that it had buffered",
    rejected_by="repeated_crashes",
    edits={
        "reference": [
            (
                "self.view, self.executed, self.log = view, 0, {}",
                "self.view, self.executed, self.log = view, 0, {} if self.view.primary == self.me or not view.backup else self.log",
            )
        ],
        "batched": [
            (
                "        self.next_number = 0\n        unconfirmed",
                "        self.next_number *= view.primary == self.me and self.view_was_backup and view.backup is not None\n        self.view_was_backup = view.backup == self.me\n        unconfirmed",
            ),
            (
                "        self.acknowledged = 0\n",
                "        self.acknowledged, self.view_was_backup = 0, False\n",
            ),
        ],
    },
)
bug(
    "24.3",
    misconception="confirming the state transfer also confirms the operations of the old view",
    rejected_by="disturbed_state_transfer",
    edits={
        "batched": [
            (
                "        self.batch, self.in_flight = (), None\n        if view",
                "        self.in_flight = None\n        if view",
            )
        ],
        "one_at_a_time": [
            (
                "        self.in_flight, self.queue = None, {}\n",
                "        self.in_flight, self.queue = self.in_flight if view.primary == self.me and view.backup else None, {}\n",
            ),
            (
                "            self.ping()\n        if self.in_flight",
                "            self.ping()\n            if self.in_flight is not None:\n                self.send(self.in_flight.client, self.execute(self.in_flight))\n                self.executed = 0\n                self.forward()\n        if self.in_flight",
            ),
        ],
    },
)
bug(
    "24.3",
    misconception="the state transfer omits the sessions whose result is None",
    rejected_by="state_transfer",
    edits={
        "reference": [
            (
                "dict(transfer.sessions)",
                "{client: reply for client, reply in transfer.sessions if reply.result is not None}",
            )
        ],
        "one_at_a_time": [
            (
                "dict(message.replies)",
                "{client: reply for client, reply in message.replies if reply.result is not None}",
            )
        ],
        "pipelined": [("result in transfer.sessions}", "result in transfer.sessions if result is not None}")],
        "batched": [
            (
                "dict(transfer.sessions)",
                "{client: session for client, session in transfer.sessions if session[1] is not None}",
            )
        ],
        "ticking": [
            (
                "tuple(sorted(self._sessions.items()))",
                "tuple(pair for pair in self._sessions.items() if pair[1].result is not None)",
            )
        ],
        "full_sync": [
            (
                "tuple(self.sessions.values())",
                "tuple(s for s in self.sessions.values() if s.result is not None)",
            )
        ],
    },
)
bug(
    "24.3",
    misconception="the state transfer is retried with a backoff that has no cap",
    rejected_by="disturbed_state_transfer",
    edits={
        "reference": [
            ("view, 0, {}\n", "view, 0, {}\n        self.attempts = 0\n"),
            (
                "            sessions = tuple(sorted(self.sessions.items()))\n",
                "            self.attempts += 1\n            if self.attempts.bit_count() > 1:\n                return\n            sessions = tuple(sorted(self.sessions.items()))\n",
            ),
        ],
        "one_at_a_time": [
            ("        self.view = view\n", "        self.view, self.attempts = view, 0\n"),
            (
                "            status = Ack(",
                "            self.attempts += 1\n            if not self.synchronized and self.attempts.bit_count() > 1:\n                return\n            status = Ack(",
            ),
        ],
    },
)
bug(
    "24.3",
    misconception="the snapshot of an unfinished transfer can be sent to the next backup",
    rejected_by="disturbed_state_transfer",
    edits={
        "reference": [
            ('        self.on_timer("tick")\n', '        self.image = None\n        self.on_timer("tick")\n'),
            (
                "            self.send(self.view.backup.id, Transfer(self.view.number, self.store.snapshot(), sessions))\n",
                "            self.image = self.image or (self.store.snapshot(), sessions)\n            self.send(self.view.backup.id, Transfer(self.view.number, *self.image))\n",
            ),
            ("            self.ping()\n", "            self.image = None\n            self.ping()\n"),
        ],
        "one_at_a_time": [
            ('        self.on_timer("tick")\n', '        self.image = None\n        self.on_timer("tick")\n'),
            (
                "                self.send(source, State(self.view.number, self.store.snapshot(), tuple(self.replies.items())))\n",
                "                self.image = self.image or (self.store.snapshot(), tuple(self.replies.items()))\n                self.send(source, State(self.view.number, *self.image))\n",
            ),
            (
                "            self.synchronized = True\n            self.ping()\n",
                "            self.synchronized, self.image = True, None\n            self.ping()\n",
            ),
        ],
    },
)
