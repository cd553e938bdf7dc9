"""Lab 26: wrong answers that take a shortcut for a write that seems to change nothing."""

from grading.authoring.answers import bug

bug(
    "26.1",
    misconception="a new client's Join of a member can be refused without the log",
    rejected_by="controller_under_faults",
    edits={
        "reference": [
            (
                "            case ClientRequest(command):\n"
                "                if not self.log.submit(command):\n",
                "            case ClientRequest(Join(client, sequence, groups)) if (\n"
                "                self.log.is_leader and client not in self.sessions and set(groups) & set(self.configs[-1].groups)\n"
                "            ):\n"
                "                self.send(client, ClientReply(sequence, None))\n"
                "            case ClientRequest(command):\n"
                "                if not self.log.submit(command):\n",
            )
        ],
        "linear_commit": [
            (
                "            case ClientRequest(command):\n"
                "                if not self.log.submit(command):\n",
                "            case ClientRequest(Join(client, sequence, groups)) if (\n"
                "                self.log.is_leader and client not in self.answers and set(groups) & set(self.history[-1].groups)\n"
                "            ):\n"
                "                self.send(client, ClientReply(sequence, None))\n"
                "            case ClientRequest(command):\n"
                "                if not self.log.submit(command):\n",
            )
        ],
    },
)
bug(
    "26.2",
    misconception="a put of the current value needs no log entry",
    rejected_by="store_under_faults",
    edits={
        "reference": [
            (
                "    def serves(self, key: str) -> bool:\n",
                "    def shortcut(self, command):\n"
                "        if not all(shard_of(key) in self.store.shards for key in command.keys):\n"
                "            return False\n"
                "        values = {key: self.store.read(key) for key in command.keys}\n"
                "        result, writes = evaluate(command, values)\n"
                '        if isinstance(command, Command) and command.f == "put" and writes.items() <= values.items():\n'
                "            self.answer(command.client, ClientReply(command.sequence, result))\n"
                "            return True\n"
                "        return False\n"
                "    def serves(self, key: str) -> bool:\n",
            ),
            (
                "        if not isinstance(message, ClientRequest):\n",
                "        if isinstance(message, ClientRequest) and self.log.is_leader:\n"
                "            if self.is_free(message.command.keys) and self.shortcut(message.command):\n"
                "                return\n"
                "        if not isinstance(message, ClientRequest):\n",
            ),
        ],
        "no_wait": [
            (
                "    def serves(self, key: str) -> bool:\n",
                "    def shortcut(self, command):\n"
                "        if not all(shard_of(key) in self.store.shards for key in command.keys):\n"
                "            return False\n"
                "        values = {key: self.store.read(key) for key in command.keys}\n"
                "        result, writes = evaluate(command, values)\n"
                '        if isinstance(command, Command) and command.f == "put" and writes.items() <= values.items():\n'
                "            self.answer(command.client, ClientReply(command.sequence, result))\n"
                "            return True\n"
                "        return False\n"
                "    def serves(self, key: str) -> bool:\n",
            ),
            (
                "        match message:\n"
                "            case ClientRequest(command) if isinstance(command, Command | Transaction)",
                "        if isinstance(message, ClientRequest) and self.log.is_leader:\n"
                "            if self.can_lock(message.command.keys) and self.shortcut(message.command):\n"
                "                return\n"
                "        match message:\n"
                "            case ClientRequest(command) if isinstance(command, Command | Transaction)",
            ),
        ],
    },
)
bug(
    "26.2",
    misconception="an empty append needs no log entry",
    rejected_by="store_under_faults",
    edits={
        "reference": [
            (
                "    def serves(self, key: str) -> bool:\n",
                "    def shortcut(self, command):\n"
                "        if not all(shard_of(key) in self.store.shards for key in command.keys):\n"
                "            return False\n"
                "        values = {key: self.store.read(key) for key in command.keys}\n"
                "        result, writes = evaluate(command, values)\n"
                '        if isinstance(command, Command) and command.f == "append" and writes.items() <= values.items():\n'
                "            self.answer(command.client, ClientReply(command.sequence, result))\n"
                "            return True\n"
                "        return False\n"
                "    def serves(self, key: str) -> bool:\n",
            ),
            (
                "        if not isinstance(message, ClientRequest):\n",
                "        if isinstance(message, ClientRequest) and self.log.is_leader:\n"
                "            if self.is_free(message.command.keys) and self.shortcut(message.command):\n"
                "                return\n"
                "        if not isinstance(message, ClientRequest):\n",
            ),
        ],
        "no_wait": [
            (
                "    def serves(self, key: str) -> bool:\n",
                "    def shortcut(self, command):\n"
                "        if not all(shard_of(key) in self.store.shards for key in command.keys):\n"
                "            return False\n"
                "        values = {key: self.store.read(key) for key in command.keys}\n"
                "        result, writes = evaluate(command, values)\n"
                '        if isinstance(command, Command) and command.f == "append" and writes.items() <= values.items():\n'
                "            self.answer(command.client, ClientReply(command.sequence, result))\n"
                "            return True\n"
                "        return False\n"
                "    def serves(self, key: str) -> bool:\n",
            ),
            (
                "        match message:\n"
                "            case ClientRequest(command) if isinstance(command, Command | Transaction)",
                "        if isinstance(message, ClientRequest) and self.log.is_leader:\n"
                "            if self.can_lock(message.command.keys) and self.shortcut(message.command):\n"
                "                return\n"
                "        match message:\n"
                "            case ClientRequest(command) if isinstance(command, Command | Transaction)",
            ),
        ],
    },
)
bug(
    "26.2",
    misconception="a put of the current value needs no session entry",
    rejected_by="store_exactly_once",
    edits={
        "reference": [
            (
                "    def serves(self, key: str) -> bool:\n",
                "    def shortcut(self, command):\n"
                "        if not all(shard_of(key) in self.store.shards for key in command.keys):\n"
                "            return False\n"
                "        values = {key: self.store.read(key) for key in command.keys}\n"
                "        result, writes = evaluate(command, values)\n"
                '        if isinstance(command, Command) and command.f == "put" and writes.items() <= values.items():\n'
                "            self.answer(command.client, ClientReply(command.sequence, result))\n"
                "            return True\n"
                "        return False\n"
                "    def serves(self, key: str) -> bool:\n",
            ),
            (
                "        elif self.is_free(command.keys):\n",
                "        elif self.is_free(command.keys) and self.shortcut(command):\n"
                "            pass\n"
                "        elif self.is_free(command.keys):\n",
            ),
        ],
        "no_wait": [
            (
                "    def serves(self, key: str) -> bool:\n",
                "    def shortcut(self, command):\n"
                "        if not all(shard_of(key) in self.store.shards for key in command.keys):\n"
                "            return False\n"
                "        values = {key: self.store.read(key) for key in command.keys}\n"
                "        result, writes = evaluate(command, values)\n"
                '        if isinstance(command, Command) and command.f == "put" and writes.items() <= values.items():\n'
                "            self.answer(command.client, ClientReply(command.sequence, result))\n"
                "            return True\n"
                "        return False\n"
                "    def serves(self, key: str) -> bool:\n",
            ),
            (
                "        elif isinstance(command, Transaction):\n",
                "        elif self.can_lock(command.keys) and self.shortcut(command):\n"
                "            pass\n"
                "        elif isinstance(command, Transaction):\n",
            ),
        ],
    },
)
bug(
    "26.3",
    misconception="an old owner may confirm a put that matches its copy",
    rejected_by="one_owner_at_a_time",
    edits={
        "reference": [
            (
                "    def serves(self, key: str) -> bool:\n",
                "    def shortcut(self, command):\n"
                "        if not all(shard_of(key) in self.store.shards for key in command.keys):\n"
                "            return False\n"
                "        values = {key: self.store.read(key) for key in command.keys}\n"
                "        result, writes = evaluate(command, values)\n"
                '        if isinstance(command, Command) and command.f == "put" and writes.items() <= values.items():\n'
                "            self.answer(command.client, ClientReply(command.sequence, result))\n"
                "            return True\n"
                "        return False\n"
                "    def serves(self, key: str) -> bool:\n",
            ),
            (
                "        if not self.serves(command.keys[0]):\n",
                "        if not self.serves(command.keys[0]) and self.shortcut(command):\n"
                "            return\n"
                "        if not self.serves(command.keys[0]):\n",
            ),
        ],
        "no_wait": [
            (
                "    def serves(self, key: str) -> bool:\n",
                "    def shortcut(self, command):\n"
                "        if not all(shard_of(key) in self.store.shards for key in command.keys):\n"
                "            return False\n"
                "        values = {key: self.store.read(key) for key in command.keys}\n"
                "        result, writes = evaluate(command, values)\n"
                '        if isinstance(command, Command) and command.f == "put" and writes.items() <= values.items():\n'
                "            self.answer(command.client, ClientReply(command.sequence, result))\n"
                "            return True\n"
                "        return False\n"
                "    def serves(self, key: str) -> bool:\n",
            ),
            (
                "        if not self.serves(command.keys[0]):\n",
                "        if not self.serves(command.keys[0]) and self.shortcut(command):\n"
                "            return\n"
                "        if not self.serves(command.keys[0]):\n",
            ),
            (
                "elif not self.serves(command.keys[0]):",
                "elif shard_of(command.keys[0]) not in self.store.shards:",
            ),
        ],
    },
)
bug(
    "26.5",
    misconception="a put of the current value need not wait for a lock",
    rejected_by="isolation",
    edits={
        "reference": [
            (
                "    def serves(self, key: str) -> bool:\n",
                "    def shortcut(self, command):\n"
                "        if not all(shard_of(key) in self.store.shards for key in command.keys):\n"
                "            return False\n"
                "        values = {key: self.store.read(key) for key in command.keys}\n"
                "        result, writes = evaluate(command, values)\n"
                '        if isinstance(command, Command) and command.f == "put" and writes.items() <= values.items():\n'
                "            self.answer(command.client, ClientReply(command.sequence, result))\n"
                "            return True\n"
                "        return False\n"
                "    def serves(self, key: str) -> bool:\n",
            ),
            (
                "        elif self.is_free(command.keys):\n",
                "        elif not self.is_free(command.keys) and self.shortcut(command):\n"
                "            self.conclude(command, ClientReply(command.sequence, None))\n"
                "        elif self.is_free(command.keys):\n",
            ),
        ],
        "no_wait": [
            (
                "    def serves(self, key: str) -> bool:\n",
                "    def shortcut(self, command):\n"
                "        if not all(shard_of(key) in self.store.shards for key in command.keys):\n"
                "            return False\n"
                "        values = {key: self.store.read(key) for key in command.keys}\n"
                "        result, writes = evaluate(command, values)\n"
                '        if isinstance(command, Command) and command.f == "put" and writes.items() <= values.items():\n'
                "            self.answer(command.client, ClientReply(command.sequence, result))\n"
                "            return True\n"
                "        return False\n"
                "    def serves(self, key: str) -> bool:\n",
            ),
            (
                "        elif isinstance(command, Transaction):\n",
                "        elif not self.can_lock(command.keys) and self.shortcut(command):\n"
                "            self.conclude(command.client, ClientReply(command.sequence, None))\n"
                "        elif isinstance(command, Transaction):\n",
            ),
        ],
    },
)
bug(
    "26.5",
    misconception="a transaction that writes the current values need not wait for a lock",
    rejected_by="transactions_under_faults",
    edits={
        "reference": [
            (
                "    def serves(self, key: str) -> bool:\n",
                "    def shortcut(self, command):\n"
                "        if not all(shard_of(key) in self.store.shards for key in command.keys):\n"
                "            return False\n"
                "        values = {key: self.store.read(key) for key in command.keys}\n"
                "        result, writes = evaluate(command, values)\n"
                "        if isinstance(command, Transaction) and writes and writes.items() <= values.items():\n"
                "            self.answer(command.client, ClientReply(command.sequence, result))\n"
                "            return True\n"
                "        return False\n"
                "    def serves(self, key: str) -> bool:\n",
            ),
            (
                "        elif self.is_free(command.keys):\n",
                "        elif not self.is_free(command.keys) and self.shortcut(command):\n"
                "            self.conclude(command, ClientReply(command.sequence, (None,) * len(command.steps)))\n"
                "        elif self.is_free(command.keys):\n",
            ),
        ],
        "no_wait": [
            (
                "    def serves(self, key: str) -> bool:\n",
                "    def shortcut(self, command):\n"
                "        if not all(shard_of(key) in self.store.shards for key in command.keys):\n"
                "            return False\n"
                "        values = {key: self.store.read(key) for key in command.keys}\n"
                "        result, writes = evaluate(command, values)\n"
                "        if isinstance(command, Transaction) and writes and writes.items() <= values.items():\n"
                "            self.answer(command.client, ClientReply(command.sequence, result))\n"
                "            return True\n"
                "        return False\n"
                "    def serves(self, key: str) -> bool:\n",
            ),
            (
                "        elif isinstance(command, Transaction):\n",
                "        elif not self.can_lock(command.keys) and self.shortcut(command):\n"
                "            self.conclude(command.client, ClientReply(command.sequence, (None,) * len(command.steps)))\n"
                "        elif isinstance(command, Transaction):\n",
            ),
        ],
    },
)
bug(
    "26.5",
    misconception="a transaction that writes the current values needs no log entry",
    rejected_by="commit_failover",
    edits={
        "reference": [
            (
                "    def serves(self, key: str) -> bool:\n",
                "    def shortcut(self, command):\n"
                "        if not all(shard_of(key) in self.store.shards for key in command.keys):\n"
                "            return False\n"
                "        values = {key: self.store.read(key) for key in command.keys}\n"
                "        result, writes = evaluate(command, values)\n"
                "        if isinstance(command, Transaction) and writes and writes.items() <= values.items():\n"
                "            self.answer(command.client, ClientReply(command.sequence, result))\n"
                "            return True\n"
                "        return False\n"
                "    def serves(self, key: str) -> bool:\n",
            ),
            (
                "        if not isinstance(message, ClientRequest):\n",
                "        if isinstance(message, ClientRequest) and self.log.is_leader:\n"
                "            if self.is_free(message.command.keys) and self.shortcut(message.command):\n"
                "                return\n"
                "        if not isinstance(message, ClientRequest):\n",
            ),
        ],
        "no_wait": [
            (
                "    def serves(self, key: str) -> bool:\n",
                "    def shortcut(self, command):\n"
                "        if not all(shard_of(key) in self.store.shards for key in command.keys):\n"
                "            return False\n"
                "        values = {key: self.store.read(key) for key in command.keys}\n"
                "        result, writes = evaluate(command, values)\n"
                "        if isinstance(command, Transaction) and writes and writes.items() <= values.items():\n"
                "            self.answer(command.client, ClientReply(command.sequence, result))\n"
                "            return True\n"
                "        return False\n"
                "    def serves(self, key: str) -> bool:\n",
            ),
            (
                "        match message:\n"
                "            case ClientRequest(command) if isinstance(command, Command | Transaction)",
                "        if isinstance(message, ClientRequest) and self.log.is_leader:\n"
                "            if self.can_lock(message.command.keys) and self.shortcut(message.command):\n"
                "                return\n"
                "        match message:\n"
                "            case ClientRequest(command) if isinstance(command, Command | Transaction)",
            ),
        ],
    },
)
bug(
    "26.5",
    misconception="a transfer that is not covered needs no log entry",
    rejected_by="commit_failover",
    edits={
        "reference": [
            (
                "    def serves(self, key: str) -> bool:\n",
                "    def shortcut(self, command):\n"
                "        if not all(shard_of(key) in self.store.shards for key in command.keys):\n"
                "            return False\n"
                "        values = {key: self.store.read(key) for key in command.keys}\n"
                "        result, writes = evaluate(command, values)\n"
                "        if result == (False,) and writes.items() <= values.items():\n"
                "            self.answer(command.client, ClientReply(command.sequence, result))\n"
                "            return True\n"
                "        return False\n"
                "    def serves(self, key: str) -> bool:\n",
            ),
            (
                "        if not isinstance(message, ClientRequest):\n",
                "        if isinstance(message, ClientRequest) and self.log.is_leader:\n"
                "            if self.is_free(message.command.keys) and self.shortcut(message.command):\n"
                "                return\n"
                "        if not isinstance(message, ClientRequest):\n",
            ),
        ],
        "no_wait": [
            (
                "    def serves(self, key: str) -> bool:\n",
                "    def shortcut(self, command):\n"
                "        if not all(shard_of(key) in self.store.shards for key in command.keys):\n"
                "            return False\n"
                "        values = {key: self.store.read(key) for key in command.keys}\n"
                "        result, writes = evaluate(command, values)\n"
                "        if result == (False,) and writes.items() <= values.items():\n"
                "            self.answer(command.client, ClientReply(command.sequence, result))\n"
                "            return True\n"
                "        return False\n"
                "    def serves(self, key: str) -> bool:\n",
            ),
            (
                "        match message:\n"
                "            case ClientRequest(command) if isinstance(command, Command | Transaction)",
                "        if isinstance(message, ClientRequest) and self.log.is_leader:\n"
                "            if self.can_lock(message.command.keys) and self.shortcut(message.command):\n"
                "                return\n"
                "        match message:\n"
                "            case ClientRequest(command) if isinstance(command, Command | Transaction)",
            ),
        ],
    },
)
bug(
    "26.5",
    misconception="a transaction that writes the current values needs no session entry",
    rejected_by="late_commit_messages",
    edits={
        "reference": [
            (
                "    def serves(self, key: str) -> bool:\n",
                "    def shortcut(self, command):\n"
                "        if not all(shard_of(key) in self.store.shards for key in command.keys):\n"
                "            return False\n"
                "        values = {key: self.store.read(key) for key in command.keys}\n"
                "        result, writes = evaluate(command, values)\n"
                "        if isinstance(command, Transaction) and writes and writes.items() <= values.items():\n"
                "            self.answer(command.client, ClientReply(command.sequence, result))\n"
                "            return True\n"
                "        return False\n"
                "    def serves(self, key: str) -> bool:\n",
            ),
            (
                "        elif self.is_free(command.keys):\n",
                "        elif self.is_free(command.keys) and self.shortcut(command):\n"
                "            pass\n"
                "        elif self.is_free(command.keys):\n",
            ),
        ],
        "no_wait": [
            (
                "    def serves(self, key: str) -> bool:\n",
                "    def shortcut(self, command):\n"
                "        if not all(shard_of(key) in self.store.shards for key in command.keys):\n"
                "            return False\n"
                "        values = {key: self.store.read(key) for key in command.keys}\n"
                "        result, writes = evaluate(command, values)\n"
                "        if isinstance(command, Transaction) and writes and writes.items() <= values.items():\n"
                "            self.answer(command.client, ClientReply(command.sequence, result))\n"
                "            return True\n"
                "        return False\n"
                "    def serves(self, key: str) -> bool:\n",
            ),
            (
                "        elif isinstance(command, Transaction):\n",
                "        elif self.can_lock(command.keys) and self.shortcut(command):\n"
                "            pass\n"
                "        elif isinstance(command, Transaction):\n",
            ),
        ],
    },
)
bug(
    "26.5",
    misconception="an old owner may confirm a transaction that matches its copy",
    rejected_by="transactions_across_moves",
    edits={
        "reference": [
            (
                "    def serves(self, key: str) -> bool:\n",
                "    def shortcut(self, command):\n"
                "        if not all(shard_of(key) in self.store.shards for key in command.keys):\n"
                "            return False\n"
                "        values = {key: self.store.read(key) for key in command.keys}\n"
                "        result, writes = evaluate(command, values)\n"
                "        if isinstance(command, Transaction) and writes and writes.items() <= values.items():\n"
                "            self.answer(command.client, ClientReply(command.sequence, result))\n"
                "            return True\n"
                "        return False\n"
                "    def serves(self, key: str) -> bool:\n",
            ),
            (
                "        if not self.serves(command.keys[0]):\n",
                "        if not self.serves(command.keys[0]) and self.shortcut(command):\n"
                "            return\n"
                "        if not self.serves(command.keys[0]):\n",
            ),
        ],
        "no_wait": [
            (
                "    def serves(self, key: str) -> bool:\n",
                "    def shortcut(self, command):\n"
                "        if not all(shard_of(key) in self.store.shards for key in command.keys):\n"
                "            return False\n"
                "        values = {key: self.store.read(key) for key in command.keys}\n"
                "        result, writes = evaluate(command, values)\n"
                "        if isinstance(command, Transaction) and writes and writes.items() <= values.items():\n"
                "            self.answer(command.client, ClientReply(command.sequence, result))\n"
                "            return True\n"
                "        return False\n"
                "    def serves(self, key: str) -> bool:\n",
            ),
            (
                "        if not self.serves(command.keys[0]):\n",
                "        if not self.serves(command.keys[0]) and self.shortcut(command):\n"
                "            return\n"
                "        if not self.serves(command.keys[0]):\n",
            ),
            (
                "elif not self.serves(command.keys[0]):",
                "elif shard_of(command.keys[0]) not in self.store.shards:",
            ),
        ],
    },
)
bug(
    "26.5",
    misconception="a transaction need not lock a key whose value it leaves as it is",
    rejected_by="transactions_under_faults",
    edits={
        "reference": [
            (
                "        self.coordinating[id] = Coordination(",
                '        same = [s.key for s in transaction.steps if getattr(s, "f", "") == "put" and s.key in self.prepared[id] and s.value == self.store.read(s.key)]\n'
                "        self.prepared[id] = tuple(key for key in self.prepared[id] if key not in same)\n"
                "        self.coordinating[id] = Coordination(",
            )
        ],
        "no_wait": [
            (
                "            self.locks.update(dict.fromkeys(local,",
                '            same = [s.key for s in command.steps if getattr(s, "f", "") == "put" and s.key in local and s.value == self.store.read(s.key)]\n'
                "            local = [key for key in local if key not in same]\n"
                "            self.locks.update(dict.fromkeys(local,",
            ),
            (
                "evaluate(record.command, values)",
                "evaluate(record.command, dict.fromkeys(record.command.keys) | values)",
            ),
        ],
    },
)
bug(
    "26.2",
    misconception="an empty append needs no session entry",
    rejected_by="store_exactly_once",
    edits={
        "reference": [
            (
                "        elif self.is_free(command.keys):\n",
                '        elif isinstance(command, Command) and command.f == "append" and not command.value and self.is_free(command.keys):\n            self.answer(command.client, ClientReply(command.sequence, self.store.execute(command)))\n        elif self.is_free(command.keys):\n',
            )
        ],
        "no_wait": [
            (
                "        elif command.key in self.locks:\n",
                '        elif isinstance(command, Command) and command.f == "append" and not command.value and command.key not in self.locks:\n            self.answer(command.client, ClientReply(command.sequence, self.store.execute(command)))\n        elif command.key in self.locks:\n',
            )
        ],
    },
)
bug(
    "26.5",
    misconception="an empty append need not wait for a lock",
    rejected_by="isolation",
    edits={
        "reference": [
            (
                "        elif self.is_free(command.keys):\n",
                '        elif self.is_free(command.keys) or (isinstance(command, Command) and command.f == "append" and not command.value):\n',
            )
        ],
        "no_wait": [
            (
                "        elif command.key in self.locks:\n",
                '        elif command.key in self.locks and not (isinstance(command, Command) and command.f == "append" and not command.value):\n',
            )
        ],
    },
)
bug(
    "26.5",
    misconception="a transaction with only an empty append need not wait for a lock",
    rejected_by="transactions_under_faults",
    edits={
        "reference": [
            (
                "        elif self.is_free(command.keys):\n",
                '        elif self.is_free(command.keys) or (len(command.keys) == 1 and all(getattr(s, "value", None) == "" for s in getattr(command, "steps", [None]))):\n',
            )
        ],
        "no_wait": [
            (
                "        elif isinstance(command, Transaction):\n",
                '        elif len(command.keys) == 1 and all(getattr(s, "value", None) == "" for s in getattr(command, "steps", [None])):\n            self.conclude(command.client, ClientReply(command.sequence, self.store.execute(command)))\n        elif isinstance(command, Transaction):\n',
            )
        ],
    },
)
