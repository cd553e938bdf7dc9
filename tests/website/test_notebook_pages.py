"""A notebook's page: the student's cells, with the reference run's outputs converted for a static website."""

import base64
import json
import re
import sys

import nbformat
import pytest
from nbformat.v4 import new_code_cell, new_notebook, new_output

from docs.website.notebooks import PageError, assets, execution, published
from docs.website.notebooks.execution import cache_path
from docs.website.notebooks.figures import diagram_data
from docs.website.notebooks.outputs import NARROWED, WIDGET_NOTE
from docs.website.notebooks.page import MISSING_CONTROLS, SHOWS_ANSWER, WIDGET_STATE, page_of
from docs.website.notebooks.projects import WITHHELD
from grading.authoring.build import build
from grading.content.course import open_lab
from labkit import Node, compare_replicas, message, simulate, spacetime
from labkit.course.study.scripted_runs import scripted
from labkit.figures.listing import HighlightedCode
from labkit.figures.live import VIEW
from tests.testkit.course_files import ROOT
from tests.testkit.tiny import copy_course

SVG = '<svg xmlns="http://www.w3.org/2000/svg"><path aria-label="a bar" role="img" d="M0,0"/></svg>'
CHART = {"application/vnd.vegalite.v5+json": {}, "image/svg+xml": SVG, "text/plain": "Roles\nn1 leader"}
WIDGETS = {
    "debugger": {"_anywidget_id": "labkit.figures.live.DebuggerView", "state": "PRIVATE"},
    "panel": {"_anywidget_id": "labkit.figures.live.PanelView", "state": "PRIVATE"},
    "slider": {},
    "cap": {"_anywidget_id": "explorer.widgets.ExplorerWidget", "html": "PRIVATE"},
    "pacelc": {"_anywidget_id": "explorer.widgets.ExplorerWidget", "html": "", "child": "slider"},
}


@message
class Beat:
    pass


class Saver(Node):
    def on_start(self):
        self.beats = [self.id]
        self.storage.save(private_count=1)
        self.broadcast(Beat())

    def on_message(self, source, message):
        pass


def widget(name):
    return {VIEW: {"model_id": name}, "image/svg+xml": SVG, "text/plain": "n1 has log 6"}


def diagram_of_nodes():
    return spacetime(simulate(Saver, 2))._repr_mimebundle_()


def scripted_diagram():
    return spacetime(scripted(("n1", "n2"), [(0, "n1", "n2", Beat())]))._repr_mimebundle_()


def shown(*cells, lab="01"):
    """Return the last cell's published outputs as one text. A cell is its source, followed by its outputs."""
    run = new_notebook()
    run.metadata.widgets = {WIDGET_STATE: {"state": {id: {"state": one} for id, one in WIDGETS.items()}}}
    for source, *outputs in cells:
        kind = "predict" if source.startswith("predict(") else "run"
        run.cells.append(new_code_cell(source, id=f"{kind}-{lab}-{len(run.cells)}"))
        run.cells[-1].outputs = [
            new_output("stream", text=one) if isinstance(one, str) else new_output("display_data", one)
            for one in outputs
        ]
    page = page_of(open_lab(lab), run, run)
    assert "PRIVATE" not in json.dumps(page)
    return text_of(page.cells[-1])


def text_of(cell):
    return "".join(output.get("text") or output.data["text/html"] for output in cell.outputs)


# -- outputs ----------------------------------------------------------------------------------


def test_a_diagram_keeps_its_picture_and_its_data_but_shares_its_script(tmp_path):
    html = shown(("", diagram_of_nodes()))
    assert diagram_data(html) == [json.loads(json.dumps(spacetime(simulate(Saver, 2)).data()))]
    assert "<img" in html
    assert "function mount" not in html
    assert assets(tmp_path) == ["outputs.css", "outputs.js"]
    assert "function mount" in (tmp_path / "outputs.js").read_text(encoding="utf-8")


