"""An exercise can ask for a whole node class, whose messages the learner designs."""

import pytest

from grading.authoring.attempt import try_answers
from grading.authoring.build import build, verify_notebooks
from grading.authoring.mutants import mutants
from grading.content.course import open_lab
from grading.content.lint import SourceError
from labkit.course.files.changes import matches_stub
from tests.grading.classroom.graded_records import grade, points
from tests.testkit.sample_class import save, with_answers

GIVEN = "from labkit import Node, message\n"
CHECKS = """
from labkit import System, checks, expect, scenarios


def greets(program, role):
    def play(run):
        run.run(1_000)
        expect(run.observe("n2").get("greeted") is True, "n2 was not greeted")

    scenarios(program, System.of(2, role), play, runs=2)


@checks("90.1", "the first class greets", points=1)
def first_greets(program):
    greets(program, "First")


@checks("90.2", "the second class greets", points=1)
def second_greets(program):
    greets(program, "Second")
"""
SOURCE = '''# %% part={part}

# %% [markdown]
# # Lab 90: Greetings

# %% setup
from labkit import check, exercise, hint
from given import *

# %% [markdown]
# Design it yourself.

# %% exercise={id}
# BEGIN SOLUTION
@message
class Hello:
    {part}: int
# END SOLUTION


@exercise("{id}")
class {role}(Node):
    """Set `self.greeted` once the other node's greeting has arrived."""

    # STUB: greet the other node
    # BEGIN SOLUTION
    def on_start(self):
        super().on_start()
        self.broadcast(Hello({part}=1))

    def on_message(self, source, hello):
        self.greeted = hello.{part} == 1
    # END SOLUTION

# %% check={id}
check("{id}")

# %% hints={id}
# - One.
# - Two.
# - Three.
'''
STUB = '''# Define your message classes and helper functions here.


@exercise("90.1")
class First(Node):
    """Set `self.greeted` once the other node's greeting has arrived."""

    def on_start(self):
        raise NotImplementedError("Exercise 90.1: greet the other node")'''
ANSWERS = """
from grading.authoring.answers import answer

@message
class Hello:
    text: str

class Polite(Node):
    def on_start(self):
        self.broadcast(Hello("hi"))

@answer("90.1", variant="its own Hello")
class First(Polite):
    def on_message(self, source, hello):
        self.greeted = hello.text == "hi"

@answer("90.1", misconception="does not listen", rejected_by="first_greets")
class First(Polite):
    def on_message(self, source, hello):
        pass
"""


@pytest.fixture
def lab(tmp_path):
    files = {"labs/90_open/given.py": GIVEN, "labs/90_open/checks.py": CHECKS}
    for folder, id, role in ("a_first", "90.1", "First"), ("b_second", "90.2", "Second"):
        files[f"grading/labs/90_open/{folder}/source.py"] = SOURCE.format(part=role.lower(), id=id, role=role)
    for name, text in files.items():
        (tmp_path / "course" / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / "course" / name).write_text(text)
    build(open_lab("90", tmp_path / "course"))
    return open_lab("90", tmp_path / "course")


def test_the_learner_gets_an_empty_class_and_none_of_the_messages(lab):
    assert lab.exercises["90.1"].released == STUB


def test_a_message_outside_the_solution_block_is_a_lint_error(lab):
    source = lab.files("source")[0]
    source.write_text(source.read_text().replace("# END SOLUTION\n\n", "# END SOLUTION\nclass Leak: pass\n"))
    with pytest.raises(SourceError, match="must hand out only one class"):
        open_lab("90", lab.lab.root).notebooks()


@pytest.mark.slow
def test_the_notebook_runs_solved_and_as_handed_out(lab):
    assert list(verify_notebooks(lab, "90a_first.ipynb")) == []


@pytest.mark.slow
def test_the_messages_of_other_reference_solutions_do_not_shadow_an_answers_own(lab, tmp_path):
    (tmp_path / "answers.py").write_text(ANSWERS)
    tried = try_answers(lab, tmp_path / "answers.py", host="process", budget="small")
    assert [(one.answer, one.status) for one in tried] == [
        ("its own Hello", "passed"),
        ("does not listen", "failed"),
    ]


@pytest.mark.parametrize("host", ["local", "process"])
@pytest.mark.parametrize("given", ["@message\nclass Hello:\n    n: int\n", "class Polite(Node):\n    pass\n"])
def test_reusing_the_name_of_a_given_class_is_a_clear_error(lab, tmp_path, host, given):
    (lab.lab.folder / "given.py").write_text(GIVEN + given)
    (tmp_path / "answers.py").write_text(ANSWERS)
    lab = open_lab("90", lab.lab.root)
    tried = next(iter(try_answers(lab, tmp_path / "answers.py", host=host, budget="small")))
    assert tried.status == "failed"
    assert f"redefines {'Hello' if 'Hello' in given else 'Polite'}, which is a given class" in tried.what


@pytest.mark.slow
def test_each_class_is_graded_with_its_own_notebook_only(lab, tmp_path):
    def borrows_hello(cell):
        return cell.solved if cell.name == "90.1" else cell.solved.replace("class Hello", "class Other")

    students = {
        "solved": lambda cell: cell.solved,
        "blank": lambda cell: cell.released,
        "second_only": lambda cell: cell.solved if cell.name == "90.2" else cell.released,
        "no_decorator": lambda cell: cell.solved.replace('@exercise("90.1")\n', ""),
        "borrows": lambda cell: borrows_hello(cell).replace("second", "first"),
    }
    for name, answer in students.items():
        save(with_answers(lab, answer), tmp_path / "submitted" / name / lab.name)
    records = grade(lab, tmp_path / "submitted")
    assert {name: list(points(record).values()) for name, record in records.items()} == {
        "solved": [1, 1],
        "blank": [0, 0],
        "second_only": [0, 1],
        "no_decorator": [1, 1],
        "borrows": [1, 0],
    }
    assert records["solved"]["flags"] == []
    assert "90.1 lost its @exercise line" in records["no_decorator"]["flags"][0]
    assert records["blank"]["questions"]["90.1"]["checks"][0]["status"] == "unwritten"


def test_an_update_notices_a_changed_class_docstring(lab):
    solved = lab.exercises["90.1"].solved
    assert matches_stub(solved, STUB)
    assert not matches_stub(solved, STUB.replace("once", "when"))


def test_methods_are_mutated(lab):
    assert "hello.first == 1" in [mutant.before for mutant in mutants(lab.exercises["90.1"].solved)]


def test_the_generated_methods_of_a_message_use_no_missing_names(lab):
    loaded = lab.program([*lab.submitted()], []).load()
    loaded.namespace["Hello"](second=1)
    assert loaded.missing_names() == []
