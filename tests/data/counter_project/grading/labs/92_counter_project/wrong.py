"""Lab 92, wrong answers."""

from grading.authoring.answers import bug

bug(
    "92.1",
    misconception="duplicates are applied again",
    rejected_by="ignores_duplicates",
    edits={
        "reference": [("request.id > self.last", "True")],
        "log": [("request not in self.log", "True")],
    },
)

bug(
    "92.2",
    misconception="nothing is persisted",
    rejected_by="survives_a_crash",
    edits={
        "reference": [("self.storage.save(total=self.total, last=self.last)", "pass")],
        "log": [("self.storage.save(log=self.log)", "pass")],
    },
)
