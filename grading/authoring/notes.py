"""Regenerate the worked examples in a lab's notes.

For example, in labs/notes/09_raft.md, the text between "<!-- example: NAME -->" and "<!-- end -->" is the
result of the function NAME in grading/labs/09_raft/note_examples.py, which runs the reference solution.
"""

import argparse
import re
import runpy
import sys
from collections.abc import Iterable, Sequence
from dataclasses import replace
from pathlib import Path
from typing import NamedTuple

from grading.authoring.edits import EditError
from grading.content.course import CourseLab, open_lab
from labkit.loading.bundle import Bundle
from labkit.loading.sections import Section
from labkit.nodes.handles.program import LocalProgram
from labkit.support.errors import CourseError

EXAMPLE = re.compile(r"^<!-- example: (?P<name>\w+) -->\n.*?^<!-- end -->$", re.MULTILINE | re.DOTALL)


class Picture(NamedTuple):
    """An example that is drawn. `description` is the text for a reader who cannot see it."""

    svg: str
    description: str


class Reference(LocalProgram):
    """A lab's reference program, from which an example can remove a rule."""

    def __init__(self, bundle: Bundle) -> None:
        super().__init__(bundle.load().namespace)
        self._bundle = bundle

    def edited(self, old: str, new: str) -> Reference:
        """Return a copy in which `old` is replaced. It must occur once, in the given code or a solution."""
        bundle = self._bundle
        count = bundle.given.count(old) + sum(section.source.count(old) for section in bundle.sections)
        if count != 1:
            raise EditError(f"the old text occurs {count} times instead of once: {old!r}")
        sections = tuple(Section(cell.name, cell.source.replace(old, new)) for cell in bundle.sections)
        return Reference(replace(bundle, given=bundle.given.replace(old, new), sections=sections))


def reference_of(lab: CourseLab) -> Reference:
    """Load a lab's given code, setup cells and reference solutions."""
    return Reference(lab.program(lab.submitted(), exercises=()))


def table(headings: Sequence[str], rows: Iterable[Sequence[object]]) -> str:
    """Return a Markdown table."""
    lines = [_row(headings), "|" + "---|" * len(headings)]
    lines += [_row(row) for row in rows]
    return "\n".join(lines)


def _row(values: Sequence[object]) -> str:
    cells = [str(value).replace("|", r"\|") for value in values]
    return f"| {' | '.join(cells)} |"


def notes_path(lab: CourseLab) -> Path:
    return lab.lab.folder.parent / "notes" / f"{lab.name}.md"


def generated_files(lab: CourseLab) -> dict[Path, str]:
    """Run a lab's examples, and return the text that its notes and their pictures should have."""
    notes = notes_path(lab)
    source = lab.own / "note_examples.py"
    if not notes.exists():
        raise CourseError(f"Lab {lab.id} has no notes. Write them in {notes}.")
    functions = runpy.run_path(str(source)) if source.exists() else {}
    program = reference_of(lab)
    files: dict[Path, str] = {}

    def regenerate(block: re.Match[str]) -> str:
        name = block["name"]
        if name not in functions:
            raise CourseError(f"{notes.name} has the example {name}. Define that function in {source}.")
        example = functions[name](program)
        # isinstance(example, Picture) would fail under python -m, which loads this module a second time.
        if isinstance(example, str):
            markdown = example
        else:
            link = f"figures/{lab.id}_{name}.svg"
            files[notes.parent / link] = example.svg.rstrip() + "\n"
            markdown = f"![{example.description}]({link})"
        return f"<!-- example: {name} -->\n\n{markdown.strip()}\n\n<!-- end -->"

    files[notes] = EXAMPLE.sub(regenerate, notes.read_text(encoding="utf-8"))
    return files


def main() -> int:
    """Write the examples of the labs on the command line."""
    parser = argparse.ArgumentParser(prog="python -m grading.authoring.notes", description=__doc__)
    parser.add_argument("labs", nargs="+", help="the labs' numbers")
    for lab_id in parser.parse_args().labs:
        try:
            files = generated_files(open_lab(lab_id))
        except CourseError as error:
            parser.error(str(error))
        for path, text in files.items():
            path.parent.mkdir(exist_ok=True)
            path.write_text(text, encoding="utf-8")
    return 0


if __name__ == "__main__":
    sys.exit(main())
