"""``python -m grading project try`` and ``project bugs``, on a project that has no notebook yet."""

import re

import pytest

from tests.testkit.counter_project import GOALS, CounterProject

SAVE = "self.storage.save(total=self.total, last=self.last)"


@pytest.fixture
def project(tmp_path, capsys):
    return CounterProject(tmp_path, capsys)


def checks_in(output):
    return re.findall(r"(?m)^  (\w+) +\d+\.\d\d s  (\w+)", output)


def test_try_runs_the_public_checks_by_milestone(project):
    status, output = project.run("project", "try", "92", "log")
    assert status == 0
    assert checks_in(output) == [("passed", n) for n in ("adds_up", "ignores_duplicates", "survives_a_crash")]
    totals = re.findall(r"(?m)^(\S+): (\d of \d) passed, \d+\.\d CPU s$", output)
    assert totals == [("92.1", "2 of 2"), ("92.2", "1 of 1"), ("total", "3 of 3")]


@pytest.mark.parametrize(
    ("options", "names"),
    [
        ("--milestone 2", ["survives_a_crash"]),
        ("--milestone 92.2 --hidden", ["survives_a_crash", "remembers_requests"]),
        ("--check remembers_requests --check adds_up", ["adds_up", "remembers_requests"]),
    ],
)
def test_try_selects_checks(project, options, names):
    _, output = project.run("project", "try", "92", "reference", *options.split())
    assert [name for _, name in checks_in(output)] == names


def test_try_names_the_failing_seeds_of_a_file_and_shows_its_report_on_request(project, tmp_path):
    file = tmp_path / "counter.py"
    file.write_text((project.own / "programs" / "reference.py").read_text().replace(SAVE, "pass"))
    status, output = project.run("project", "try", "92", str(file), "--seeds", "2")
    assert (status, checks_in(output)[-1]) == (1, ("FAILED", "survives_a_crash"))
    assert re.findall("seed '(.+)': the total is 4 instead of 7", output) == ["public", "soak 1"]
    assert "✗" not in output
    assert "✗" in project.run("project", "try", "92", str(file), "--report")[1]


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        ("try 92 nothing", "neither a file nor a design; the designs are reference, log"),
        ("try 92 log --milestone 7", "no milestone 92.7; it has 92.1, 92.2"),
        ("try 92 log --check typo", "no check called 'typo'"),
        ("bugs 92 --match typo", "no bug in"),
        ("bugs 92 --design typo", "no bug in"),
    ],
)
def test_an_empty_selection_is_an_error(project, arguments, message):
    status, output = project.run("project", *arguments.split())
    assert (status, message in output) == (2, True), output


def test_try_lists_the_missed_goals(project):
    project.add_check(GOALS)
    status, output = project.run("project", "try", "92", "log", "--check", "directed")
    assert status == 0
    assert "goals: 1 of 2 reached; 4 of 8 attempts succeeded (50%)" in output
    assert "missed 4 of 4 times in directed: n1 is down" in output


def test_checks_cannot_import_other_modules_of_the_lab_because_the_grader_cannot(project):
    (project.public / "monitor_of_lab.py").write_text("")
    project.add_check("import monitor_of_lab")
    status, output = project.run("project", "try", "92", "log")
    assert (status, "cannot import monitor_of_lab" in output) == (2, True)


def test_bugs_runs_each_bug_in_each_design(project):
    status, output = project.run("project", "bugs", "92", "--seeds", "3")
    assert (status, len(output.splitlines())) == (0, 5)
    assert "4 wrong answers: 4 rejected" in output
    _, output = project.run("project", "bugs", "92", "--match", "PERSISTED", "--design", "log")
    assert re.match(r"rejected +\S+ s  92.2 nothing is persisted \[log\]\n1 wrong answer:", output)


