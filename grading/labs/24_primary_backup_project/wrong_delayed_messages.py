"""Lab 24: bugs that need one message to be delayed until a later view of the same two servers."""

from grading.authoring.answers import bug

bug(
    "24.4",
    misconception="operations are numbered across views, so the backup checks only their sender",
    rejected_by="old_messages",
    edits={
        "reference": [
            (
                "self.view, self.executed, self.log = view, 0, {}",
                "self.executed += len(self.log)\n        self.view, self.log = view, {}",
            ),
            (
                "    sessions: tuple[tuple[str, Reply], ...]\n",
                "    sessions: tuple[tuple[str, Reply], ...]\n    executed: int\n",
            ),
            ("self.store.snapshot(), sessions)", "self.store.snapshot(), sessions, self.executed)"),
            (
                "self.synced_view = transfer.view",
                "self.synced_view, self.executed = transfer.view, transfer.executed",
            ),
            ("Transfer() | Forward() | Ack() if", "Transfer() | Ack() if"),
            (
                "        if forward.index > self.executed:",
                "        if source != self.view.primary.id or self.synced_view < self.view.number:\n"
                "            return\n"
                "        if forward.index > self.executed:",
            ),
        ],
        "one_at_a_time": [
            (
                "        self.executed = 0\n        self.in_flight, self.queue",
                "        self.executed += self.in_flight is not None\n        self.in_flight, self.queue",
            ),
            (
                "    replies: tuple[tuple[str, Reply], ...]\n",
                "    replies: tuple[tuple[str, Reply], ...]\n    executed: int\n",
            ),
            ("tuple(self.replies.items())))", "tuple(self.replies.items()), self.executed))"),
            (
                "self.replies = dict(message.replies)",
                "self.replies, self.executed = dict(message.replies), message.executed",
            ),
            (
                "case _ if message.view != self.view.number:",
                "case _ if message.view != self.view.number and not (\n"
                "                isinstance(message, Forward) and self.view.primary and source == "
                "self.view.primary.id\n"
                "            ):",
            ),
        ],
        "full_sync": [
            (
                "if message.view == self.view and self.view.backup == self.me:",
                "if message.view.primary == self.view.primary and message.view.backup == self.view.backup"
                " == self.me:\n"
                "                    if message.view != self.view and self.installed_view != "
                "self.view.number:\n"
                "                        return",
            ),
            (
                "if self.installed_view == update.view.number and",
                "if self.installed_view == self.view.number and",
            ),
            ("= update.view.number, update.version", "= self.view.number, update.version"),
        ],
    },
)
bug(
    "24.4",
    misconception="an acknowledgement with the expected number counts, whichever view it is from",
    rejected_by="old_messages",
    edits={
        "reference": [
            ("self.view, self.executed, self.log = view, 0, {}", "self.view, self.log = view, {}"),
            (
                "    sessions: tuple[tuple[str, Reply], ...]\n",
                "    sessions: tuple[tuple[str, Reply], ...]\n    executed: int\n",
            ),
            ("self.store.snapshot(), sessions)", "self.store.snapshot(), sessions, self.executed)"),
            (
                "self.synced_view = transfer.view",
                "self.synced_view, self.executed = transfer.view, transfer.executed",
            ),
            (
                "            self.send(request.client, self.execute(request))\n        elif",
                "            self.executed += self.is_new(request)\n"
                "            self.send(request.client, self.execute(request))\n"
                "        elif",
            ),
            ("Transfer() | Forward() | Ack() if", "Transfer() | Forward() if"),
            (
                "            case Ack():\n                self.on_ack(message)",
                "            case Ack():\n"
                "                is_from_backup = self.view.backup and source == self.view.backup.id\n"
                "                if is_from_backup and self.view.number in (message.view, "
                "self.synced_view):\n"
                "                    self.on_ack(message)",
            ),
        ],
        "one_at_a_time": [
            (
                "        self.executed = 0\n        self.in_flight, self.queue",
                "        self.in_flight, self.queue",
            ),
            (
                "    replies: tuple[tuple[str, Reply], ...]\n",
                "    replies: tuple[tuple[str, Reply], ...]\n    executed: int\n",
            ),
            ("tuple(self.replies.items())))", "tuple(self.replies.items()), self.executed))"),
            (
                "self.replies = dict(message.replies)",
                "self.replies, self.executed = dict(message.replies), message.executed",
            ),
            (
                "case _ if message.view != self.view.number:",
                "case _ if message.view != self.view.number and not (\n"
                "                isinstance(message, Ack) and self.synchronized and self.view.backup and "
                "source == self.view.backup.id\n"
                "            ):",
            ),
        ],
        "full_sync": [
            (
                "if message.view_number == self.view.number:",
                "if message.view_number == self.view.number or (\n"
                "                self.view.backup and source == self.view.backup.id and message.version "
                "== self.version\n"
                "            ):",
            )
        ],
        "unusual": [
            (
                "and message.view_number == self.view.number:",
                "and (message.view_number == self.view.number or (self.in_sync and message.serial == "
                "self.shipped)):",
            )
        ],
    },
)
bug(
    "24.4",
    misconception="a state transfer from the primary is current if it is newer than the backup's state",
    rejected_by="old_messages",
    edits={
        "one_at_a_time": [
            (
                "        self.executed = 0\n        self.in_flight, self.queue",
                "        self.in_flight, self.queue",
            ),
            (
                "    replies: tuple[tuple[str, Reply], ...]\n",
                "    replies: tuple[tuple[str, Reply], ...]\n    executed: int\n",
            ),
            ("tuple(self.replies.items())))", "tuple(self.replies.items()), self.executed))"),
            (
                "self.replies = dict(message.replies)",
                "self.replies, self.executed = dict(message.replies), message.executed",
            ),
            (
                "case _ if message.view != self.view.number:",
                "case _ if message.view != self.view.number and not (\n"
                "                isinstance(message, State) and message.executed > self.executed > 0 and "
                "source == self.view.primary.id\n"
                "            ):",
            ),
        ],
        "pipelined": [
            ("        self.acknowledged = 0\n", "        self.acknowledged = self.installed = 0\n"),
            (
                "if view == self.view and view.backup == self.me:\n",
                "is_same_pair = view.primary == self.view.primary and view.backup == self.view.backup == "
                "self.me\n"
                "                if is_same_pair and (view == self.view or view.number > self.installed):"
                "\n"
                "                    self.installed = view.number\n",
            ),
        ],
    },
)
bug(
    "24.4",
    misconception="a forwarded get changes nothing, so the backup need not check its view",
    rejected_by="old_messages",
    edits={
        "reference": [
            (
                "self.view, self.executed, self.log = view, 0, {}",
                "self.executed += len(self.log)\n        self.view, self.log = view, {}",
            ),
            (
                "    sessions: tuple[tuple[str, Reply], ...]\n",
                "    sessions: tuple[tuple[str, Reply], ...]\n    executed: int\n",
            ),
            ("self.store.snapshot(), sessions)", "self.store.snapshot(), sessions, self.executed)"),
            (
                "self.synced_view = transfer.view",
                "self.synced_view, self.executed = transfer.view, transfer.executed",
            ),
            ("Transfer() | Forward() | Ack() if", "Transfer() | Ack() if"),
            (
                "        if forward.index > self.executed:",
                "        if source != self.view.primary.id or self.synced_view < self.view.number:\n"
                "            return\n"
                "        if forward.index > self.executed:",
            ),
            (
                "case Forward():\n",
                'case Forward(view, _, request) if view != self.view.number and request.command.f != "get":\n'
                "                pass\n            case Forward():\n",
            ),
        ],
        "one_at_a_time": [
            (
                "        self.executed = 0\n        self.in_flight, self.queue",
                "        self.executed += self.in_flight is not None\n        self.in_flight, self.queue",
            ),
            (
                "    replies: tuple[tuple[str, Reply], ...]\n",
                "    replies: tuple[tuple[str, Reply], ...]\n    executed: int\n",
            ),
            ("tuple(self.replies.items())))", "tuple(self.replies.items()), self.executed))"),
            (
                "self.replies = dict(message.replies)",
                "self.replies, self.executed = dict(message.replies), message.executed",
            ),
            (
                "case _ if message.view != self.view.number:",
                "case _ if message.view != self.view.number and not (\n"
                "                isinstance(message, Forward) and self.view.primary and source == "
                "self.view.primary.id\n"
                "            ):",
            ),
            (
                "isinstance(message, Forward) and",
                'isinstance(message, Forward) and message.request.command.f == "get" and',
            ),
        ],
    },
)
