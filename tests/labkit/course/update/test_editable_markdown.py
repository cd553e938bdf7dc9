"""A Markdown cell in which the student writes is unlocked, and updates keep its text."""

from grading.content.source import read_source
from tests.testkit.updates import NOTEBOOK, build_release, cells, editing, run_update, sources

SOURCE = "# %% [markdown]\n# {}\n\n# %% [markdown] editable\n# {}\n"


def release(tmp_path, prose, outline):
    path = tmp_path / "source.py"
    path.write_text(SOURCE.format(prose, outline))
    (part,) = read_source([path])
    build_release(tmp_path / "course", part.cells)
    return tmp_path / "course"


def test_only_the_marked_cell_is_unlocked(tmp_path):
    prose, outline = (cell["metadata"] for cell in cells(release(tmp_path, "Task", "Outline") / NOTEBOOK))
    assert (prose["editable"], prose["nbgrader"]["locked"]) == (False, True)
    assert (outline.get("editable", True), outline["deletable"]) == (True, False)
    # nbgrader restores locked cells, and rejects a Markdown solution cell that has no points.
    assert not any(outline["nbgrader"][flag] for flag in ("locked", "solution", "grade"))


def test_an_update_keeps_the_students_text_even_if_the_outline_has_changed(tmp_path):
    folder = tmp_path / "student"
    run_update(release(tmp_path, "Explain your design", "Structure and safety"), folder, "1")
    with editing(folder / NOTEBOOK) as notebook:
        notebook["cells"][1]["source"] = "My own words"
    run_update(release(tmp_path, "Explain your design briefly", "Structure and safety and limits"), folder)
    assert sources(folder / NOTEBOOK) == ["Explain your design briefly", "My own words"]
    assert cells(folder / NOTEBOOK)[1]["metadata"].get("editable", True)
