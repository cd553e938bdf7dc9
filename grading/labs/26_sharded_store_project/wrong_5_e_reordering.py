"""Lab 26, milestone 5: wrong answers about decisions and configurations that arrive late."""

from grading.authoring.answers import bug

bug(
    "26.5",
    misconception="a late decision lowers the number of its client's last finished transaction",
    rejected_by="late_commit_messages",
    edits={
        "reference": [("max(sequence, self.finished.get(client, 0))", "sequence")],
        "pull": [("max(sequence, self.released[shard].get(client, 0))", "sequence")],
    },
)
