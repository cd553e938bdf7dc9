"""An update says that an exercise's requirements have changed only if they have."""

import json
import re
import shutil

import pytest

from grading.authoring.revisions import as_text
from labkit.course.files.cell_kinds import exercise_of, kind_of
from labkit.course.files.changes import changed_requirements
from labkit.course.update.cells import cells_of
from labkit.course.update.folder import update
from labkit.course.update.revisions import REVISIONS_FILE, read_revisions, revision_of
from tests.testkit.released_data import RELEASED, unpack
from tests.testkit.updates import (
    LAB,
    NOTEBOOK,
    ROOT,
    build_release,
    cells,
    editing,
    exercise_cells,
    index_of,
    own_cell,
    run_update,
    source,
    strip,
    text_cell,
)

PAGE = f"{LAB}/01_messages_and_failures-changes.md"
BARE_ANSWER = '@exercise("1.1")\ndef f(x):\n    return x'
CHANGED_SINCE_622BA01 = {"4.1", "5.10", "8.5", "9.1", "12.1", "12.2", "12.7"}


def publish(course, docstring, kind="changed", note=""):
    """Release exercise 1.1 with this docstring. With `kind` None, the revision is not recorded."""
    build_release(course, [text_cell("Title"), *exercise_cells("1.1", docstring)])
    (stub,) = (source(cell) for cell in cells(course / NOTEBOOK) if cell["id"] == "ex-01-1")
    if kind:
        revisions = [*read_revisions(course / LAB).get("1.1", []), revision_of(stub, kind, note)]
        (course / LAB / REVISIONS_FILE).write_text(as_text({"1.1": revisions}))


def solve(folder, *, keep_docstring):
    with editing(folder / NOTEBOOK) as notebook:
        cell = notebook["cells"][index_of(notebook, "ex-01-1")]
        cell["source"] = source(cell).rpartition("raise")[0] + "return x" if keep_docstring else BARE_ANSWER


def change_reported(course, folder):
    """Whether the update, and afterwards a failing check, say that the requirements changed."""
    said = " ".join(run_update(course, folder))
    return "exercise 1.1 have changed" in said, bool(changed_requirements(folder / LAB, "1.1"))


@pytest.fixture
def course(tmp_path):
    publish(tmp_path / "course", "First.")
    return tmp_path / "course"


@pytest.fixture(params=["docstring kept", "docstring deleted"])
def mine(request, course, tmp_path):
    run_update(course, tmp_path / "mine")
    solve(tmp_path / "mine", keep_docstring=request.param == "docstring kept")
    return tmp_path / "mine"


@pytest.mark.parametrize(("kind", "words"), [("reworded", "only the wording"), ("relaxed", "more answers")])
def test_a_harmless_revision_is_not_called_a_change(course, mine, kind, words):
    publish(course, "Second.", kind)
    notices = list(update(course, mine, "2"))
    assert all(notice.routine for notice in notices) == (kind == "reworded")
    assert words in notices[-1].text
    assert re.search(rf"(?s)## Exercise 1.1 \({kind}\).*Second\.", (mine / PAGE).read_text())
    assert changed_requirements(mine / LAB, "1.1") == ""
    assert run_update(course, mine) == []


def test_a_change_between_two_rewordings_is_reported(course, mine):
    publish(course, "Second.", "reworded")
    publish(course, "Third.", "changed", "Negative numbers count too.")
    publish(course, "Fourth.", "reworded")
    assert change_reported(course, mine) == (True, True)
    assert "Negative numbers count too." in (mine / PAGE).read_text()


def test_a_change_is_announced_once_and_stays_on_the_page(course, mine):
    publish(course, "Second.", "reworded")
    assert change_reported(course, mine) == (False, False)
    publish(course, "Third.")
    assert change_reported(course, mine) == (True, True)
    publish(course, "Fourth.", "reworded")
    assert change_reported(course, mine) == (False, True)


@pytest.mark.parametrize("keep_docstring", [True, False])
def test_a_change_from_before_the_answer_is_not_reported(course, tmp_path, keep_docstring):
    publish(course, "Second.")
    run_update(course, tmp_path / "mine")
    solve(tmp_path / "mine", keep_docstring=keep_docstring)
    for docstring in ("Third.", "Fourth."):
        publish(course, docstring, "reworded")
        assert change_reported(course, tmp_path / "mine") == (False, False)


def test_an_unclassified_revision_counts_as_a_change(course, mine):
    publish(course, "Second.", None)
    assert change_reported(course, mine) == (True, True)


