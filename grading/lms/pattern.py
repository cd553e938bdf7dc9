"""``collect --pattern``: identify students by matching paths to a template like ``{section}/{name}_{id}``."""

from __future__ import annotations

import re
from collections.abc import Sequence

from grading.classroom.identity import Origin
from grading.lms.files import File, normal
from grading.lms.uploads import Upload
from labkit.notebook.course.lab import CourseError

IDENTITIES = ("id", "email", "login", "student", "name", "group")
"""The placeholders that identify a student, in order of preference for naming the student's folder."""
PLACEHOLDERS = (*IDENTITIES, "section", "time")
WILDCARDS_MAX = 8
TOKEN = re.compile(r"(\{[^{}]*\}|\*+)")
TIME = re.compile(r"(\d{4})\D?(\d\d)\D?(\d\d)\D?(\d\d)\D?(\d\d)(?:\D?(\d\d))?(Z?)")
FORMS = {"id": r"(?=[^\W_]*\d)[^\W_]+", "time": r"\d{4}\D?\d\d\D?\d\d(?:\D?\d\d){0,3}Z?"}
SUFFIXES = r"(?: ?\(\d+\))?(?:\.(?:ipynb|json|txt|zip|tar|tgz|gz|pdf|html|py))*"


class Pattern:
    """A pattern that matches the start of a path. The constructor raises CourseError for invalid patterns."""

    def __init__(self, text: str) -> None:
        self.text = text
        tokens = TOKEN.split(re.sub(r"(?:/\*+)?(?:\.ipynb|\.zip)?$", "", normal(text).strip("/"), count=1))
        names = [token[1:-1] for token in tokens[1::2] if token[0] == "{"]
        if set(names) - set(PLACEHOLDERS) or re.search("[{}]", "".join(tokens[::2])):
            known = ", ".join(f"{{{name}}}" for name in PLACEHOLDERS)
            raise CourseError(f"The pattern {text!r} has an unknown placeholder. Use {known} and *.")
        if set(names).isdisjoint(IDENTITIES):
            raise CourseError(
                f"The pattern {text!r} does not identify the student. Add {{student}} or {{id}}."
            )
        if len(set(names)) < len(names) or len(tokens[1::2]) > WILDCARDS_MAX or "" in tokens[2:-1:2]:
            raise CourseError(
                f"The pattern {text!r} may have each placeholder once, and up to {WILDCARDS_MAX} "
                "placeholders and asterisks, with a separator between them."
            )
        self._regex = _compiled(tokens)

    def uploads(self, files: Sequence[File]) -> list[Upload]:
        """Return an ``Upload`` for each file, with an empty ``student`` if the path does not match."""
        return list(map(self._upload, files))

    def _upload(self, file: File) -> Upload:
        found = self._regex.match(file.path)
        if not found:
            return Upload(file, layout=self.text, problem=f"it does not match the pattern {self.text}")
        fields = dict.fromkeys(PLACEHOLDERS, "") | {
            key: text.strip() for key, text in found.groupdict().items()
        }
        student = next((fields[name] for name in IDENTITIES if fields[name]), "")
        kinds = {"id": fields["id"], "login": fields["login"], "name": fields["student"]}
        known_as = tuple(f"{kind}:{text}" for kind, text in kinds.items() if text)
        origin = Origin(fields["name"], fields["email"], known_as=known_as, section=fields["section"])
        time = fields["time"]
        if parts := TIME.fullmatch(time):
            time = "{}-{}-{} {}:{}:{}{}".format(*parts.groups("00"))
        return Upload(file, student, origin, time, self.text, entry=found[0])


def _compiled(tokens: Sequence[str]) -> re.Pattern[str]:
    parts = []
    for at, token in enumerate(tokens):
        if at % 2 == 0:
            parts.append(re.escape(token))
        elif token[0] == "*":
            parts.append("[^/]*?")
        else:
            parts.append(f"(?P<{token[1:-1]}>{FORMS.get(token[1:-1], '[^/]+?')})")
    return re.compile(f"{''.join(parts)}(?i:{SUFFIXES})(?:/|$)")
