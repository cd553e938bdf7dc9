"""Pruning removes what no answer can reach, and never changes what an answer computes."""

import linecache
import sys

import pytest
from hypothesis import given
from hypothesis import strategies as st

from grading.classroom.examining.work import reference_work
from grading.content.course import all_labs, open_lab
from grading.untrusted.leftover_state import LeftoverState
from labkit.loading.bundle import Bundle
from labkit.loading.sections import Section

ANSWER = "from labkit import exercise\n@exercise('90.2')\ndef answer():\n    return {}"
STATEMENTS = st.sampled_from(
    [
        "{a} = {b} + 1",
        "{a} += {b}",
        "{a}, {b} = {b}, 7",
        "{a} = 5; {b} = 6",
        "def f_{a}(n={b}):\n    return n + {a}",
        "{a} = f_{b}()",
        "table['{a}'] = {b}",
        "{a} = sum(table.values())",
        "from math import e as {a}, pi as {b}",
        "import os.path, math",
        "{a} = math.floor({b})",
        "!echo {a}",
    ]
)
NAMES = st.sampled_from("xyz")
START = "import math\ntable = {}\nx = y = z = 1\n" + "".join(f"def f_{n}(): return 2\n" for n in "xyz")


def loaded(*cells, prune=True):
    bundle = Bundle(sections=tuple(Section(f"cell {n}", cell) for n, cell in enumerate(cells)))
    return (bundle.pruned() if prune else bundle).load()


@pytest.mark.slow
@given(st.lists(st.builds(lambda text, a, b: text.format(a=a, b=b), STATEMENTS, NAMES, NAMES)), NAMES)
def test_an_answer_computes_the_same_with_and_without_pruning(statements, name):
    cells = (START, "\n".join(statements), ANSWER.format(name))
    whole, lean = loaded(*cells, prune=False), loaded(*cells)
    assert whole.problems == lean.problems == []
    assert lean.namespace["answer"]() == whole.namespace["answer"]()


def test_charts_and_experiments_are_not_loaded():
    chart = "import no_such_charts as alt\ndef draw() -> alt.Chart:\n    return alt.Chart()\nslow = 1 / 0"
    program = loaded(chart, "from math import pi, no_such_name", ANSWER.format("pi"))
    assert program.problems == []
    assert not {"alt", "draw", "slow"} & program.namespace.keys()


if sys.version_info >= (3, 15):

    @pytest.mark.parametrize(
        "cell",
        [
            "lazy import absent, unused",
            "lazy from other import absent",
            "__lazy_modules__ = ['absent']\nimport absent",
        ],
    )
    def test_a_lazy_import_stays_lazy(cell):
        program = loaded(cell, ANSWER.format("3 or absent.plot()"))
        assert (program.problems, program.namespace["answer"]()) == ([], 3)


def test_a_graded_program_is_pruned_but_tracebacks_show_the_learners_text():
    cell = "unused = input(); size = 1 / 0\n" + ANSWER.format("size")
    program = Bundle(sections=(Section("cell 1", cell),), is_restricted=True).load()
    assert "ZeroDivisionError" in program.problems[0]
    assert "".join(linecache.getlines("cell 1")) == cell


@pytest.mark.slow
def test_a_notebook_with_more_cells_than_the_cache_holds_keeps_what_is_needed():
    cells = [f"x{n + 1} = x{n} + 1\nunused{n} = 1 / 0" for n in range(300)]
    assert loaded("x0 = 0", *cells, ANSWER.format("x300")).namespace["answer"]() == 300


@pytest.mark.parametrize(
    ("cell", "expression"), [("x = 3", "globals()['x']"), ("l = []\n_ = l.append(3)", "l[0]")]
)
def test_indirect_uses_are_kept(cell, expression):
    assert loaded(cell, ANSWER.format(expression)).namespace["answer"]() == 3


@pytest.mark.slow
@pytest.mark.parametrize("id", all_labs()[1:])
def test_the_processes_of_a_reference_solution_can_be_reused(id):
    """Otherwise every incarnation in every run costs a fork."""
    lab = open_lab(id)
    program = reference_work(lab).program(list(lab.points)[-1]).pruned().load()
    assert program.problems == []
    assert LeftoverState(program.namespace).prepare_reuse()


@pytest.mark.parametrize("base", ["typing.Protocol", "abc.ABC"])
def test_an_abstract_class_prevents_reuse_only_once_it_holds_state(base):
    program = loaded(f"import abc, typing\nclass Machine({base}):\n    seen = []", ANSWER.format("Machine"))
    remains = LeftoverState(program.namespace)
    assert remains.prepare_reuse()
    program.namespace["answer"]().seen.append(1)
    assert not remains.prepare_reuse()
