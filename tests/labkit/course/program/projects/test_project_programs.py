"""A project in the notebook: the program comes from cells or from a file, and every milestone checks it."""

from __future__ import annotations

import codecs
import sys
from importlib.machinery import PathFinder

import pytest

from labkit import check_project, debug, hint, load_project, progress, simulate
from labkit.course.checking import workers
from labkit.course.checking.check import CheckFailed, check, replay
from labkit.course.program.cell_recorder import recorder
from labkit.course.program.projects.project import program_bundle
from labkit.course.program.projects.project_code import ProjectError
from labkit.course.program.projects.student_files import FILE_BYTES_MAX
from labkit.nodes.handles.program import LocalProgram
from tests.labkit.course.project_kernel import ANSWER, file, lab  # noqa: F401
from tests.testkit.mirror import BROKEN, FILE, FIRST_MILESTONE, FORGETFUL, RAISING, REFERENCE, line_of


def results():
    return [check("91.1").passed, check("91.2").passed]


@pytest.mark.parametrize("text", [None, "", "# later\nimport math\n", "starter"])
def test_the_starter_is_not_written_yet(lab, file, text):
    if text is not None:
        file.write_text(text.replace("starter", lab.project.starter))
    assert [str(check(id)) for id in ("91.1", "91.2")] == [
        "○ Exercise 91.1: not written yet",
        "○ Exercise 91.2: not written yet",
    ]
    recorder.note(REFERENCE, ANSWER)  # such a file does not compete with the cell
    assert results() == [True, True]


def test_the_file_is_read_again_by_every_check(file):
    file.write_text(FIRST_MILESTONE)
    assert results() == [True, False]
    assert "there is no node class 'Mirror'" in str(check("91.2"))
    assert "●○ 1 of 2" in str(progress())
    file.write_text(REFERENCE)
    assert results() == [True, True]


def test_a_program_may_be_spread_over_cells_that_are_rerun_in_any_order(lab):
    helpers, _, nodes = REFERENCE.partition("class Server(Node)")
    helpers += "class Base(Node): pass"
    for id, source in (("a", helpers), ("b", f"class Server(Base){nodes}"), ("a", helpers)):
        recorder.note(source, id)
    recorder.note(lab.project.starter, ANSWER)
    assert results() == [True, True]


def test_the_starter_class_may_get_its_methods_from_other_cells(lab):
    recorder.note("Server.on_start = lambda self: None", "own")
    assert check("91.1").has_failed  # as opposed to "not written yet"


def test_a_required_class_may_inherit_everything(lab):
    recorder.note(
        FIRST_MILESTONE.replace("class Server", "class Base") + "class Server(Base): 'Done.'", "own"
    )
    recorder.note(lab.project.starter, ANSWER)
    assert check("91.1").passed


@pytest.mark.parametrize(
    ("old", "new"),
    [
        ("added", "exercise"),
        ("added", "_"),
        ("INITIAL = {}", "INITIAL: dict = {}"),
        ("INITIAL = {}", "INITIAL: dict[str, Account] = {}"),
        ("INITIAL = {}", "if False:\n    from collections.abc import Mapping\nINITIAL: Mapping = {}"),
    ],
)
def test_a_file_may_use_any_helper_name_and_postponed_annotations(file, old, new):
    file.write_text(REFERENCE.replace(old, new))
    report = check("91.1")
    assert (report.passed, report.warnings) == (True, ())


def test_a_failure_names_the_file_and_line(file):
    file.write_text(RAISING)
    assert f"{FILE}, line {line_of(RAISING, 'account.sum')}, in added: return Account(" in str(check("91.1"))


@pytest.mark.parametrize(
    ("text", "message"),
    [
        (BROKEN, f"{FILE}, line {line_of(BROKEN, 'def added')}: SyntaxError: expected ':'"),
        ("class Serve(Node):\n    x = 1", f"{FILE} does not define class Server"),
        (REFERENCE + "#" * FILE_BYTES_MAX, "the limit is 200,000 bytes"),
        (
            REFERENCE + "import helpers.more",
            f"line {REFERENCE.count(chr(10)) + 1}, imports helpers.more, but",
        ),
        ("import nowhere\n" + REFERENCE[REFERENCE.index("from data") :], "imports nowhere, which is not"),
        (
            REFERENCE + "@message\nclass Add: amount: int",
            f"redefines Add, which is a given class ({FILE}, line",
        ),
        (REFERENCE + "\0", f"{FILE}, line 1"),
    ],
    ids=["syntax", "class name", "size", "own package", "missing module", "given class", "null byte"],
)
def test_an_unusable_file_fails_with_the_cause(file, text, message):
    file.write_text(text)
    file.with_name("helpers.py").touch()
    report = check("91.1")
    assert report.has_failed
    assert message in " ".join(str(report).split())


def test_a_syntax_error_in_the_cell_is_not_mistaken_for_an_unwritten_program(lab):
    recorder.note(BROKEN, ANSWER)
    assert f"exercise 91.1, line {line_of(BROKEN, 'def added')}: SyntaxError" in str(check("91.2"))


