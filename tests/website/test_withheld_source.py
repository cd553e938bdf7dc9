"""A page shows no given code that is close to a solution. No test here executes a notebook."""

import ast
import html
import re
from collections import defaultdict
from fnmatch import fnmatchcase
from functools import cache
from operator import attrgetter

import nbformat
import pytest
from nbformat.v4 import new_code_cell, new_notebook, new_output

from docs.website.notebooks import PageError
from docs.website.notebooks.given_code import (
    BODIES_WITHHELD,
    CLOSE_TO_ANSWERS,
    PLACEHOLDER,
    functions,
    is_withheld,
    redacted,
    statements,
)
from docs.website.notebooks.page import page_of
from grading.content.course import all_labs, open_lab
from grading.content.source import read_source
from labkit import show_source
from labkit.course.files.cell_kinds import kind_of
from tests.testkit.course_files import ROOT

NOTEBOOKS = {path.name[:3]: path for path in sorted(ROOT.glob("labs/*/[0-9][0-9]*.ipynb"))}
CODE_BLOCK = re.compile(r"^```python\n(.*?)^```", re.DOTALL | re.MULTILINE)
SIMILAR = 0.5
"""Code is similar to a solution if it has this share of the solution's runs of three tokens."""
MIN_RUNS = 28
"""A solution with fewer runs, such as one that sends a message and sets a timer, matches by chance."""

lab_of = cache(open_lab)


@cache
def notebook(name):
    return nbformat.read(NOTEBOOKS[name], as_version=4)


def text_of(cell):
    """Return what a reader sees of a published cell."""
    markup = "".join(output.data["text/html"] for output in cell.outputs)
    return cell.source + "\n" + html.unescape(re.sub(r"<[^>]*>", "", markup))


# -- pages ------------------------------------------------------------------------------------


def listed(lab, *names):
    """Return the text of a cell that shows these classes and methods: in the notebook, and on the page."""
    given = open_lab(lab).given  # `inspect` finds the source of only the latest given.py to be loaded
    listing = show_source(*(attrgetter(name)(given) for name in names))
    output = new_output("display_data", {"text/html": listing._repr_html_(), "text/plain": listing.data})
    run = new_notebook(cells=[new_code_cell("", id=f"run-{lab}-0", outputs=[output])])
    return listing.data, text_of(page_of(lab_of(lab), run, run).cells[0])


@pytest.mark.slow
@pytest.mark.parametrize(
    ("lab", "name", "line"),
    [
        ("09", "MemberRaft.committable", "self.term_at(index) == self.current_term"),
        ("07", "TunableClient.on_message", "self.replies[source] = message"),
        ("09", "Raft.on_request_vote", "self.storage.save(voted_for="),
        ("09", "Raft.up_to_date", "theirs >="),
        ("09", "LogRaft.on_append_entries", "request.leader_commit > self.commit_index"),
        ("09", "LogRaft.refusal", "self.first_of_term(index)"),
        ("09", "Raft.on_start", 'self.storage.get("voted_for")'),
    ],
)
def test_a_listing_keeps_the_signature_of_a_withheld_method_but_not_its_body(lab, name, line):
    in_notebook, on_page = listed(lab, name)
    assert line in in_notebook
    assert line not in on_page
    assert f"def {name.partition('.')[2]}(self" in on_page
    assert PLACEHOLDER in on_page
    assert on_page.count(BODIES_WITHHELD) == 1


@pytest.mark.slow
def test_other_methods_are_listed_in_full_and_without_a_note():
    in_notebook, on_page = listed("07", "TunableClient.on_invoke")
    assert on_page.strip() == in_notebook.strip()
    assert in_notebook.strip() in listed("07", "TunableClient.on_invoke", "TunableClient.on_message")[1]


@pytest.mark.slow
def test_a_page_has_no_hint_cell_and_no_withheld_code_and_folds_its_imports():
    student = notebook("09a")
    run = new_notebook()
    for cell in (cell for cell in student.cells if cell.cell_type == "code"):
        output = new_output("display_data", {"text/html": f"<p>output of {cell.id}.</p>"})
        run.cells.append(new_code_cell(outputs=[output]))
    cells = [cell for cell in page_of(lab_of("09"), student, run).cells if cell.cell_type == "code"]

    assert {kind_of(cell.id) for cell in student.cells} - {kind_of(cell.id) for cell in cells} >= {"hint"}
    assert all(f"output of {cell.id}." in text_of(cell) for cell in cells if kind_of(cell.id) != "ex")
    assert "import" in cells[0].source
    assert "hide-input" in cells[0].metadata.tags
    (variant,) = (cell for cell in cells if BODIES_WITHHELD in text_of(cell))
    assert "class VolatileVote" in variant.source
    assert "self.voted_for =" not in variant.source
    assert "hide-input" not in variant.metadata.get("tags", ())


