"""Lab 26: wrong answers in a mechanism that only some of the right programs have.

tests/labs/test_lab26_design_bugs.py runs them.
"""

from grading.authoring.answers import bug

bug(
    "26.3",
    misconception="a shard that arrives late takes the newest of its queued moves, and the others remain",
    rejected_by="missed_configurations",
    edits={"outbox": [("state.departures.pop(0)", "state.departures.pop()")]},
)
bug(
    "26.5",
    misconception="the old owner commits to its frozen copy of a shard that has moved with its locks",
    rejected_by="transactions_across_moves",
    edits={
        "pull": [
            (
                "            return self.serves(entry.shard)\n",
                "            is_stored = entry.shard in self.store.shards\n"
                "            return self.serves(entry.shard) or (isinstance(entry, Commit) and is_stored)\n",
            )
        ]
    },
)
bug(
    "26.5",
    misconception="a group that rejoins keeps preparing a transaction at a former owner that was shut down",
    rejected_by="migration_under_transactions",
    edits={
        "outbox": [
            ("        self.adopt(handover.config)\n", ""),
            (
                "if any(config.shards[shard] != owner for shard, owner in attempt.route):",
                "if not attempt.votes and any(config.shards[s] != owner for s, owner in attempt.route):",
            ),
        ]
    },
)
bug(
    "26.5",
    misconception="the controller announces a configuration only once, and groups never ask for it",
    rejected_by="transactions_across_moves",
    edits={
        "orchestrated": [
            (
                "                self.post_group(group, Announce(self.id, latest))\n",
                "                self.post_group(group, Announce(self.id, latest))\n"
                "                if self.log.is_leader:\n"
                "                    self.informed[group] = latest.number\n",
            )
        ]
    },
)
bug(
    "26.5",
    misconception="only locks hold up a move, and not a transaction that the group has begun to coordinate",
    rejected_by="transactions_across_moves",
    edits={
        "wound_wait": [
            ("        keys += [transaction.keys[0] for transaction, _, _ in self.active.values()]\n", "")
        ]
    },
)
bug(
    "26.5",
    misconception="the keys that are only read are validated, but not locked, which allows write skew",
    rejected_by="isolation",
    edits={"orchestrated": [("dict(held.versions if to_write else held.writes)", "dict(held.writes)")]},
)
bug(
    "26.5",
    misconception="a wound is sent only when the lock queue changes, and is not retried",
    rejected_by="contention",
    edits={
        "wound_wait": [
            (
                "Inquire(txn, self.group))\n        self.wound_younger_holders()\n",
                "Inquire(txn, self.group))\n",
            )
        ]
    },
)
bug(
    "26.5",
    misconception="a leader presumes an abort from its local state, without the log",
    rejected_by="commit_failover",
    edits={
        "wound_wait": [
            (
                "                # Only the log can establish that a transaction has no record.\n"
                "                self.log.submit(message)\n",
                "                self.answer_inquiry(message.txn, message.group)\n",
            )
        ]
    },
)
bug(
    "26.5",
    misconception="the coordinator forgets a commit before its own group has applied it",
    rejected_by="commit_failover",
    edits={
        "wound_wait": [
            (
                "self.commits[txn] = (writes, list(prepares))",
                "self.commits[txn] = (writes, [group for group in prepares if group != self.group])",
            )
        ]
    },
)
bug(
    "26.3",
    misconception="a group that first learns of a configuration from a shard never creates its own shards",
    rejected_by="missed_configurations",
    edits={
        "linear_commit": [
            (
                "            self.config = config\n",
                "            self.config, self.founded = config, True\n",
            ),
        ],
    },
)
bug(
    "26.2",
    misconception="the leader confirms a get with its backups, and accepts an answer to an earlier round",
    rejected_by="stale_server",
    edits={
        "reference": [
            (
                "class ShardServer(Node):\n",
                "@message\n"
                "class Confirm:\n"
                "    view: int\n"
                "    is_answer: bool = False\n"
                "\n"
                "\n"
                "class ShardServer(Node):\n",
            ),
            (
                "class ShardServer(Node):\n",
                "class ShardServer(Node):\n    reads = ()\n\n",
            ),
            (
                "        if not isinstance(message, ClientRequest):\n",
                "        if isinstance(message, Confirm):\n"
                "            if message.view == self.log.view and not message.is_answer:\n"
                "                self.send(source, Confirm(message.view, True))\n"
                "            elif message.view == self.log.view:\n"
                "                for get in self.reads:\n"
                "                    value = self.store.read(get.key)\n"
                "                    self.answer(get.client, ClientReply(get.sequence, value))\n"
                "                self.reads = ()\n"
                "            return\n"
                '        if getattr(getattr(message, "command", None), "f", "") == "get":\n'
                "            backups = [id for id in replicas_of(self, self.group) if id != self.id]\n"
                "            if backups and self.log.is_leader and self.is_free(message.command.keys):\n"
                "                self.reads += (message.command,)\n"
                "                for backup in backups:\n"
                "                    self.send(backup, Confirm(self.log.view))\n"
                "                return\n"
                "        if not isinstance(message, ClientRequest):\n",
            ),
        ],
    },
)
bug(
    "26.5",
    misconception="a no vote aborts a transaction even after the decision to commit",
    rejected_by="conflicts",
    edits={
        "reference": [
            (
                "if record is None or record.decision is not None or vote",
                "if record is None or (record.decision is not None and vote.values is not None) or vote",
            )
        ],
    },
)
bug(
    "26.5",
    misconception="a repeated abort releases the locks of its client's later transactions",
    rejected_by="conflicts",
    edits={
        "reference": [
            (
                "        keys = self.prepared.pop(decision.id, ())\n",
                "        keys = self.prepared.pop(decision.id, ())\n"
                "        if not keys and not decision.writes:\n"
                "            self.prepared = {id: held for id, held in self.prepared.items() if id[0] != "
                "client or id < decision.id}\n",
            )
        ],
    },
)
bug(
    "26.5",
    misconception="a group that has no shards left forgets its finished transactions",
    rejected_by="transactions_across_moves",
    edits={
        "reference": [
            (
                "            del self.sessions[installed.shard]\n",
                "            del self.sessions[installed.shard]\n"
                "            if not self.sessions:\n"
                "                self.finished = {}\n",
            )
        ],
    },
)
