"""Lab 24, milestone 4: bugs in fencing, and in rejoining."""

from grading.authoring.answers import bug

bug(
    "24.4",
    misconception="the primary answers reads on its own",
    rejected_by="no_split_brain",
    edits={
        "reference": [("if self.view.backup is None or not", 'if request.command.f == "get" or self.view.backup is None or not')],
        "one_at_a_time": [("            elif self.view.backup is None:\n", '            elif self.view.backup is None or request.command.f == "get":\n                self.executed -= 1\n')],
    },
)
bug(
    "24.4",
    misconception="a recent reply from the view service is a lease for reads",
    rejected_by="no_split_brain",
    edits={
        "reference": [
            ("            case ViewReply(view):\n", "            case ViewReply(view):\n                self.lease_ms = self.now_ms + 200\n"),
            ("if self.view.backup is None or not", 'if (request.command.f == "get" and self.now_ms < self.lease_ms) or self.view.backup is None or not'),
        ],
        "pipelined": [  # counted in ticks
            ("        self.acknowledged = 0\n", "        self.acknowledged = self.unanswered = 0\n"),
            ("            case ViewReply(view):\n", "            case ViewReply(view):\n                self.unanswered = 0\n"),
            ('        self.set_timer("ping", PING_MS)\n', '        self.set_timer("ping", PING_MS)\n        self.unanswered += 1\n'),
            ("        if self.view.backup is None:\n            self.send(", '        if self.view.backup is None or (request.command.f == "get" and self.unanswered < 3):\n            self.send('),
        ],
    },
)
bug(
    "24.4",
    misconception="a batch of reads needs no confirmation",
    rejected_by="no_split_brain",
    edits={
        "batched": [("            self.in_flight = Batch(", "            if not writes:\n                self.next_number, number = 1, self.next_number\n                self.finish_batch()\n                self.next_number = number\n                return\n            self.in_flight = Batch(")],
        "ticking": [("self._sender.add(changed, ((client, reply),))", "self._sender.add(changed, ((client, reply),)) if changed else self._sender.last")],
    },
)
bug(
    "24.4",
    misconception="a former backup still confirms its old primary's operations",
    rejected_by="no_split_brain",
    edits={
        "reference": [("            case Transfer() | Forward()", "            case Forward(view, index) if view < self.view.number and self.view.primary == self.me:\n                self.send(source, Ack(view, index))\n            case Transfer() | Forward()")],
        "batched": [("        if batch.view_number != self.view.number or", "        if batch.view_number < self.view.number:\n            self.send(source, Confirm(batch.view_number, batch.number))\n        if batch.view_number != self.view.number or")],
    },
)
bug(
    "24.4",
    misconception="the latest reply of the view service has the newest view",
    rejected_by="old_messages",
    edits={
        "reference": [("if view.number > self.view.number:", "if view.number != self.view.number:")],
        "ticking": [("view.number > self._view.number", "view.number != self._view.number")],
    },
)
bug(
    "24.4",
    misconception="an acknowledgement from an earlier view still counts",
    rejected_by="old_messages",
    edits={
        "reference": [("Transfer() | Forward() | Ack() if", "Transfer() | Forward() if"), ("            case Ack():\n", "            case Ack() if self.view.primary != self.me:\n                pass\n            case Ack():\n")],
        "batched": [("(view_number, number) == (self.view.number, self.next_number)", "number == self.next_number")],
    },
)
bug(
    "24.4",
    misconception="an operation from an earlier view is accepted if the sender is the primary",
    rejected_by="old_messages",
    edits={
        "pipelined": [("case Forward(view) if view == self.view.number and", "case Forward(view) if view <= self.view.number and source == self.view.primary.id and")],
        "batched": [("if batch.view_number != self.view.number or", "if batch.view_number > self.view.number or source != self.view.primary.id or"), ("Confirm(batch.view_number, batch.number)", "Confirm(self.view.number, batch.number)")],
    },
)
bug(
    "24.4",
    misconception="a state transfer from an earlier view is installed",
    rejected_by="old_messages",
    edits={
        "one_at_a_time": [("case _ if message.view != self.view.number:", "case _ if message.view > self.view.number or (message.view < self.view.number and not isinstance(message, State)):")],
        "pipelined": [("if view == self.view and view.backup == self.me:", "if view.backup == self.view.backup == self.me:")],
        "reference": [("if message.view != self.view.number:", "if message.view > self.view.number or (message.view < self.view.number and not isinstance(message, Transfer)):")],
        "batched": [("if transfer.view != self.view or self.view.backup", "if self.view.backup")],
        "ticking": [("Role.BACKUP and message.view == self._view.number", "Role.BACKUP and (message.view == self._view.number or message.position == 1)")],
        "full_sync": [("if message.view == self.view and", "if (message.view == self.view or message.is_whole) and")],
        "unusual": [("if message.view == self.view and", "if (message.view == self.view or message.is_complete) and")],
    },
)
bug(
    "24.4",
    misconception="a server that has had the state once needs no other transfer",
    rejected_by="rejoining",
    edits={
        "reference": [("            self.store.restore(transfer.data)\n", "            if not self.store.data:\n                self.store.restore(transfer.data)\n")],
        "one_at_a_time": [("self.synchronized = view.backup is None\n", "self.synchronized = view.backup is None or (view.backup == self.me and bool(self.replies))\n")],
        "pipelined": [("            self.store.restore(transfer.data)\n", "            if not self.store.data:\n                self.store.restore(transfer.data)\n")],
        "batched": [("            self.store.restore(transfer.store)\n", "            if not self.store.data:\n                self.store.restore(transfer.store)\n")],
        "ticking": [("        if record.position == 1:\n", "        if record.position == 1 and self._sessions:\n            return\n        if record.position == 1:\n")],
        "full_sync": [("        if update.is_whole:\n", "        if update.is_whole and self.store.data and self.installed_view != update.view.number:\n            self.installed_view, self.version = update.view.number, update.version\n            return\n        if update.is_whole:\n")],
        "unusual": [("        self.received = update.serial\n", "        is_first, self.received = not self.received, update.serial\n        if is_first and self.store.data:\n            return\n")],
    },
)
bug(
    "24.4",
    misconception="a rejoining server merges the state transfer into its old state",
    rejected_by="rejoining",
    edits={
        "ticking": [("            self._store.restore(())\n", "")],
        "batched": [("self.sessions = dict(transfer.sessions)", "self.sessions = dict(transfer.sessions) | self.sessions")],
    },
)
bug(
    "24.4",
    misconception="a former primary keeps its unconfirmed operations",
    rejected_by="rejoining",
    edits={
        "reference": [("self.view, self.executed, self.log = view, 0, {}", "self.view, self.executed, self.log = view, 0, {} if view.primary == self.me else self.log")],
        "pipelined": [("        self.view = view\n", "        kept = [] if self.view.primary == view.primary else self.log\n        self.view = view\n"), ("= NO_STATE, [], {}", "= NO_STATE, kept if view.primary == self.me else self.log, {}")],
    },
)
bug(
    "24.4",
    misconception="a view with the same servers as the last one seen changes nothing",
    rejected_by="rejoining",
    edits={
        "reference": [("        self.view, self.executed, self.log = view, 0, {}\n", "        if (view.primary, view.backup) == (self.view.primary, self.view.backup):\n            self.view, self.synced_view = view, view.number\n            return\n        self.view, self.executed, self.log = view, 0, {}\n")],
        "one_at_a_time": [("        self.view = view\n", "        if (view.primary, view.backup) == (self.view.primary, self.view.backup):\n            self.view = view\n            return\n        self.view = view\n")],
        "pipelined": [("        self.view = view\n", "        if (view.primary, view.backup) == (self.view.primary, self.view.backup):\n            self.view, self.acknowledged = view, view.number\n            return\n        self.view = view\n")],
        "batched": [("        self.view = view\n", "        if (view.primary, view.backup) == (self.view.primary, self.view.backup):\n            self.view, self.acknowledged = view, view.number\n            return\n        self.view = view\n")],
        "ticking": [("        self._view = view\n", "        if (view.primary, view.backup) == (self._view.primary, self._view.backup):\n            self._view, self._sender.view = view, view.number\n            return\n        self._view = view\n")],
        "unusual": [("        self.in_sync = view.backup is None\n", "        if (view.primary, view.backup) == (self.view.primary, self.view.backup):\n            self.view = view\n            return\n        self.in_sync = view.backup is None\n")],
    },
)
bug(
    "24.4",
    misconception="a read may share a confirmation that was requested before it arrived",
    rejected_by="no_split_brain",
    edits={
        "batched": [("            self.queue[request.client] = request\n", '            if request.command.f == "get" and self.batch:\n                self.batch += (request,)\n                return\n            self.queue[request.client] = request\n')],
        "ticking": [("self._sender.add(changed, ((client, reply),))", "self._sender.add(changed, ((client, reply),)) if changed or not self._sender.pending else self._sender.last")],
    },
)
bug(
    "24.4",
    misconception="a server that knows no view yet confirms any operation",
    rejected_by="no_split_brain",
    edits={
        "reference": [("            case Transfer() | Forward()", "            case Forward(view, index) if self.view.number == 0:\n                self.send(source, Ack(view, index))\n            case Transfer() | Forward()")],
        "one_at_a_time": [("            case _ if message.view !=", "            case Forward(view, number) if self.view.number == 0:\n                self.send(source, Ack(view, number))\n            case _ if message.view !=")],
    },
)
bug(
    "24.4",
    misconception="a rejoining server keeps its own state if that seems to be as recent",
    rejected_by="rejoining",
    edits={
        "full_sync": [("if self.installed_view == update.view.number and update.version", "if self.installed_view and update.version")],
        "batched": [("        if self.next_number == 0:\n            self.store.restore(transfer.store)\n", "        if self.next_number == 0:\n            if len(transfer.store) > len(self.store.data):\n                self.store.restore(transfer.store)\n")],
        "reference": [("            self.store.restore(transfer.data)\n", "            if len(transfer.data) > len(self.store.data):\n                self.store.restore(transfer.data)\n")],
        "one_at_a_time": [("                self.store.restore(message.data)\n", "                if len(message.data) > len(self.store.data):\n                    self.store.restore(message.data)\n")],
        "pipelined": [("            self.store.restore(transfer.data)\n", "            if len(transfer.data) > len(self.store.data):\n                self.store.restore(transfer.data)\n")],
        "unusual": [("        if update.is_complete:\n", "        if update.is_complete and len(update.data) < len(self.store.data):\n            return\n        if update.is_complete:\n")],
    },
)
bug(
    "24.4",
    misconception="a former primary's timer still sends its queued requests",
    rejected_by="rejoining",
    edits={
        "batched": [('        else:\n            self.queue = {}\n', '')],
        "one_at_a_time": [('self.in_flight, self.queue = None, {}', 'self.in_flight, self.queue = None if view.backup != self.me else self.in_flight, {}'), ('case Forward() if self.view.backup == self.me and self.synchronized:', 'case Forward() if self.view.backup == self.me:')],
    },
)
bug(
    "24.4",
    misconception="a backup keeps the operations that it had buffered in an earlier view",
    rejected_by="rejoining",
    edits={
        "pipelined": [("self.applied, self.log, self.buffer = NO_STATE, [], {}", "self.applied, self.log = NO_STATE, []")],
        "reference": [("self.view, self.executed, self.log = view, 0, {}", "self.view, self.executed, self.log = view, 0, self.log if view.backup == self.view.backup == self.me else {}")],
        "ticking": [("        self._sender, self._receiver = Sender(view.number), Receiver()\n", "        self._sender, self._receiver.position = Sender(view.number), 0\n")],
    },
)
bug(
    "24.4",
    misconception="acknowledgements that arrived out of order in an earlier view still count",
    rejected_by="rejoining",
    edits={  # both designs are changed to acknowledge each operation separately
        "reference": [
            ("        self.executed = 0  #", "        self.confirmed: set[int] = set()\n        self.executed = 0  #"),
            ("        while self.executed < ack.index and self.log:\n            self.executed += 1\n", "        if ack.index > self.executed:\n            self.confirmed.add(ack.index)\n        while self.executed + 1 in self.confirmed and self.log:\n            self.executed += 1\n            self.confirmed.remove(self.executed)\n"),
            ("        if forward.index > self.executed:\n", "        if forward.index <= self.executed:\n            self.send(source, Ack(self.view.number, forward.index))\n        else:\n"),
            ("            self.execute(self.log.pop(self.executed))\n        self.send(source, Ack(self.view.number, self.executed))", "            self.execute(self.log.pop(self.executed))\n            self.send(source, Ack(self.view.number, self.executed))"),
        ],
        "ticking": [
            ("        self._ticks = 0\n", "        self._ticks = 0\n        self._confirmed: set[int] = set()\n"),
            ("                self.send(source, Ack(message.view, self._receiver.position))\n", "                    self.send(source, Ack(message.view, record.position))\n"),
            ("                for record in self._receiver", "                if message.position <= self._receiver.position:\n                    self.send(source, Ack(message.view, message.position))\n                for record in self._receiver"),
            ("                self._sender.acknowledge(message.position)\n", "                if message.position > self._sender.acknowledged:\n                    self._confirmed.add(message.position)\n                while (position := self._sender.acknowledged + 1) in self._confirmed and self._sender.pending:\n                    self._confirmed.remove(position)\n                    self._sender.acknowledge(position)\n"),
        ],
    },
)
bug(
    "24.4",
    misconception="a view is acknowledged at once if its backup was the previous primary",
    rejected_by="rejoining",
    edits={
        "pipelined": [("        self.view = view\n", "        if view.backup == self.view.primary:\n            self.acknowledged = view.number\n        self.view = view\n")],
        "batched": [("        self.view = view\n", "        if view.backup == self.view.primary:\n            self.acknowledged = view.number\n        self.view = view\n")],
        "reference": [("        self.view, self.executed, self.log = view, 0, {}\n", "        if view.backup == self.view.primary:\n            self.send(VIEW_SERVICE, Ping(self.me.incarnation, view.number))\n        self.view, self.executed, self.log = view, 0, {}\n")],
    },
)
bug(
    "24.4",
    misconception="a confirmation from the view just before this one still counts",
    rejected_by="old_messages",
    edits={
        "unusual": [("message.view_number == self.view.number", "message.view_number >= self.view.number - 1")],
        "pipelined": [("case Ack(view, number) if view == self.view.number and", "case Ack(view, number) if view >= self.view.number - 1 and number <= max(self.applied, 0) + len(self.log) and")],
    },
)
bug(
    "24.4",
    misconception="a state transfer from the view just before this one is installed",
    rejected_by="old_messages",
    edits={
        "reference": [("if message.view != self.view.number:", "if not 0 <= self.view.number - message.view <= isinstance(message, Transfer):")],
        "one_at_a_time": [("if message.view != self.view.number:", "if not 0 <= self.view.number - message.view <= isinstance(message, State):")],
        "pipelined": [("if view == self.view and view.backup == self.me:", "if view.number >= self.view.number - 1 and self.view.backup == self.me:")],
        "batched": [("if transfer.view != self.view or", "if transfer.view.number < self.view.number - 1 or")],
        "ticking": [("Role.BACKUP and message.view == self._view.number", "Role.BACKUP and 0 <= self._view.number - message.view <= (message.position == 1)")],
        "full_sync": [("if message.view == self.view and", "if self.view.number - message.view.number <= message.is_whole and")],
        "unusual": [("if message.view == self.view and", "if self.view.number - message.view.number <= message.is_complete and")],
    },
)
bug(
    "24.4",
    misconception="a rejoining server keeps the keys that the state transfer lacks",
    rejected_by="rejoining",
    edits={
        "reference": [("self.store.restore(transfer.data)", "self.store.data.update(transfer.data)")],
        "one_at_a_time": [("self.store.restore(message.data)", "self.store.data.update(message.data)")],
        "pipelined": [("self.store.restore(transfer.data)", "self.store.data.update(transfer.data)")],
        "batched": [("self.store.restore(transfer.store)", "self.store.data.update(transfer.store)")],
        "full_sync": [("self.store, self.sessions = KeyValueStore(), {}", "self.sessions = {}")],
        "unusual": [("            self.store.data.clear()\n", "")],
    },
)
bug(
    "24.4",
    misconception="a rejoining server keeps the sessions that the state transfer lacks",
    rejected_by="rejoining",
    edits={
        "reference": [("self.sessions = dict(", "self.sessions |= dict(")],
        "one_at_a_time": [("self.replies = dict(", "self.replies |= dict(")],
        "pipelined": [("self.sessions = {client:", "self.sessions |= {client:")],
        "batched": [("self.sessions = dict(", "self.sessions |= dict(")],
        "ticking": [("            self._sessions.clear()\n", "")],
        "full_sync": [("self.store, self.sessions = KeyValueStore(), {}", "self.store = KeyValueStore()")],
        "unusual": [("            self.sessions.clear()\n", "")],
    },
)
bug(
    "24.4",
    misconception="a rejoining server keeps both the keys and the sessions that the state transfer lacks",
    rejected_by="rejoining",
    edits={
        "reference": [("self.store.restore(transfer.data)", "self.store.data.update(transfer.data)"), ("self.sessions = dict(", "self.sessions |= dict(")],
        "one_at_a_time": [("self.store.restore(message.data)", "self.store.data.update(message.data)"), ("self.replies = dict(", "self.replies |= dict(")],
        "pipelined": [("self.store.restore(transfer.data)", "self.store.data.update(transfer.data)"), ("self.sessions = {client:", "self.sessions |= {client:")],
        "batched": [("self.store.restore(transfer.store)", "self.store.data.update(transfer.store)"), ("self.sessions = dict(", "self.sessions |= dict(")],
        "ticking": [("if record.position == 1:", "if False:")],
        "full_sync": [("if update.is_whole:", "if False:")],
        "unusual": [("if update.is_complete:", "if False:")],
    },
)
bug(
    "24.4",
    misconception="a message from an earlier view shows which acknowledgements the primary has received",
    rejected_by="old_messages",
    edits={
        "reference": [
            (
                "        self.view = INITIAL_VIEW\n",
                "        self.view = INITIAL_VIEW\n        self.owes_ack = False\n",
            ),
            ("    request: Request\n\n", "    request: Request\n    confirmed: int\n\n"),
            (
                "    def on_message(self, source: NodeId, message: Any) -> None:\n",
                "    def on_message(self, source: NodeId, message: Any) -> None:\n        if isinstance(message, Forward) and message.confirmed >= self.executed:\n            self.owes_ack = False\n",
            ),
            (
                "index, request))\n\n    def retransmit",
                "index, request, self.executed))\n\n    def retransmit",
            ),
            ("index, request))\n\n    def on_ack", "index, request, self.executed))\n\n    def on_ack"),
            (
                "            self.execute(self.log.pop(self.executed))\n",
                "            self.execute(self.log.pop(self.executed))\n            self.owes_ack = True\n        if not self.owes_ack:\n            return\n",
            ),
        ],
        "pipelined": [
            (
                "        self.view = INITIAL_VIEW\n",
                "        self.view = INITIAL_VIEW\n        self.owes_ack = False\n",
            ),
            (
                "    requests: tuple[Request, ...]\n",
                "    requests: tuple[Request, ...]\n    confirmed: int\n",
            ),
            (
                "    def on_message(self, source: NodeId, message: Any) -> None:\n",
                "    def on_message(self, source: NodeId, message: Any) -> None:\n        if isinstance(message, Forward) and message.confirmed >= self.applied:\n            self.owes_ack = False\n",
            ),
            ("number, (request,))", "number, (request,), self.applied)"),
            ("first, tuple(self.log))", "first, tuple(self.log), self.applied)"),
            (
                "            self.applied = 0\n",
                "            self.applied = 0\n        self.owes_ack = True\n",
            ),
            (
                "            self.execute(self.buffer.pop(self.applied))\n",
                "            self.execute(self.buffer.pop(self.applied))\n            self.owes_ack = True\n        if not self.owes_ack:\n            return\n",
            ),
        ],
    },
)
bug(
    "24.4",
    misconception="a restarted backup acknowledges operations for its earlier incarnation",
    rejected_by="old_messages",
    edits={
        "reference": [
            (
                "        if self.view.backup != self.me:\n            return\n",
                "        if self.view.backup.id != self.id:\n            return\n",
            )
        ],
        "full_sync": [("self.view.backup == self.me:", "self.view.backup.id == self.id:")],
        "one_at_a_time": [
            ("State() if self.view.backup == self.me", "State() if self.view.backup.id == self.id"),
            ("Forward() if self.view.backup == self.me", "Forward() if self.view.backup.id == self.id"),
            (
                "        if self.view.backup == self.me and self.view.primary is not None:",
                "        if self.view.backup is not None and self.view.backup.id == self.id:",
            ),
        ],
    },
)
