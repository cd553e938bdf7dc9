"""No notebook of a core lab shows most of an exercise's solution as code.

The overlap of a solution with a text is the share of the solution's tokens that lie in a run of RUN tokens
which also occurs in the text. The texts are all cells as handed out, and the code that `show_source` prints.
Hints are left out, because the student asks for them.
"""

import ast
import re
from collections.abc import Iterator

import pytest

from grading.content.course import ROOT, CourseLab, all_labs, open_lab
from labkit.course.files.prerequisites import read_listing

RUN = 4
OVERLAP_MAX = 0.55
CORE = [id for id in all_labs() if read_listing(next(ROOT.glob(f"labs/{id}_*"))).group == "core"]
ACCEPTED = {
    ("1.2", "CounterIds"): "the answer is one line, and the part that this attempt lacks is the exercise",
    ("3.1", "Courier"): "given code of a later exercise; it filters updates, but does not forward them",
    ("3.1", "Monger"): "the same",
    ("3.6", "PhiDetector"): "given code of a later exercise, with another test for suspicion",
    ("7.2", "level"): "the docstring lists the checkers' calls; their order and verdicts are the exercise",
    ("7.6", "TunableClient"): "only the names of attributes and helpers are shared",
    ("8.9", "Replica.campaign"): "a different transition, which sets some of the same attributes",
    ("9.3", "PreVoteRaft.on_pre_vote_reply"): "given code, four notebooks later, that counts other votes",
    ("9.10", "Raft.on_start"): "the exercise is to extend this method",
    ("9.22", "LogRaft.on_append_entries"): "the answer is two lines, and only a term comparison is shared",
    ("9.22", "PreVoteRaft.on_pre_vote_reply"): "the same",
    ("10.4", "become_leader"): "the answer is two calls, and the docstring must name both helpers",
    ("27.4", "NaiveCache"): "the exercise is to repair this class; one of its four methods changes little",
    ("27.5", "NaiveCache"): "only a dict operation and a call of send are shared",
}
"""The larger overlaps that give nothing away, by exercise and by the name of the text, with the reason."""


def overlap(solution: str, text: str) -> float:
    wanted, shown = (re.findall(r"\w+|[^\w\s]", code) for code in (solution, text))
    runs = {tuple(shown[start : start + RUN]) for start in range(len(shown))}
    starts = [start for start in range(len(wanted) - RUN + 1) if tuple(wanted[start : start + RUN]) in runs]
    return len({start + offset for start in starts for offset in range(RUN)}) / len(wanted)


def solutions(lab: CourseLab) -> Iterator[tuple[str, str]]:
    """Yield the exercise and the code, without comments, of each solution block."""
    for exercise, cell in lab.exercises.items():
        for block in re.findall(r"# BEGIN SOLUTION(.*?)# END SOLUTION", cell.text, re.DOTALL):
            yield exercise, re.sub("#.*", "", block)


def definitions(lab: CourseLab) -> dict[str, str]:
    """Return the source of the lab's classes, methods and functions, by qualified name."""
    found = {}
    for path in (path for path in lab.lab.folder.glob("*.py") if not path.name.startswith("checks")):
        lines = path.read_text(encoding="utf-8").splitlines()
        for outer in ast.parse("\n".join(lines)).body:
            for node in (outer, *(outer.body if isinstance(outer, ast.ClassDef) else ())):
                if isinstance(node, ast.ClassDef | ast.FunctionDef):
                    name = node.name if node is outer else f"{outer.name}.{node.name}"
                    found[name] = "\n".join(lines[node.lineno - 1 : node.end_lineno])
    return found


def visible_texts(lab: CourseLab) -> Iterator[tuple[str, str]]:
    """Yield each text with a name: that of its first definition, or else its place in the source."""
    given = definitions(lab)
    for cell in (cell for part in lab.parts for cell in part.cells):
        defined = re.search(r"(?m)^(?:class|def) (\w+)", cell.released)
        yield defined[1] if defined else f"{cell.file}:{cell.line}", cell.released
        for arguments in re.findall(r"show_source\((.*?)\)", cell.text if cell.is_code else "", re.DOTALL):
            yield from ((name, given[name]) for name in re.findall(r"[\w.]+", arguments))


@pytest.mark.slow
@pytest.mark.parametrize("id", CORE)
def test_no_cell_shows_most_of_a_solution(id):
    lab = open_lab(id)
    texts = list(visible_texts(lab))
    found = {
        (exercise, name)
        for exercise, solution in solutions(lab)
        for name, text in texts
        if overlap(solution, text) > OVERLAP_MAX
    }
    accepted = {(exercise, name) for exercise, name in ACCEPTED if exercise in lab.exercises}
    assert found == accepted, "a broken variant should call the student's method instead of repeating it"


def test_a_solution_with_one_step_removed_counts_as_shown():
    solution = dict(solutions(open_lab("05")))["5.9"]
    copy = "self.end(max(self.replies.values(), key=lambda reply: reply.tag).value)"
    assert overlap(solution, copy) > OVERLAP_MAX
    assert overlap(solution, "self.end(value)") == 0
