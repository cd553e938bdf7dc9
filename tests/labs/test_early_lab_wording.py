"""The checks of labs 01 to 07 use the notebooks' terms, and say nothing false about the learner's code."""

from pathlib import Path

import pytest

from grading.authoring.edits import apply_edits
from labkit.course.files.notebook_file import read_notebook
from labkit.loading.sections import Section
from labkit.nodes.handles.program import LocalProgram
from labkit.testing.display.outline import MARKS, PROVISIONAL_MARK
from labkit.testing.verdict import run_check
from labkit.testing.verdicts.check_types import Verdict
from tests.labs.loaded_labs import lab_of

pytestmark = pytest.mark.slow


def failures(exercise: str, old: str, new: str, *, public: bool = True) -> dict[str, Verdict]:
    """Return the public or the hidden checks' failures for an edited solution, by their gradebook titles."""
    lab = lab_of(exercise.partition(".")[0].zfill(2))
    answer = Section(f"exercise {exercise}", apply_edits(lab.exercises[exercise].solved, [(old, new)]))
    loaded = lab.program([*lab.submitted(), answer], (exercise,)).load()
    checks = [one for one in lab.checks_over(loaded.given) if one.exercise == exercise]
    program = LocalProgram(loaded.namespace)
    verdicts = {one.title: run_check(one, program) for one in checks if (one.name in lab.public) == public}
    return {title: verdict for title, verdict in verdicts.items() if verdict.rejects}


@pytest.mark.lab("01")
def test_replying_to_stale_requests_fails_only_checks_that_name_them() -> None:
    assert set(failures("1.7", "if request.number == last.number:", "if True:")) == {
        "a request older than its session's latest has no effect and gets no reply",
        "duplicates get the original reply, new requests a new one, and stale requests none",
    }


@pytest.mark.lab("01")
@pytest.mark.parametrize(("omitted", "step_before"), [("{self.boots}", "start"), ("{self.made}", "deliver")])
def test_the_hidden_check_of_ids_ends_at_the_first_repeat(omitted: str, step_before: str) -> None:
    (verdict,) = failures("1.2", omitted, "", public=False).values()
    assert verdict.counterexample
    assert [one.step.kind for one in verdict.counterexample.steps[-2:]] == [step_before, "deliver"]


@pytest.mark.lab("07")
def test_an_unknown_outcome_is_not_called_info() -> None:
    found = failures("7.6", "isinstance(self.request, Look)", "self.request == Look")
    assert found
    assert all("ended as 'unknown', expected 'failed'" in verdict.what for verdict in found.values())


@pytest.mark.lab("00")
def test_the_first_lab_explains_the_marks_of_correct_and_wrong_answers() -> None:
    cells = read_notebook(Path(__file__).parents[2] / "labs/00_start_here/00_start_here.ipynb")
    (text,) = (cell.source for cell in cells if "How the labs work" in cell.source)
    assert {MARKS["unwritten"], MARKS["passed"], MARKS["failed"], PROVISIONAL_MARK} <= set(text)
