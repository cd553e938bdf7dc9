"""Lab 26, milestones 2 to 4: the wrong answers that depend most on a design, planted in further designs.

tests/labs/test_lab26_design_bugs.py runs them.
"""

from grading.authoring.answers import bug

bug(
    "26.2",
    misconception="a configuration's number is checked before submit, and not again in apply",
    rejected_by="store_under_faults",
    edits={
        "orchestrated": [
            (
                "                if not self.has_obeyed(entry):\n",
                "                if not self.has_obeyed(entry) or (isinstance(entry, Install) and"
                " entry.parcel is None):\n",
            )
        ],
    },
)
bug(
    "26.2",
    misconception="a session is checked before submit, and not again in apply",
    rejected_by="store_under_faults",
    edits={
        "wound_wait": [
            (
                "            command = message.command\n",
                "            command = message.command\n"
                "            last = self.sessions.get(command.client)\n"
                "            if last is not None and last.sequence >= command.sequence:\n"
                "                self.answer(command.client, last)\n"
                "                return\n",
            ),
            (
                "elif last is not None and last.sequence >= command.sequence:",
                "elif isinstance(command, Transaction) and last is not None and last.sequence >="
                " command.sequence:",
            ),
        ],
        "orchestrated": [
            (
                "        if self.answer_duplicate(shard, command.client, command.sequence):\n"
                "            return\n",
                "",
            ),
            (
                "            case Command() | Freeze()",
                "            case Command(client, sequence, _, key) if"
                " self.answer_duplicate(shard_of(key), client, sequence):\n"
                "                pass\n"
                "            case Command() | Freeze()",
            ),
        ],
    },
)
bug(
    "26.3",
    misconception="ownership is checked before submit, but not in apply",
    rejected_by="one_owner_at_a_time",
    edits={
        "wound_wait": [
            (
                "            command = message.command\n",
                "            command = message.command\n"
                "            if self.log.is_leader and not self.serves(command.keys[0]):\n"
                "                self.answer(command.client, WrongGroup(command.sequence))\n"
                "                return\n",
            ),
            (
                "        if not self.serves(command.keys[0]):\n",
                "        if shard_of(command.keys[0]) not in self.store.shards:\n",
            ),
        ],
        "orchestrated": [
            (
                "            case Command() | Freeze()",
                "            case Command() if not self.serves(shard_of(request.key)):\n"
                "                self.post(request.client, WrongGroup(request.sequence))\n"
                "            case Command() | Freeze()",
            ),
            (
                "if not self.serves(shard) or self.is_locked",
                "if shard not in self.store.shards or self.is_locked",
            ),
        ],
        "reference": [
            (
                "        elif not self.log.submit(command := message.command):\n",
                "        elif not self.serves((command := message.command).keys[0]):\n"
                "            self.send(command.client, WrongGroup(command.sequence))\n"
                "        elif not self.log.submit(command):\n",
            ),
            (
                "        if not self.serves(command.keys[0]):\n",
                "        if shard_of(command.keys[0]) not in self.store.shards:\n",
            ),
            (
                "        elif self.is_free(command.keys):\n",
                "        elif self.is_free(command.keys) or (isinstance(command, Command) and not"
                " self.prepared):\n",
            ),
        ],
    },
)
bug(
    "26.3",
    misconception="a shard is checked to be awaited before submit, and not again in apply",
    rejected_by="one_owner_at_a_time",
    edits={
        "wound_wait": [
            ("        if not self.expects(handoff):\n            return\n", ""),
            ("del self.incoming[handoff.data.shard]", "self.incoming.pop(handoff.data.shard, None)"),
        ],
        "orchestrated": [
            (
                "                if not self.has_obeyed(entry):\n",
                "                if not self.has_obeyed(entry) or (isinstance(entry, Install) and"
                " entry.parcel is not None):\n",
            )
        ],
    },
)
bug(
    "26.3",
    misconception="an acknowledgement's number is checked before submit, and not again in apply",
    rejected_by="one_owner_at_a_time",
    edits={
        "pull": [
            (
                "        if not self.is_applicable(entry):\n",
                "        is_outgoing = isinstance(entry, Installed) and entry.shard in self.outgoing\n"
                "        if not is_outgoing and not self.is_applicable(entry):\n",
            )
        ],
    },
)
bug(
    "26.3",
    misconception="a late copy of an old configuration is adopted again",
    rejected_by="stale_migration_messages",
    edits={
        "wound_wait": [
            ("config.number != self.config.number + 1 or", "config.number == self.config.number or")
        ],
        "pull": [("if config.number == len(self.configs):", "if config != self.configs[-1]:")],
    },
)
bug(
    "26.3",
    misconception="a group adopts the next configuration before its shards have arrived",
    rejected_by="missed_configurations",
    edits={
        "wound_wait": [
            ("+ 1 or self.incoming or self.outgoing:", "+ 1 or self.outgoing:"),
            ("if not self.incoming and not self.outgoing:", "if not self.outgoing:"),
        ],
    },
)
bug(
    "26.3",
    misconception="a group adopts the next configuration before its shards have left",
    rejected_by="missed_configurations",
    edits={
        "wound_wait": [
            ("+ 1 or self.incoming or self.outgoing:", "+ 1 or self.incoming:"),
            ("if not self.incoming and not self.outgoing:", "if not self.incoming:"),
        ],
    },
)
bug(
    "26.3",
    misconception="a group that lags acknowledges a shard that it has not installed",
    rejected_by="missed_configurations",
    edits={
        "wound_wait": [
            (
                "has_arrived = number == self.config.number and shard not in self.incoming",
                "has_arrived = shard not in self.incoming",
            )
        ],
        "pull": [("self.epochs[message.shard] >= message.number", "len(self.configs) > message.number")],
    },
)
bug(
    "26.3",
    misconception="a duplicate of a shard is installed again",
    rejected_by="stale_migration_messages",
    edits={
        "wound_wait": [
            (
                "handoff.number == self.config.number and handoff.data.shard in self.incoming",
                "handoff.number == self.config.number",
            ),
            ("del self.incoming[handoff.data.shard]", "self.incoming.pop(handoff.data.shard, None)"),
        ],
        "orchestrated": [
            (
                "        return fence >= order.number\n",
                "        return fence > order.number if isinstance(order, Install) and order.parcel"
                " else fence >= order.number\n",
            )
        ],
    },
)
bug(
    "26.3",
    misconception="an awaited shard is installed whichever configuration it is from",
    rejected_by="stale_migration_messages",
    edits={
        "wound_wait": [
            (
                "handoff.number == self.config.number and handoff.data.shard in self.incoming",
                "handoff.data.shard in self.incoming",
            )
        ],
        "pull": [
            (
                "return self.epochs[entry.shard] + 1 == entry.number",
                "return self.epochs[entry.shard] + 1 < len(self.configs)",
            ),
            ("self.epochs[shard] = entry.number", "self.epochs[shard] += 1"),
        ],
    },
)
bug(
    "26.3",
    misconception="an acknowledgement counts whichever configuration it is from",
    rejected_by="stale_migration_messages",
    edits={
        "wound_wait": [
            (
                "        if number == self.config.number and shard in self.outgoing:\n            self.store",
                "        if shard in self.outgoing:\n            self.store",
            )
        ],
        "no_wait": [
            (
                "if ack.number == self.config.number and ack.group in self.outgoing:",
                "if ack.group in self.outgoing:",
            ),
            (
                "case Handoff() | HandoffAck() if message.number == self.config.number:",
                "case Handoff() | HandoffAck():",
            ),
        ],
        "orchestrated": [
            (
                "            return fence > order.number or (fence == order.number and not is_held)",
                "            return order.shard not in self.frozen",
            )
        ],
    },
)
bug(
    "26.3",
    misconception="a shard is acknowledged when it is submitted, before it is committed",
    rejected_by="failover_during_migration",
    edits={
        "wound_wait": [
            (
                "            case Handoff() if self.expects(message):\n",
                "            case Handoff() if self.expects(message):\n"
                "                self.send(source, Installed(message.number, message.data.shard))\n",
            )
        ],
        "orchestrated": [
            (
                "            case Command() | Freeze()",
                "            case Install():\n"
                "                self.log.submit(request)\n"
                "                self.acknowledge(request)\n"
                "            case Command() | Freeze()",
            )
        ],
        "outbox": [
            (
                "            if self.channels.unseen(message):\n                self.propose(message)\n",
                "            if self.channels.unseen(message):\n"
                "                self.propose(message)\n"
                "                if any(isinstance(payload, Handover) for payload in message.payloads):\n"
                "                    self.multicast(message.sender, Receipt(self.group,"
                " message.offset + len(message.payloads)))\n",
            )
        ],
    },
)
bug(
    "26.3",
    misconception="a shard is exported before the configuration that freezes it is committed",
    rejected_by="one_owner_at_a_time",
    edits={
        "orchestrated": [
            (
                "            case Command() | Freeze()",
                "            case Freeze(sender, shard, number) if shard in self.store.shards and"
                " not self.is_in_use(shard):\n"
                "                self.log.submit(request)\n"
                "                tables = tuple(self.sessions[shard].items()),"
                " tuple(self.versions[shard].items())\n"
                "                self.post(sender, Frozen(shard, number,"
                " Parcel(self.store.export(shard), *tables)))\n"
                "            case Command() | Freeze()",
            )
        ],
    },
)
bug(
    "26.3",
    misconception="the snapshot omits the shards that have yet to leave",
    rejected_by="restarts_during_migration",
    edits={
        "orchestrated": [
            (
                "self.fences, self.frozen, self.sessions, self.versions)",
                "self.fences, set(), self.sessions, self.versions)",
            )
        ],
        "outbox": [("self.lock, self.waiters, self.departures))", "self.lock, self.waiters, []))")],
        "wound_wait": [
            (
                "shards = (self.config, self.incoming, self.outgoing,",
                "shards = (self.config, self.incoming, {},",
            )
        ],
    },
)
bug(
    "26.3",
    misconception="duplicates of a shard are detected by a set that a restart loses",
    rejected_by="stale_migration_messages",
    edits={
        "orchestrated": [
            (
                "        self.config, self.fences, self.frozen, self.sessions, self.versions ="
                " thaw(state[1])\n",
                "        self.config, _, self.frozen, self.sessions, self.versions = thaw(state[1])\n"
                "        self.fences = [self.config.number * (shard in self.frozen) for shard in"
                " range(SHARDS)]\n",
            ),
            ("shards = (self.config, self.fences,", "shards = (self.config, None,"),
        ],
    },
)
bug(
    "26.3",
    misconception="sessions do not move with their shard",
    rejected_by="exactly_once_across_moves",
    edits={
        "wound_wait": [
            ("self.store.export(shard), tuple(self.sessions.items())", "self.store.export(shard), ()")
        ],
        "orchestrated": [("dict(order.parcel.sessions)", "{}")],
        "pull": [
            (
                "        self.import_tables(shard, entry.tables)\n",
                "        self.import_tables(shard, entry.tables)\n        self.sessions[shard] = {}\n",
            )
        ],
        "no_wait": [("data, tuple(self.sessions.items())", "data, ()")],
    },
)
bug(
    "26.3",
    misconception="sequence numbers move with a shard, but results do not",
    rejected_by="exactly_once_across_moves",
    edits={
        "wound_wait": [
            (
                "                self.sessions[client] = reply\n        self.fetch",
                "                self.sessions[client] = ClientReply(reply.sequence)\n        self.fetch",
            )
        ],
        "orchestrated": [
            (
                "dict(order.parcel.sessions)",
                "{client: ClientReply(last.sequence) for client, last in order.parcel.sessions}",
            )
        ],
    },
)
bug(
    "26.3",
    misconception="arriving sessions overwrite newer ones",
    rejected_by="exactly_once_across_moves",
    edits={
        "wound_wait": [
            (
                "if client not in self.sessions or self.sessions[client].sequence < reply.sequence:",
                "if reply is not None:",
            )
        ],
        "orchestrated": [
            (
                "                self.sessions[shard] = dict(order.parcel.sessions)\n",
                "                for table in self.sessions:\n"
                "                    table.update(order.parcel.sessions)\n",
            )
        ],
        "outbox": [
            (
                "        self.states[handover.data.shard].sessions = dict(handover.sessions)\n",
                "        for state in self.states:\n            state.sessions.update(handover.sessions)\n",
            )
        ],
    },
)
bug(
    "26.3",
    misconception="the new owner prefers its own older session",
    rejected_by="exactly_once_across_moves",
    edits={
        "wound_wait": [
            (
                "if client not in self.sessions or self.sessions[client].sequence < reply.sequence:",
                "if client not in self.sessions:",
            )
        ],
        "outbox": [
            ("        self.states[shard].sessions = {}\n", ""),
            (
                "self.states[handover.data.shard].sessions = dict(handover.sessions)",
                "state = self.states[handover.data.shard]\n"
                "        state.sessions = dict(handover.sessions) | state.sessions",
            ),
        ],
        "orchestrated": [
            ("self.sessions[shard], self.versions[shard] = {}, {}", "self.versions[shard] = {}"),
            ("dict(order.parcel.sessions)", "dict(order.parcel.sessions) | self.sessions[shard]"),
        ],
    },
)
bug(
    "26.3",
    misconception="deleting a shard also deletes the sessions of the shards that stay",
    rejected_by="exactly_once_across_moves",
    edits={
        "wound_wait": [
            (
                "            del self.outgoing[shard]\n",
                "            del self.outgoing[shard]\n            self.sessions.clear()\n",
            )
        ],
    },
)
bug(
    "26.3",
    misconception="a retransmitted shard is not acknowledged again",
    rejected_by="lost_migration_messages",
    edits={
        "orchestrated": [
            (
                "if self.has_obeyed(request):\n                self.acknowledge(request)\n",
                "if self.has_obeyed(request):\n"
                "                if not isinstance(request, Install):\n"
                "                    self.acknowledge(request)\n",
            )
        ],
    },
)
bug(
    "26.3",
    misconception="a pending deletion is not cancelled when the shard comes back",
    rejected_by="stale_migration_messages",
    edits={
        "orchestrated": [
            (
                "            return fence > order.number or (fence == order.number and not is_held)",
                "            return not is_held",
            )
        ],
    },
)
bug(
    "26.4",
    misconception="a deletion is confirmed only while the new owner still has the shard",
    rejected_by="deletion_under_faults",
    edits={
        "wound_wait": [
            (
                "if has_arrived or number < self.config.number:",
                "if has_arrived or (number < self.config.number and shard in self.store.shards):",
            )
        ],
    },
)
bug(
    "26.4",
    misconception="the message that allows a deletion is sent only once",
    rejected_by="deletion_under_faults",
    edits={
        "orchestrated": [
            (
                "        else:\n            self.post_group(old, Delete(self.id, shard, number))\n",
                "        else:\n"
                "            self.post_group(old, Delete(self.id, shard, number))\n"
                "            self.log.submit(Deleted(shard, number))\n",
            )
        ],
    },
)
bug(
    "26.4",
    misconception="a deletion is acknowledged when it is submitted, before it is committed",
    rejected_by="deletion_under_faults",
    edits={
        "orchestrated": [
            (
                "            case Command() | Freeze()",
                "            case Delete():\n"
                "                self.log.submit(request)\n"
                "                self.acknowledge(request)\n"
                "            case Command() | Freeze()",
            )
        ],
    },
)
bug(
    "26.4",
    misconception="a moved shard is never deleted",
    rejected_by="moved_shards_are_deleted",
    edits={
        "wound_wait": [("            self.store.delete(shard)\n", "")],
    },
)
bug(
    "26.4",
    misconception="a group that has left does not delete its shards",
    rejected_by="moved_shards_are_deleted",
    edits={
        "orchestrated": [
            (
                "            self.post_group(old, Delete(self.id, shard, number))\n",
                "            if old in self.configs[-1].groups:\n"
                "                self.post_group(old, Delete(self.id, shard, number))\n"
                "            else:\n"
                "                self.log.submit(Deleted(shard, number))\n",
            )
        ],
    },
)
bug(
    "26.4",
    misconception="the old owner keeps what it has sent, in case it is needed again",
    rejected_by="moved_shards_are_deleted",
    edits={
        "orchestrated": [
            (
                "                install = Install(self.id, shard, number, self.configs[-1], parcel)\n",
                "                install = self.relayed = Install(self.id, shard, number,"
                " self.configs[-1], parcel)\n",
            )
        ],
    },
)
