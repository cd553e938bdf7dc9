"""The advice for a missing ``given.py`` names only folders that exist."""

import shutil
from types import SimpleNamespace

import pytest

from labkit.course.program import given_finder
from tests.testkit.course_files import ROOT

COMMAND = f"os.chdir({str(ROOT / 'labs' / '05_quorums')!r})"


@pytest.mark.parametrize(
    ("path", "advice"),
    [
        ("/Users/ada/05a_nrw.ipynb", COMMAND),
        (r"C:\Users\ada\05a_nrw.ipynb", COMMAND),
        ("/Users/ada/**.ipynb", "Choose this notebook's lab"),
        ("", "Choose this notebook's lab"),
    ],
    ids=["macOS", "Windows", "renamed", "unknown"],
)
def test_the_notebook_is_on_another_machine_than_its_kernel(path, advice, monkeypatch):
    monkeypatch.chdir(ROOT)
    monkeypatch.delenv("JPY_SESSION_NAME", raising=False)
    monkeypatch.setattr(
        given_finder, "notebook_shell", lambda: SimpleNamespace(user_ns={"__vsc_ipynb_file__": path})
    )
    with pytest.raises(ModuleNotFoundError) as error:
        given_finder.GivenFinder().find_spec("given")
    assert advice in str(error.value)


def test_a_deleted_file_is_to_be_restored(tmp_path, monkeypatch):
    folder = tmp_path / "labs/00_start_here"
    shutil.copytree(ROOT / "labs" / folder.name, folder, ignore=shutil.ignore_patterns("given.py"))
    monkeypatch.chdir(folder)
    shell = SimpleNamespace(user_ns={"__vsc_ipynb_file__": str(folder / "00_start_here.ipynb")})
    monkeypatch.setattr(given_finder, "notebook_shell", lambda: shell)
    with pytest.raises(ModuleNotFoundError) as error:
        given_finder.GivenFinder().find_spec("given")
    assert str(error.value) == f"There is no given.py in {folder}. To restore it, run labkit lab."
