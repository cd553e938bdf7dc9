"""Lab 26, milestone 1: wrong answers, as edits of the right ones."""

from grading.authoring.answers import bug

bug(
    "26.1",
    misconception="the larger quotas go to the first groups by name, so too many shards move",
    rejected_by="configurations",
    edits={
        "reference": [("key=lambda group: (-shards.count(group), group))", "key=lambda group: group)")],
        "no_wait": [("key=lambda group: (-owners.count(group), group))", "key=lambda group: group)")],
    },
)
bug(
    "26.1",
    misconception="every group may keep the larger quota, so a new group gets too few shards",
    rejected_by="configurations",
    edits={
        "reference": [("share + (rank < extra)", "share + (extra > 0)")],
        "no_wait": [("base + (rank < extra)", "base + (extra > 0)")],
    },
)
bug(
    "26.1",
    misconception="rebalancing assigns all shards again",
    rejected_by="configurations",
    edits={
        "reference": [("if owner is not None and room.get(owner, 0) > 0:", "if False:")],
        "pull": [("if owner is not None and room.get(owner, 0) > 0:", "if False:")],
    },
)
bug(
    "26.1",
    misconception="a group without shards is dropped from the members",
    rejected_by="configurations",
    edits={
        "pull": [("shards, tuple(sorted(groups)))", "shards, tuple(sorted(set(map(str, shards)))))")],
        "outbox": [
            ("tuple(owners), tuple(sorted(members)))", "tuple(owners), tuple(sorted(set(map(str, owners)))))")
        ],
    },
)
bug(
    "26.1",
    misconception="a Move accepts a group that is not a member",
    rejected_by="configurations",
    edits={
        "reference": [("command.group not in members or not 0", "not 0")],
        "outbox": [(" or command.group not in members:", ":")],
    },
)
bug(
    "26.1",
    misconception="a negative number in a Query indexes the list of configurations",
    rejected_by="configurations",
    edits={
        "reference": [
            ("0 <= number < len(self.configs)", "-len(self.configs) <= number < len(self.configs)")
        ],
        "no_wait": [
            (
                "0 <= command.number < len(self.configs)",
                "-len(self.configs) <= command.number < len(self.configs)",
            )
        ],
    },
)
bug(
    "26.1",
    misconception="a Query for configuration 0 is taken for a Query without a number",
    rejected_by="configurations",
    edits={
        "reference": [("number is not None and 0 <=", "number and 0 <=")],
        "outbox": [("number is not None and 0 <=", "number and 0 <=")],
    },
)
bug(
    "26.1",
    misconception="ties are broken at random",
    rejected_by="deterministic_controller",
    edits={
        "reference": [
            (
                "key=lambda group: (-shards.count(group), group))",
                "key=lambda group: (-shards.count(group), random.random()))",
            ),
            ("groups: list[GroupId]) ->", "groups: list[GroupId], random: Any) ->"),
            ("rebalance(config.shards, groups)", "rebalance(config.shards, groups, random)"),
            (
                'command: Join | Leave | Move) -> Config | None:\n    """Return',
                'command: Any, random: Any) -> Config | None:\n    """Return',
            ),
            ("next_config(self.configs[-1], command)", "next_config(self.configs[-1], command, self.random)"),
        ],
        "no_wait": [
            (
                "key=lambda group: (-owners.count(group), group))",
                "key=lambda group: (-owners.count(group), random.random()))",
            ),
            ("groups: tuple[str, ...]) ->", "groups: tuple[str, ...], random: Any) ->"),
            ("rebalance(config.shards, groups)", "rebalance(config.shards, groups, random)"),
            (
                "command: Join | Leave | Move) -> Config | None:",
                "command: Any, random: Any) -> Config | None:",
            ),
            ("next_config(self.configs[-1], command)", "next_config(self.configs[-1], command, self.random)"),
        ],
    },
)
bug(
    "26.1",
    misconception="the controller's snapshot omits the sessions",
    rejected_by="controller_exactly_once",
    edits={
        "reference": [("return freeze((self.configs, self.sessions))", "return freeze((self.configs, {}))")],
        "no_wait": [("freeze((self.configs, self.replies))", "freeze((self.configs, {}))")],
    },
)
bug(
    "26.1",
    misconception="the controller has no sessions",
    rejected_by="controller_under_faults",
    edits={
        "reference": [("if command.sequence > reply.sequence:", "if True:")],
        "no_wait": [("if reply is None or reply.sequence < entry.sequence:", "if True:")],
    },
)
bug(
    "26.1",
    misconception="the controller recognizes only a client's latest command as a duplicate",
    rejected_by="controller_exactly_once",
    edits={
        "reference": [("if command.sequence > reply.sequence:", "if command.sequence != reply.sequence:")],
        "outbox": [
            (
                "item.sequence > self.sessions[item.client].sequence",
                "item.sequence != self.sessions[item.client].sequence",
            )
        ],
    },
)
bug(
    "26.1",
    misconception="an invalid command is evaluated again when it is retried",
    rejected_by="controller_exactly_once",
    edits={
        "reference": [
            (
                "if command.sequence > reply.sequence:",
                "if command.sequence > reply.sequence or (command.sequence == reply.sequence and "
                "not reply.result):",
            )
        ],
        "pull": [("if entry.sequence > last:", "if entry.sequence > last or result is None:")],
    },
)
bug(
    "26.1",
    misconception="a late Query overwrites a client's session",
    rejected_by="controller_exactly_once",
    edits={
        "reference": [
            (
                "reply = ClientReply(command.sequence, config)",
                "reply = self.sessions[command.client] = ClientReply(command.sequence, config)",
            )
        ],
        "no_wait": [
            (
                "if reply is None or reply.sequence < entry.sequence:",
                "if reply is None or reply.sequence < entry.sequence or isinstance(entry, Query):",
            )
        ],
    },
)
bug(
    "26.1",
    misconception="the leader answers a Query for the latest configuration from its own state",
    rejected_by="stale_controller",
    edits={
        "reference": [
            (
                "            case ClientRequest(command):\n",
                "            case ClientRequest(command) if self.log.is_leader and "
                "isinstance(command, Query) and command.number is None:\n"
                "                self.send(source, ClientReply(command.sequence, self.configs[-1]))\n"
                "            case ClientRequest(command):\n",
            )
        ],
        "pull": [
            (
                "        elif isinstance(message, ClientRequest) and not self.log.submit(message.command):\n",
                "        elif self.log.is_leader and isinstance(message.command, Query) and "
                "message.command.number is None:\n"
                "            self.send(source, ClientReply(message.command.sequence, "
                "self.configs[-1]))\n"
                "        elif isinstance(message, ClientRequest) and not "
                "self.log.submit(message.command):\n",
            )
        ],
    },
)
bug(
    "26.1",
    misconception="the leader rejects an invalid command without using the log",
    rejected_by="stale_controller",
    edits={
        "reference": [
            (
                "            case ClientRequest(command):\n",
                "            case ClientRequest(command) if self.log.is_leader and not "
                "isinstance(command, Query) and next_config(self.configs[-1], command) is None:\n"
                "                self.send(source, ClientReply(command.sequence, None))\n"
                "            case ClientRequest(command):\n",
            )
        ],
        "pull": [
            (
                "        elif isinstance(message, ClientRequest) and not self.log.submit(message.command):\n",
                "        elif self.log.is_leader and not isinstance(message.command, Query) and "
                "successor(self.configs[-1], message.command) is None:\n"
                "            self.send(source, ClientReply(message.command.sequence, None))\n"
                "        elif isinstance(message, ClientRequest) and not "
                "self.log.submit(message.command):\n",
            )
        ],
    },
)
bug(
    "26.1",
    misconception="the controller's leader ignores a retry of a command that it has submitted",
    rejected_by="controller_exactly_once",
    edits={
        "reference": [
            (
                "                if not self.log.submit(command):\n",
                "                if self.log.is_leader and command in "
                'vars(self).setdefault("submitted", []):\n'
                "                    return\n"
                "                if self.log.submit(command):\n"
                "                    self.submitted.append(command)\n"
                "                else:\n",
            )
        ],
        "outbox": [
            (
                "        if isinstance(command, Join | Leave | Move | Query):\n",
                '        if command not in vars(self).setdefault("submitted", []):\n'
                "            self.submitted.append(command)\n",
            )
        ],
    },
)
