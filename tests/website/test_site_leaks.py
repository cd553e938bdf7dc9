"""The built website contains no solution, hidden check or hint, and the search for them can fail."""

import base64
import gzip
import html
import json
import shutil
import textwrap
import zipfile
from io import BytesIO
from urllib.parse import quote

import pytest
from pygments import highlight
from pygments.formatters import HtmlFormatter
from pygments.lexers import PythonLexer

from docs.website.notebooks.confidential import SOLUTION, course_needles
from docs.website.notebooks.leaks import leaks
from grading.content.course import open_lab
from labkit.figures.display import script_text
from tests.testkit.course_files import LABS, ROOT
from tests.testkit.instructor import write_files
from tests.testkit.tiny import copy_course

# Collecting the needles takes several seconds, so these tests share a worker with those of the built website.
pytestmark = [pytest.mark.slow, pytest.mark.xdist_group("website")]


def lines_of(name, start):
    """Return eight lines of a file in grading/labs/, from the first occurrence of `start`."""
    text = (ROOT / "grading" / "labs" / name).read_text(encoding="utf-8")
    return "\n".join(text[text.index(start) :].splitlines()[:8])


def zipped(text):
    data = BytesIO()
    with zipfile.ZipFile(data, "w", zipfile.ZIP_DEFLATED) as archive:
        archive.writestr("answer.py", text)
    return data.getvalue()


def svg_image(text):
    svg = f"<svg><text>{html.escape(text)}</text></svg>"
    return f'<img src="data:image/svg+xml;base64,{base64.b64encode(svg.encode()).decode()}">'


SECRETS = {
    "the solution of 9.8": lambda: SOLUTION.search(open_lab("09").exercises["9.8"].text)[1],
    "the solution of 25.1": lambda: lines_of("25_raft_project/programs/reference.py", "def on_timer"),
    "the hints for 1.7": lambda: open_lab("01").lab.hints()["1.7"][2],
    "programs/pipelined.py": lambda: lines_of("25_raft_project/programs/pipelined.py", '"""'),
    "failures/right.py": lambda: lines_of("01_messages_and_failures/right.py", '@answer("1.7"'),
    "failures/hidden.py": lambda: lines_of("01_messages_and_failures/hidden.py", "@checks"),
}
ENCODINGS = {
    "copied source": lambda text: text,
    "wrapped": lambda text: html.escape(textwrap.fill(text, 30, break_long_words=False)),
    "highlighted": lambda text: highlight(text, PythonLexer(), HtmlFormatter()),
    "tooltip": lambda text: f'<td title="{html.escape(text)}">',
    "figure data": lambda text: f'<script type="application/json">{script_text([text])}</script>',
    "widget state": lambda text: script_text({"html": highlight(text, PythonLexer(), HtmlFormatter())}),
    "nested JSON": lambda text: json.dumps(json.dumps(text)),
    "picture": svg_image,
    "link": lambda text: f'<a href="data:text/plain,{quote(text)}">',
    "gzip": lambda text: gzip.compress(text.encode()),
    "zip": zipped,
}


def test_the_built_website_has_no_leak(built_site):
    assert leaks(built_site) == []


def test_a_leak_is_found_among_the_built_pages(built_site, tmp_path):
    name = "labs/01_messages_and_failures/01_messages_and_failures.html"
    page = shutil.copy(built_site / name, tmp_path)
    with open(page, "a", encoding="utf-8") as file:
        file.write(ENCODINGS["highlighted"](open_lab("01").exercises["1.7"].solved))
    assert any("the solution of 1.7" in line for line in leaks(tmp_path))


@pytest.mark.parametrize("origin", SECRETS)
def test_each_kind_of_secret_is_found_in_each_encoding(origin, tmp_path):
    secret = SECRETS[origin]()
    for name, encode in ENCODINGS.items():
        data = encode(secret)
        (tmp_path / name).write_bytes(data.encode() if isinstance(data, str) else data)
    found = {line.partition(" contains ")[0] for line in leaks(tmp_path) if f"{origin}:" in line}
    assert found == ENCODINGS.keys()


def test_one_line_in_a_traceback_is_found(tmp_path):
    line = max(SECRETS["the solution of 9.8"]().splitlines(), key=len)
    (tmp_path / "page.html").write_text(f"<pre>File exercise, line 7\n{html.escape(line)}\nKeyError</pre>")
    assert any("the solution of 9.8" in found for found in leaks(tmp_path))


def test_the_real_bugs_are_described_but_their_code_is_not_published(tmp_path):
    shutil.copy(ROOT / "docs/real_bugs.md", tmp_path)
    assert leaks(tmp_path) == []
    shutil.copy(ROOT / "grading/labs/25_raft_project/wrong_8_real_bugs.py", tmp_path / "real_bugs.md")
    assert any("wrong_8_real_bugs.py" in line for line in leaks(tmp_path))


def test_the_state_of_a_projects_reference_is_found_by_its_name(tmp_path):
    (tmp_path / "page.html").write_text("<td>synced_view: 1 → 2</td>", encoding="utf-8")
    assert leaks(tmp_path) == ['page.html contains the solution of 24.1: "synced_view"']


def test_a_name_is_found_in_a_search_index(generator, tmp_path):
    terms = {"reset_election_tim": 3, "on_confirm": 3}  # the second is the stem of a public name
    (tmp_path / "searchindex.js").write_text(f"Search.setIndex({json.dumps({'terms': terms})})")
    assert leaks(tmp_path) == ['searchindex.js contains the solution of 25.1: "reset_election_tim"']


@pytest.mark.parametrize(
    "path", [f"{ROOT}/labs", "/tmp/labkit-course-a1b2c3d4/labs", "/tmp/ipykernel_7/1.py"]
)
def test_a_local_path_is_found(path, tmp_path):
    (tmp_path / "page.html").write_text(path)
    (found,) = leaks(tmp_path)
    assert "a local path" in found


def test_the_students_notebooks_are_no_leak(tmp_path):
    for path in ROOT.glob("labs/09_raft/*.ipynb"):
        for number, cell in enumerate(json.loads(path.read_bytes())["cells"]):
            (tmp_path / f"{path.stem}{number}").write_text("".join(cell["source"]), encoding="utf-8")
    assert leaks(tmp_path) == []


def test_the_notes_are_no_leak():
    assert leaks(ROOT / "labs" / "notes") == []


@pytest.mark.parametrize(("page", "is_secret"), [("labs/notes/90_tiny.md", True), ("labs/README.md", False)])
def test_text_in_the_notes_is_not_exempt(tmp_path, page, is_secret):
    lab, code = copy_course(tmp_path), "def secret_schedule(): ..."
    (lab.own / "hidden.py").write_text(code)
    write_files(lab.lab.root, {page: code, "docs/real_bugs.md": ""})
    assert bool(course_needles(lab.lab.root).found_in(code)) == is_secret


def test_every_solution_hint_and_file_of_hidden_checks_has_a_needle():
    secrets = {}
    for lab in map(open_lab, LABS):
        secrets |= {id: cell.solved for id, cell in lab.exercises.items()}
        secrets |= {hint: hint for hints in lab.lab.hints().values() for hint in hints}
        secrets |= {path: path.read_text(encoding="utf-8") for path in lab.files("hidden")}
    assert len(secrets) > 1_000
    assert [name for name, text in secrets.items() if not course_needles().found_in(text)] == []


def test_an_empty_folder_does_not_pass(tmp_path):
    with pytest.raises(FileNotFoundError, match="not a folder with a built website"):
        leaks(tmp_path)
