"""A bundle holds a program as source text; loading it selects which statements of a notebook run."""

import importlib
import sys
import traceback

import pytest

from labkit.course.files.lab_contents import Lab
from labkit.loading.bundle import Bundle
from labkit.loading.sections import Section
from labkit.nodes.handles.program import LocalProgram, ProgramError, Unwritten

GIVEN = """
from labkit import Node, message, unwritten

@message
class Ping:
    n: int

class Server(Node):
    answer = unwritten("1.1")

    def on_message(self, source, message):
        match message:
            case Ping():
                self.answer(source, message)
            case _:
                super().on_message(source, message)
"""

SETUP = "from labkit import check, exercise\nfrom given import *\n"
ANSWER = """@exercise("1.1", into=Server)
def answer(self, source, message):
    self.send(source, Ping(message.n + 1))
"""


def load(*cells, given=GIVEN):
    sections = [Section("setup", SETUP), *(Section(f"cell {n}", text) for n, text in enumerate(cells, 1))]
    return Bundle(given, tuple(sections)).load()


def answer_of(loaded):
    """Return the Server's reply to Ping(1), or its error message."""
    program = LocalProgram(loaded.namespace)
    handle = program.handle("Server", "n1", (), ("n1", "c1"), "seed")
    handle.start({}, 1, 0)
    (effect,) = handle.deliver("c1", program.classes["Ping"](1), 0)
    return effect[2].n if effect[0] == "send" else effect[1]


def test_an_answer_becomes_a_method_of_the_given_class():
    loaded = load(ANSWER)
    assert (loaded.problems, loaded.exercises, answer_of(loaded)) == ([], {"1.1": "answer"}, 2)


def test_two_bundles_share_nothing():
    first, second = load(ANSWER), load(ANSWER.replace("+ 1", "+ 10"))
    assert (answer_of(first), answer_of(second)) == (2, 11)


def test_a_helper_function_in_another_cell_is_part_of_the_program():
    assert (
        answer_of(
            load(
                "def next_one(n):\n    return n + 5\n", ANSWER.replace("message.n + 1", "next_one(message.n)")
            )
        )
        == 6
    )


def test_an_import_in_another_cell_is_part_of_the_program():
    assert (
        answer_of(load("import math\nFROM = 7", ANSWER.replace("message.n + 1", "math.gcd(FROM, 14)"))) == 7
    )


def test_the_last_definition_of_an_exercise_wins():
    assert answer_of(load(ANSWER, ANSWER.replace("+ 1", "+ 2"))) == 3


def test_a_cell_that_raises_is_reported_and_loading_continues():
    loaded = load("x = 1 / 0", ANSWER)
    assert answer_of(loaded) == 2
    assert loaded.problems == [
        "cell 1: ZeroDivisionError: division by zero\n  cell 1, line 1, in <module>: x = 1 / 0"
    ]


def test_a_syntax_warning_is_given_once_with_the_name_of_its_cell():
    with pytest.warns(SyntaxWarning) as caught:
        load("def is_get(f):\n    return f is 'get'", ANSWER)
    assert [warning.filename for warning in caught] == ["cell 1"]


def test_a_cell_that_is_not_python_is_reported_with_its_line():
    loaded = load("x = 1\ndef broken(:\n    pass", ANSWER)
    assert answer_of(loaded) == 2
    assert loaded.problems[0].startswith("cell 1, line 2: ")


@pytest.mark.parametrize(
    "cell",
    [
        "while True:\n    pass",
        "for i in range(10**12):\n    pass",
        'check("1.1")',
        'run = simulate(Server)',
        "run = await something()",
        "import sys\nsys.exit()",
        "%matplotlib inline\n!ls\nServer?",
        "%%time\nx = 1",
        "%%html\n<b>hello</b>",
        "raise SystemExit",
        "",
    ],
)  # fmt: skip
def test_at_top_level_only_definitions_imports_and_assignments_run(cell):
    loaded = load(cell, ANSWER)
    assert (loaded.problems, answer_of(loaded)) == ([], 2)


def test_a_cell_with_a_magic_keeps_its_other_lines():
    assert answer_of(load("%load_ext autoreload\nSTEP = 4", ANSWER.replace("+ 1", "+ STEP"))) == 5


