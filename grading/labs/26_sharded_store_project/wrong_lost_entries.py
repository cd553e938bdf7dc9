"""Lab 26: a leader remembers an entry until it applies it, although a view change can lose the entry."""

from grading.authoring.answers import bug

bug(
    "26.1",
    misconception="the controller ignores retries of a submitted command, even after a view change",
    rejected_by="controller_under_faults",
    edits={
        "reference": [
            (
                "        self.configs = [Config()]\n",
                "        self.configs = [Config()]\n        self.submitted = set()\n",
            ),
            (
                "                if not self.log.submit(command):\n",
                "                if command in self.submitted:\n"
                "                    return\n"
                "                if self.log.submit(command):\n"
                "                    self.submitted.add(command)\n"
                "                else:\n",
            ),
            (
                "        if isinstance(command, Query):\n",
                "        self.submitted.discard(command)\n        if isinstance(command, Query):\n",
            ),
        ],
        "linear_commit": [
            (
                "        self.history = [Config()]\n",
                "        self.history = [Config()]\n        self.submitted = set()\n",
            ),
            (
                "                if not self.log.submit(command):\n",
                "                if command in self.submitted:\n"
                "                    return\n"
                "                if self.log.submit(command):\n"
                "                    self.submitted.add(command)\n"
                "                else:\n",
            ),
            (
                "        if isinstance(command, Query):\n",
                "        self.submitted.discard(command)\n        if isinstance(command, Query):\n",
            ),
        ],
    },
)
bug(
    "26.2",
    misconception="a leader ignores retries of a submitted command, even after a view change",
    rejected_by="store_under_faults",
    edits={
        "reference": [
            (
                "        self.group = group_of(self.id)\n",
                "        self.group = group_of(self.id)\n        self.submitted = set()\n",
            ),
            (
                "    def apply(self, index: int, entry: Any) -> None:\n",
                "    def submit_once(self, entry):\n"
                "        if entry not in self.submitted and self.log.submit(entry):\n"
                "            self.submitted.add(entry)\n"
                "\n"
                "    def apply(self, index: int, entry: Any) -> None:\n"
                "        self.submitted.discard(entry)\n",
            ),
            (
                "        if not isinstance(message, ClientRequest):\n",
                "        if isinstance(message, ClientRequest) and self.log.is_leader:\n"
                "            self.submit_once(message.command)\n"
                "        elif not isinstance(message, ClientRequest):\n",
            ),
        ],
        "linear_commit": [
            (
                "        self.group = group_of(self.id)\n",
                "        self.group = group_of(self.id)\n        self.submitted = set()\n",
            ),
            (
                "    def apply(self, index: int, entry: Any) -> None:\n",
                "    def submit_once(self, entry):\n"
                "        if entry not in self.submitted and self.log.submit(entry):\n"
                "            self.submitted.add(entry)\n"
                "\n"
                "    def apply(self, index: int, entry: Any) -> None:\n"
                "        self.submitted.discard(entry)\n",
            ),
            (
                "        elif actor.lock is None or not is_new:\n",
                "        elif actor.lock is None and isinstance(entry, Command):\n"
                "            self.submit_once(entry)\n"
                "        elif actor.lock is None or not is_new:\n",
            ),
        ],
    },
)
bug(
    "26.3",
    misconception="a leader ignores retransmissions of a submitted shard, even after a view change",
    rejected_by="failover_during_migration",
    edits={
        "reference": [
            (
                "        self.group = group_of(self.id)\n",
                "        self.group = group_of(self.id)\n        self.submitted = set()\n",
            ),
            (
                "    def apply(self, index: int, entry: Any) -> None:\n",
                "    def submit_once(self, entry):\n"
                "        if entry not in self.submitted and self.log.submit(entry):\n"
                "            self.submitted.add(entry)\n"
                "\n"
                "    def apply(self, index: int, entry: Any) -> None:\n"
                "        self.submitted.discard(entry)\n",
            ),
            (
                "        if not isinstance(message, ClientRequest):\n",
                "        if isinstance(message, InstallShard):\n"
                "            self.submit_once(message)\n"
                "        elif not isinstance(message, ClientRequest):\n",
            ),
        ],
        "linear_commit": [
            (
                "        self.group = group_of(self.id)\n",
                "        self.group = group_of(self.id)\n        self.submitted = set()\n",
            ),
            (
                "    def apply(self, index: int, entry: Any) -> None:\n",
                "    def submit_once(self, entry):\n"
                "        if entry not in self.submitted and self.log.submit(entry):\n"
                "            self.submitted.add(entry)\n"
                "\n"
                "    def apply(self, index: int, entry: Any) -> None:\n"
                "        self.submitted.discard(entry)\n",
            ),
            (
                "config.number))\n                else:\n                    self.log.submit(msg)\n",
                "config.number))\n                else:\n                    self.submit_once(msg)\n",
            ),
        ],
    },
)
bug(
    "26.4",
    misconception="a leader keeps an incoming shard until it applies it, even after restoring a snapshot",
    rejected_by="moved_shards_are_deleted",
    edits={
        "reference": [
            (
                "        self.group = group_of(self.id)\n",
                "        self.group = group_of(self.id)\n        self.arriving = {}\n",
            ),
            (
                "        if not isinstance(message, ClientRequest):\n            self.log.submit(message)\n",
                "        if not isinstance(message, ClientRequest):\n"
                "            if self.log.submit(message) and isinstance(message, InstallShard):\n"
                "                self.arriving[message.data.shard] = message\n",
            ),
            (
                "        shard = install.data.shard\n",
                "        shard = install.data.shard\n        self.arriving.pop(shard, None)\n",
            ),
        ],
        "linear_commit": [
            (
                "        self.group = group_of(self.id)\n",
                "        self.group = group_of(self.id)\n        self.arriving = {}\n",
            ),
            (
                "config.number))\n                else:\n                    self.log.submit(msg)\n",
                "config.number))\n"
                "                elif self.log.submit(msg):\n"
                "                    self.arriving[data.shard] = msg\n",
            ),
            (
                "        shard = parcel.data.shard\n",
                "        shard = parcel.data.shard\n        self.arriving.pop(shard, None)\n",
            ),
        ],
    },
)
bug(
    "26.5",
    misconception="a leader ignores retransmissions of a submitted prepare, even after a view change",
    rejected_by="commit_failover",
    edits={
        "reference": [
            (
                "        self.group = group_of(self.id)\n",
                "        self.group = group_of(self.id)\n        self.submitted = set()\n",
            ),
            (
                "    def apply(self, index: int, entry: Any) -> None:\n",
                "    def submit_once(self, entry):\n"
                "        if entry not in self.submitted and self.log.submit(entry):\n"
                "            self.submitted.add(entry)\n"
                "\n"
                "    def apply(self, index: int, entry: Any) -> None:\n"
                "        self.submitted.discard(entry)\n",
            ),
            (
                "        if not isinstance(message, ClientRequest):\n",
                "        if isinstance(message, Prepare):\n"
                "            self.submit_once(message)\n"
                "        elif not isinstance(message, ClientRequest):\n",
            ),
        ],
        "linear_commit": [
            (
                "        self.group = group_of(self.id)\n",
                "        self.group = group_of(self.id)\n        self.submitted = set()\n",
            ),
            (
                "    def apply(self, index: int, entry: Any) -> None:\n",
                "    def submit_once(self, entry):\n"
                "        if entry not in self.submitted and self.log.submit(entry):\n"
                "            self.submitted.add(entry)\n"
                "\n"
                "    def apply(self, index: int, entry: Any) -> None:\n"
                "        self.submitted.discard(entry)\n",
            ),
            (
                "        elif actor.lock is None or not is_new:\n",
                "        elif actor.lock is None and isinstance(entry, Acquire):\n"
                "            self.submit_once(entry)\n"
                "        elif actor.lock is None or not is_new:\n",
            ),
        ],
    },
)
