"""A lab's checks may be the package ``checks/``, with ordinary imports and no shared state between loads."""

import os
import subprocess
import sys
from importlib.machinery import SourceFileLoader
from types import ModuleType

import pytest

from labkit.course.files.check_modules import _cached_code, load_modules
from labkit.course.files.lab_contents import Lab
from labkit.loading.bundle import Bundle


def check_named(name, exercise="90.1"):
    return f"from labkit import checks\n@checks({exercise!r}, {name!r})\ndef {name}(program): ...\n"


def write_lab(folder, files):
    for name, text in ({"checks/__init__.py": "", "given.py": "class Ping: ..."} | files).items():
        if text is not None:
            (folder / name).parent.mkdir(parents=True, exist_ok=True)
            (folder / name).write_text(text)
    return Lab("90", folder)


def names(lab):
    return [check.name for check in lab.load_checks(None)]


@pytest.mark.parametrize(
    "source",
    [
        "from checks.driver import STEPS",
        "from checks.driver import *",
        "from checks import driver; STEPS = driver.STEPS",
        "import checks.driver; STEPS = checks.driver.STEPS",
        "import checks.driver as driver; STEPS = driver.STEPS",
        "from .driver import STEPS",
        "from . import driver; STEPS = driver.STEPS",
        "from checks.later.more import STEPS",
        "def steps():\n    from checks.driver import STEPS\n    return STEPS\nSTEPS = steps()",
    ],
)
def test_every_form_of_import_finds_the_same_module(source, tmp_path):
    files = {"checks/basics.py": source, "checks/driver.py": "STEPS = []"}
    files |= {"checks/later/__init__.py": "", "checks/later/more.py": "from ..driver import STEPS"}
    modules = write_lab(tmp_path, files).load_checks_modules(None)
    assert modules["checks.basics"].STEPS is modules["checks.driver"].STEPS


@pytest.fixture
def compiled_lab(tmp_path, monkeypatch):
    """A lab whose checks an earlier process has compiled."""
    monkeypatch.setattr(sys, "dont_write_bytecode", False)
    monkeypatch.setattr(sys, "pycache_prefix", None)
    lab = write_lab(tmp_path, {"checks/basics.py": check_named("old"), "hidden.py": ""})
    assert names(lab) == ["old"]
    _cached_code.cache_clear()
    return lab


def test_public_checks_are_compiled_once(compiled_lab, monkeypatch):
    monkeypatch.setattr(SourceFileLoader, "source_to_code", lambda *_: pytest.fail("compiled again"))
    assert names(compiled_lab) == ["old"]


def test_an_edit_that_keeps_the_size_and_the_time_is_compiled(compiled_lab):
    path = compiled_lab.folder / "checks/basics.py"
    before = path.stat()
    path.write_text(check_named("new"))
    os.utime(path, ns=(before.st_atime_ns, before.st_mtime_ns))
    assert names(compiled_lab) == ["new"]


@pytest.mark.parametrize("length", [0, 10, 16, 100])
def test_truncated_bytecode_is_replaced(compiled_lab, length):
    [path] = compiled_lab.folder.rglob("basics.*.pyc")
    os.truncate(path, length)
    assert names(compiled_lab) == ["old"]
    assert path.stat().st_size > length


def test_damaged_bytecode_that_still_loads_is_not_run(compiled_lab):
    [path] = compiled_lab.folder.rglob("basics.*.pyc")
    path.write_bytes(path.read_bytes().replace(b"old", b"odd"))
    assert names(compiled_lab) == ["old"]


def test_bytecode_stays_out_of_a_teams_repository(compiled_lab):
    git = ["git", "-C", compiled_lab.folder]
    subprocess.run([*git, "init", "--quiet"], check=True)
    added = subprocess.check_output([*git, "add", "--dry-run", "checks"], text=True)
    assert "basics.py" in added
    assert "__pycache__" not in added


def test_hidden_checks_leave_no_bytecode(compiled_lab):
    load_modules([compiled_lab.folder / "hidden.py"], None)
    assert list(compiled_lab.folder.rglob("hidden*.pyc")) == []


def test_two_files_may_import_each_other(tmp_path):
    files = {"checks/a.py": "from checks import b", "checks/b.py": "from checks import a"}
    modules = write_lab(tmp_path, files).load_checks_modules(None)
    assert modules["checks.a"].b.a is modules["checks.a"]


def test_checks_are_listed_once_in_the_order_of_file_names(tmp_path):
    first = "from checks.c import third\n" + check_named("first")
    files = {"checks/a.py": first, "checks/c.py": check_named("third", "90.3")}
    files |= {"checks/b/__init__.py": "", "checks/b/z.py": check_named("second", "90.2")}
    lab = write_lab(tmp_path, files)
    assert (names(lab), lab.questions()) == (["first", "second", "third"], ["90.1", "90.2", "90.3"])


@pytest.mark.parametrize("copy", ["a-Copy1.py", "a (1).py", "._a.py", ".ipynb_checkpoints/a-checkpoint.py"])
def test_copies_of_a_file_are_not_loaded(copy, tmp_path):
    lab = write_lab(tmp_path, dict.fromkeys(["checks/a.py", f"checks/{copy}"], check_named("first")))
    assert names(lab) == ["first"]


def test_each_load_is_bound_to_its_own_lab_and_given_module(tmp_path):
    files = {"checks/a.py": "from checks.driver import *"}
    labs = [
        write_lab(tmp_path / name, files | {"checks/driver.py": f"from given import Ping\nLAB = {name!r}"})
        for name in ("one", "two")
    ]
    for lab in labs * 2:
        given = Bundle(lab.given_source).load().given
        module = lab.load_checks_modules(given)["checks.a"]
        assert (module.LAB, module.Ping) == (lab.folder.name, given.Ping)
    assert [name for name in sys.modules if name.partition(".")[0] == "checks"] == []


def test_a_missing_file_is_not_taken_from_the_kernels_modules(tmp_path, monkeypatch):
    for name in ("checks", "checks.driver"):
        monkeypatch.setitem(sys.modules, name, ModuleType(name))
    with pytest.raises(ModuleNotFoundError, match="checks.driver"):
        names(write_lab(tmp_path, {"checks/a.py": "import checks.driver"}))


def test_hidden_checks_share_the_public_modules(tmp_path):
    lab = write_lab(tmp_path, {"checks/driver.py": "", "hidden.py": "import checks.driver"})
    public = lab.load_checks_modules(None)
    modules = load_modules([tmp_path / "hidden.py"], None, public)
    assert modules["hidden"].checks.driver is public["checks.driver"]


def test_flat_files_are_ignored_next_to_the_package(tmp_path):
    files = {"checks/a.py": check_named("new"), "checks_a.py": check_named("old", "90.2"), "checks.py": "1/0"}
    lab = write_lab(tmp_path, files)
    assert (names(lab), lab.questions()) == (["new"], ["90.1"])


def test_flat_files_load_in_any_order_if_there_is_no_package(tmp_path):
    files = {"checks.py": "import checks_z\n" + check_named("first"), "checks_z.py": check_named("last")}
    lab = write_lab(tmp_path, files | {"checks/__init__.py": None, "checks/__pycache__/a.pyc": ""})
    assert names(lab) == ["first", "last"]
