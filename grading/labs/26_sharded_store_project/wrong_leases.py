"""Lab 26: wrong answers in which a leader serves reads from its own state while it holds a lease."""

from grading.authoring.answers import bug

bug(
    "26.1",
    misconception="the controller answers a Query under a lease that starts when an entry commits",
    rejected_by="stale_controller",
    edits={
        "reference": [
            (
                "class Controller(Node):\n",
                "class Controller(Node):\n    lease_ms = 0.0\n\n",
            ),
            (
                "    def apply(self, index: int, command: Join | Leave | Move | Query) -> None:\n",
                "    def apply(self, index: int, command: Join | Leave | Move | Query) -> None:\n"
                "        self.lease_ms = self.now_ms + 300 if self.log.is_leader else 0\n",
            ),
            (
                "            case ClientRequest(command):\n"
                "                if not self.log.submit(command):\n",
                "            case ClientRequest(Query(client, sequence, None)) if (\n"
                "                self.log.is_leader and self.now_ms < self.lease_ms\n"
                "            ):\n"
                "                self.send(client, ClientReply(sequence, self.configs[-1]))\n"
                "            case ClientRequest(command):\n"
                "                if not self.log.submit(command):\n",
            ),
        ],
        "linear_commit": [
            (
                "class Controller(Node):\n",
                "class Controller(Node):\n    lease_ms = 0.0\n\n",
            ),
            (
                "    def apply(self, index: int, command: Join | Leave | Move | Query) -> None:\n",
                "    def apply(self, index: int, command: Join | Leave | Move | Query) -> None:\n"
                "        self.lease_ms = self.now_ms + 300 if self.log.is_leader else 0\n",
            ),
            (
                "            case ClientRequest(command):\n"
                "                if not self.log.submit(command):\n",
                "            case ClientRequest(Query(client, sequence, None)) if (\n"
                "                self.log.is_leader and self.now_ms < self.lease_ms\n"
                "            ):\n"
                "                self.send(client, ClientReply(sequence, self.history[-1]))\n"
                "            case ClientRequest(command):\n"
                "                if not self.log.submit(command):\n",
            ),
        ],
    },
)
bug(
    "26.1",
    misconception="the controller answers a Query under a lease that is shorter than the log's timeout",
    rejected_by="stale_controller",
    edits={
        "reference": [
            (
                "class Controller(Node):\n",
                "class Controller(Node):\n    lease_ms, submitted = 0.0, None\n\n",
            ),
            (
                "    def apply(self, index: int, command: Join | Leave | Move | Query) -> None:\n",
                "    def apply(self, index: int, command: Join | Leave | Move | Query) -> None:\n"
                "        if self.log.is_leader and self.submitted and self.submitted[0] == command:\n"
                "            self.lease_ms = self.submitted[1] + 200\n",
            ),
            (
                "            case ClientRequest(command):\n"
                "                if not self.log.submit(command):\n",
                "            case ClientRequest(Query(client, sequence, None)) if (\n"
                "                self.log.is_leader and self.now_ms < self.lease_ms\n"
                "            ):\n"
                "                self.send(client, ClientReply(sequence, self.configs[-1]))\n"
                "            case ClientRequest(command):\n"
                "                self.submitted = command, self.now_ms\n"
                "                if not self.log.submit(command):\n",
            ),
        ],
        "linear_commit": [
            (
                "class Controller(Node):\n",
                "class Controller(Node):\n    lease_ms, submitted = 0.0, None\n\n",
            ),
            (
                "    def apply(self, index: int, command: Join | Leave | Move | Query) -> None:\n",
                "    def apply(self, index: int, command: Join | Leave | Move | Query) -> None:\n"
                "        if self.log.is_leader and self.submitted and self.submitted[0] == command:\n"
                "            self.lease_ms = self.submitted[1] + 200\n",
            ),
            (
                "            case ClientRequest(command):\n"
                "                if not self.log.submit(command):\n",
                "            case ClientRequest(Query(client, sequence, None)) if (\n"
                "                self.log.is_leader and self.now_ms < self.lease_ms\n"
                "            ):\n"
                "                self.send(client, ClientReply(sequence, self.history[-1]))\n"
                "            case ClientRequest(command):\n"
                "                self.submitted = command, self.now_ms\n"
                "                if not self.log.submit(command):\n",
            ),
        ],
    },
)
bug(
    "26.2",
    misconception="the leader answers a get under a lease that starts when an entry commits",
    rejected_by="stale_server",
    edits={
        "reference": [
            (
                "class ShardServer(Node):\n",
                "class ShardServer(Node):\n    lease_ms = 0.0\n\n",
            ),
            (
                "    def apply(self, index: int, entry: Any) -> None:\n",
                "    def apply(self, index: int, entry: Any) -> None:\n"
                "        self.lease_ms = self.now_ms + 300 if self.log.is_leader else 0\n",
            ),
            (
                "        if not isinstance(message, ClientRequest):\n",
                "        if isinstance(message, ClientRequest):\n"
                "            command = message.command\n"
                "            if self.log.is_leader and self.now_ms < self.lease_ms and self.is_free(command.keys):\n"
                '                if isinstance(command, Command) and command.f == "get":\n'
                "                    result = self.store.read(command.key)\n"
                "                    self.answer(command.client, ClientReply(command.sequence, result))\n"
                "                    return\n"
                "        if not isinstance(message, ClientRequest):\n",
            ),
        ],
        "linear_commit": [
            (
                "class ShardServer(Node):\n",
                "class ShardServer(Node):\n    lease_ms = 0.0\n\n",
            ),
            (
                "    def apply(self, index: int, entry: Any) -> None:\n",
                "    def apply(self, index: int, entry: Any) -> None:\n"
                "        self.lease_ms = self.now_ms + 300 if self.log.is_leader else 0\n",
            ),
            (
                "            case ClientRequest(command):\n                self.on_request(command)\n",
                "            case ClientRequest(command) if (\n"
                '                isinstance(command, Command) and command.f == "get"\n'
                "                and self.log.is_leader and self.now_ms < self.lease_ms\n"
                "                and all(self.actors.get(shard_of(key)) for key in command.keys)\n"
                "                and not any(self.actors[shard_of(key)].lock for key in command.keys)\n"
                "            ):\n"
                "                self.answer(command, self.store.read(command.key))\n"
                "            case ClientRequest(command):\n"
                "                self.on_request(command)\n",
            ),
        ],
    },
)
bug(
    "26.2",
    misconception="the leader answers a get under a lease that is shorter than the log's timeout",
    rejected_by="stale_server",
    edits={
        "reference": [
            (
                "class ShardServer(Node):\n",
                "class ShardServer(Node):\n    lease_ms, submitted = 0.0, None\n\n",
            ),
            (
                "    def apply(self, index: int, entry: Any) -> None:\n",
                "    def apply(self, index: int, entry: Any) -> None:\n"
                "        if self.log.is_leader and self.submitted and self.submitted[0] == entry:\n"
                "            self.lease_ms = self.submitted[1] + 200\n",
            ),
            (
                "        if not isinstance(message, ClientRequest):\n",
                "        if isinstance(message, ClientRequest):\n"
                "            command = message.command\n"
                "            self.submitted = command, self.now_ms\n"
                "            if self.log.is_leader and self.now_ms < self.lease_ms and self.is_free(command.keys):\n"
                '                if isinstance(command, Command) and command.f == "get":\n'
                "                    result = self.store.read(command.key)\n"
                "                    self.answer(command.client, ClientReply(command.sequence, result))\n"
                "                    return\n"
                "        if not isinstance(message, ClientRequest):\n",
            ),
        ],
        "linear_commit": [
            (
                "class ShardServer(Node):\n",
                "class ShardServer(Node):\n    lease_ms, submitted = 0.0, None\n\n",
            ),
            (
                "    def apply(self, index: int, entry: Any) -> None:\n",
                "    def apply(self, index: int, entry: Any) -> None:\n"
                "        if self.log.is_leader and self.submitted and self.submitted[0] == entry:\n"
                "            self.lease_ms = self.submitted[1] + 200\n",
            ),
            (
                "            case ClientRequest(command):\n                self.on_request(command)\n",
                "            case ClientRequest(command) if (\n"
                '                isinstance(command, Command) and command.f == "get"\n'
                "                and self.log.is_leader and self.now_ms < self.lease_ms\n"
                "                and all(self.actors.get(shard_of(key)) for key in command.keys)\n"
                "                and not any(self.actors[shard_of(key)].lock for key in command.keys)\n"
                "            ):\n"
                "                self.answer(command, self.store.read(command.key))\n"
                "            case ClientRequest(command):\n"
                "                self.submitted = command, self.now_ms\n"
                "                self.on_request(command)\n",
            ),
        ],
    },
)
bug(
    "26.5",
    misconception="the leader answers a read-only transaction under a lease",
    rejected_by="commit_failover",
    edits={
        "reference": [
            (
                "class ShardServer(Node):\n",
                "class ShardServer(Node):\n    lease_ms = 0.0\n\n",
            ),
            (
                "    def apply(self, index: int, entry: Any) -> None:\n",
                "    def apply(self, index: int, entry: Any) -> None:\n"
                "        self.lease_ms = self.now_ms + 300 if self.log.is_leader else 0\n",
            ),
            (
                "        if not isinstance(message, ClientRequest):\n",
                "        if isinstance(message, ClientRequest):\n"
                "            command = message.command\n"
                "            if self.log.is_leader and self.now_ms < self.lease_ms and self.is_free(command.keys):\n"
                '                if {getattr(s, "f", "") for s in getattr(command, "steps", ())} == {"get"}:\n'
                "                    result = self.store.execute(command)\n"
                "                    self.answer(command.client, ClientReply(command.sequence, result))\n"
                "                    return\n"
                "        if not isinstance(message, ClientRequest):\n",
            ),
        ],
        "linear_commit": [
            (
                "class ShardServer(Node):\n",
                "class ShardServer(Node):\n    lease_ms = 0.0\n\n",
            ),
            (
                "    def apply(self, index: int, entry: Any) -> None:\n",
                "    def apply(self, index: int, entry: Any) -> None:\n"
                "        self.lease_ms = self.now_ms + 300 if self.log.is_leader else 0\n",
            ),
            (
                "            case ClientRequest(command):\n                self.on_request(command)\n",
                "            case ClientRequest(command) if (\n"
                '                {getattr(s, "f", "") for s in getattr(command, "steps", ())} == {"get"}\n'
                "                and self.log.is_leader and self.now_ms < self.lease_ms\n"
                "                and all(self.actors.get(shard_of(key)) for key in command.keys)\n"
                "                and not any(self.actors[shard_of(key)].lock for key in command.keys)\n"
                "            ):\n"
                "                self.answer(command, self.store.execute(command))\n"
                "            case ClientRequest(command):\n"
                "                self.on_request(command)\n",
            ),
        ],
    },
)
