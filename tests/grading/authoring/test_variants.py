"""Variants of a project's programs: how they are chosen and built, and what the soak test does with them."""

import re
import shlex

import pytest

from grading.authoring.variants import Variant, Variants
from tests.testkit.counter_project import CounterProject

DECLARATION = """
from grading.authoring.rewrites import *
from grading.authoring.variants import Allowed, Change

ALLOWED = Allowed(["Counter"], {{{changes}}}, cost_checks=["one_reply"], costly={costly})
"""
SAVES = "'saves': Change(SaveMore(Messages()))"
RENAMED = "'renamed': Change(edits={'reference': [('def on_start(self):', 'def on_start(self, x=1):')]})"
ONE_REPLY = """
@checks("92.2", "one reply")
def one_reply(program):
    node = node_harness(program, "Counter", clients=["c1"])
    if len(node.deliver("c1", program.classes["Add"](1, 1))) > 1:
        raise {error}("too many replies")
"""


@pytest.fixture
def project(tmp_path, capsys):
    return CounterProject(tmp_path, capsys)


def declare(project, *changes, costly=()):
    (project.own / "variants.py").write_text(DECLARATION.format(changes=", ".join(changes), costly=costly))


def soak(project):
    """Return the exit status, the status of each variant that ran, and the output."""
    status, output = project.run("soak", "92", "--seeds", "1")
    return status, dict(re.findall(r"(?m)^\d+/\d+ (\w+\+\S+), seed 'soak 1': (\w+)", output)), output


def with_two_replies(project, *, costly, error="CheckViolation"):
    declare(project, "'twice': Change(SendTwice(Messages()))", costly=["*+twice"] if costly else [])
    project.add_check("from labkit.testing import NotExercised, Undecided" + ONE_REPLY.format(error=error))


def test_a_drawn_variant_depends_on_the_seed_and_has_one_change_of_a_group(project):
    grouped = [f"'{name}': Change(ShuffleSends(), group='order')" for name in "ab"]
    declare(project, SAVES, RENAMED, *grouped)
    first, second = (
        [Variants(project.open()).random_variant("log", str(seed)).changes for seed in range(40)]
        for _ in range(2)
    )
    assert first == second
    assert set(first) == {(), ("a",), ("b",), ("saves",), ("saves", "a"), ("saves", "b")}


@pytest.mark.slow
def test_the_soak_runs_each_change_on_each_design_that_it_fits_and_resumes(project):
    declare(project, SAVES, RENAMED)
    status, units, _ = soak(project)
    assert status == 0
    assert {"reference+saves", "log+saves", "reference+renamed"} <= set(units)
    assert soak(project)[:2] == (0, {})
    declare(project, SAVES, RENAMED.replace("x=1", "x=2"))
    assert {name for name in soak(project)[1] if name.count("+") == 1} == {"reference+renamed"}


@pytest.mark.slow
def test_a_rejected_variant_fails_the_soak_with_a_command_that_repeats_it(project):
    with_two_replies(project, costly=False)
    status, units, output = soak(project)
    assert (status, units) == (1, {"reference+twice": "FAILED", "log+twice": "FAILED"})
    status, output = project.run(*shlex.split(re.search("python -m grading (.*)", output)[1]))
    assert (status, "too many replies" in output) == (1, True)


@pytest.mark.slow
def test_a_costly_variant_may_fail_the_checks_of_cost_limits_and_no_others(project):
    with_two_replies(project, costly=True)
    status, _, output = soak(project)
    assert (status, output.count("over the cost limits of one_reply")) == (0, 2)
    path = project.own / "variants.py"
    path.write_text(path.read_text().replace("one_reply", "adds_up"))
    assert soak(project)[0] == 1


def test_only_a_variant_that_includes_a_costly_one_may_exceed_a_limit(project):
    declare(project, SAVES, RENAMED, "'a': Change(ShuffleSends())", costly=["reference+saves+a"])
    names = ("reference+a+saves", "reference+saves+renamed+a", "reference+saves", "log+saves+a")
    tolerated = [Variants(project.open()).checks_allowed_to_fail(Variant.parse(name)) for name in names]
    assert tolerated == [("one_reply",), ("one_reply",), (), ()]


@pytest.mark.parametrize("error", ["NotExercised", "Undecided"])
def test_an_inconclusive_verdict_fails_even_a_costly_variant(project, error):
    with_two_replies(project, costly=True, error=error)
    assert soak(project)[0] == 1


def test_the_printed_source_is_a_program_with_the_changes(project, tmp_path):
    with_two_replies(project, costly=False)
    (tmp_path / "mine.py").write_text(project.run("variant", "92", "log+twice", "--source")[1])
    status, output = project.run("project", "try", "92", str(tmp_path / "mine.py"))
    assert (status, output.count("FAILED"), "too many replies" in output) == (1, 1, True)


def test_a_changed_constant_overrides_the_original(project):
    path = project.own / "programs" / "log.py"
    path.write_text(path.read_text() + "TICK_MS = 100\n")
    declare(project, "'fast': Change(constants={'log': {'TICK_MS': 10}})")
    assert Variants(project.open()).bundle(Variant("log", ("fast",))).load().namespace["TICK_MS"] == 10


@pytest.mark.parametrize(
    ("change", "variant", "error"),
    [
        (SAVES, "other+saves", "there is no design 'other'; use one of reference, log"),
        (RENAMED, "log+renamed", "log has no change 'renamed'; its changes are none"),
        ("'a': Change(edits={'gone': []})", "log", "a changes 'gone', which is not a design"),
        ("'a': Change(edits={'log': [('gone', '')]})", "log+a", "variant log+a: the old text occurs 0 times"),
        ("'a': Change(constants={'log': {'GONE': 1}})", "log+a", "the design has no constant GONE"),
    ],
)
def test_a_change_that_does_not_apply_is_an_error(project, change, variant, error):
    declare(project, change)
    status, output = project.run("variant", "92", variant)
    assert (status, error in output) == (2, True)