def test_different_programs_in_both_places_are_refused(file, monkeypatch):
    file.write_text(REFERENCE)
    recorder.note(FORGETFUL, ANSWER)
    assert f"both in {FILE} and in the notebook" in str(check("91.1"))
    with pytest.raises(ProjectError, match="Keep one"):
        load_project()
    monkeypatch.setenv("LABKIT_STRICT", "1")
    with pytest.raises(CheckFailed):
        check("91.1")
    recorder.note(f"# %load {FILE}\n{REFERENCE}", ANSWER)
    assert results() == [True, True]


def test_scratch_cells_do_not_affect_a_program_in_a_file(file):
    file.write_text(REFERENCE)
    recorder.note("from mirror import Server\nINITIAL = None\nServer.x = 1\nclass Mine(Server): y = 2", "own")
    report = check("91.2")
    assert (report.passed, report.warnings) == (True, ())


@pytest.mark.parametrize("name", ["Mirror (1).py", "mirror.py.txt", "../mirror.py"])
def test_a_file_with_the_wrong_name_or_place_is_pointed_out(file, name):
    (other := (file.parent / name).resolve()).write_text(REFERENCE)
    assert str(check("91.1")).endswith(f"If {other} is your program, save it as {file}.")


@pytest.mark.parametrize("ending", ["", "else:\n    INITIAL['total'] = 0\n"])
def test_test_code_in_the_file_does_not_run(file, ending):
    file.write_text(
        f"{REFERENCE}if __name__ == '__main__':\n    INITIAL['total'] = 7\n{ending}print(1 / 0)\n"
    )
    report = check("91.1")
    assert (report.passed, report.warnings) == (True, ())


@pytest.mark.parametrize(
    ("start", "encoding"),
    [
        (b"", "utf-8-sig"),
        (b"", "utf-16"),
        (codecs.BOM_UTF8 + b"# coding: cp1252\r\n", "utf-8"),
    ],
)
def test_files_from_windows_editors_are_read(file, start, encoding):
    file.write_bytes(start + f"{REFERENCE}AUTHOR = 'Zoë – é'\n".replace("\n", "\r\n").encode(encoding))
    assert check("91.1").passed
    assert load_project().AUTHOR == "Zoë – é"


@pytest.mark.parametrize("start", ["", "# coding: cp1252\n"])
def test_a_file_in_a_legacy_encoding_is_refused(file, start):
    file.write_bytes(f"{start}{REFERENCE}AUTHOR = 'Zoë'\n".encode("cp1252"))
    with pytest.raises(ProjectError, match=rf"{file.name} is not UTF-8 text .*; save it as UTF-8"):
        load_project()


@pytest.mark.slow
def test_replay_and_debug_use_the_edited_file(file):
    file.write_text(FORGETFUL)
    assert "the sums are [1, 4], not [1, 5]" in str(check("91.2"))
    file.write_text(BROKEN)
    check("91.2")
    with pytest.raises(ProjectError, match="SyntaxError"):
        replay("91.2")
    file.write_text(FORGETFUL)
    assert not replay("91.2").passed
    file.write_text(REFERENCE)
    assert replay("91.2").passed
    assert "With your current code, the check passes this scenario" in str(debug("91.2"))


def test_own_runs_share_the_notebooks_given_classes_and_rerun_reloads_the_file(file):
    from given import Adder

    file.write_text(REFERENCE)
    run = simulate(load_project().Server, 1, client=Adder, workload={"c1": [("add", None, 2)]})
    assert [operation.result for operation in run.history] == [2]
    debugger = debug(run)
    file.write_text(REFERENCE.replace("INITIAL[key] = 0", "INITIAL[key] = 10"))
    assert [operation.result for operation in debugger.rerun().history] == [12]


def test_check_project_lists_the_milestones_and_shows_the_first_failure(file, capsys):
    file.write_text(FORGETFUL)
    check_project()
    printed = capsys.readouterr().out
    assert printed.startswith(
        "✓ 91.1\n✗ 91.2: the sum survives a crash of the server\n1 of 2 milestones pass"
    )
    assert 'replay("91.2"' in printed
    assert str(hint("91.2", 1)).startswith("Hint 1\n  What is lost in a crash?")


def test_a_bundle_can_be_made_before_the_lab_is_built(lab):
    (lab.lab.folder / "project.json").unlink()
    loaded = program_bundle(lab.lab, REFERENCE).load()
    assert (loaded.problems, loaded.namespace["INITIAL"]) == ([], {"total": 0})
    assert LocalProgram(loaded.namespace).role("Mirror").__name__ == "Mirror"


@pytest.mark.slow
def test_worker_processes_report_the_same_failure(file, monkeypatch):
    file.write_text(RAISING)
    here = str(check("91.2"))
    monkeypatch.setattr(workers, "PROCESSES", 2)
    assert str(check("91.2")) == here


def test_a_cell_may_define_an_annotated_constant(lab):
    recorder.note("START: int = 0", "own")
    recorder.note(REFERENCE.replace("INITIAL[key] = 0", "INITIAL[key] = START"), ANSWER)
    assert results() == [True, True]


def test_loading_a_project_lets_no_file_shadow_the_standard_library(file, monkeypatch):
    file.write_text(REFERENCE)
    file.with_name("statistics.py").write_text("")
    monkeypatch.setattr(sys, "path", [entry for entry in sys.path if entry not in ("", str(file.parent))])
    standard = PathFinder.find_spec("statistics").origin
    load_project()
    assert PathFinder.find_spec("statistics").origin == standard