@pytest.mark.parametrize(
    ("edit", "outcome", "detail"),
    [
        (("request.id > self.last", "True"), "OTHER", "92.1 ignores_duplicates failed"),
        ((SAVE, "pass"), "OTHER", "92.2 survives_a_crash failed"),
        ((", last=self.last", ""), "MISSED", "no public check of 92.1 or later rejects it (wrong.py:2)"),
        (
            ("request.amount", "request.amuont"),
            "BROKEN",
            ".py, line 13, in on_message: self.total +=",
        ),
        (("def on_message", "def on_typo"), "BROKEN", "TypeError"),
        (("request.amount", "[][0]"), "rejected", "IndexError"),
    ],
)
def test_bugs_reports_the_outcome_for_each_bug(project, edit, outcome, detail):
    project.plant(edit)
    status, output = project.run("project", "bugs", "92")
    assert (output.split()[0], status) == (outcome, int(outcome != "rejected"))
    assert detail in output


def test_a_bug_must_be_rejected_under_every_seed(project):
    project.add_check("@checks('92.2', 'lucky')\ndef lucky(_): expect(trial().seed != 'public', 'caught')")
    project.plant((", last=self.last", ""), milestone="92.2", rejected_by="lucky")
    assert project.run("project", "bugs", "92")[0] == 0
    status, output = project.run("project", "bugs", "92", "--seeds", "2")
    assert (status, output.split()[0], "seed 'soak 1'" in output) == (1, "MISSED", True)


def test_a_check_that_crashes_rejects_nothing(project):
    project.add_check("@checks('92.2', 'crashes')\ndef crashes(_): typo")
    project.plant((", last=self.last", ""), milestone="92.2", rejected_by="crashes")
    _, output = project.run("project", "bugs", "92")
    assert (output.split()[0], "crashes unknown: the check itself crashed" in output) == ("MISSED", True)


@pytest.mark.parametrize(
    ("edit", "names", "message"),
    [
        (("self.sum", "0"), {}, "the old text occurs 0 times instead of once: 'self.sum'"),
        (("self.last", "0"), {}, "the old text occurs 4 times instead of once: 'self.last'"),
        ((SAVE, SAVE), {}, "the new text is the same as the old text"),
        ((SAVE, f"{SAVE}  # a comment"), {}, "the edits do not change the code"),
        ((SAVE, "if"), {}, "the edited code does not compile: line 15"),
        ((SAVE, "break"), {}, "the edited code does not compile: line 15"),
        ((SAVE, "typo()"), {}, "the edited code is incomplete: undefined name typo (in Counter)"),
        (("import Sum", "import Typo"), {}, "the edited code does not load"),
        ((SAVE, "pass"), {"design": "typo"}, "there is no such program; the designs are reference, log"),
        ((SAVE, "pass"), {"milestone": "92.3"}, "there is no milestone '92.3'"),
        ((SAVE, "pass"), {"rejected_by": "survives_a_crash"}, "milestone 92.1 has no public check called"),
        ((SAVE, "pass"), {"milestone": "92.2", "rejected_by": "remembers_requests"}, "milestone 92.2 has no"),
    ],
)
def test_an_invalid_bug_is_reported_with_its_place_and_design(project, edit, names, message):
    project.plant(edit, **names)
    status, output = project.run("project", "bugs", "92")
    assert (status, output.split()[0]) == (1, "INVALID")
    assert f"wrong.py:2: design {names.get('design', 'reference')!r}: {message}" in output


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("OLD = 'a'", "only bug(...) calls"),
        ("bug('92.1', misconception='m')", "bug(): missing a required"),
        ("bug('92.1', misconception='m', edits={'log': [(OLD, 'b')]})", "the arguments of bug() must be"),
        ("bug(92.1, misconception='m', edits={'log': [('a', 'b')]})", "give the milestone"),
        ("bug('92.1', misconception='m', edits={})", "edits must be a dict"),
        ("bug('92.1', misconception='m', edits={'log': ('ab', 'cd')})", "design 'log': write its edits as"),
        ("bug('92.1', misconception='m', edits={'a': [('a', '')], 'a': []})", "design 'a' is listed twice"),
        ("bug('92.1', misconception='m', known_from='etcd 1', edits={})", "write known_from as"),
        ("bug('92.1', misconception='m', known_from=('etcd', '1'), edits={})", "write known_from as"),
        ("bug(", "'(' was never closed"),
    ],
)
def test_a_malformed_file_of_bugs_is_an_error(project, text, message):
    (project.own / "wrong_more.py").write_text(text)
    status, output = project.run("project", "bugs", "92")
    assert (status, output.startswith(f"wrong_more.py:1: {message}")) == (2, True), output
