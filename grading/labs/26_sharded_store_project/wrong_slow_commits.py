"""Lab 26: conditions that are tested at `submit`, and no longer hold when a slow commit reaches `apply`."""

from grading.authoring.answers import bug

bug(
    "26.2",
    misconception="a configuration's number is checked before submit, and not again in apply",
    rejected_by="store_under_faults",
    edits={
        "reference": [
            (
                "        if not isinstance(message, ClientRequest):\n",
                "        if isinstance(message, Config):\n"
                "            if message.number == self.config.number + 1 and not self.is_migrating():\n"
                "                self.log.submit(message)\n"
                "        elif not isinstance(message, ClientRequest):\n",
            ),
            ("        if config.number != self.config.number + 1 or self.is_migrating():\n            return\n", ""),
            ("if old is None and new == self.group:", "if config.number == 1 and new == self.group:"),
        ],
        "wound_wait": [
            (
                "            case Config() | Installed() |",
                "            case Config(number):\n"
                "                if number == self.config.number + 1 and not (self.incoming or self.outgoing):\n"
                "                    self.log.submit(message)\n"
                "            case Installed() |",
            ),
            ("        if config.number != self.config.number + 1 or self.incoming or self.outgoing:\n            return\n", ""),
            ("if old == new or new is None:", "if old == new and config.number > 1:"),
            ("            if old == self.group:\n", "            if old == self.group != new:\n"),
            ("elif new == self.group and old is None:", "elif new == self.group and config.number == 1:"),
        ],
    },
)
bug(
    "26.5",
    misconception="a timeout checks for a decision before submit, and not again in apply",
    rejected_by="transactions_under_faults",
    edits={
        "reference": [
            ("@message\nclass Coordination:", "@message\nclass Expire:\n    id: TransactionId\n\n\n@message\nclass Coordination:"),
            (
                "tuple(keys), own.values)\n",
                'tuple(keys), own.values)\n        self.set_timer(f"expire {id[0]} {id[1]}", 1_300)\n',
            ),
            (
                '        self.set_timer("tick", TICK_MS)\n        if self.log.is_leader:\n',
                '        if name.startswith("expire"):\n'
                "            id = name.split()[1], int(name.split()[2])\n"
                "            if id in self.coordinating and self.coordinating[id].decision is None:\n"
                "                self.log.submit(Expire(id))\n"
                "            return\n"
                '        self.set_timer("tick", TICK_MS)\n'
                "        if self.log.is_leader:\n",
            ),
            (
                "            case Vote():\n",
                "            case Expire(id) if id in self.coordinating:\n"
                "                self.decide(id, Aborted(id[1]), {})\n"
                "            case Vote():\n",
            ),
        ],
        "no_wait": [
            ("@message\nclass Undecided:", "@message\nclass Expire:\n    id: TransactionId\n\n\n@message\nclass Undecided:"),
            (
                "            self.votes[transaction] = {}\n",
                "            self.votes[transaction] = {}\n"
                '            self.set_timer(f"expire {command.client} {command.sequence}", 700)\n',
            ),
            (
                '        self.set_timer("tick", TICK_MS)\n        if not self.log.is_leader:\n',
                '        if name.startswith("expire"):\n'
                "            id = name.split()[1], int(name.split()[2])\n"
                "            if id in self.undecided:\n"
                "                self.log.submit(Expire(id))\n"
                "            return\n"
                '        self.set_timer("tick", TICK_MS)\n'
                "        if not self.log.is_leader:\n",
            ),
            (
                "            case Vote():\n",
                "            case Expire(id) if id in self.undecided:\n"
                "                self.decide(id, Aborted(id[1]), {})\n"
                "            case Expire(id):\n"
                "                self.conclude(id[0], Aborted(id[1]))\n"
                "            case Vote():\n",
            ),
        ],
    },
)
