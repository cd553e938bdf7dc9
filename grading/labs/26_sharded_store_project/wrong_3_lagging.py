"""Lab 26, milestone 3: wrong answers about a shard that is reassigned while one of its moves is stuck."""

from grading.authoring.answers import bug

bug(
    "26.3",
    misconception="a pull is answered from any frozen copy, whatever its configuration",
    rejected_by="missed_configurations",
    edits={
        "pull": [("self.outgoing.get(message.shard) == message.number:", "message.shard in self.outgoing:")],
        "wound_wait": [
            (
                "if number == self.config.number and shard in self.outgoing and not self.in_use(shard):",
                "if shard in self.outgoing and not self.in_use(shard):",
            )
        ],
    },
)
