"""Lab 26, milestone 5: the wrong answers that depend most on a design, planted in further designs.

tests/labs/test_lab26_design_bugs.py runs them.
"""

from grading.authoring.answers import bug

bug(
    "26.5",
    misconception="a command's lock is checked before submit, and not again in apply",
    rejected_by="isolation",
    edits={
        "wound_wait": [
            (
                "            command = message.command\n",
                "            command = message.command\n"
                "            if isinstance(command, Command) and self.is_locked(command):\n"
                "                self.answer(command.client, WrongGroup(command.sequence))\n"
                "                return\n",
            ),
            (
                "        elif self.is_locked(command):\n"
                "            self.answer(command.client, WrongGroup(command.sequence))\n",
                "",
            ),
        ],
        "orchestrated": [
            (
                "            case Command() | Freeze()",
                "            case Command() if self.is_locked(request.key, to_write=request.f !="
                ' "get"):\n'
                "                self.post(request.client, WrongGroup(request.sequence))\n"
                "            case Command() | Freeze()",
            ),
            (" or self.is_locked(command.key, to_write=is_write)", ""),
        ],
        "pull": [
            (
                "        elif not self.propose(command):\n",
                "        elif isinstance(command, Command) and command.key in"
                " self.locks[shard_of(command.key)]:\n"
                "            self.wait(shard_of(command.key), command)\n"
                "        elif not self.propose(command):\n",
            ),
            (
                "elif any(key in self.locks[home]",
                "elif isinstance(command, Transaction) and any(key in self.locks[home]",
            ),
        ],
    },
)
bug(
    "26.5",
    misconception="a Prepare's shards are checked before submit, and not again in apply",
    rejected_by="transactions_across_moves",
    edits={
        "orchestrated": [
            (
                "            case Command() | Freeze()",
                "            case Prepare(sender, txid, rows) if txid not in self.prepared and not"
                " all(self.serves(shard_of(key)) for key, _ in rows):\n"
                "                self.post(sender, Vote(txid, self.group, False))\n"
                "            case Command() | Freeze()",
            ),
            (
                "if not self.serves(shard_of(key)) or self.version_of",
                "if shard_of(key) not in self.store.shards or self.version_of",
            ),
        ],
    },
)
bug(
    "26.5",
    misconception="a transaction is checked to be new before submit, and not again in apply",
    rejected_by="transactions_under_faults",
    edits={
        "orchestrated": [("if self.serves(home) and self.is_new(home, txid):", "if self.serves(home):")],
    },
)
bug(
    "26.5",
    misconception="a coordinator checks that it serves the first key before submit, and not again in apply",
    rejected_by="transactions_across_moves",
    edits={
        "orchestrated": [
            ("if self.serves(home) and self.is_new(home, txid):", "if self.is_new(home, txid):")
        ],
    },
)
bug(
    "26.5",
    misconception="a timeout checks for a decision before submit, and not again in apply",
    rejected_by="transactions_under_faults",
    edits={
        "wound_wait": [
            (
                "            case Wound(txn) if txn in self.active:\n",
                '            case ("expire", txn) if txn not in self.active:\n'
                "                self.commits.pop(txn, None)\n"
                '            case Wound(txn) | ("expire", txn) if txn in self.active:\n',
            ),
            (
                "        self.active[txn] = (transaction, prepares, {})\n",
                "        self.active[txn] = (transaction, prepares, {})\n"
                '        self.set_timer(f"expire {txn[0]} {txn[1]}", 900)\n',
            ),
            (
                '        self.set_timer("tick", TICK_MS)\n        if self.log.is_leader:\n',
                '        if name != "tick":\n'
                "            txn = name.split()[1], int(name.split()[2])\n"
                "            if txn in self.active:\n"
                '                self.log.submit(("expire", txn))\n'
                "            return\n"
                '        self.set_timer("tick", TICK_MS)\n'
                "        if self.log.is_leader:\n",
            ),
        ],
        "orchestrated": [
            (
                "            case Finish(sender, txid, commit):\n",
                "            case Decide(txid, False) if txid in self.decided:\n"
                "                self.decided[txid] = (False, self.decided[txid][1])\n"
                "            case Finish(sender, txid, commit):\n",
            ),
            (
                "                self.undecided[txid] = (entry, self.config)\n",
                "                self.undecided[txid] = (entry, self.config)\n"
                '                self.set_timer(f"expire {txid[0]} {txid[1]}", 900)\n',
            ),
            (
                '        self.set_timer("retry", RETRY_MS)\n        if self.log.is_leader:\n',
                '        if name != "retry":\n'
                "            txid = name.split()[1], int(name.split()[2])\n"
                "            if txid in self.undecided:\n"
                "                self.log.submit(Decide(txid, False))\n"
                "            return\n"
                '        self.set_timer("retry", RETRY_MS)\n'
                "        if self.log.is_leader:\n",
            ),
        ],
    },
)
bug(
    "26.5",
    misconception="a late copy of an old configuration is adopted again",
    rejected_by="transactions_across_moves",
    edits={
        "orchestrated": [
            (
                "        if config.number > self.config.number:\n            self.config = config",
                "        self.config = config",
            )
        ],
    },
)
bug(
    "26.5",
    misconception="an Aborted answer does not move with the shard",
    rejected_by="conflicts",
    edits={
        "wound_wait": [
            (
                "tuple(self.sessions.items())",
                "tuple(one for one in self.sessions.items() if type(one[1]) is not Aborted)",
            )
        ],
        "orchestrated": [
            (
                "dict(order.parcel.sessions)",
                "{client: last for client, last in order.parcel.sessions if type(last) is not Aborted}",
            )
        ],
    },
)
bug(
    "26.5",
    misconception="the results of transactions do not move with the shard",
    rejected_by="transactions_across_moves",
    edits={
        "wound_wait": [
            (
                "tuple(self.sessions.items())",
                'tuple(one for one in self.sessions.items() if type(getattr(one[1], "result", 0)) is'
                " not tuple)",
            )
        ],
        "orchestrated": [
            (
                "dict(order.parcel.sessions)",
                '{c: last for c, last in order.parcel.sessions if type(getattr(last, "result", 0))'
                " is not tuple}",
            )
        ],
    },
)
bug(
    "26.5",
    misconception="the versions of keys do not move with their shard",
    rejected_by="transactions_across_moves",
    edits={
        "orchestrated": [("dict(order.parcel.versions)", "{}")],
    },
)
bug(
    "26.5",
    misconception="locks are not in the snapshot",
    rejected_by="commit_recovery",
    edits={
        "wound_wait": [
            (
                "(self.clock, self.active, self.commits, self.holders, self.waiters, self.seen)",
                "(self.clock, self.active, self.commits, {}, self.waiters, self.seen)",
            )
        ],
        "orchestrated": [
            (
                "transactions = (self.prepared, self.finished, self.undecided, self.decided)",
                "transactions = ({}, self.finished, self.undecided, self.decided)",
            )
        ],
        "outbox": [
            (
                "self.sessions, self.lock, self.waiters, self.departures))",
                "self.sessions, None, self.waiters, self.departures))",
            )
        ],
    },
)
bug(
    "26.5",
    misconception="unacknowledged decisions are not in the snapshot",
    rejected_by="commit_recovery",
    edits={
        "wound_wait": [
            (
                "(self.clock, self.active, self.commits, self.holders, self.waiters, self.seen)",
                "(self.clock, self.active, {}, self.holders, self.waiters, self.seen)",
            )
        ],
        "orchestrated": [
            (
                "transactions = (self.prepared, self.finished, self.undecided, self.decided)",
                "transactions = (self.prepared, self.finished, self.undecided, {})",
            )
        ],
    },
)
bug(
    "26.5",
    misconception="the table of finished transactions is not in the snapshot",
    rejected_by="commit_recovery",
    edits={
        "wound_wait": [
            (
                "(self.clock, self.active, self.commits, self.holders, self.waiters, self.seen)",
                "(self.clock, self.active, self.commits, self.holders, self.waiters, {})",
            )
        ],
        "orchestrated": [
            (
                "transactions = (self.prepared, self.finished, self.undecided, self.decided)",
                "transactions = (self.prepared, {}, self.undecided, self.decided)",
            )
        ],
    },
)
bug(
    "26.5",
    misconception="a coordinator's undecided transactions are not in the snapshot",
    rejected_by="commit_recovery",
    edits={
        "wound_wait": [
            (
                "(self.clock, self.active, self.commits, self.holders, self.waiters, self.seen)",
                "(self.clock, {}, self.commits, self.holders, self.waiters, self.seen)",
            )
        ],
        "orchestrated": [
            (
                "transactions = (self.prepared, self.finished, self.undecided, self.decided)",
                "transactions = (self.prepared, self.finished, {}, self.decided)",
            )
        ],
        "outbox": [("freeze((self.started, self.attempts))", "freeze((self.started, {}))")],
    },
)
bug(
    "26.5",
    misconception="the requests that wait for a lock are not in the snapshot",
    rejected_by="conflicts",
    edits={
        "outbox": [
            (
                "self.sessions, self.lock, self.waiters, self.departures))",
                "self.sessions, self.lock, [], self.departures))",
            )
        ],
    },
)
bug(
    "26.5",
    misconception="the versions of keys are not in the snapshot",
    rejected_by="commit_recovery",
    edits={
        "orchestrated": [
            (
                "self.sessions, self.versions)\n        transactions",
                "self.sessions, [{}] * SHARDS)\n        transactions",
            )
        ],
    },
)
bug(
    "26.5",
    misconception="restore adds to the locks instead of replacing them",
    rejected_by="commit_recovery",
    edits={
        "wound_wait": [
            (
                "self.commits, self.holders, self.waiters, self.seen = thaw(state[2])\n",
                "self.commits, holders, self.waiters, self.seen = thaw(state[2])\n"
                "        self.holders.update(holders)\n",
            )
        ],
        "orchestrated": [
            (
                "        self.prepared, self.finished, self.undecided, self.decided = thaw(state[2])\n",
                "        prepared, self.finished, self.undecided, self.decided = thaw(state[2])\n"
                "        self.prepared.update(prepared)\n",
            )
        ],
    },
)
bug(
    "26.5",
    misconception="a participant votes before its locks are committed",
    rejected_by="commit_failover",
    edits={
        "wound_wait": [
            (
                "            case Handoff() if self.expects(message):\n",
                "            case Prepare() if not self.holders and not self.waiters and"
                " message.txn[1] > self.seen.get(message.txn[0], 0) and message.number >="
                " self.config.number and all(map(self.serves, message.keys)):\n"
                "                self.log.submit(message)\n"
                "                self.vote_yes(message)\n"
                "            case Handoff() if self.expects(message):\n",
            )
        ],
        "orchestrated": [
            (
                "            case Command() | Freeze()",
                "            case Prepare(sender, txid) if txid not in self.prepared:\n"
                "                self.log.submit(request)\n"
                "                is_valid = self.prepare(request)\n"
                "                self.prepared.pop(txid, None)\n"
                "                self.post(sender, Vote(txid, self.group, is_valid))\n"
                "            case Command() | Freeze()",
            )
        ],
    },
)
bug(
    "26.5",
    misconception="a participant acknowledges a decision before it is committed",
    rejected_by="commit_failover",
    edits={
        "wound_wait": [
            (
                "            case Handoff() if self.expects(message):\n",
                "            case Outcome(txn, coordinator, writes) if writes is not None:\n"
                "                self.log.submit(message)\n"
                "                self.tell(coordinator, Acknowledge(txn, self.group))\n"
                "            case Handoff() if self.expects(message):\n",
            )
        ],
        "orchestrated": [
            (
                "            case Command() | Freeze()",
                "            case Finish(sender, txid):\n"
                "                self.log.submit(request)\n"
                "                self.post(sender, Finished(txid, self.group))\n"
                "            case Command() | Freeze()",
            )
        ],
    },
)
bug(
    "26.5",
    misconception="a Prepare that arrives after the decision locks its keys again",
    rejected_by="late_commit_messages",
    edits={
        "orchestrated": [
            ("        if sequence <= self.finished.get(client, 0):\n            return False\n", "")
        ],
    },
)
bug(
    "26.5",
    misconception="an abort that overtakes its Prepare is forgotten",
    rejected_by="conflicts",
    edits={
        "orchestrated": [
            (
                "        self.finished[client] = max(sequence, self.finished.get(client, 0))\n",
                "        if txid in self.prepared:\n"
                "            self.finished[client] = max(sequence, self.finished.get(client, 0))\n",
            )
        ],
    },
)
bug(
    "26.5",
    misconception="an abort is not recorded, so a retry can commit",
    rejected_by="conflicts",
    edits={
        "wound_wait": [
            (
                "        self.sessions[transaction.client] = reply\n",
                "        if writes is not None:\n            self.sessions[transaction.client] = reply\n",
            )
        ],
        "orchestrated": [
            (
                "        self.sessions[begin.home][client] = answer\n",
                "        if commit:\n            self.sessions[begin.home][client] = answer\n",
            )
        ],
    },
)
bug(
    "26.5",
    misconception="the first acknowledgement ends the second phase",
    rejected_by="lost_commit_messages",
    edits={
        "wound_wait": [("        if not pending:\n", "        if group != self.group:\n")],
        "orchestrated": [
            (
                "if self.acks[txid].issuperset(self.decided[txid][1]):",
                "if group != self.group or len(self.decided[txid][1]) == 1:",
            )
        ],
    },
)
bug(
    "26.5",
    misconception="a late decision lowers the number of its client's last finished transaction",
    rejected_by="late_commit_messages",
    edits={
        "orchestrated": [("max(sequence, self.finished.get(client, 0))", "sequence")],
    },
)
bug(
    "26.5",
    misconception="a shard moves although it is locked",
    rejected_by="transactions_across_moves",
    edits={
        "wound_wait": [
            (
                "        keys = [key for request in (self.holders | self.waiters).values() for key"
                " in request.keys]\n",
                "        keys = []\n",
            )
        ],
        "orchestrated": [("return has_locks or any(", "return any(")],
    },
)
bug(
    "26.5",
    misconception="a shard moves although a request waits for a lock on it",
    rejected_by="conflicts",
    edits={
        "wound_wait": [("(self.holders | self.waiters).values() for key", "self.holders.values() for key")],
    },
)
bug(
    "26.5",
    misconception="only locks hold up a move, and not a transaction that the group has begun to coordinate",
    rejected_by="transactions_across_moves",
    edits={
        "orchestrated": [
            (
                "return has_locks or any(begin.home == shard for begin, _ in self.undecided.values())",
                "return has_locks",
            )
        ],
    },
)
bug(
    "26.5",
    misconception="a decision goes to the owners in the current configuration",
    rejected_by="transactions_across_moves",
    edits={
        "orchestrated": [
            (
                "self.decided[txid] = (commit, self.participants(txid))",
                "self.undecided[txid] = (self.undecided[txid][0], self.config)\n"
                "        self.decided[txid] = (commit, self.participants(txid))",
            )
        ],
    },
)
bug(
    "26.5",
    misconception="installing a shard clears the table of finished transactions",
    rejected_by="transactions_across_moves",
    edits={
        "no_wait": [
            (
                "del self.incoming[handoff.group]\n",
                "del self.incoming[handoff.group]\n            self.finished = {}\n",
            )
        ]
    },
)
bug(
    "26.5",
    misconception="deleting a shard clears the table of finished transactions",
    rejected_by="transactions_across_moves",
    edits={
        "no_wait": [
            ("self.store.delete(shard)\n", "self.store.delete(shard)\n            self.finished = {}\n")
        ]
    },
)
bug(
    "26.5",
    misconception="shards that move together wait only for the locks of the first one",
    rejected_by="migration_under_transactions",
    edits={"no_wait": [("if locked.isdisjoint(shards):", "if shards[0] not in locked:")]},
)