def test_super_without_arguments_in_an_exercise_gives_a_clear_error():
    loaded = load(ANSWER.replace("self.send", "super().send"))
    assert "super() does not work" in loaded.problems[0]
    assert "Node.answer(self, ...)" in loaded.problems[0]


def test_super_with_a_class_works_in_an_exercise():
    loaded = load(ANSWER.replace("self.send", "super(Server, self).send"))
    assert (loaded.problems, answer_of(loaded)) == ([], 2)


def test_the_exercise_decorator_rejects_a_class():
    assert "must decorate a function" in load('@exercise("1.1")\nclass Answer: pass').problems[0]


def test_the_exercise_decorator_rejects_a_non_string_id():
    assert "pass the exercise number as a string" in load("@exercise(1.1)\ndef answer(): pass").problems[0]


def test_tracebacks_point_into_the_learners_cell():
    text = answer_of(load(ANSWER.replace("message.n + 1", "1 / 0")))
    assert text.splitlines()[-1] == "  cell 1, line 3, in answer: self.send(source, Ping(1 / 0))"


def test_an_unwritten_exercise_is_named():
    assert answer_of(load()) == "Exercise 1.1: not written yet"


def test_a_late_import_of_given_resolves_to_the_bundles_module():
    cell = "def late():\n    import given\n    return given.Server is Server\n"
    assert LocalProgram(load(cell).namespace).call("late") is True


def test_print_in_a_handler_is_an_effect():
    loaded = load(
        '@exercise("1.1", into=Server)\ndef answer(self, source, message):\n    print("got", message.n)\n'
    )
    assert answer_of(loaded) == "got 1"


def test_undefined_names_are_listed():
    assert load(ANSWER.replace("+ 1", "+ missing")).missing_names() == ["missing (in answer)"]
    assert load(ANSWER).missing_names() == []


def test_a_bundle_round_trips_as_json():
    bundle = Bundle(GIVEN, (Section("setup", SETUP), Section("cell 1", ANSWER)))
    assert Bundle.from_encoded(bundle.encoded()).digest == bundle.digest


def test_plain_functions_are_called_with_plain_data():
    program = LocalProgram(load("def double(values):\n    return [2 * v for v in values]").namespace)
    assert program.call("double", (1, 2)) == (2, 4)


@pytest.mark.parametrize(
    ("cell", "call", "error", "sentence"),
    [
        ("", "missing", ProgramError, "there is no function 'missing'"),
        ("def f():\n    return 1 / 0", "f", ProgramError, "cell 1, line 2, in f: return 1 / 0"),
        ("def f():\n    raise NotImplementedError('Exercise 1.2: write it')", "f", Unwritten, "Exercise 1.2"),
    ],
)
def test_a_failing_function_call_raises_a_program_error(cell, call, error, sentence):
    with pytest.raises(error, match=sentence):
        LocalProgram(load(cell).namespace).call(call)


def test_an_unknown_role_error_lists_the_available_roles():
    with pytest.raises(ProgramError, match="no node class 'Raft'; the program has .*Server"):
        LocalProgram(load().namespace).handle("Raft", "n1", (), ("n1",), "seed")


def test_statements_that_depend_on_a_simulation_run_are_skipped():
    """Values derived from a run are not part of the program, wherever they are defined."""
    looked = load(
        "run = simulate(Server, seed=3)\nlate = [op for op in run.history]",
        "é = 'é'; slow = max(late); STEP = 4  # on one line",
        "last = (\n    slow\n)\nruns = {seed: simulate(Server, seed=seed).history for seed in range(9)}",
        "from math import *\nROOT = sqrt(STEP)\nshow = lambda: print(late)",
        ANSWER.replace("+ 1", "+ int(ROOT) + len(é)"),
    )
    assert (looked.problems, looked.missing_names(), answer_of(looked)) == ([], [], 4)


def test_an_answer_that_depends_on_a_simulation_run_is_reported():
    helper = "run = simulate(Server)\nLIMIT = len(run.history)\ndef limit():\n    return LIMIT"
    loaded = load(helper, ANSWER.replace("+ 1", "+ limit()"))
    assert loaded.problems == []
    assert loaded.missing_names() == ["LIMIT (in limit, made from run)"]


