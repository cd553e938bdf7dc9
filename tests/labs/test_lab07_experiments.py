"""Lab 07 shows true results whichever stores the learner has built."""

import importlib
import subprocess
import sys
from collections.abc import Callable, Iterator
from dataclasses import replace
from pathlib import Path
from types import ModuleType

import pytest

from grading.content.course import ROOT, open_lab
from labkit import Link, Simulation, System
from labkit.course.checking.runner import check_bundle
from labkit.loading.bundle import Bundle
from labkit.loading.sections import Section
from labkit.nodes.handles.program import LocalProgram

LAB = open_lab("07")
SEMESTER_ROUTE = ("04", "05")


def program(*built: str, answer: str = "") -> Bundle:
    """Lab 07 solved, on top of the earlier labs in `built`; `answer` is the source of one more cell."""
    bases = tuple((id, base if id in built else replace(base, sections=())) for id, base in LAB.bases)
    solved = LAB.program(LAB.submitted(), ())
    return replace(solved, sections=(*solved.sections, Section("cell", answer)), bases=bases)


@pytest.fixture
def experiments_of(monkeypatch: pytest.MonkeyPatch) -> Iterator[Callable[[Bundle], ModuleType]]:
    """Imports the lab's ``experiments`` package over the given code of a program."""

    def forget() -> None:
        for name in [name for name in sys.modules if name.partition(".")[0] == "experiments"]:
            del sys.modules[name]

    def load(bundle: Bundle) -> ModuleType:
        forget()
        monkeypatch.setitem(sys.modules, "given", bundle.load().given)
        return importlib.import_module("experiments")

    monkeypatch.syspath_prepend(LAB.lab.folder)
    yield load
    forget()


@pytest.mark.slow
def test_the_simulated_recordings_are_what_the_reference_solution_does() -> None:
    done = subprocess.run([sys.executable, LAB.own / "record.py", "--check"], capture_output=True, text=True)
    assert (done.returncode, done.stdout, done.stderr) == (0, "", "")


@pytest.mark.slow
def test_the_recordings_of_real_processes_agree_with_the_reference_solution(experiments_of) -> None:
    lab = experiments_of(program("04", "05", "06"))

    def outcome(run) -> tuple[object, ...]:
        is_stale = max(lab.staleness_ms(run).values()) > 0
        return lab.availability(run, "c1"), lab.availability(run, "c5"), is_stale, lab.linearizability(run)

    for store, simulated in lab.run_stores(lab.scenarios.ONE_WRITER).items():
        assert not simulated.recorded_because
        assert outcome(lab.processes.recorded_on_processes(store, "a test")) == outcome(simulated), store


@pytest.mark.slow
def test_the_primary_and_backup_start_on_the_majority_side_when_all_links_are_alike() -> None:
    """As on real processes. If both were in Asia, Singapore would stay available, against the text."""
    given = program("04").load().given

    def first_roles(view_service, seed) -> set[str]:
        nodes = given.STORES["primary-backup"].nodes | {given.lab04.VIEW_SERVICE: view_service}
        system = System.of({id: role.__name__ for id, role in nodes.items()})
        run = Simulation(LocalProgram.of(*nodes.values()), system, seed=seed, link=Link(delay_ms=(5, 15)))
        view = run.run(500).observe(given.lab04.VIEW_SERVICE)["view"]
        return {view.primary[0], view.backup[0]}

    assert any(first_roles(given.Views, seed) == {"n4", "n5"} for seed in range(30))
    assert all(first_roles(given.MajoritySideViews, seed) <= {"n1", "n2", "n3"} for seed in range(30))


@pytest.mark.slow
def test_a_store_that_cannot_write_gets_no_credit_for_the_mix_of_requests(experiments_of) -> None:
    lab, store = experiments_of(program()), "read ONE, write ALL"
    scenarios = lab.scenarios.MIXED_NO_PARTITION, lab.scenarios.MIXED
    runs = [lab.run_stores(replace(scenario, until_ms=4_000), [store]) for scenario in scenarios]
    assert lab.pacelc_table(*runs).rows[0][1:3] == ["reads 100%, writes 0%"] * 2
    assert lab.measure(*runs)[store].answered == (("majority side", 0), ("minority side", 0))


@pytest.mark.slow
@pytest.mark.parametrize("store", ["primary-backup", "majority"])
def test_a_cut_off_strip_is_unavailable_from_the_cut_to_the_healing(experiments_of, store) -> None:
    lab = experiments_of(program())
    spans = lab.charts._spans(lab.run_scenario(store, lab.scenarios.ONE_WRITER))
    (down,) = (span for span in spans if span["status"] == "unavailable")
    assert 2 <= down["start"] <= 2.2  # a client waits 0.2 s between requests
    assert down["end"] >= 6


