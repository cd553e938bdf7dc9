"""Lab 24, milestone 2: bugs in replication within one view, and in the first failover."""

from grading.authoring.answers import bug

bug(
    "24.2",
    misconception="the primary replies without waiting for the backup",
    rejected_by="replies_only_when_replicated",
    edits={
        "reference": [
            (
                "            self.log[index] = request\n",
                "            self.log[index] = request\n            self.send(request.client, self.execute(request))\n",
            )
        ],
        "ticking": [("if position <= self._sender.acknowledged:", "if position <= self._sender.last:")],
    },
)
bug(
    "24.2",
    misconception="a retry is answered from the session table before the backup has the operation",
    rejected_by="replies_only_when_replicated",
    edits={
        "reference": [
            (
                "            self.log[index] = request\n",
                "            self.log[index] = request\n            self.execute(request)\n",
            )
        ],
        "ticking": [("self._held.setdefault(client, self._transfer_end)", "self.send(client, latest)")],
    },
)
bug(
    "24.2",
    misconception="a read may return a write that the backup does not have yet",
    rejected_by="replies_only_when_replicated",
    edits={
        "pipelined": [
            (
                "        self.log.append(request)\n",
                '        if request.command.f == "get":\n            ahead = KeyValueStore()\n            ahead.restore(self.store.snapshot())\n            results = [ahead.apply(entry.command) for entry in (*self.log, request)]\n            return self.send(request.client, Reply(request.sequence, results[-1]))\n        self.log.append(request)\n',
            )
        ],
        "ticking": [
            (
                "            changed = () if",
                '            if command.f == "get":\n                return self.send(client, reply)\n            changed = () if',
            )
        ],
    },
)
bug(
    "24.2",
    misconception="any acknowledgement covers the operations in flight",
    rejected_by="replies_only_when_replicated",
    edits={
        "reference": [("while self.executed < ack.index and self.log:", "while self.log:")],
        "one_at_a_time": [(" and ack.number == self.executed + 1:", ":")],
        "batched": [
            (
                "(view_number, number) == (self.view.number, self.next_number)",
                "view_number == self.view.number",
            )
        ],
    },
)
bug(
    "24.2",
    misconception="the primary stops waiting for a silent backup",
    rejected_by="replies_only_when_replicated",
    edits={
        "one_at_a_time": [
            (
                "                self.in_flight = request\n",
                "                self.in_flight, self.since_ms = request, self.now_ms\n",
            ),
            (
                "        else:\n            self.forward()\n",
                "        elif self.in_flight is not None and self.now_ms > self.since_ms + 2_000:\n            self.on_ack(Ack(self.view.number, self.executed + 1))\n        else:\n            self.forward()\n",
            ),
        ],
        "ticking": [
            ("    due_tick: int = 0\n", "    due_tick: int = 0\n    attempts: int = 0\n"),
            (
                "            item.due_tick = tick + RETRANSMIT_TICKS\n",
                "            item.due_tick = tick + RETRANSMIT_TICKS\n            item.attempts += 1\n            if item.attempts > 20:\n                self.acknowledge(item.record.position)\n",
            ),
        ],
    },
)
bug(
    "24.2",
    misconception="the backup keeps the data, but no session table",
    rejected_by="exactly_once_across_failover",
    edits={
        "reference": [
            (
                "self.execute(self.log.pop(self.executed))",
                "self.store.apply(self.log.pop(self.executed).command)",
            )
        ],
        "ticking": [("self._sender.add(changed, ((client, reply),))", "self._sender.add(changed, ())")],
    },
)
bug(
    "24.2",
    misconception="a new view starts with an empty session table",
    rejected_by="exactly_once_across_failover",
    edits={
        "one_at_a_time": [
            (
                "        self.in_flight, self.queue = None, {}\n",
                "        self.in_flight, self.queue, self.replies = None, {}, {}\n",
            )
        ],
        "pipelined": [("        self.view = view\n", "        self.view, self.sessions = view, {}\n")],
    },
)
bug(
    "24.2",
    misconception="a retry of an operation in flight is logged and executed again",
    rejected_by="unreliable_replication",
    edits={
        "pipelined": [
            (
                "if any(r.client == request.client and r.sequence >= request.sequence for r in self.log):",
                "if False:",
            )
        ],
        "one_at_a_time": [
            (
                "            latest = self.replies.get(request.client)\n            if latest is not None and request.sequence <= latest.sequence:\n                self.send(request.client, latest)\n            elif",
                "            if",
            ),
            (
                "    def enqueue(self, request: Request) -> None:\n",
                "    def enqueue(self, request: Request) -> None:\n        latest = self.replies.get(request.client)\n        if latest is not None and request.sequence <= latest.sequence:\n            return self.send(request.client, latest)\n",
            ),
        ],
    },
)
bug(
    "24.2",
    misconception="the backup executes operations in the order of their arrival",
    rejected_by="unreliable_replication",
    edits={
        "reference": [
            (
                "            self.log[forward.index] = forward.request\n",
                "            self.log[forward.index] = forward.request\n            self.execute(forward.request)\n",
            )
        ],
        "ticking": [
            (
                "            self.early[record.position] = record\n",
                "            self.early[record.position] = record\n        is_new = record.position > self.position\n",
            ),
            ("        return ready\n", "        return [record] * is_new\n"),
        ],
    },
)
bug(
    "24.2",
    misconception="the backup acknowledges past a gap",
    rejected_by="unreliable_replication",
    edits={
        "pipelined": [
            (
                "Ack(self.view.number, self.applied)",
                "Ack(self.view.number, max([self.applied, *self.buffer]))",
            )
        ],
        "ticking": [("Ack(message.view, self._receiver.position)", "Ack(message.view, message.position)")],
    },
)
bug(
    "24.2",
    misconception="the backup executes a duplicate again",
    rejected_by="unreliable_replication",
    edits={
        "one_at_a_time": [
            (
                "                if message.number == self.executed + 1:\n",
                "                if message.number < self.executed:\n                    self.store.apply(message.request.command)\n                if message.number == self.executed + 1:\n",
            )
        ],
        "ticking": [
            (
                "        ready = []\n",
                "        ready = [record] if 1 < record.position <= self.position else []\n",
            )
        ],
    },
)
bug(
    "24.2",
    misconception="the backup does not acknowledge a duplicate",
    rejected_by="unreliable_replication",
    edits={
        "reference": [
            (
                "        if forward.index > self.executed:\n            self.log[forward.index] = forward.request\n",
                "        if forward.index <= self.executed:\n            return\n        self.log[forward.index] = forward.request\n",
            )
        ],
        "batched": [("if batch.number < self.next_number:\n            self.send(", "    self.send(")],
    },
)
bug(
    "24.2",
    misconception="a lost operation is never retransmitted",
    rejected_by="unreliable_replication",
    edits={
        "reference": [
            (
                "        if self.view.primary == self.me:\n            self.retransmit()\n",
                "        if self.view.primary == self.me and self.synced_view < self.view.number:\n            self.retransmit()\n",
            )
        ],
        "one_at_a_time": [('            self.set_timer("resend", RESEND_MS)\n', "")],
    },
)
bug(
    "24.2",
    misconception="operations in flight still wait for a backup that was removed",
    rejected_by="survives_a_crash",
    edits={
        "one_at_a_time": [("self.in_flight, self.queue = None, {}", "self.queue = {}")],
        "ticking": [("        self._held = dict.fromkeys(self._held, self._transfer_end)\n", "")],
    },
)
bug(
    "24.2",
    misconception="a view without a backup needs no acknowledgement",
    rejected_by="survives_a_crash",
    edits={
        "reference": [
            ("            if view.backup is None:\n                self.synced_view = view.number\n", "")
        ],
        "one_at_a_time": [
            ("if self.is_serving() else 0", "if self.is_serving() and self.view.backup else 0")
        ],
    },
)
bug(
    "24.2",
    misconception="every operation ships the whole store",
    rejected_by="replication_costs",
    edits={
        "ticking": [("((command.key, self._store.data[command.key]),)", "self._store.snapshot()")],
        "batched": [
            ("    writes: tuple[Request, ...]\n", "    writes: tuple[Request, ...]\n    store: Snapshot\n"),
            ("self.next_number, writes)", "self.next_number, writes, self.store.snapshot())"),
        ],
    },
)
bug(
    "24.2",
    misconception="operations wait for the next ping to be forwarded",
    rejected_by="replication_costs",
    edits={
        "reference": [
            (
                "            if self.synced_view == self.view.number:\n                self.send(self.view.backup.id, Forward(self.view.number, index, request))\n",
                "",
            )
        ],
        "batched": [("BATCH_MS = 10", "BATCH_MS = PING_MS")],
    },
)
bug(
    "24.2",
    misconception="the backup never trims its log",
    rejected_by="replication_costs",
    edits={
        "pipelined": [("self.buffer.pop(self.applied)", "self.buffer[self.applied]")],
        "ticking": [("self.early.pop(self.position)", "self.early[self.position]")],
    },
)
bug(
    "24.2",
    misconception="the primary repeats its last message forever",
    rejected_by="replication_costs",
    edits={
        "full_sync": [
            (" or since == self.version:", ":"),
            (
                "if since is None or self.version - since > JOURNAL_VERSIONS:",
                "if since is None or since == self.version or self.version - since > JOURNAL_VERSIONS:",
            ),
        ],
        "reference": [
            (
                "            return\n        for index, request in",
                "            return\n        if not self.log:\n            self.send(self.view.backup.id, Transfer(self.view.number, self.store.snapshot(), ()))\n        for index, request in",
            )
        ],
    },
)
bug(
    "24.2",
    misconception="a late message takes the backup back to an earlier state",
    rejected_by="unreliable_replication",
    edits={
        "full_sync": [("update.version <= self.version:", "update.version == self.version:")],
        "reference": [("if self.synced_view < transfer.view:", "if True:")],
    },
)
bug(
    "24.2",
    misconception="a late duplicate stays in the backup's buffer",
    rejected_by="replication_costs",
    edits={
        "reference": [("if forward.index > self.executed:", "if forward.index != self.executed:")],
        "pipelined": [("if number > self.applied:", "if number != self.applied:")],
    },
)
bug(
    "24.2",
    misconception="an abandoned request may follow a later one of its client through the log",
    rejected_by="unreliable_replication",
    edits={
        "pipelined": [("r.sequence >= request.sequence", "r.sequence == request.sequence")],
        "batched": [
            ("other.sequence >= request.sequence", "other.sequence == request.sequence"),
            ("if write.sequence > self", "if write.sequence != self"),
        ],
    },
)
bug(
    "24.2",
    misconception="the backup's test for an outdated update is off by one",
    rejected_by="unreliable_replication",
    edits={
        "unusual": [("if update.serial <= self.received:", "if update.serial < self.received - 1:")],
        "full_sync": [("update.version <= self.version:", "update.version < self.version - 1:")],
    },
)
bug(
    "24.2",
    misconception="the sessions of an outdated update are installed",
    rejected_by="unreliable_replication",
    edits={
        "unusual": [
            (
                "if update.serial <= self.received:\n",
                "if update.serial <= self.received:\n            self.sessions.update(update.sessions)\n",
            )
        ],
        "full_sync": [
            (
                "update.version <= self.version:\n",
                "update.version <= self.version:\n            self.sessions.update({session.client: session for session in update.sessions})\n",
            )
        ],
    },
)
bug(
    "24.2",
    misconception="a confirmation covers the next update too",
    rejected_by="unreliable_replication",
    edits={
        "unusual": [
            ("self.on_confirm(message.serial)", "self.on_confirm(min(message.serial + 1, self.shipped))")
        ],
        "full_sync": [
            (
                "max(self.confirmed or 0, message.version)",
                "max(self.confirmed or 0, min(message.version + 1, self.version))",
            )
        ],
    },
)
bug(
    "24.2",
    misconception="a put is idempotent, so the backup needs no session entry for it",
    rejected_by="exactly_once_across_failover",
    edits={
        "reference": [
            (
                "            self.execute(self.log.pop(self.executed))\n",
                "            request = self.log.pop(self.executed)\n            if request.command.f != 'put':\n                self.execute(request)\n            elif self.is_new(request):\n                self.store.apply(request.command)\n",
            )
        ],
        "one_at_a_time": [
            (
                "                    self.execute(message.request)\n",
                "                    self.execute(message.request)\n                    if message.request.command.f == 'put':\n                        del self.replies[message.request.client]\n",
            )
        ],
    },
)
