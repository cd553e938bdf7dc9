"""Remove withheld hints from a handout, save the hint policy, and check that no file leaks a hint.

A handout is the copy of the course that the instructor gives to students.
"""

from __future__ import annotations

import html
import json
import re
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any

from grading.classroom.hint_policy import LEVELS, SETTING, HintPolicy
from grading.content.course import CourseLab
from labkit.command.update import files
from labkit.notebook.course.folder import lab_folders
from labkit.notebook.course.lab import HINTS_FILE, WITHHELD_KEY, CourseError

POLICY_FILE = Path(".labkit", "hint_policy.json")
PLACEHOLDER = "Your instructor has withheld this hint."
"""The text that replaces a withheld hint. Older labkit releases ignore WITHHELD_KEY and display this text."""


def stored_policy(folder: Path) -> HintPolicy:
    """Return the hint policy that was last applied to the handout in `folder`."""
    path = folder / POLICY_FILE
    try:
        if path.exists():
            return HintPolicy(**json.loads(path.read_bytes()))
        # A copied handout may lack the hidden .labkit/ folder, so infer the policy from the labs' hint files.
        levels = {lab.name[:2]: _level_in(lab) for lab in lab_folders(folder)}
        return HintPolicy(None, {id: level for id, level in levels.items() if level and level != "none"})
    except (OSError, ValueError, TypeError, AttributeError) as error:
        raise CourseError(
            f"{path} is damaged or unreadable. Nothing was changed. "
            f"Set {SETTING} under [handout] in course.toml, then run this command again."
        ) from error


def store_policy(folder: Path, policy: HintPolicy) -> None:
    """Save the hint policy in the handout. Do nothing if the instructor has never set a policy."""
    if policy != HintPolicy():
        content = {"course": policy.course, "labs": dict(policy.labs)}
        files.write(folder / POLICY_FILE, json.dumps(content, sort_keys=True).encode())


def withhold(stage: Path, labs: Iterable[CourseLab], policy: HintPolicy) -> list[str]:
    """Replace the withheld hints in `stage`, a copy of the course, and return their texts."""
    removed = []
    for lab in labs:
        hints = {name: list(texts) for name, texts in lab.lab.hints().items()}
        if numbers := policy.withheld(lab.id, max(map(len, hints.values()), default=0)):
            for texts in hints.values():
                removed += texts[numbers[0] - 1 :]
                texts[numbers[0] - 1 :] = [PLACEHOLDER] * len(texts[numbers[0] - 1 :])
            text = json.dumps({**hints, WITHHELD_KEY: numbers}, ensure_ascii=False, indent=1) + "\n"
            (stage / "labs" / lab.name / HINTS_FILE).write_text(text, encoding="utf-8")
    return removed


def files_with(hints: Iterable[str], paths: Iterable[Path]) -> list[Path]:
    """Return the files that contain any of these hints, whether as plain text, JSON or HTML."""
    wanted = [letters for hint in hints if (letters := _letters(hint))]
    texts = ((path, _letters(_text_of(path))) for path in paths if wanted and path.is_file())
    return [path for path, text in texts if any(hint in text for hint in wanted)]


def require_absent(hints: Iterable[str], folder: Path, stage: Path) -> None:
    """Raise CourseError if a withheld hint remains in the handout, for example in a backup or cell output."""
    paths = (path for path in sorted(folder.rglob("*")) if not _is_course_file(path, folder, stage))
    if found := files_with(hints, paths):
        raise CourseError(
            f"These files contain withheld hints: {', '.join(map(str, found))}. "
            "Remove them, then run this command again before students get the handout."
        )


def report(folder: Path, labs: Mapping[str, CourseLab], policy: HintPolicy) -> Iterator[str]:
    """Report the withheld hints, and warn if the handout in `folder` has already released some of them."""
    levels = {id: policy.level(id) for id, lab in labs.items() if lab.lab.hints()}
    before = {id: _level_in(folder / "labs" / labs[id].name) for id in levels}
    if late := [id for id in levels if LEVELS.index(levels[id]) > LEVELS.index(before[id] or "all")]:
        yield (
            f"Warning: the handout already had hints that are now withheld (labs {', '.join(late)}). "
            "An update removes them from a student's hints file, but not from saved outputs or other copies."
        )
    if released := [id for id in levels if LEVELS.index(levels[id]) < LEVELS.index(before[id] or "none")]:
        yield f"Released hints of labs {', '.join(released)}. Students get them with their next update."
    for level, what in (("last", "the last hint"), ("all", "all hints")):
        if ids := [id for id in levels if levels[id] == level]:
            yield f"Withheld: {what} of each exercise in labs {', '.join(ids)}."


def _level_in(lab_folder: Path) -> str | None:
    """Return which hints are withheld: "none", "last" or "all". Return None if the file is unreadable."""
    try:
        numbers = json.loads((lab_folder / HINTS_FILE).read_bytes()).get(WITHHELD_KEY)
        return "none" if not numbers else "all" if 1 in numbers else "last"
    except (OSError, ValueError, TypeError, AttributeError):
        return None


def _is_course_file(path: Path, folder: Path, stage: Path) -> bool:
    """Return True if `path` is identical to its original in `stage`, and so need not be searched for hints.

    A file with "hint" in its name, such as ``hints.json.bak``, is always searched.
    """
    staged = stage / path.relative_to(folder)
    if "hint" in path.name.lower() or not (staged.is_file() and path.is_file()):
        return False
    return staged.read_bytes() == path.read_bytes()


def _text_of(path: Path) -> str:
    text = path.read_text(encoding="utf-8-sig", errors="replace")
    with suppress(ValueError, RecursionError):
        text = "".join(_strings(json.loads(text)))
    return html.unescape(re.sub("</?code>", "", text))


def _strings(value: Any) -> Iterator[str]:
    if isinstance(value, str):
        yield value
    elif isinstance(value, list | dict):
        for item in value.values() if isinstance(value, dict) else value:
            yield from _strings(item)


def _letters(text: str) -> str:
    """Remove whitespace and punctuation, so that a hint compares equal in plain text, JSON and HTML."""
    return re.sub(r"\W+", "", text)
