"""A tour warns about the learner's answers that have not passed their checks, and about no others."""

import json
import shutil
import subprocess
import sys

import pytest

from grading.content.course import open_lab
from labkit.course.checking.check import check
from labkit.course.files.lab import load_lab
from labkit.course.program import answers, check_history, progress_file
from labkit.course.program.cell_recorder import recorder
from labkit.course.program.check_history import Standing
from labkit.course.program.current import current_bundle
from labkit.course.program.earlier import use_answers
from labkit.course.tour.start import caveat, is_outdated
from labkit.loading.bundle import Bundle
from labkit.loading.sections import Section
from tests.testkit.course_files import ROOT
from tests.testkit.tiny import DOUBLE, copy_course, hand_in

WRONG = DOUBLE.replace("2 *", "3 *")
NEVER, CHANGED, FAILED = "has not yet passed 90.2", "last version that passed 90.2", "check of 90.2 failed"


@pytest.fixture
def lab(tmp_path, monkeypatch):
    lab = copy_course(tmp_path).lab
    monkeypatch.setenv("LABKIT_ROOT", str(lab.root))
    monkeypatch.delenv("LABKIT_STRICT", raising=False)
    restart_kernel()
    yield lab
    recorder.__init__()


@pytest.fixture
def real_labs(tmp_path, monkeypatch):
    for folder in (
        "labs/09_raft",
        "labs/10_replicated_store",
        "labs/25_raft_project",
        "grading/labs/09_raft",
    ):
        shutil.copytree(ROOT / folder, tmp_path / folder)
    monkeypatch.setenv("LABKIT_ROOT", str(tmp_path))


def restart_kernel():
    recorder.__init__()
    recorder.note(answers.SETUP, "setup-90-0")


def write(source):
    recorder.note(source, "ex-90-2")


def warning(lab):
    return caveat(lab, current_bundle(lab), ["90.2"])


def test_the_warning_follows_the_learners_edits_and_checks(lab):
    write(DOUBLE)
    assert NEVER in warning(lab)
    assert 'check("90.2")' in warning(lab)
    check("90.2")
    assert warning(lab) == ""
    write(WRONG)
    assert CHANGED in warning(lab)
    check("90.2")
    assert FAILED in warning(lab)
    write(DOUBLE)
    check("90.2")
    assert warning(lab) == ""


def test_comments_docstrings_and_scratch_cells_are_no_change(lab):
    write(DOUBLE)
    check("90.2")
    restart_kernel()
    write(DOUBLE.replace("    return 2 * number", '    """Double it."""\n    return (2*number)  # twice'))
    recorder.note("number = 7\ndef unused(): ...", "scratch")
    assert warning(lab) == ""


@pytest.mark.parametrize("cell", ["factor", "ex-90-1"])
def test_editing_a_helper_is_a_change(lab, cell):
    other_answer = '\n@exercise("90.1", into=Counter)\ndef on_add(self, source, request): ...'
    rest = other_answer if cell == "ex-90-1" else ""
    recorder.note(f"FACTOR = 2{rest}", cell)
    recorder.note("def scaled(number):\n    return FACTOR * number", "helper")
    write(DOUBLE.replace("2 * number", "scaled(number)"))
    assert check("90.2").passed
    recorder.note(f"FACTOR = 3{rest}", cell)
    assert CHANGED in warning(lab)


@pytest.mark.parametrize("is_own", [False, True])
def test_an_answer_from_an_earlier_notebook_gets_no_warning(lab, is_own):
    if is_own:
        write(DOUBLE.replace("2 * number", "number + number"))
        check("90.2")
        restart_kernel()
    use_answers("90.2")
    recorder.note('use_answers("90.2")', "setup-90-1")
    assert warning(lab) == ""
    write(WRONG)
    assert (CHANGED if is_own else NEVER) in warning(lab)


def test_a_pass_that_an_older_release_saved_counts(lab):
    write(DOUBLE)
    check("90.2")
    older = {section: answers.kept(lab)[section] for section in progress_file.EMPTY}
    (lab.own_folder / "answers" / "90.json").write_text(json.dumps(older))
    recorder.note("x = 1", "scratch")
    assert warning(lab) == ""
    write(WRONG)
    assert CHANGED in warning(lab)


@pytest.mark.slow
def test_an_earlier_labs_answer_counts_only_if_it_is_the_learners(real_labs):
    raft, store = load_lab("09"), load_lab("10")
    check_history.record_failure(raft, "9.1")
    assert caveat(store, answers.program(store), ["9.1"]) == ""
    own = Section("exercise 9.1", '@exercise("9.1", into=Raft)\ndef grants_vote(self, request): ...')
    answers.keep_answers(raft, Bundle(sections=(own,)), "9.1")
    assert "check of 9.1 failed" in caveat(store, answers.program(store), ["9.1"])


def test_a_projects_modules_are_part_of_its_answer(real_labs):
    def program(constant):
        main = Section("raft.py", "import timing\nclass Raft(Node):\n    wait = timing.WAIT")
        return Bundle(sections=(main,), modules=(Section("timing.py", f"WAIT = {constant}"),))

    project = load_lab("25")
    check_history.record_pass(project, program("1"), "25.1")
    assert caveat(project, program("1  # second"), ["25.1"]) == ""
    assert "last version that passed 25.1" in caveat(project, program("2"), ["25.1"])


@pytest.mark.slow
def test_a_check_in_the_terminal_counts(lab, tmp_path):
    for student, answer, expected in (("ada", WRONG, Standing.FAILED), ("ben", DOUBLE, Standing.PASSED)):
        saved = hand_in(open_lab("90", lab.root), tmp_path, student, ex2=answer)
        shutil.copy(saved, lab.folder)
        subprocess.run([sys.executable, "-m", "labkit", "check", "90.2"], cwd=lab.folder, check=False)
        write(answer)
        assert check_history.standing(lab, current_bundle(lab), "90.2") is expected


@pytest.mark.parametrize(
    ("helper", "factor"),
    [
        ("def factor():\n    return 2\nCounter.factor = factor", "Counter.factor()"),
        ("setattr(Counter, 'factor', 2)", "Counter.factor"),
        ("Counter.factor = 2\nclass Other: ...\nOther.factor = 0", "Counter.factor"),
        ("TABLE = {}\nTABLE['factor'] = 2", "TABLE['factor']"),
        ("FACTORS = []\nFACTORS.append(2)", "FACTORS[0]"),
        ("FACTOR = 2\nFACTOR += 0", "FACTOR"),
    ],
)
def test_a_helper_may_take_several_statements(lab, helper, factor):
    recorder.note(helper, "helper")
    write(DOUBLE.replace("2 *", f"{factor} *"))
    assert check("90.2").passed
    running = current_bundle(lab)
    recorder.note("Counter.unrelated = 1\nfake = Exception()\nfake.factor = 7", "later")
    assert warning(lab) == ""
    assert not is_outdated(lab, running, ["90.2"])
    recorder.note(helper.replace("2", "3"), "helper")
    assert CHANGED in warning(lab)
    assert is_outdated(lab, running, ["90.2"])