def test_a_chart_is_a_picture_with_its_title_as_alt_text_and_its_table_as_text():
    html = shown(("", CHART))
    assert 'alt="Roles"' in html
    assert "<summary>Show as text</summary><pre>Roles\nn1 leader</pre>" in html
    assert "<script" not in shown(("", CHART | {"text/plain": "Roles\n<script>"}))
    svg = base64.b64decode(re.search(r'base64,([^"]*)', html)[1]).decode()
    assert svg == f'<svg xmlns="http://www.w3.org/2000/svg"><path d="M0,0"/>{NARROWED}</svg>'


@pytest.mark.parametrize(
    ("name", "demos"), [("debugger", ["raft"]), ("cap", ["cap"]), ("pacelc", []), ("panel", [])]
)
def test_a_widget_becomes_a_picture_that_says_so_and_links_to_its_demonstration(name, demos):
    html = shown(("", widget(name)))
    assert "<img" in html
    assert WIDGET_NOTE in html
    assert re.findall(r'href="../../try/(\w+)/index.html"', html) == demos


def test_controls_without_a_picture_become_one_note():
    slider = {VIEW: {"model_id": "slider"}, "text/plain": "IntSlider()"}
    assert shown(("", slider, slider)).count("interactive controls") == 1


def test_the_first_labs_page_leaves_out_only_the_instructions_for_controls_that_it_lacks():
    student = nbformat.read(ROOT / "labs/00_start_here/00_start_here.ipynb", as_version=4)
    page = page_of(open_lab("00"), student, student)
    published_ids = {cell.id for cell in page.cells}
    left_out = [cell.source for cell in student.cells if cell.id not in published_ids]
    assert len(left_out) == len(MISSING_CONTROLS)
    assert not re.search("Break things yourself|Continue", "".join(cell.source for cell in page.cells))


def test_a_listing_has_no_style_that_would_affect_the_page():
    html = shown(("", {"text/html": HighlightedCode("total = 1", language="python")._repr_html_()}))
    assert "total" in html
    assert "<style" not in html


def test_local_paths_are_removed_even_if_a_stream_is_split():
    parts = "in /var/tmp/labkit-cou", f"rse-a1b2c3d4/labs/x.py, {ROOT}/labkit/y.py and {sys.prefix}/lib/z.py"
    assert shown(("", *parts)) == "in labs/x.py, labkit/y.py and lib/z.py\n"


@pytest.mark.parametrize(
    "bundle",
    [
        {"text/html": "<script>draw()</script>"},
        {"text/html": '<img src="https://example.org/a.png">'},
        {"application/vnd.vegalite.v5+json": {}, "text/plain": "<Altair chart>"},
    ],
)
def test_an_output_that_cannot_be_shown_is_an_error(bundle):
    with pytest.raises(PageError, match="an output that a static page cannot show"):
        shown(("", bundle))


def test_the_answer_to_a_free_form_question_is_folded_if_the_lab_prints_it():
    question = ('predict("21.1", "Your finding?", key="tolerance")',)
    assert "<details" in shown(question, ('demos.compare("tolerance", 1)', "It tolerates 2 failures."))
    assert "<details" not in shown(question, ("print(2)", "2"))


def test_the_result_of_an_exercise_without_parameters_is_withheld():
    html = shown(("print(durability_setting().setting)", "WAIT 1", CHART), lab="22")
    assert html == f'<div class="lk-output"><p class="lk-note">{SHOWS_ANSWER}</p></div>'
    assert shown(("print(classify_outcome(response))", "info"), lab="22") == "info\n"


def test_only_a_harmless_chart_of_a_deployment_is_published():
    cell = "placement_chart(deployment_config())"
    html = shown((cell, "West US becomes the leader", CHART, diagram_of_nodes()), lab="22")
    assert html.count("<img") == 1
    assert SHOWS_ANSWER in html
    assert "West US" not in html
    assert "private_count" not in html
    assert SHOWS_ANSWER not in shown((cell, CHART), lab="22")
    timeline = "latency_timeline(simulate_deployment(Store, deployment_config()))"
    assert "<img" not in shown((timeline, CHART), lab="22")
    assert "<img" not in shown((f"{cell}; {timeline}", CHART, CHART), lab="22")


