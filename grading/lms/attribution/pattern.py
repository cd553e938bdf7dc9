"""``collect --pattern``: identify students by matching paths to a template.

With ``{section}/{name}_{id}``, the file ``monday/Ada_s123/lab.ipynb`` gives an ``Upload`` with these fields:

    student    "s123", the proposed name of her folder
    origin     her metadata: the name "Ada", the section "monday", and known_as=("id:s123",)
    layout     "{section}/{name}_{id}", the naming scheme that ``collect`` reports
    entry      "monday/Ada_s123/", the part of the path that matched

``{name}`` is a personal name, whereas ``{student}`` may be a name or an ID of any kind. ``{group}`` only
stands in for the student. A later step finds the group's members on the roster.
"""

import re
from collections.abc import Sequence

from grading.classroom.people.identity import Origin
from grading.lms.attribution.uploads import Upload
from grading.lms.downloads.files import File, normal
from labkit.support.errors import CourseError

IDENTITIES = ("id", "email", "login", "student", "name", "group")
"""The placeholders that identify a student, in order of preference for naming the student's folder."""
PLACEHOLDERS = (*IDENTITIES, "section", "time")
WILDCARDS_MAX = 8
TOKEN = re.compile(r"(\{[^{}]*\}|\*+)")
"""Matches a wildcard, which is a placeholder or an asterisk."""
REDUNDANT_ENDING = re.compile(r"(?:/\*+)?(?:\.ipynb|\.zip)?$")
"""Matches an ending such as "/*.ipynb", which every pattern accepts anyway."""
TIME = re.compile(r"(\d{4})\D?(\d\d)\D?(\d\d)\D?(\d\d)\D?(\d\d)(?:\D?(\d\d))?(Z?)")
"""Matches year, month, day, hour, minute, and optionally seconds and "Z", with any separators."""
FORMS = {"id": r"(?=[^\W_]*\d)[^\W_]+", "time": r"\d{4}\D?\d\d\D?\d\d(?:\D?\d\d){0,3}Z?"}
"""The regular expressions of the placeholders that do not match all text.

An ID is alphanumeric with at least one digit, such as "s123". A time is like "2027-02-01" or "20270201-2359".
"""
SUFFIXES = r"(?: ?\(\d+\))?(?:\.(?:ipynb|json|txt|zip|tar|tgz|gz|pdf|html|py))*"
"""What may follow the pattern in a name: a copy's number, as in " (2)", and file extensions."""


class Pattern:
    """A pattern that matches the start of a path. The constructor raises CourseError for invalid patterns."""

    def __init__(self, text: str) -> None:
        self.text = text
        template = REDUNDANT_ENDING.sub("", normal(text).strip("/"), count=1)
        tokens = TOKEN.split(template)  # literal, wildcard, literal, ..., literal
        literals = tokens[::2]
        wildcards = tokens[1::2]
        _validate(text, literals, wildcards)
        self._regex = _compiled(literals, wildcards)

    def uploads(self, files: Sequence[File]) -> list[Upload]:
        """Return an ``Upload`` for each file, with an empty ``student`` if the path does not match."""
        return list(map(self._upload, files))

    def _upload(self, file: File) -> Upload:
        match = self._regex.match(file.path)
        if not match:
            return Upload(file, layout=self.text, problem=f"it does not match the pattern {self.text}")

        captured = match.groupdict()
        fields = {name: captured.get(name, "").strip() for name in PLACEHOLDERS}
        student = next((fields[name] for name in IDENTITIES if fields[name]), "")
        # The kind of {student} is unknown, so it is stored as a "name", a kind that need not be unique.
        identifiers = {"id": fields["id"], "login": fields["login"], "name": fields["student"]}
        known_as = tuple(f"{kind}:{text}" for kind, text in identifiers.items() if text)
        origin = Origin(fields["name"], fields["email"], known_as=known_as, section=fields["section"])
        return Upload(file, student, origin, _iso_time(fields["time"]), layout=self.text, entry=match[0])


def _validate(text: str, literals: Sequence[str], wildcards: Sequence[str]) -> None:
    names = [wildcard.strip("{}") for wildcard in wildcards if wildcard.startswith("{")]
    has_stray_brace = re.search("[{}]", "".join(literals))
    if has_stray_brace or not set(names).issubset(PLACEHOLDERS):
        known = ", ".join(f"{{{name}}}" for name in PLACEHOLDERS)
        raise CourseError(f"The pattern {text!r} has an unknown placeholder. Use {known} and *.")
    if set(names).isdisjoint(IDENTITIES):
        raise CourseError(f"The pattern {text!r} does not identify the student. Add {{student}} or {{id}}.")

    has_repeats = len(set(names)) < len(names)
    lacks_separator = "" in literals[1:-1]
    if has_repeats or lacks_separator or len(wildcards) > WILDCARDS_MAX:
        raise CourseError(
            f"The pattern {text!r} may have each placeholder once, and up to {WILDCARDS_MAX} "
            "placeholders and asterisks, with a separator between them."
        )


def _compiled(literals: Sequence[str], wildcards: Sequence[str]) -> re.Pattern[str]:
    regex = re.escape(literals[0])
    for wildcard, literal in zip(wildcards, literals[1:], strict=True):
        regex += _wildcard_regex(wildcard) + re.escape(literal)
    return re.compile(f"{regex}(?i:{SUFFIXES})(?:/|$)")


def _wildcard_regex(wildcard: str) -> str:
    if wildcard.startswith("*"):
        return "[^/]*?"
    name = wildcard.strip("{}")
    form = FORMS.get(name, "[^/]+?")
    return f"(?P<{name}>{form})"


def _iso_time(text: str) -> str:
    """Rewrite a time such as "20270201-2359" in ISO format. Return any other text unchanged."""
    match = TIME.fullmatch(text)
    if not match:
        return text
    year, month, day, hour, minute, second, zone = match.groups(default="00")
    return f"{year}-{month}-{day} {hour}:{minute}:{second}{zone}"
