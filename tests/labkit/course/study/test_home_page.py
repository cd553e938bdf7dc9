"""The home page leads to where the learner stopped, and never harms a check or a file."""

import html
import json
import re
import shutil
import subprocess
from concurrent.futures import ThreadPoolExecutor
from types import SimpleNamespace

import pytest

from labkit import load_lab, progress
from labkit.__main__ import main
from labkit.command.server import DEFAULT_WORKSPACE, add_to_workspace, continued_notebook, prepare_start_page
from labkit.course.files.folder import HOME_PAGE
from labkit.course.files.lab import lab_of
from labkit.course.files.places import places_of
from labkit.course.files.settings import SETTINGS_FILE
from labkit.course.program import progress_file
from labkit.course.program.check_history import LATEST_FAILED, PASSED_CODE, SKIPPED_FOR
from labkit.course.study.home_page import update_after_check, write_home_page
from labkit.course.update.course_files import learners_files
from tests.labkit.course.file_modes import file_modes_enforced
from tests.testkit.course_files import ROOT

LABS = ("00", "02", "05", "09", "25")


@pytest.fixture
def root(tmp_path, monkeypatch):
    unused = shutil.ignore_patterns("recorded", "__pycache__", "practice*")
    for id in LABS:
        folder = load_lab(id, ROOT).folder
        shutil.copytree(folder, tmp_path / "labs" / folder.name, ignore=unused)
    for name in ("LABKIT_ROOT", "LABKIT_STRICT", "JPY_SESSION_NAME", "TERM_PROGRAM"):
        monkeypatch.delenv(name, raising=False)
    monkeypatch.chdir(tmp_path)
    write_home_page(tmp_path)
    return tmp_path


def page():
    return HOME_PAGE.read_text(encoding="utf-8")


def destination():
    (link,) = re.findall(r'href="[^"/]*/([^"]*)"[^>]*><b>(?:Start|Continue)', page())
    return link


def work(steps):
    """Record checks: "+5.1" passes, "-5.1" fails, "?5.1" is unwritten, and "+05a" passes a whole notebook."""
    for step in steps.split():
        name = step[1:]
        lab = lab_of(name) if "." in name else load_lab(name[:2])
        questions = [id for id, place in places_of(lab).items() if place.path.name.startswith(name)] or [name]
        for question in questions:
            if step[0] == "+":
                progress_file.remember(lab, PASSED_CODE, question, "digest")
            progress_file.remember(lab, LATEST_FAILED, question, step[0] == "-")
        update_after_check(lab, questions[-1])


def configure(**settings):
    SETTINGS_FILE.write_text(json.dumps({"title": "", "optional": {}, "points": {}} | settings))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("steps", "expected"),
    [
        ("", "00_start_here.ipynb"),
        ("+5.1", "05a_nrw.ipynb#cell-id=check-05-1"),
        ("+5.1 -9.6", "09b_log.ipynb#cell-id=ex-09-6"),
        ("+9.6 +9.1", "09a_election.ipynb#cell-id=check-09-1"),
        ("+9.1 -9.2 -9.3 ?9.E", "09a_election.ipynb#cell-id=ex-09-2"),
        ("-9.1 +9.2", "09a_election.ipynb#cell-id=check-09-2"),
        ("+09a -9.1 +9.E", "09a_election.ipynb#cell-id=ex-09-1"),
        ("+9.1 +9.2 -9.1 +9.2", "09a_election.ipynb#cell-id=ex-09-1"),
        ("+05 -5.2", "05a_nrw.ipynb#cell-id=ex-05-2"),
        ("+05a", "05b_abd.ipynb"),
        ("?09b", "09b_log.ipynb"),
        ("?09b +00", "02a_clocks.ipynb"),
        ("+05", "09a_election.ipynb"),
        ("+02a +05", "09a_election.ipynb"),
        ("+09a +00", "09b_log.ipynb"),
        ("+25.1 -25.2 -25.3", "25_raft_project.ipynb#cell-id=check-25-2"),
    ],
)
def test_continue_leads_to_where_the_learner_stopped(root, steps, expected):
    work(steps)
    assert destination() == expected
    assert ("Continue" in page()) == bool(steps)


