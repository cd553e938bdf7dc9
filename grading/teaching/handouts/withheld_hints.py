"""Remove withheld hints from a handout, save the hint policy, and check that no file leaks a hint.

The instructor's policy gives each lab a *level*, which says which hints of each exercise to withhold: "none",
"last" or "all". With "last", an exercise's entry in the lab's hints file becomes::

    ["first hint", "second hint", "Your instructor has withheld this hint."]

The file also lists the numbers of the withheld hints, here ``[3]``, under ``WITHHELD_KEY``.

The ``handout`` command calls ``withhold`` on `stage`. It then updates the handout in `folder` from there, and
calls ``require_absent``.
"""

import html
import json
import re
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from pathlib import Path

from grading.classroom.configuration.hint_policy import LEVELS, SETTING, HintPolicy
from grading.content.course import CourseLab
from labkit.course.files.folder import lab_folders
from labkit.course.files.lab_contents import HINTS_FILE, WITHHELD_KEY
from labkit.course.update import files
from labkit.support.errors import CourseError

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
        withholding = {lab_id: level for lab_id, level in levels.items() if level and level != "none"}
        return HintPolicy(course=None, labs=withholding)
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
        most_hints = max(map(len, hints.values()), default=0)
        withheld_numbers = policy.withheld(lab.id, most_hints)  # counted from 1
        if not withheld_numbers:
            continue

        first_withheld_index = withheld_numbers[0] - 1
        for texts in hints.values():
            for index in range(first_withheld_index, len(texts)):
                removed.append(texts[index])
                texts[index] = PLACEHOLDER
        text = json.dumps({**hints, WITHHELD_KEY: withheld_numbers}, ensure_ascii=False, indent=1) + "\n"
        (stage / "labs" / lab.name / HINTS_FILE).write_text(text, encoding="utf-8")
    return removed


def files_with(hints: Iterable[str], paths: Iterable[Path]) -> list[Path]:
    """Return the files that contain any of these hints, whether as plain text, JSON or HTML."""
    wanted = [letters for letters in map(_letters, hints) if letters]
    matching = []
    for path in paths:
        if wanted and path.is_file():
            text = _letters(_text_of(path))
            if any(hint in text for hint in wanted):
                matching.append(path)
    return matching


def require_absent(hints: Iterable[str], folder: Path, stage: Path) -> None:
    """Raise CourseError if a withheld hint remains in the handout, for example in a backup or cell output."""
    paths = (path for path in sorted(folder.rglob("*")) if not _is_exempt_from_search(path, folder, stage))
    if leaking := files_with(hints, paths):
        raise CourseError(
            f"These files contain withheld hints: {', '.join(map(str, leaking))}. "
            "Remove them, then run this command again before students get the handout."
        )


def report(folder: Path, labs: Mapping[str, CourseLab], policy: HintPolicy) -> Iterator[str]:
    """Report the withheld hints, and warn if the handout in `folder` has already released some of them."""
    levels = {lab_id: policy.level(lab_id) for lab_id, lab in labs.items() if lab.lab.hints()}
    previous_levels = {lab_id: _level_in(folder / "labs" / labs[lab_id].name) for lab_id in levels}
    yield from _level_changes(previous_levels, levels)

    for level, description in (("last", "the last hint"), ("all", "all hints")):
        lab_ids = [lab_id for lab_id in levels if levels[lab_id] == level]
        if lab_ids:
            yield f"Withheld: {description} of each exercise in labs {', '.join(lab_ids)}."


def _level_changes(previous_levels: Mapping[str, str | None], levels: Mapping[str, str]) -> Iterator[str]:
    """Report the labs that now withhold more hints, and those that withhold fewer."""
    stricter = []
    released = []
    for lab_id, level in levels.items():
        previous = previous_levels[lab_id]
        if previous is None:
            continue
        if LEVELS.index(level) > LEVELS.index(previous):
            stricter.append(lab_id)
        elif LEVELS.index(level) < LEVELS.index(previous):
            released.append(lab_id)

    if stricter:
        yield (
            f"Warning: the handout already had hints that are now withheld (labs {', '.join(stricter)}). "
            "An update removes them from a student's hints file, but not from saved outputs or other copies."
        )
    if released:
        yield f"Released hints of labs {', '.join(released)}. Students get them with their next update."


def _level_in(lab_folder: Path) -> str | None:
    """Return which hints are withheld: "none", "last" or "all". Return None if the file is unreadable."""
    try:
        withheld_numbers = json.loads((lab_folder / HINTS_FILE).read_bytes()).get(WITHHELD_KEY)
        if not withheld_numbers:
            return "none"
        withholds_first_hint = 1 in withheld_numbers
        return "all" if withholds_first_hint else "last"
    except OSError, ValueError, TypeError, AttributeError:
        return None


def _is_exempt_from_search(path: Path, folder: Path, stage: Path) -> bool:
    """Return True if `path` is identical to its original in `stage`, and so need not be searched for hints.

    A file with "hint" in its name, such as ``hints.json.bak``, is always searched.
    """
    staged = stage / path.relative_to(folder)
    if "hint" in path.name.lower() or not (staged.is_file() and path.is_file()):
        return False
    return staged.read_bytes() == path.read_bytes()


def _text_of(path: Path) -> str:
    """Return a file's text, without JSON's syntax or the HTML markup that a displayed hint has."""
    text = path.read_text(encoding="utf-8-sig", errors="replace")
    with suppress(ValueError, RecursionError):
        text = "".join(_strings(json.loads(text)))
    return html.unescape(re.sub("</?code>", "", text))


def _strings(value: object) -> Iterator[str]:
    """Yield all strings in a JSON value, except the keys of objects."""
    if isinstance(value, str):
        yield value
    elif isinstance(value, list | dict):
        items = value.values() if isinstance(value, dict) else value
        for item in items:
            yield from _strings(item)


def _letters(text: str) -> str:
    """Remove whitespace and punctuation, so that a hint compares equal in plain text, JSON and HTML."""
    return re.sub(r"\W+", "", text)