def test_a_change_is_reported_in_a_notebook_that_lost_its_metadata(course, mine):
    with editing(mine / NOTEBOOK) as notebook:
        strip(notebook, ids=True, metadata=True)
    publish(course, "Second.")
    publish(course, "Third.", "reworded")
    assert change_reported(course, mine) == (True, True)


@pytest.mark.parametrize("kind", ["reworded", "changed"])
def test_the_page_of_an_earlier_updater_is_corrected(course, mine, kind):
    publish(course, "Second.", kind)
    run_update(course, mine)
    with editing(mine / NOTEBOOK) as notebook:  # as commit 142a993 left them
        del notebook["metadata"]["labkit"]["written"]
    (mine / PAGE).write_text("## Exercise 1.1\n")
    assert change_reported(course, mine) == (False, kind == "changed")
    assert run_update(course, mine) == []


@pytest.mark.parametrize("kind", ["reworded", "changed"])
@pytest.mark.parametrize("place", ["own cell", "project file", "nowhere"])
def test_an_answer_outside_the_stub_still_gets_a_change_notice(course, tmp_path, place, kind):
    mine = tmp_path / "mine"
    project = {"file": "store.py", "classes": [], "milestones": ["1.1"], "starter": ""}
    (course / LAB / "project.json").write_text(json.dumps(project))
    run_update(course, mine)
    if place == "own cell":
        with editing(mine / NOTEBOOK) as notebook:
            notebook["cells"].append(own_cell("mine", BARE_ANSWER))
    elif place == "project file":
        (mine / LAB / "store.py").write_text("x = 1")
    publish(course, "Second.", kind)
    assert change_reported(course, mine)[0] == (kind == "changed" and place != "nowhere")


def released_labs(commit, folder):
    archives = {"8140140": "notebooks", "622ba01": "622ba01/course", "142a993": "142a993/course"}
    return unpack(RELEASED / f"{archives.get(commit, f'{commit}/notebooks')}.tar.xz", folder) / "labs"


@pytest.mark.parametrize(
    "commit",
    [
        "8140140",
        "622ba01",
        "142a993",
        pytest.param("3aba0b96", marks=pytest.mark.slow),
        pytest.param("eff5112a", marks=pytest.mark.slow),
        pytest.param("cc777ccb", marks=pytest.mark.slow),
        pytest.param("3ab2a09b", marks=pytest.mark.slow),
    ],
)
def test_every_released_stub_is_a_recorded_revision(commit, tmp_path):
    paths = released_labs(commit, tmp_path).glob("*/*.ipynb")
    stubs = [
        (path.parent.name, cell) for path in paths for cell in cells_of(path) if kind_of(cell.id) == "ex"
    ]
    assert len(stubs) > 100
    for lab, cell in stubs:
        revisions = read_revisions(ROOT / "labs" / lab)[exercise_of(cell.id)]
        assert cell.digest in [one.cell for one in revisions], f"restore labs/{lab}/{REVISIONS_FILE}"


@pytest.mark.slow
@pytest.mark.parametrize("keep_docstrings", [True, False])
@pytest.mark.parametrize("commit", ["8140140", "622ba01", "142a993"])
def test_a_solved_released_folder_is_notified_of_exactly_the_real_changes(commit, keep_docstrings, tmp_path):
    labs, expected = released_labs(commit, tmp_path / "mine"), set()
    (labs / ".handout").unlink(missing_ok=True)
    shutil.rmtree(labs.parent / "grading", ignore_errors=True)
    for path in labs.glob("*/*.ipynb"):
        stubs = {cell.id: cell for cell in cells_of(path) if kind_of(cell.id) == "ex"}
        with editing(path) as notebook:
            has_stamp = "labkit" in notebook["metadata"]
            for id, stub in stubs.items():
                answer = f"{stub.source}\n# solved" if keep_docstrings else "answer = 1"
                notebook["cells"][index_of(notebook, id)]["source"] = answer
                revisions = read_revisions(ROOT / "labs" / path.parent.name)[exercise_of(id)]
                at = [one.cell for one in revisions].index(stub.digest) if keep_docstrings or has_stamp else 0
                if any(one.kind == "changed" for one in revisions[at + 1 :]):
                    expected.add(exercise_of(id))
    said = "\n".join(run_update(ROOT, labs.parent, "9999"))
    listed = re.findall(r"the requirements of exercises? (.*) have changed", said)
    assert {exercise for text in listed for exercise in text.split(", ")} == expected
    if commit == "622ba01":
        assert expected >= CHANGED_SINCE_622BA01
        assert "1.1" not in expected
    assert run_update(ROOT, labs.parent, "9999") == []