def test_a_withheld_body_loses_its_comments_and_everything_else_stays():
    source = '''\
@message
class Vote:
    term: int  # kept

class Raft:
    def first(self,
              term):  # kept
        """Kept."""
        # secret

        secret = 1  # secret
        return secret
        # secret

    # kept
    async def second(self): return "secret"

    def third(self):
        """Kept."""
'''
    public = redacted("09", source)
    assert "secret" not in public
    assert public.lower().count("kept") == source.lower().count("kept")
    assert public.count(PLACEHOLDER) == 2
    assert [name for name, _ in functions(ast.parse(public))] == ["Raft.first", "Raft.second", "Raft.third"]
    assert redacted("01", source) == source


def test_the_decorator_of_an_inner_function_is_withheld_too():
    source = "def apply():\n    @secret\n    def inner():\n        pass"
    assert redacted("04", source) == f"def apply():\n    {PLACEHOLDER}"


def test_code_that_cannot_be_searched_is_not_published():
    with pytest.raises(PageError, match="%time apply"):
        redacted("04", "%time apply()")


# -- the whole course -------------------------------------------------------------------------


@cache
def definitions_in(folder):
    """Map each name that `show_source` could be given in a lab to the functions that it would list."""
    found = defaultdict(list)
    for path in (path for path in folder.glob("*.py") if not path.name.startswith("checks")):
        module = ast.parse(path.read_text(encoding="utf-8"))
        for node in module.body:
            if isinstance(node, ast.ClassDef):
                found[node.name] += functions(node, f"{node.name}.")
        for name, function in functions(module):
            found[name].append((name, function))
    return dict(found)


@cache
def shown_functions(name):
    """Return the functions in a notebook's listings, given cells and Markdown, with their names."""
    definitions, found = definitions_in(NOTEBOOKS[name].parent), []
    for cell in notebook(name).cells:
        if cell.cell_type == "markdown":  # a page copies these, so no name may mark them as withheld
            blocks = map(ast.parse, CODE_BLOCK.findall(cell.source))
            found += [("", function) for block in blocks for _, function in functions(block)]
        elif kind_of(cell.id) != "ex":
            module = ast.parse(cell.source)
            found += functions(module)
            for argument in arguments_of_show_source(module):
                assert argument in definitions, f"{name} lists {argument}, which no module of its lab defines"
                found += definitions[argument]
    return found


def arguments_of_show_source(module):
    calls = (node for node in ast.walk(module) if isinstance(node, ast.Call))
    return [
        ast.unparse(one) for call in calls if ast.unparse(call.func) == "show_source" for one in call.args
    ]


def token_runs(function):
    tokens = re.findall(r"\w+|\S", "\n".join(map(ast.unparse, statements(function))))
    return set(zip(tokens, tokens[1:], tokens[2:], strict=False))


def solutions():
    """Yield the notebook, the name and the token runs of each function of each solution."""
    for id in all_labs(ROOT):
        names = [name for name in NOTEBOOKS if name.startswith(id)]
        for name, part in zip(names, read_source(lab_of(id).files("source")), strict=True):
            for cell in set(part.exercises.values()):
                for function_name, function in functions(ast.parse(cell.solved)):
                    yield name, f"{cell.name} ({function_name})", token_runs(function)


@pytest.mark.slow
@pytest.mark.parametrize("lab", CLOSE_TO_ANSWERS)
def test_every_declaration_matches_a_function_that_a_page_would_show(lab):
    names = [name for one in NOTEBOOKS if one.startswith(lab) for name, _ in shown_functions(one)]
    stale = [one for one in CLOSE_TO_ANSWERS[lab] if not any(fnmatchcase(name, one) for name in names)]
    assert not stale


@pytest.mark.slow
def test_a_function_that_is_similar_to_a_solution_in_another_notebook_is_withheld():
    answers = [answer for answer in solutions() if len(answer[2]) >= MIN_RUNS]
    similar = {
        (page, name, exercise)
        for page in NOTEBOOKS
        for name, function in shown_functions(page)
        for runs in [token_runs(function)]
        for home, exercise, solution in answers
        if home != page and len(runs & solution) >= SIMILAR * len(solution)
    }
    assert ("07b", "TunableClient.on_message", "5.7 (on_reply)") in similar
    published = sorted(one for one in similar if not is_withheld(one[0][:2], one[1]))
    assert not published, "add these to CLOSE_TO_ANSWERS in docs/website/notebooks/given_code.py"
