"""Ordinary uses of modules pass in the hand-in and in the grader, or both name what was left out."""

import re
import shutil
import subprocess
import sys

import pytest

from labkit.__main__ import main as labkit
from tests.grading.classroom.module_submissions import (  # noqa: F401
    ARCHIVE,
    NOTEBOOK,
    graded,
    hand_in,
    results,
    teacher,
)
from tests.testkit.course_files import ROOT
from tests.testkit.instructor import write_files
from tests.testkit.mirror import FILE, notebook
from tests.testkit.mirror_modules import ACCOUNTS, MODULES, NODES, PROGRAM, with_addition

REGISTRY = """\
TABLE = {}
def register(name):
    def decorate(function):
        TABLE[name] = function
        return function
    return decorate
def total(values):
    return sum(values)
"""
NEEDS_TABLE = with_addition("amount = TABLE['same'](amount)", REGISTRY)
PLUGIN = "import accounts\naccounts.TABLE['same'] = lambda amount: amount\n"
INSTALL = "import accounts\ndef install():\n    accounts.register('same')(lambda amount: amount)\n"
DECORATED = "from accounts import register\n@register('same')\ndef same(amount): return {}\n"
BREAKS = "import accounts\naccounts.INITIAL['total'] = 7\n"
LAZY = "def same(amount):\n    import impl\n    return amount\ndef test_same(): same(1)\n"
SUPPORT = {"support/__init__.py": "", "support/scorecard.py": ""}
SCRIPT = "    from support.scorecard import scorecard\n"
GUARD = 'if __name__ == "__main__":\n    main()\n'


def in_cells(cell, **modules):
    """A program whose handlers need an entry in ``accounts.TABLE``, below an extra `cell`."""
    files = MODULES | {"accounts.py": NEEDS_TABLE["accounts.py"]}
    return files | {f"{name}.py": text for name, text in modules.items()} | {NOTEBOOK: [cell, NODES]}


def with_main(text, file=FILE):
    return PROGRAM | SUPPORT | {file: PROGRAM[file] + text}


# Each case has the student's files, and the modules that are handed in besides MODULES.
PASSING = {
    "fills a table": (in_cells("import plugins", plugins=PLUGIN), ["plugins.py"]),
    "registers": (in_cells("from plugins import same", plugins=DECORATED.format("amount")), ["plugins.py"]),
    "through another": (
        in_cells("import a as b", a="import plugins", plugins=PLUGIN),
        ["a.py", "plugins.py"],
    ),
    "used by a registered function": (
        in_cells("import util\n" + DECORATED.format("amount * util.ONE"), util="ONE = 1"),
        ["util.py"],
    ),
    "beside an experiment": (
        in_cells(
            "import trials\nimport plugins\ntrials.run()",
            plugins=PLUGIN,
            trials="import accounts\nfrom labkit import simulate\ndef run(): simulate()",
        ),
        ["plugins.py"],
    ),
    "after an import for charts": (
        MODULES | {"charts.py": "x = 1", NOTEBOOK: ["", "import charts\nimport not_installed\n" + NODES]},
        [],
    ),
    "main function": (with_main(f"def main():\n{SCRIPT}{GUARD}"), []),
    "its helper": (with_main(f"def show():\n{SCRIPT}def main(): show()\n{GUARD}"), []),
    "main function of a module": (with_main(f"def main():\n{SCRIPT}{GUARD}", "accounts.py"), []),
    "a test": (with_main("def test_it():\n    import checks\n"), []),
    "for types": (with_main(f"from typing import TYPE_CHECKING\nif TYPE_CHECKING:\n{SCRIPT}"), []),
    "called by name": (
        with_addition("amount *= globals()['o' + 'ne']()", "def one():\n    import util\n    return util.ONE")
        | {"util.py": "ONE = 1"},
        ["util.py"],
    ),
    "in a function": (in_cells("def load():\n    import plugins\nload()", plugins=PLUGIN), ["plugins.py"]),
    "changes the given code": (
        in_cells("import tune\nfrom given import Sum\nfrom accounts import TABLE\nTABLE['same'] = Sum.SAME")
        | {"tune.py": "import given\ngiven.Sum.SAME = abs"},
        ["tune.py"],
    ),
    "beside a test": (in_cells("import plugins, test_it", plugins=PLUGIN, test_it=BREAKS), ["plugins.py"]),
    "beside a script": (
        in_cells("import plugins\nimport data", plugins=PLUGIN, data="import accounts\nHERE = __file__"),
        ["plugins.py"],
    ),
    "a variant for the main function": (
        with_main(f"def main():\n    import variant\n{GUARD}") | {"variant.py": BREAKS},
        [],
    ),
    "a function named like a method": (with_main(f"def send():\n{SCRIPT}", "accounts.py"), []),
    "a test class": (with_main("class TestIt:\n    def test_it(self):\n        import checks\n"), []),
    **{
        f"reached by {call}": (
            with_addition(f"amount = {call}(amount)", "import util\nOPS = util\n")
            | {"util.py": "import inner\n" + LAZY, "inner.py": LAZY, "impl.py": "import pytest"},
            ["util.py", "inner.py", "impl.py"],
        )
        for call in ("OPS.same", "util.inner.same", "getattr(util, 'same')")
    },
    "named like checks": (with_main("import checksum\n") | {"checksum.py": ""}, ["checksum.py"]),
}
LEFT_OUT = {
    "import plugins": in_cells("import plugins", plugins="import pandas\n" + PLUGIN),
    "import ext.plugins": in_cells("import ext.plugins") | {"ext/plugins.py": PLUGIN},
    "plugins.install()": in_cells("import plugins\nplugins.install()", plugins=INSTALL),
    "install()": in_cells("from plugins import *\ninstall()", plugins=INSTALL),
    "TABLE.update(same=abs)": in_cells("from accounts import TABLE\nTABLE.update(same=abs)"),
    "for name in ['same']:": in_cells(
        "import accounts\nfor name in ['same']:\n    accounts.TABLE[name] = abs"
    ),
    "setup()": in_cells("import accounts\ndef setup(): accounts.register('same')(abs)\nsetup()"),
}