@pytest.mark.slow
def test_a_finished_course_has_no_next_step(root):
    work(" ".join(f"+{id}" for id in LABS))
    assert "Continue" not in page()
    assert "You have finished" in page()
    assert repr(progress()).startswith("You have finished")


def test_an_exercise_whose_latest_check_failed_is_not_counted(root):
    work("+5.1 +5.2")
    assert (">2/" in page(), " ●●○" in repr(progress())) == (True, True)
    work("-5.1 +5.2")
    assert (">1/" in page(), " ○●○" in repr(progress())) == (True, True)
    assert repr(progress()).startswith("Next: 5.1,")


def test_a_provisional_pass_has_its_own_mark_and_continue_moves_on(root):
    progress_file.remember(load_lab("05"), SKIPPED_FOR, "5.2", ["5.3"])
    work("+5.1 +5.2")
    assert destination() == "05a_nrw.ipynb#cell-id=check-05-2"
    assert "◐ 5.2 is correct so far." in page()
    assert re.search(r">1/\d+ ◐ 1<", page())
    assert re.search(r" ●◐○+ 1 of \d+, and 1 correct so far", repr(progress()))
    work("-5.2")
    assert "◐" not in page()


def test_an_older_release_recorded_only_attempts(root):
    progress_file.count(load_lab("09"), "attempts", "9.6")
    write_home_page(root)
    assert destination() == "09b_log.ipynb"


def test_practising_does_not_move_the_position(root):
    work("+2.1 +05a")
    progress_file.remember(load_lab("02"), "practice", "clocks", {})
    write_home_page(root)
    assert destination() == "05b_abd.ipynb"


def test_links_follow_the_copy_that_the_learner_works_in(root, monkeypatch):
    copy = shutil.copy("labs/05_quorums/05a_nrw.ipynb", root / "labs/05_quorums/try #2.ipynb")
    monkeypatch.setenv("JPY_SESSION_NAME", str(copy))
    work("-5.1")
    assert destination() == "try%20%232.ipynb#cell-id=ex-05-1"
    assert 'href="../09_raft/09a_election.ipynb"' in progress()._repr_html_()


def test_ungraded_work_is_neither_counted_nor_suggested(root):
    places = places_of(load_lab("05"))
    optional = [id for id in places if places[id].path.name == "05b_abd.ipynb"]
    configure(optional={"05b_abd.ipynb": optional}, points={"5.2": 0, "7.1": 3})
    work("+5.1")
    assert "Next is exercise 5.3" in page()
    assert f">1/{len(places) - len(optional) - 1}<" in page()
    assert "Optional and not graded: 05b_abd. Question 5.2 is worth 0 points.<" in page()
    work("+05a")
    assert destination() == "05c_sloppy.ipynb"
    work(f"+{optional[0]}")
    assert destination().startswith("05b_abd.ipynb#")


def test_a_title_stays_text(root):
    configure(title="<b>CS</b> $1$\n\n# `&amp;`")
    write_home_page(root)
    title = re.search("<h1[^>]*>([^<$`\n]*)</h1>", page())[1]
    assert html.unescape(title) == "<b>CS</b> $1$ # `&amp;`"


@pytest.mark.slow
def test_a_check_in_the_terminal_counts(root):
    assert main(["check", "0.C", "--budget", "small"]) == 0
    assert "✓ 1/1" in page()
    assert destination() == "02a_clocks.ipynb"


def test_a_check_updates_the_page_but_creates_none(root):
    work("+5.1")
    assert destination().startswith("05a_nrw.ipynb")
    HOME_PAGE.unlink()
    work("+5.1")
    assert not HOME_PAGE.exists()


@pytest.mark.parametrize("variable", ["LABKIT_STRICT", "NBGRADER_EXECUTION"])
def test_grading_writes_no_page(root, monkeypatch, variable):
    monkeypatch.setenv(variable, "1")
    work("+5.1")
    assert destination() == "00_start_here.ipynb"