def test_an_undefined_default_argument_is_reported():
    assert "name 'run' is not defined" in load(ANSWER.replace("message)", "message, run=run)")).problems[0]


def test_all_given_files_of_a_lab_form_one_module(tmp_path):
    """A traceback still shows each file's own name and line numbers."""
    (tmp_path / "given.py").write_text("from __future__ import annotations\n\nclass Server:\n    pass\n")
    later = "from given import Server\n\ndef fall(kind: Server):\n    return 1 / 0\n"
    (tmp_path / "given_b_log.py").write_text(f"from __future__ import annotations\n\n{later}")
    cell = Section("cell 1", "from given_b_log import *\nimport given\nsame = given.Server is Server")
    loaded = Bundle(Lab("01", tmp_path).given_source, (cell,)).load()
    assert loaded.problems == []
    assert loaded.namespace["same"]
    with pytest.raises(ProgramError, match=r"given_b_log\.py, line 6, in fall: return 1 / 0"):
        LocalProgram(loaded.namespace).call("fall", None)


def test_tracebacks_distinguish_the_given_files_of_two_labs():
    """Both files are called given.py, and a traceback looks up source lines by file name."""
    early = Bundle("# early\n\ndef fall():\n    return 1 / 0\n")
    late = Bundle("from labkit import earlier_lab\n\nfall = earlier_lab('01').fall\n", (), (("01", early),))
    program = LocalProgram(late.load().namespace)
    with pytest.raises(ProgramError, match="given.py of lab 01, line 4, in fall: return 1 / 0"):
        program.call("fall")


def test_a_notebook_finds_the_classes_of_all_given_files(tmp_path, monkeypatch):
    """A run may use a role that is defined in a different file from its first class."""
    monkeypatch.syspath_prepend(tmp_path)
    (tmp_path / "given.py").write_text("from labkit import Node\n\nclass Server(Node):\n    pass\n")
    (tmp_path / "given_liars.py").write_text("from given import Server\n\nclass Liar(Server):\n    pass\n")
    for name in ("given", "given_liars"):
        monkeypatch.delitem(sys.modules, name, raising=False)
    liars = importlib.import_module("given_liars")
    given = sys.modules["given"]
    for name in ("given", "given_liars"):
        monkeypatch.setitem(sys.modules, name, sys.modules[name])
    assert LocalProgram.of(given.Server).role("Liar") is liars.Liar


def test_an_enum_contains_its_values_on_every_python():
    source = "import enum\nRole = enum.Enum('Role', 'A B')\nFOUND = [x in Role for x in (1, 3, Role.B, [])]"
    assert Bundle("", (Section("cell 1", source),)).load().namespace["FOUND"] == [True, False, True, False]


@pytest.mark.parametrize("decorator", ["staticmethod", "classmethod", "property", "property().setter"])
def test_an_undefined_name_in_a_decorated_method_is_listed_and_the_answer_still_works(decorator):
    loaded = load(f"class Helper:\n    @{decorator}\n    def size(*_):\n        return missing", ANSWER)
    assert loaded.missing_names() == ["missing (in Helper)"]
    assert loaded.problems == []
    assert answer_of(loaded) == answer_of(load(ANSWER))


@pytest.mark.parametrize("call", ["heappush(HEAP, 0)", "heappush_max(HEAP, 3)", "heapify_max(HEAP)"])
def test_a_heap_that_a_cell_changes_is_loaded_as_it_ran(call):
    source = f"import heapq\nHEAP = [1, 2]\nheapq.{call}\n"
    ran = {}
    exec(source, ran)
    answer = 'from labkit import exercise\n@exercise("1.1")\ndef heap():\n    return HEAP'
    loaded = Bundle("", (Section("cell 1", source + answer),)).load()
    assert loaded.namespace["heap"]() == ran["HEAP"] != [1, 2]


@pytest.mark.filterwarnings("error")
def test_a_traceback_through_a_reference_solution_has_no_source_and_no_warning():
    loaded = Bundle(sections=(Section("reference solution 1.1", "def f(): return 1 / 0"),)).load()
    with pytest.raises(ZeroDivisionError) as raised:
        loaded.namespace["f"]()
    assert traceback.extract_tb(raised.tb)[-1].line == ""
