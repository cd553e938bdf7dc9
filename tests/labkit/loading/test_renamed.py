"""Old imports in stored code are migrated, and nothing else changes."""

import ast
import io
import pkgutil
import time
import tokenize
from random import Random

import pytest

import labkit
from labkit.loading.renamed import RENAMED, with_current_imports
from labkit.loading.sections import Section

OLD = "from labkit import dice"
NEW = "from labkit import seeded_random as dice"


@pytest.mark.parametrize(("old", "new"), RENAMED.items())
def test_an_entry_leads_from_a_missing_name_to_a_current_one(old, new):
    pkgutil.resolve_name(new)
    with pytest.raises((ImportError, AttributeError)):
        pkgutil.resolve_name(old)


@pytest.mark.parametrize(
    ("old", "new"),
    [
        (OLD, NEW),
        ("from labkit import dice as rng, check", "from labkit import seeded_random as rng, check"),
        (f"x = 1; {OLD}; y = dice", f"x = 1; {NEW}; y = dice"),
        (f"\ufeff{OLD}\r\n", f"\ufeff{NEW}\r\n"),
        (f"%time x = 1\n!echo it's\n{OLD}\ndef broken(:", f"%time x = 1\n!echo it's\n{NEW}\ndef broken(:"),
        (f"x = 'unterminated\n{OLD}", f"x = 'unterminated\n{NEW}"),
        (
            "from labkit import (  # dice :)\n  dice,\n)",
            "from labkit import (  # dice :)\n  seeded_random as dice,\n)",
        ),
        ("from labkit.nemesis import *", "from labkit.runs.simulator.nemesis import *"),
        ("import labkit.nemesis as n, os", "import labkit.runs.simulator.nemesis as n, os"),
        ("import labkit\nlabkit.by_hand(p).x", "import labkit\nlabkit.node_harness(p).x"),
        ("from labkit.runs import nemesis", "from labkit.runs.simulator import nemesis"),
        ("from labkit import *\ndice(1)", f"from labkit import *; {NEW}\ndice(1)"),
        (
            "from labkit.runs import (network,  # one\n  nemesis)",
            "from labkit.runs import network; from labkit.runs.simulator import (nemesis  # one\n)",
        ),
    ],
)
def test_an_old_import_is_migrated(old, new):
    assert with_current_imports(old) == new
    assert with_current_imports(new) == new


@pytest.mark.parametrize(
    "source",
    [
        f"# {OLD}",
        f'"""\n{OLD}\n"""',
        f"'''never closed\n{OLD}",
        f"!echo {OLD}",
        "from labkit import check as dice",
        "from mine import dice, labkit",
        "from .labkit import dice",
        "from labkit import check\ndice = self.labkit.dice",
        "from labkit import *\ndef dice(): return dice()",
        "from labkit.runs.simulator.nemesis import Nemesis",
        "from labkit import (dice,",
    ],
)
def test_other_code_is_unchanged(source):
    assert with_current_imports(source) == source


def test_a_section_runs_with_an_old_import():
    namespace = {}
    exec(Section("cell", OLD).source, namespace)
    assert namespace["dice"] is labkit.seeded_random


@pytest.mark.parametrize("piece", ["from labkit import *\n", f"{OLD}\n", ".dice", "import (", "'\\"])
def test_a_huge_submission_is_migrated_in_linear_time(piece):
    source = f"{OLD}\nlabkit" + piece * 20_000
    start = time.process_time()
    assert with_current_imports(source).startswith(NEW)
    assert time.process_time() - start < 3


IMPORTABLE = {
    "labkit": {"dice": "labkit.seeded_random", "by_hand": "labkit.node_harness", "Node": "labkit.Node"},
    "labkit.models": {"Register": "labkit.Register", "KeyValue": "labkit.KeyValue"},
    "labkit.runs": {"nemesis": "labkit.runs.simulator.nemesis", "network": "labkit.runs.network"},
    "labkit.judging.verdict": {"Broken": "labkit.CheckViolation"},
}
DECOYS = [
    f"# it's {OLD}",
    f'a = "{OLD}"',
    f'b = """\n{OLD}\n\\""" """',
    f"c = '#\\'; {OLD}'",
    "d = 1 \\\n  != 2",
]


def random_import(rng, bindings):
    """Return an import statement in a random layout, and add what it should bind to `bindings`."""
    module = rng.choice(list(IMPORTABLE))
    entries = []
    for name in rng.sample(list(IMPORTABLE[module]), rng.randint(1, len(IMPORTABLE[module]))):
        bound = rng.choice([name, f"alias{len(bindings)}"])
        bindings[bound] = pkgutil.resolve_name(IMPORTABLE[module][name])
        entries.append(name if bound == name else f"{name}  as {bound}")
    separator = rng.choice([", ", ",", ", \\\n  ", ",\n  ", f",  # ({OLD}) '\n  "])
    names = separator.join(entries)
    if separator.endswith("\n  ") and "\\" not in separator:
        names = f"({names}{rng.choice(['', separator])})"
    before, after = (
        rng.choice(["", "e = 0; ", "if True: ", "if True:\n\t"]),
        rng.choice(["", "; f = 0", " # dice"]),
    )
    return f"{before}from {module} import {names}{after}"


def comments_and_strings(source):
    tokens = tokenize.generate_tokens(io.StringIO(source).readline)
    return [
        (token.start[0], token.string)
        for token in tokens
        if token.type in (tokenize.COMMENT, tokenize.STRING)
    ]


def assignment_lines(source):
    return [node.lineno for node in ast.walk(ast.parse(source)) if isinstance(node, ast.Assign)]


def test_random_programs_bind_the_same_names_and_keep_their_lines():
    for seed in range(300):
        rng, bindings = Random(seed), {}
        lines = [random_import(rng, bindings) if rng.random() < 0.6 else rng.choice(DECOYS) for _ in range(6)]
        old = "\n".join([*lines, ""]).replace("\n", rng.choice(["\n", "\r\n"]))
        new = with_current_imports(old)

        namespace = {}
        exec(new, namespace)
        assert {name: namespace[name] for name in bindings} == bindings, seed
        assert comments_and_strings(new) == comments_and_strings(old), seed
        assert assignment_lines(new) == assignment_lines(old), seed
        assert (new.count("\n"), new.count("\r")) == (old.count("\n"), old.count("\r")), seed
        assert with_current_imports(new) == new, seed

        cut = old[: rng.randrange(len(old))]  # usually a syntax error
        assert with_current_imports(cut).count("\n") == cut.count("\n"), seed
