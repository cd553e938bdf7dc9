"""Lab 26: bugs that need one old message, and no other, to arrive during later work."""

from grading.authoring.answers import bug

bug(
    "26.3",
    misconception="an old shard is acknowledged with the receiver's current configuration number",
    rejected_by="stale_migration_messages",
    edits={
        "reference": [
            ("ShardInstalled(install.number, shard)", "ShardInstalled(self.config.number, shard)"),
            (
                "if installed.number == self.config.number and installed.shard in self.outgoing:",
                "if installed.number >= self.config.number and installed.shard in self.outgoing:",
            ),
        ],
        "no_wait": [
            ("HandoffAck(message.number, self.group)", "HandoffAck(self.config.number, self.group)"),
            (
                "case Handoff() | HandoffAck() if message.number ==",
                "case Handoff() | HandoffAck() if message.number >=",
            ),
            ("if ack.number ==", "if ack.number >="),
        ],
    },
)
