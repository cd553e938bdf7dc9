"""Lab 24: more bugs that real systems had and fixed, each adapted to one design."""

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