def test_the_score_of_a_challenge_is_charted_without_the_best_known_technique():
    html = shown(('score("23.4")', "best known 1.58 Erasure coding", CHART), lab="23")
    assert "<img" in html
    assert SHOWS_ANSWER in html
    assert "Erasure" not in html
    assert shown(('scores_to_beat("23.4")', "1.58 (best known)"), lab="23") == "1.58 (best known)\n"


# -- projects ---------------------------------------------------------------------------------

STATEFUL = {
    "debugger": lambda: widget("debugger"),
    "panel": lambda: widget("panel"),
    "diagram": diagram_of_nodes,
    "replicas": lambda: {"text/html": compare_replicas(simulate(Saver, 2))._repr_html_()},
    "listing": lambda: {"text/html": HighlightedCode("total = 1", language="python")._repr_html_()},
}
WITHHELD_HTML = f'<div class="lk-output"><p class="lk-note">{WITHHELD}</p></div>'


@pytest.mark.parametrize("kind", STATEFUL)
def test_a_project_withholds_the_state_of_the_reference_but_not_of_an_example(kind):
    output = STATEFUL[kind]()
    assert shown(("run = start(load_project())",), ("run", output), lab="25") == WITHHELD_HTML
    assert WITHHELD not in shown(("load_project()",), ("run = simulate(Example)", output), lab="25")
    assert WITHHELD not in shown(("run = start(load_project())",), ("run", output), lab="09")


@pytest.mark.parametrize(
    "above",
    [
        "run = await kill_leader(load_project().Raft)",
        "run = simulate(Raft)",
        "from support.under_load import recorded_run\nrun = recorded_run()",
        "import support.cap\nrun = support.cap.explorer()",
        "def run():\n    return load_project()",
        "run = replay('25.1')",
        "run = debug('25.1')",
    ],
)
@pytest.mark.parametrize(
    "source", ["print(run.observe('n1'))", "print(run.storage('n1'))", "print(run.trace)"]
)
def test_a_project_withholds_printed_state(above, source):
    assert shown((above,), (source, "voted_for = n2"), lab="25") == WITHHELD_HTML


def test_a_project_shows_messages_roles_and_client_operations():
    html = shown(("show(load_project())", "150 operations", CHART, scripted_diagram()), lab="25")
    assert "150 operations" in html
    assert 'alt="Roles"' in html
    assert len(diagram_data(html)) == 1
    assert WITHHELD not in html


# -- execution --------------------------------------------------------------------------------

PREDICTION = """
# %% [markdown]
# A prediction.

# %% predict
from labkit import predict, reveal
predict("90.2", "What is twice 21?", key="twice", options={"even": "42", "odd": "43"})

# %% run
print("doubled:", double(21))
reveal("twice", "even" if double(21) == 42 else "odd")
"""


@pytest.fixture
def lab(tmp_path):
    return copy_course(tmp_path)


def edited(lab, old="", new=""):
    """Replace `old` in the lab's source, or append `new`. Return the rebuilt lab."""
    path = lab.own / "source.py"
    text = path.read_text(encoding="utf-8")
    assert old in text
    path.write_text(text.replace(old, new, 1) if old else text + new, encoding="utf-8")
    lab = open_lab(lab.id, lab.lab.root)
    build(lab)
    return lab


def notebook_of(lab):
    return lab.lab.folder / f"{lab.name}.ipynb"


def key(lab):
    return cache_path(lab, notebook_of(lab).name, lab.lab.root)


@pytest.mark.slow
def test_the_cache_key_covers_code_solutions_and_files_but_not_prose(lab):
    first = key(lab)
    lab = edited(lab, new="\n# %% [markdown]\n# More prose.\n")
    assert key(lab) == first
    keys = [first, key(lab := edited(lab, new="\n# %% run\nprint(1)\n"))]
    keys.append(key(lab := edited(lab, "# END SOLUTION", "pass\n    # END SOLUTION")))
    (lab.lab.folder / "data.csv").write_text("1")
    assert len({*keys, key(lab)}) == 4


