"""Lab 26, milestone 3: wrong answers about failover, as edits of the right ones."""

from grading.authoring.answers import bug

bug(
    "26.3",
    misconception="a shard is acknowledged when it is submitted, before it is committed",
    rejected_by="failover_during_migration",
    edits={
        "reference": [
            (
                "        if not isinstance(message, ClientRequest):\n",
                "        if isinstance(message, InstallShard) and message.number == self.config.number:\n"
                "            self.send_to_group(message.sender, ShardInstalled(message.number,"
                " message.data.shard))\n"
                "        if not isinstance(message, ClientRequest):\n",
            )
        ],
        "pull": [
            (
                "        else:\n            self.propose(message)\n",
                "        elif self.propose(message) and isinstance(message, Handoff):\n"
                "            self.send_group(group_of(source), Installed(message.shard, message.number))\n",
            )
        ],
    },
)
bug(
    "26.3",
    misconception="a shard is sent only to the first replica of its new owner",
    rejected_by="failover_during_migration",
    edits={
        "reference": [
            (
                "self.send_to_group(self.config.shards[shard], install)",
                'self.log.is_leader and self.send(f"{self.config.shards[shard]}a", install)',
            )
        ],
        "no_wait": [("self.tell(group, Handoff(", 'self.log.is_leader and self.send(f"{group}a", Handoff(')],
    },
)
bug(
    "26.3",
    misconception="only the leader that applied a configuration sends its shards",
    rejected_by="failover_during_migration",
    edits={
        "reference": [
            (
                "        self.group = group_of(self.id)\n",
                "        self.group = group_of(self.id)\n        self.is_sender = True\n",
            ),
            ("if shard not in locked:", "if shard not in locked and self.is_sender:"),
            (
                "        self.config = config\n",
                "        self.config = config\n"
                "        self.is_sender = self.log.leader_id in (None, self.id)\n",
            ),
        ],
        "no_wait": [
            (
                "        self.group = group_of(self.id)\n",
                "        self.group = group_of(self.id)\n        self.is_sender = True\n",
            ),
            ("if locked.isdisjoint(shards):", "if locked.isdisjoint(shards) and self.is_sender:"),
            (
                "        self.config = config\n",
                "        self.config = config\n"
                "        self.is_sender = self.log.leader_id in (None, self.id)\n",
            ),
        ],
    },
)
bug(
    "26.3",
    misconception="the old owner deletes a shard as soon as it has sent it",
    rejected_by="migration_under_faults",
    edits={
        "reference": [
            (
                "                self.send_to_group(self.config.shards[shard], install)\n",
                "                self.send_to_group(self.config.shards[shard], install)\n"
                "                self.log.submit(ShardInstalled(self.config.number, shard))\n",
            )
        ],
        "no_wait": [
            (
                "                data = tuple(self.store.export(shard) for shard in shards)\n",
                "                data = tuple(self.store.export(shard) for shard in shards)\n"
                "                self.log.submit(HandoffAck(self.config.number, group))\n",
            )
        ],
    },
)
