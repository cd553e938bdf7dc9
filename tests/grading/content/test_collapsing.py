"""Cells that students need not read are collapsed, run the same code, and survive updates."""

import ast

import pytest

from grading.content.collapsing import CHART, OUTCOME, QUESTION, collapsed
from grading.content.source import read_source
from grading.content.source_cells import Claim, Part, SourceCell
from tests.testkit.updates import (
    NOTEBOOK,
    ROOT,
    build_release,
    cells,
    editing,
    run_update,
    source,
    sources,
    strip,
)

ASK = SourceCell("predict", "", 'predict("1.1", "How many replies arrive at the client?", key="k")', 1)
RUN = SourceCell("run", "", 'n = 1\nreveal("k", n, "A long sentence that outweighs the experiment.")', 2)


@pytest.mark.parametrize(
    ("kind", "text", "expected"),
    [
        ("predict", "predict()", [f"{QUESTION}\npredict()"]),
        ("run", "n = 1\n\nreveal(\n  n)", ["n = 1", f"{OUTCOME}\nreveal(\n  n)"]),
        ("run", "print(1)\ndemos.reveal_from(f)", ["print(1)", f"{OUTCOME}\ndemos.reveal_from(f)"]),
        ("run", "await f('é')  # why\nreveal()", ["await f('é');  # why", f"{OUTCOME}\nreveal()"]),
        ("run", "import demos\nreveal()", [f"{OUTCOME}\nimport demos\nreveal()"]),
        ("run", "n = 1; reveal(n)", [f"{OUTCOME}\nn = 1; reveal(n)"]),
        ("run", "class Bug: ...\ndisplay(reveal())", None),
        ("run", "a\nb\nc\nd", None),
        ("run", "def f(): reveal()\nf()", [f"{OUTCOME}\ndef f(): reveal()\nf()"]),
        ("run", "%time reveal()", None),
        ("chart", "a\nb\nc", None),
        ("chart", "a\nb\nc\n'#fff'", [f"{CHART}\na\nb\nc\n'#fff'"]),
        ("chart", "a\nb\nc\nd  # read this", None),
        ("check", "a\nb\nc\nd", None),
    ],
)
def test_which_code_is_collapsed(kind, text, expected):
    part = collapsed(Part("", (SourceCell(kind, "", text, 1),)))
    assert [cell.released for cell in part.cells] == (expected or [text])


def test_a_claim_is_evaluated_after_the_outcome():
    part = collapsed(Part("", (RUN,), (Claim(SourceCell("claim", "", "assert n", 3), RUN),)))
    assert part.claims[0].about == part.cells[1]


@pytest.mark.slow
def test_every_notebook_still_runs_the_statements_of_its_source():
    def statements(part):
        return [ast.dump(s) for cell in part.cells if cell.is_code for s in ast.parse(cell.released).body]

    parts = read_source(sorted(ROOT.glob("grading/labs/[0-9]*/**/source.py")))
    assert parts
    assert [part.name for part in parts if statements(collapsed(part)) != statements(part)] == []


def test_an_update_collapses_cells_unless_the_student_has_edited_or_expanded_them(tmp_path):
    def hidden(folder):
        return [
            cell["metadata"].get("jupyter") == {"source_hidden": True} for cell in cells(folder / NOTEBOOK)
        ]

    course, untouched, edited = tmp_path / "course", tmp_path / "untouched", tmp_path / "edited"
    old_ids = build_release(course, [ASK, RUN])
    for folder in (untouched, edited):
        run_update(course, folder, "1")
    with editing(edited / NOTEBOOK) as notebook:
        notebook["cells"][0]["source"] = "mine = 1"

    new = collapsed(Part("", (ASK, RUN))).cells
    assert build_release(course, new) == [*old_ids, f"{old_ids[1]}_outcome"] == build_release(course, new)
    for folder in (untouched, edited):
        run_update(course, folder, "2")
    assert hidden(untouched) == [True, False, True]
    assert hidden(edited) == [False, False, True]
    assert source(cells(edited / NOTEBOOK)[0]) == "mine = 1"

    with editing(untouched / NOTEBOOK) as notebook:
        del notebook["cells"][0]["metadata"]["jupyter"]  # as JupyterLab does when a cell is expanded
    build_release(course, [*new, SourceCell("run", "", "more = 1", 3)])
    run_update(course, untouched, "3")
    assert hidden(untouched) == [False, False, True, False]


@pytest.mark.parametrize("change", ["stripped", "edited", "deleted"])
def test_an_update_adds_an_outcome_cell_only_below_its_experiment(tmp_path, change):
    course, mine = tmp_path / "course", tmp_path / "mine"
    build_release(course, [ASK, RUN])
    run_update(course, mine, "1")
    with editing(mine / NOTEBOOK) as notebook:
        if change == "stripped":
            strip(notebook, ids=True, metadata=True)
        elif change == "edited":
            notebook["cells"][1]["source"] = "n = 2"
        else:
            del notebook["cells"][1]
    build_release(course, collapsed(Part("", (ASK, RUN))).cells)
    question, experiment, outcome = sources(course / NOTEBOOK)
    rest = {"stripped": [experiment, outcome], "edited": ["n = 2", outcome], "deleted": []}[change]
    for version in ("2", "3"):
        run_update(course, mine, version)
        assert sources(mine / NOTEBOOK) == [question, *rest]
