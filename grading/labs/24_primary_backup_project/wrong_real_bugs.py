"""Lab 24: bugs that real systems shipped and fixed, each translated into the design that it fits."""

from grading.authoring.answers import bug

bug(
    "24.2",
    misconception="an update that follows a gap is applied, but does not advance the backup's version",
    rejected_by="unreliable_replication",
    known_from=("Hazelcast, PR 9205", "https://github.com/hazelcast/hazelcast/pull/9205"),
    edits={
        "unusual": [
            (
                "        self.shipped = self.received = 0\n",
                "        self.shipped = self.received = self.version = 0\n",
            ),
            (
                "        self.shipped = 0\n        self.received = 0\n",
                "        self.shipped = 0\n        self.received = self.version = 0\n",
            ),
            (
                "        if update.serial <= self.received:\n"
                "            return\n"
                "        self.received = update.serial\n",
                "        if update.serial <= self.version:\n"
                "            return\n"
                "        if update.is_complete or update.serial == self.version + 1:\n"
                "            self.version = update.serial\n"
                "        self.received = max(self.received, update.serial)\n",
            ),
        ]
    },
)
bug(
    "24.4",
    misconception="a restarted server accepts a state transfer that was meant for its earlier incarnation",
    rejected_by="old_messages",
    known_from=("KAFKA-7235", "https://github.com/apache/kafka/pull/5821"),
    edits={
        "pipelined": [
            (
                "                if view == self.view and view.backup == self.me:\n"
                "                    self.on_transfer(source, message)\n",
                "                if view == self.view:\n"
                "                    self.on_transfer(source, message)\n",
            ),
            (
                "if view == self.view.number and self.view.backup == self.me:\n",
                "if view == self.view.number:\n",
            ),
        ]
    },
)

# A replica remembered a delete for one minute. A write that was delayed for longer then undid it.
bug(
    "24.4",
    misconception="the backup recognizes an outdated update only for a minute",
    known_from=("Elasticsearch PR 28790", "https://github.com/elastic/elasticsearch/pull/28790"),
    rejected_by="old_messages",
    edits={
        "full_sync": [
            ("        self.installed_view = 0\n", "        self.installed_view = self.installed_ms = 0\n"),
            (
                "        if self.installed_view == update.view.number and update.version <= self.version:\n",
                "        is_remembered = self.now_ms < self.installed_ms + 60_000\n"
                "        if is_remembered and self.installed_view == update.view.number and update.version <= self.version:\n",
            ),
            ("        for session in news:\n", "        self.installed_ms = self.now_ms\n        for session in news:\n"),
        ]
    },
)
# Without primary terms, a replica that followed a new primary still applied the operations of the old one.
bug(
    "24.4",
    misconception="a backup applies the operations of a replaced primary",
    known_from=("Elasticsearch PR 17044", "https://github.com/elastic/elasticsearch/pull/17044"),
    rejected_by="rejoining",
    edits={
        "reference": [
            (
                "            case Transfer() | Forward()",
                "            case Forward() if self.view.backup == self.me and source != self.view.primary.id:\n"
                "                self.on_forward(source, message)\n"
                "            case Transfer() | Forward()",
            )
        ]
    },
)
# An isolated primary reported its replica as failed, and confirmed the write without the master's answer.
bug(
    "24.2",
    misconception="the primary declares its backup failed without waiting for the view service",
    known_from=("Elasticsearch 7572", "https://github.com/elastic/elasticsearch/issues/7572"),
    rejected_by="replies_only_when_replicated",
    edits={
        "one_at_a_time": [
            ("                self.in_flight = request\n", "                self.in_flight, self.sent_ms = request, self.now_ms\n"),
            (
                "        else:\n            self.forward()\n",
                "        elif self.in_flight is not None and self.now_ms > self.sent_ms + 1_000:\n"
                "            self.on_ack(Ack(self.view.number, self.executed + 1))\n"
                "        else:\n            self.forward()\n",
            ),
        ]
    },
)
# A primary stepped down, rolled a write back, was elected again, and then confirmed that write.
bug(
    "24.4",
    misconception="a former primary that takes over again confirms a write that was rolled back",
    known_from=("MongoDB, write_concern_after_stepdown_and_stepup.js", "https://github.com/mongodb/mongo/blob/07b11864b6c8a72ad5572c900529a18372d072c9/jstests/replsets/write_concern_after_stepdown_and_stepup.js"),
    rejected_by="rejoining",
    edits={
        "ticking": [
            ("        self._ticks = 0\n", "        self._ticks = 0\n        self._results = {}\n"),
            ("            self._held.clear()\n", ""),
            ("            changed = ()", "            self._results[client] = reply\n            changed = ()"),
            ("self.send(client, self._sessions[client])", "self.send(client, self._results.pop(client, None) or self._sessions[client])"),
        ]
    },
)