@pytest.mark.parametrize("name", [HOME_PAGE, SETTINGS_FILE, "labs/09_raft/lab.toml"])
def test_an_own_page_or_a_damaged_file_is_kept_and_named_at_launch(root, capsys, name):
    (root / name).write_text("my notes")
    work("+5.1")
    assert capsys.readouterr().err == ""
    assert prepare_start_page(root / "labs") == "README.md"
    assert str(root / name) in capsys.readouterr().err
    assert (root / name).read_text() == "my notes"


def test_a_read_only_folder_opens_the_course_map(root):
    (root / "labs").chmod(0o555)
    with file_modes_enforced():
        work("+5.1")
        assert prepare_start_page(root / "labs") == "README.md"
    (root / "labs").chmod(0o755)


@pytest.mark.parametrize("state", ["{", "[]", '{"passed": 3, "position": {"latest": {"time": "noon"}}}'])
def test_damaged_progress_in_one_lab_does_not_hide_the_others(root, state):
    (root / ".labkit/answers/09.json").write_text(state)
    work("+05a")
    assert destination() == "05b_abd.ipynb"


def test_concurrent_checks_all_reach_the_page(root):
    with ThreadPoolExecutor() as pool:
        list(pool.map(work, ["+2.1", "+5.1", "+9.1", "+25.1"]))
    assert page().count(">1/") == 4


def test_the_page_is_neither_distributed_nor_tracked(root):
    (root / "labs/.gitignore").write_text("secret")
    write_home_page(root)
    write_home_page(root)
    assert (root / "labs/.gitignore").read_text().count("HOME.md") == 1
    assert not {"labs/HOME.md", "labs/.gitignore"} & learners_files(root).keys()
    subprocess.run(["git", "init", "-q"], check=True)
    names = ["labs/HOME.md", "labs/secret"]
    assert subprocess.check_output(["git", "check-ignore", *names], text=True).split() == names


@pytest.mark.slow
def test_the_workspace_keeps_its_tabs(tmp_path, monkeypatch):
    from jupyterlab_server.workspaces_handler import WorkspacesManager

    monkeypatch.setenv("JUPYTERLAB_WORKSPACES_DIR", str(tmp_path))
    add_to_workspace("README.md")
    add_to_workspace("HOME.md")
    (path,) = tmp_path.iterdir()
    assert len(WorkspacesManager(str(tmp_path)).load("default")["data"]) == 2
    path.write_text("{")
    add_to_workspace("HOME.md")
    assert path.read_text() == "{"


@pytest.mark.slow
def test_the_notebook_to_continue_is_not_restored_in_the_background(root, monkeypatch):
    monkeypatch.setenv("JUPYTERLAB_WORKSPACES_DIR", str(root))
    others = {"markdownviewer-widget:labs/HOME.md": {}, "notebook:labs/05_quorums/05b_abd.ipynb": {}}
    tabs = others | {"notebook:labs/05_quorums/05a_nrw.ipynb": {"data": {}}}
    (root / DEFAULT_WORKSPACE).write_text(json.dumps({"data": tabs}))
    work("+5.1 -5.2")
    add_to_workspace("labs/HOME.md", without=continued_notebook(root / "labs", root))
    assert json.loads((root / DEFAULT_WORKSPACE).read_text())["data"].keys() == others.keys()
    SETTINGS_FILE.write_text("{")
    assert continued_notebook(root / "labs", root) == ""


@pytest.mark.slow
@pytest.mark.parametrize(
    ("cell", "fragment"),
    [("vscode-notebook-cell:/05a.ipynb#W5", ""), (None, ""), ("check-05-1", "#cell-id=ex-05-1")],
    ids=["VS Code", "its terminal", "JupyterLab, started there"],
)
def test_continue_names_a_cell_except_in_vs_code(root, cell, fragment, monkeypatch):
    shell = cell and SimpleNamespace(user_ns={}, get_parent=lambda: {"metadata": {"cellId": cell}})
    monkeypatch.setattr("labkit.support.shell.notebook_shell", lambda: shell)
    monkeypatch.setenv("TERM_PROGRAM", "vscode")
    work("-5.1")
    assert destination() == f"05a_nrw.ipynb{fragment}"
    assert ("#cell-id" in progress()._repr_html_()) == bool(fragment)