def test_every_recording_is_smaller_than_one_megabyte() -> None:
    assert max(path.stat().st_size for path in (LAB.lab.folder / "recorded").rglob("*.json")) < 1_000_000


@pytest.mark.slow
def test_only_a_store_that_is_not_built_is_shown_as_a_recording(experiments_of) -> None:
    lab = experiments_of(program(*SEMESTER_ROUTE))
    runs = lab.run_stores(lab.scenarios.ONE_WRITER)
    assert lab.summary_table(runs).notes == [
        "Live run: primary-backup; majority; R = W = 1.",
        "Recorded run of the reference solution: last writer wins.",
        "Reason: exercise 6.1 is not written.",
    ]
    solved = experiments_of(program("06"))
    live = solved.run_scenario("last writer wins", solved.scenarios.ONE_WRITER)
    assert not live.recorded_because
    assert list(live.history) == list(runs["last writer wins"].history)


def test_a_changed_scenario_never_gets_the_recording_of_the_original(experiments_of) -> None:
    lab = experiments_of(program())
    with pytest.raises(lab.recordings.NoRecording, match=r"exercise 6\.1 is not written"):
        lab.run_scenario("last writer wins", replace(lab.scenarios.ONE_WRITER, isolated=("n5",)))


def test_unknown_stores_and_regions_are_refused(experiments_of) -> None:
    lab = experiments_of(program())
    with pytest.raises(ValueError, match="no store called 'paxos'"):
        lab.run_scenario("paxos", lab.scenarios.ONE_WRITER)
    with pytest.raises(ValueError, match="some, but not all, of n1"):
        replace(lab.scenarios.ONE_WRITER, isolated=("Tokyo",))


def test_an_error_in_the_learners_store_is_reported_as_text(experiments_of) -> None:
    broken = '@exercise("7.4", into=TunableClient)\ndef needed(self, *_):\n    raise ValueError("<b>")'
    lab = experiments_of(program(answer=broken))
    page = lab.summary_table(lab.run_stores(lab.scenarios.ONE_WRITER, ["ONE"]))._repr_html_()
    assert "Recorded run of the reference solution" in page
    assert "your store stopped with an error" in page
    assert "&lt;b&gt;" in page
    assert "<b>" not in page


def test_a_write_that_is_wrongly_reported_as_failed_can_still_be_drawn(experiments_of) -> None:
    wrong = "def on_timer(self, name):\n    self.fail(self.pending)\n    self.pending = None"
    lab = experiments_of(program(answer=f'@exercise("7.6", into=TunableClient)\n{wrong}'))
    figure = lab.show_history(lab.run_scenario("LINEARIZABLE", lab.scenarios.PARTIAL_WRITE))
    assert figure.title == "LINEARIZABLE: history is not linearizable. Live run."


def test_a_sweep_in_a_learners_cell_does_not_run_while_the_program_loads() -> None:
    (problem,) = program(answer="rows = each_of(replicas_of, [(1,)])").load().problems
    assert "each_of" in problem
    assert "cannot run while" in problem


@pytest.mark.slow
def test_check_7c_passes_without_lab_06_and_says_what_was_recorded() -> None:
    report = check_bundle(LAB.lab, program(*SEMESTER_ROUTE), "7.C")
    assert report.passed
    assert "last writer wins: recorded run" in report.verdicts[0].evidence


@pytest.mark.slow
def test_check_7c_judges_recordings_and_waits_for_the_stores_that_must_run() -> None:
    wrong = '@exercise("7.2", into=Evidence)\ndef level(self):\n    return "linearizable"'
    levels, workload, _ = check_bundle(LAB.lab, program(answer=wrong), "7.C").verdicts
    assert levels.status == "failed"
    assert "R = W = 1" in levels.what
    assert workload.what.startswith("waits for 5.")


@pytest.mark.slow
def test_importing_the_given_code_prints_nothing_without_earlier_answers(tmp_path: Path) -> None:
    (tmp_path / "labs").symlink_to(ROOT / "labs")
    code = f"import os; os.environ['LABKIT_ROOT'] = {str(tmp_path)!r}; import given"
    done = subprocess.run([sys.executable, "-c", code], cwd=LAB.lab.folder, capture_output=True, text=True)
    assert (done.returncode, done.stdout) == (0, ""), done.stderr
