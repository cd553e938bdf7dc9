"""``print`` in a handler shows up in reports, is bounded, and changes nothing else."""

from dataclasses import replace
from pathlib import Path

import pytest

from labkit import Node, System, message
from labkit.course.checking.runner import check_bundle
from labkit.course.files.lab_contents import Lab
from labkit.nodes.capture.print_capture import capture_print
from labkit.runs.simulator.nemesis import busiest
from labkit.runs.simulator.simulation import Simulation
from labkit.testing.seeded_runs import minimize
from tests.labkit.course.parallel_checks import check_part
from tests.testkit.museum import COUNT, REPLY, SAVE, make_lab, program, reword

PRINT = 'print("count <", self.guests, ">")'


@pytest.fixture
def lab(tmp_path: Path) -> Lab:
    return make_lab(tmp_path)


def steps_that_printed(text: str) -> list[str]:
    """For each printed line of a report, the nearest line above it that names a step."""
    lines = text.splitlines()
    places = [place for place, line in enumerate(lines) if "printed: count <" in line]
    return [next(line for line in reversed(lines[:place]) if " → " in line) for place in places]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("exercise", "body"),
    [("5.1", [REPLY, COUNT]), ("5.C", [COUNT, REPLY]), ("5.M", [COUNT, REPLY, SAVE])],
    ids=["by hand", "random and timed", "model checking"],
)
def test_a_print_is_shown_under_its_step_and_changes_no_counterexample(
    lab: Lab, exercise: str, body: list[str], capsys: pytest.CaptureFixture[str]
) -> None:
    quiet, loud = (check_bundle(lab, program(lab, *lines), exercise) for lines in (body, [PRINT, *body]))
    assert "printed" not in str(quiet)
    steps = steps_that_printed(str(loud))
    assert steps
    assert all("→ n1  Enter()" in step for step in steps)
    assert "printed: count &lt; 0 &gt;" in loud._repr_mimebundle_()["text/html"]
    saved = [[v.counterexample.encoded() for v in r.verdicts if v.counterexample] for r in (quiet, loud)]
    assert saved[0] == saved[1] != []
    assert capsys.readouterr().out == ""


@pytest.mark.slow
def test_a_print_added_before_a_crash_point_shows_in_the_replay(lab: Lab) -> None:
    """The crash comes between the reply and the save. It must stay there."""
    found = check_bundle(lab, program(lab, COUNT, REPLY, SAVE), "5.C").verdicts[0].counterexample
    assert any(step.cut for step in found.schedule)
    path = found.save(lab.root)
    report = check_bundle(lab, program(lab, PRINT, PRINT, COUNT, REPLY, SAVE), "5.C", file=path)
    assert report.verdicts[0].counterexample.encoded()["steps"] == found.encoded()["steps"]
    assert len(steps_that_printed(str(report))) == 2 * sum(step.node == "n1" for step in found.schedule)


def test_a_failure_that_depends_on_time_shows_prints_too(lab: Lab) -> None:
    reword(lab, ".run(1_000)\n", '.run(1_000)\n        expect(False, "too slow")\n')
    report = check_bundle(lab, program(lab, PRINT, COUNT, SAVE, REPLY), "5.F")
    found = report.verdicts[0].counterexample
    assert found.setup["kind"] == "run"
    assert "printed: count <" in found.text()


@pytest.mark.slow
def test_check_part_reports_minimization_progress(lab: Lab) -> None:
    reword(lab, ".run(1_000)\n", '.run(1_000)\n        expect(False, "too slow")\n')
    percentages = []
    token = minimize.progress.set(percentages.append)
    report = check_part(lab, program(lab, COUNT, SAVE, REPLY), "5.F", "public")
    minimize.progress.reset(token)
    assert (report.verdicts[0].what, percentages) == ("too slow", [0])


@pytest.mark.slow
def test_prints_are_returned_from_worker_processes(lab: Lab) -> None:
    for body in ([COUNT, REPLY], [COUNT, SAVE, REPLY]):
        assert steps_that_printed(str(check_part(lab, program(lab, PRINT, *body), "5.C", "small")))


def test_a_passing_check_shows_only_the_first_steps_that_printed(lab: Lab) -> None:
    report = check_bundle(lab, program(lab, PRINT, COUNT, SAVE, REPLY), "5.C", budget="small")
    assert report.passed
    assert len(steps_that_printed(str(report))) == 5
    assert "(first 5 steps that printed)" in str(report)
    assert len(steps_that_printed(str(replace(report, whole=True)))) == 20


@pytest.mark.parametrize("body", [[REPLY, COUNT], [COUNT, REPLY]], ids=["fails", "passes"])
def test_excessive_output_is_truncated(lab: Lab, body: list[str]) -> None:
    flood = 'for _ in range(1000): print("x" * 1000)'
    text = str(check_bundle(lab, program(lab, flood, *body), "5.1"))
    assert "… and 995 more lines" in text
    assert len(text) < 5_000


@message
class Ping:
    pass


def test_prints_do_not_change_which_node_faults_are_aimed_at() -> None:
    class Chatty(Node):
        def on_start(self) -> None:
            if self.id == "n1":
                self.broadcast(Ping())
            for _ in range(100):
                capture_print("noise")

    assert busiest(Simulation(Chatty, System.of(2, "Chatty")).run(0)) == "n1"