@pytest.mark.slow
def test_the_cache_key_covers_the_kit_and_the_labs_that_a_notebook_loads(monkeypatch, tmp_path):
    digest, lab = execution._folder_digest, open_lab("10")

    def key_if_changed(folder):
        monkeypatch.setattr(execution, "_kit_digest", lambda: str(folder == "labkit"))
        monkeypatch.setattr(execution, "_folder_digest", lambda one: digest(one) + str(one.name == folder))
        return cache_path(lab, "10a_store.ipynb", tmp_path)

    assert key_if_changed("08_paxos") == key_if_changed("")
    assert len({key_if_changed(folder) for folder in ("", "09_raft", "labkit", "datasets")}) == 4


@pytest.mark.slow
def test_a_page_has_the_students_cells_and_real_outputs_and_is_executed_once(lab, tmp_path, monkeypatch):
    lab = edited(lab, new=PREDICTION)
    page = published(notebook_of(lab), tmp_path)
    nbformat.validate(page)
    student = nbformat.read(notebook_of(lab), as_version=4)
    without_hints = [cell.source for cell in student.cells if not cell.id.startswith("hint-")]
    assert [cell.source for cell in page.cells] == without_hints
    assert page.metadata.keys() == {"kernelspec", "language_info"}
    assert {name for cell in page.cells for name in cell.metadata} == {"tags"}

    texts = {cell.id: text_of(cell) for cell in page.cells if cell.cell_type == "code"}
    assert "✓</b> Exercise 90.1: the check passed" in texts["check-90-1"]
    assert texts["ex-90-1"] == ""
    *_, question, experiment, outcome = texts.values()
    assert "What is twice 21?</p><ul><li>42</li><li>43</li></ul>" in question
    assert re.search(r"<details[^>]*>.*doubled: 42.*</details>", experiment)
    assert re.search(r"<details[^>]*>.*Outcome: +42.*</details>", outcome, re.DOTALL)
    last_code = [cell for cell in page.cells if cell.cell_type == "code"][-1]
    assert last_code.metadata.tags == ["hide-input"]  # its code names the outcome

    monkeypatch.setattr(execution, "execute", None)
    again = published(notebook_of(edited(lab, "# A prediction.", "# Reworded.")), tmp_path)
    assert [text_of(cell) for cell in again.cells if cell.cell_type == "code"] == list(texts.values())
    assert "Reworded." in [cell.source for cell in again.cells]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("cells", "cause"),
    [
        ("1 / 0", "raised ZeroDivisionError"),
        ("print(1)\n\n# %% claim\nassert output == '2'", "false claim"),
        ("import os\nos._exit(1)", "did not run to its end"),
    ],
)
def test_a_failed_execution_is_an_error_and_is_not_cached(lab, tmp_path, cells, cause):
    lab = edited(lab, new=f"\n# %% [markdown]\n# A failure.\n\n# %% run\n{cells}\n")
    with pytest.raises(PageError, match=f"(?s){notebook_of(lab).name} .*{cause}"):
        published(notebook_of(lab), tmp_path / "cache")
    assert not (tmp_path / "cache").exists()


def test_a_notebook_that_was_solved_in_place_is_refused(lab, tmp_path):
    (solved,) = lab.notebooks(solved=True).values()
    notebook_of(lab).write_text(solved, encoding="utf-8")
    with pytest.raises(PageError, match="differs from its source.*fresh clone.*build 90`, which overwrites"):
        published(notebook_of(lab), tmp_path)


def test_a_damaged_file_in_the_cache_is_named(lab):
    key(lab).parent.mkdir()
    key(lab).write_text("{")
    with pytest.raises(PageError, match=f"{key(lab).name} is damaged"):
        published(notebook_of(lab), lab.lab.root)