def saved(lab, files):
    if NOTEBOOK not in files:
        return files
    cell, answer = files[NOTEBOOK]
    return files | {NOTEBOOK: notebook(lab, answer, above=[cell])}


def grade_of_hand_in(teacher):
    """Grade the hand-in file, after removing the files that it was made from."""
    shutil.copy(teacher.lab.lab.folder / ARCHIVE, "upload.zip")
    teacher.run("collect", "upload.zip", "--student", "ada")
    return graded(teacher)["ada"]


def report(capsys, lab):
    labkit(["check", str(lab.lab.folder), "91.2", "--budget", "small"])
    return " ".join(capsys.readouterr().out.split())


@pytest.mark.slow
@pytest.mark.parametrize("case", PASSING)
def test_the_program_passes_in_the_hand_in_and_in_the_grader(teacher, capsys, case):
    files, modules = PASSING[case]
    status, printed = hand_in(teacher.lab, capsys, saved(teacher.lab, files))
    assert (status, "!" in printed) == (0, False), printed
    assert set(re.findall(r"  (\w+\.py), saved", printed)) - {FILE} == {*MODULES, *modules}
    assert grade_of_hand_in(teacher) == (10, "")


@pytest.mark.slow
@pytest.mark.parametrize("statement", LEFT_OUT)
def test_a_call_that_is_left_out_begins_the_report_and_is_flagged(teacher, capsys, statement):
    hand_in(teacher.lab, capsys, saved(teacher.lab, LEFT_OUT[statement]))
    omission = f"`{statement}` is left out of the program"
    assert re.match(rf"! cell \d, line \d: {re.escape(omission)}", report(capsys, teacher.lab))
    assert omission in grade_of_hand_in(teacher)[1]


@pytest.mark.parametrize(
    ("addition", "reason"),
    [
        ("import labkit\nlabkit.simulate()", "plugins.py uses simulate"),
        ("import pandas", "plugins.py uses pandas"),
        ("import support", "imports support, but that name is reserved"),
        ("def f(:", "plugins.py, line 3: SyntaxError"),
    ],
)
def test_an_import_that_is_left_out_begins_the_report(teacher, capsys, addition, reason):
    write_files(
        teacher.lab.lab.folder, saved(teacher.lab, in_cells("import plugins", plugins=PLUGIN + addition))
    )
    first = report(capsys, teacher.lab).partition("✗")[0]
    assert "`import plugins` is left out of the program" in first
    assert reason in first


