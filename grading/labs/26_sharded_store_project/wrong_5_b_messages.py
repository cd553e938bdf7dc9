"""Lab 26, milestone 5: wrong answers about lost and late messages, and aborts."""

from grading.authoring.answers import bug

bug(
    "26.5",
    misconception="a decision is sent only once",
    rejected_by="lost_commit_messages",
    edits={
        "reference": [
            (
                "            for id in self.coordinating:\n                self.contact_participants(id)\n",
                "            for id, record in self.coordinating.items():\n"
                "                if record.decision is None:\n"
                "                    self.contact_participants(id)\n",
            )
        ],
        "no_wait": [
            (
                "        for (_, group), decision in self.decisions.items():\n"
                "            self.tell(group, decision)\n",
                "",
            )
        ],
    },
)
bug(
    "26.5",
    misconception="only the client's retry repeats a Prepare",
    rejected_by="lost_commit_messages",
    edits={
        "no_wait": [
            ("        for transaction in self.undecided:\n            self.send_prepares(transaction)\n", ""),
            (
                "        if transaction in self.undecided:\n",
                "        if transaction in self.undecided:\n            self.send_prepares(transaction)\n",
            ),
        ],
        "pull": [
            (
                "                for txn in self.records[home]:\n"
                "                    self.drive_transaction(home, txn)\n",
                "                for txn, record in self.records[home].items():\n"
                "                    if record.is_decided:\n"
                "                        self.drive_transaction(home, txn)\n",
            ),
            (
                "shards, ())\n                self.drive_transaction(home, txn)\n",
                "shards, ())\n            self.drive_transaction(home, txn)\n",
            ),
        ],
    },
)
bug(
    "26.5",
    misconception="a repeated Prepare gets no vote",
    rejected_by="lost_commit_messages",
    edits={
        "reference": [
            (
                "            case Prepare():\n",
                "            case Prepare() if entry.id not in self.prepared:\n",
            )
        ],
        "pull": [
            (
                "        if sequence <= self.released[shard].get(client, 0):\n",
                "        if sequence <= self.released[shard].get(client, 0) or txn in "
                "self.locks[shard].values():\n",
            )
        ],
    },
)
bug(
    "26.5",
    misconception="a prepared participant gives up after 8 s",
    rejected_by="lost_commit_messages",
    edits={
        "reference": [
            (
                "            self.prepared[id] = keys\n",
                "            self.prepared[id] = keys\n"
                '            self.set_timer(f"expire {client} {sequence}", 8_000)\n',
            ),
            (
                '        self.set_timer("tick", TICK_MS)\n        if self.log.is_leader:\n',
                '        if name.startswith("expire"):\n'
                "            id = name.split()[1], int(name.split()[2])\n"
                "            if id in self.prepared and id not in self.coordinating:\n"
                "                self.log.submit(Decision(id, self.group, ()))\n"
                "            return\n"
                '        self.set_timer("tick", TICK_MS)\n'
                "        if self.log.is_leader:\n",
            ),
        ],
        "no_wait": [
            (
                "            self.locks.update(dict.fromkeys(prepare.keys, prepare.transaction))\n",
                "            self.locks.update(dict.fromkeys(prepare.keys, prepare.transaction))\n"
                '            self.set_timer(f"expire {client} {sequence}", 8_000)\n',
            ),
            (
                '        self.set_timer("tick", TICK_MS)\n        if not self.log.is_leader:\n',
                '        if name.startswith("expire"):\n'
                "            id = name.split()[1], int(name.split()[2])\n"
                "            if self.locked_by(id):\n"
                "                self.log.submit(Decision(id, self.group, ()))\n"
                "            return\n"
                '        self.set_timer("tick", TICK_MS)\n'
                "        if not self.log.is_leader:\n",
            ),
        ],
    },
)
bug(
    "26.5",
    misconception="a Prepare that arrives after the decision locks its keys again",
    rejected_by="lost_commit_messages",
    edits={
        "reference": [
            (
                "if sequence <= self.finished.get(client, 0) or not self.is_free(keys):",
                "if not self.is_free(keys):",
            )
        ],
        "pull": [("        if sequence <= self.released[shard].get(client, 0):\n            return\n", "")],
    },
)
bug(
    "26.5",
    misconception="a repeated decision is applied again",
    rejected_by="lost_commit_messages",
    edits={
        "reference": [("            if key in keys:\n", "            if self.serves(key) or key in keys:\n")],
        "pull": [("        if txn in self.locks[shard].values():\n", "        if True:\n")],
    },
)
bug(
    "26.5",
    misconception="the first acknowledgement ends the second phase",
    rejected_by="lost_commit_messages",
    edits={
        "reference": [
            (
                "if waiting := tuple(group for group in record.waiting if group != applied.participant):",
                "if waiting := ():",
            )
        ],
        "no_wait": [
            (
                "self.decisions.pop((entry.transaction, entry.group), None)",
                "self.decisions = {k: v for k, v in self.decisions.items() if k[0] != entry.transaction}",
            )
        ],
    },
)
bug(
    "26.5",
    misconception="a vote counts for any transaction of the same client",
    rejected_by="late_commit_messages",
    edits={
        "reference": [
            (
                "    def on_vote(self, vote: Vote) -> None:\n",
                "    def on_vote(self, vote: Vote) -> None:\n"
                "        if vote.values is not None:\n"
                "            vote = replace(vote, id=max((id for id in self.coordinating if id[0] == "
                "vote.id[0]), default=vote.id))\n",
            )
        ],
        "no_wait": [
            (
                "    def apply_vote(self, vote: Vote) -> None:\n",
                "    def apply_vote(self, vote: Vote) -> None:\n"
                "        for id in self.undecided:\n"
                "            if id[0] == vote.transaction[0] and vote.values is not None:\n"
                "                vote = Vote(id, vote.group, vote.values)\n",
            )
        ],
    },
)
bug(
    "26.5",
    misconception="an acknowledgement counts for every decision that was sent to its group",
    rejected_by="late_commit_messages",
    edits={
        "no_wait": [
            (
                "self.decisions.pop((entry.transaction, entry.group), None)",
                "self.decisions = {k: v for k, v in self.decisions.items() if k[1] != entry.group}",
            )
        ],
        "reference": [
            (
                "                self.on_decision_applied(entry)\n",
                "                for id, record in list(self.coordinating.items()):\n"
                "                    if record.decision is not None:\n"
                "                        self.on_decision_applied(replace(entry, id=id))\n",
            )
        ],
    },
)
bug(
    "26.5",
    misconception="a decision unlocks its keys, whoever holds them",
    rejected_by="late_commit_messages",
    edits={
        "no_wait": [
            (
                "        self.release(decision.transaction, decision.writes)\n",
                "        self.release(decision.transaction, decision.writes)\n"
                "        for key, _ in decision.writes:\n"
                "            self.locks.pop(key, None)\n",
            )
        ],
        "pull": [
            (
                "        self.send_group(commit.reply_to, Committed(commit.home, txn, shard))\n",
                "        for key, _ in commit.writes:\n"
                "            self.locks[shard].pop(key, None)\n"
                "        self.send_group(commit.reply_to, Committed(commit.home, txn, shard))\n",
            )
        ],
    },
)
bug(
    "26.5",
    misconception="a decision is a duplicate if a later transaction of its client has finished",
    rejected_by="late_commit_messages",
    edits={
        "reference": [
            (
                "        self.finished[client] = max(sequence, self.finished.get(client, 0))\n",
                "        if sequence <= self.finished.get(client, 0):\n"
                "            return\n"
                "        self.finished[client] = max(sequence, self.finished.get(client, 0))\n",
            )
        ],
        "pull": [
            (
                "        if txn in self.locks[shard].values():\n",
                "        if sequence > self.released[shard].get(client, 0):\n",
            )
        ],
    },
)
bug(
    "26.5",
    misconception="the coordinator counts acknowledgements instead of participants",
    rejected_by="late_commit_messages",
    edits={
        "reference": [
            (
                "if waiting := tuple(group for group in record.waiting if group != applied.participant):",
                "if waiting := tuple(group for group in record.waiting if group != "
                "applied.participant)[: len(record.waiting) - 1]:",
            )
        ],
        "pull": [
            (
                "remaining = tuple(shard for shard in record.remaining if shard != ack.shard)",
                "remaining = tuple(shard for shard in record.remaining if shard != ack.shard)[: "
                "len(record.remaining) - 1]",
            ),
            (
                "return record.is_decided == isinstance(entry, Committed) and entry.shard in "
                "record.remaining",
                "return isinstance(entry, Committed) if record.is_decided else isinstance(entry, "
                "Prepared) and entry.shard in record.remaining",
            ),
        ],
    },
)
bug(
    "26.5",
    misconception="an abort is not recorded, so a retry can commit",
    rejected_by="conflicts",
    edits={
        "reference": [
            (
                "        self.sessions[shard_of(command.keys[0])][command.client] = answer\n",
                "        if isinstance(answer, ClientReply):\n"
                "            self.sessions[shard_of(command.keys[0])][command.client] = answer\n",
            )
        ],
        "no_wait": [
            (
                "            self.conclude(command.client, Aborted(command.sequence))\n",
                "            self.answer(command.client, Aborted(command.sequence))\n",
            )
        ],
    },
)
bug(
    "26.5",
    misconception="an abort that overtakes its Prepare is forgotten",
    rejected_by="conflicts",
    edits={
        "reference": [
            (
                "        self.finished[client] = max(sequence, self.finished.get(client, 0))\n",
                "        if decision.id in self.prepared:\n"
                "            self.finished[client] = max(sequence, self.finished.get(client, 0))\n",
            )
        ],
        "no_wait": [
            (
                "        self.release(decision.transaction, decision.writes)\n",
                "        if not self.locked_by(decision.transaction):\n"
                "            sequence = 0\n"
                "        self.release(decision.transaction, decision.writes)\n",
            )
        ],
    },
)
bug(
    "26.5",
    misconception="only the participants whose yes has arrived learn of an abort",
    rejected_by="conflicts",
    edits={
        "reference": [
            (
                "        self.coordinating[id] = replace(record, waiting=others, values=(), "
                "decision=decision)\n",
                "        others = tuple(group for group in others if group not in record.waiting)\n"
                "        self.coordinating[id] = replace(record, waiting=others, values=(), "
                "decision=decision)\n",
            )
        ],
        "no_wait": [
            ("        del self.votes[transaction]\n", "        voters = self.votes.pop(transaction)\n"),
            (
                "            share = tuple(",
                "            if group not in voters:\n                continue\n            share = tuple(",
            ),
        ],
    },
)
bug(
    "26.5",
    misconception="an Aborted answer does not move with the shard",
    rejected_by="conflicts",
    edits={
        "reference": [
            (
                "sessions = tuple(self.sessions[shard].items())",
                "sessions = tuple(s for s in self.sessions[shard].items() if isinstance(s[1], ClientReply))",
            )
        ],
        "no_wait": [
            (
                "            for client, outcome in handoff.sessions:\n",
                "            for client, outcome in (s for s in handoff.sessions if isinstance(s[1], "
                "ClientReply)):\n",
            )
        ],
    },
)
bug(
    "26.5",
    misconception="a prepared participant gives up after 25 s",
    rejected_by="lost_commit_messages",
    edits={
        "reference": [
            (
                "            self.prepared[id] = keys\n",
                "            self.prepared[id] = keys\n"
                '            self.set_timer(f"expire {client} {sequence}", 25_000)\n',
            ),
            (
                '        self.set_timer("tick", TICK_MS)\n        if self.log.is_leader:\n',
                '        if name.startswith("expire"):\n'
                "            id = name.split()[1], int(name.split()[2])\n"
                "            if id in self.prepared and id not in self.coordinating:\n"
                "                self.log.submit(Decision(id, self.group, ()))\n"
                "            return\n"
                '        self.set_timer("tick", TICK_MS)\n'
                "        if self.log.is_leader:\n",
            ),
        ],
        "linear_commit": [
            (
                "@message\nclass Receipt:",
                "@message\nclass Expire:\n    shard: int\n    lock: Acquire\n\n\n@message\nclass Receipt:",
            ),
            (
                "            actor.lock = Acquire(txn, hop + 1, values)\n",
                "            actor.lock = Acquire(txn, hop + 1, values)\n"
                '            self.set_timer(f"expire {shard}", 25_000)\n',
            ),
            (
                '        self.set_timer("tick", TICK_MS)\n        if not self.log.is_leader:\n',
                '        if name.startswith("expire"):\n'
                "            shard = int(name.split()[1])\n"
                "            if shard in self.actors and self.actors[shard].lock:\n"
                "                self.log.submit(Expire(shard, self.actors[shard].lock))\n"
                "            return\n"
                '        self.set_timer("tick", TICK_MS)\n'
                "        if not self.log.is_leader:\n",
            ),
            (
                "    def apply_receipt(",
                "    def apply_expire(self, expire):\n"
                "        actor = self.actors.get(expire.shard)\n"
                "        if actor and actor.lock == expire.lock:\n"
                "            actor.lock = None\n"
                "            self.wake(expire.shard)\n"
                "\n"
                "    def apply_receipt(",
            ),
        ],
    },
)
bug(
    "26.5",
    misconception="a local transfer that is not covered leaves no record in the session",
    rejected_by="late_commit_messages",
    edits={
        "reference": [
            (
                "            self.conclude(command, ClientReply(command.sequence, self.store.execute(command)))\n",
                "            reply = ClientReply(command.sequence, self.store.execute(command))\n"
                "            if reply.result == (False,):\n"
                "                self.answer(command.client, reply)\n"
                "            else:\n"
                "                self.conclude(command, reply)\n",
            ),
        ],
        "linear_commit": [
            (
                "        self.actors[shard].sessions[txn.client] =",
                "        if outcome[1] or len(route(txn)) > 1:\n"
                "            self.actors[shard].sessions[txn.client] =",
            ),
        ],
    },
)