@pytest.mark.parametrize(
    ("cell", "statement"),
    [
        ("from plugins import same\nsame(1)", "from plugins import same"),
        ("%run plugins.py", "%run plugins.py"),
        ("__import__('plugins')", "__import__('plugins')"),
    ],
)
def test_another_way_to_load_a_module_is_named(teacher, capsys, cell, statement):
    files = in_cells(cell, plugins="import pytest\n" + DECORATED.format("amount"))
    write_files(teacher.lab.lab.folder, saved(teacher.lab, files))
    assert report(capsys, teacher.lab).partition(" is left out")[0].endswith(f"`{statement}`")


@pytest.mark.slow
def test_imports_run_in_their_order_in_a_separate_process(teacher, capsys):
    cell = "import zeros\nimport fixes\nfrom accounts import TABLE\nSAME = TABLE['same']"
    files = in_cells(cell, fixes=PLUGIN, zeros=PLUGIN.replace(": amount", ": 0"))
    files[NOTEBOOK][1] = NODES.replace("message.amount)", "SAME(message.amount))")
    assert hand_in(teacher.lab, capsys, saved(teacher.lab, files))[0] == 0
    teacher.run("collect", str(teacher.lab.lab.folder / ARCHIVE), "--student", "ada")
    teacher.grade("--host", "process")
    assert results(teacher) == {"ada": (10, "")}


@pytest.mark.slow
def test_an_experiment_that_changes_a_module_costs_no_points(teacher, capsys):
    files = MODULES | {"variant.py": BREAKS, NOTEBOOK: notebook(teacher.lab, NODES, below=["import variant"])}
    status, printed = hand_in(teacher.lab, capsys, files)
    assert (status, "`import variant`" in printed) == (0, True)
    score, flags = grade_of_hand_in(teacher)
    assert (score, "`import variant`" in flags) == (10, True)


def test_a_call_that_changes_nothing_is_not_blamed(teacher, capsys):
    cell = "import accounts\naccounts.total([1])\nprint(accounts.Account(1), accounts.TABLE.get('same'))"
    write_files(teacher.lab.lab.folder, saved(teacher.lab, in_cells(cell)))
    text = report(capsys, teacher.lab)
    assert ("KeyError" in text, "left out" in text) == (True, False)


@pytest.mark.parametrize(
    "files",
    [
        with_main(f"def main():\n{SCRIPT}main()\n"),
        with_main(f"def helper():\n{SCRIPT}", "accounts.py")
        | {FILE: NODES + "import accounts\nf = accounts.helper"},
        PROGRAM | SUPPORT | {"accounts.py": ACCOUNTS + f"@staticmethod\ndef main():\n{SCRIPT}"},
    ],
)
def test_a_function_that_the_program_uses_must_still_follow_the_rules(teacher, capsys, files):
    write_files(teacher.lab.lab.folder, files)
    assert "imports support.scorecard, but that name is reserved" in report(capsys, teacher.lab)


def test_an_empty_main_file_is_named_with_a_remedy_that_survives_a_linter(teacher, capsys):
    status, printed = hand_in(teacher.lab, capsys, MODULES | {"nodes.py": NODES, FILE: "\n"})
    assert (status, (teacher.lab.lab.folder / ARCHIVE).exists()) == (2, False)
    assert f"{FILE} neither defines nor imports class Server. nodes.py defines it." in printed
    main = teacher.lab.lab.folder / FILE
    main.write_text("\n".join(re.findall(r"`(.*?)`", printed)) + "\n")
    ruff = [sys.executable, "-m", "ruff", "check", "--isolated", "--no-cache", "--fix", "--unsafe-fixes"]
    assert subprocess.run([*ruff, main], capture_output=True, check=False).returncode == 0
    assert hand_in(teacher.lab, capsys, {})[0] == 0
    assert '`__all__ = ["Raft"]`' in (ROOT / "docs" / "projects.md").read_text(encoding="utf-8")
