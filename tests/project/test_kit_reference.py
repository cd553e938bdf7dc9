"""``docs/kit.md`` lists every name that a lab imports from the kit."""

import ast
import re
from importlib import import_module
from inspect import ismodule
from pathlib import Path

import pytest

import labkit
from labkit.released_paths import current_path

ROOT = Path(__file__).parents[2]
IMPORT = re.compile(r"(?m)^\s*from (labkit[\w.]*) import (\([^)]*\)|.+)")


def imports_of(source):
    """Yield (module, name) for each use of the kit. For an imported module, yield the attributes used."""
    for path, names in IMPORT.findall(source):
        for alias in ast.parse(f"from labkit import {names}").body[0].names:
            parent = import_module(path)
            if not hasattr(parent, alias.name) or ismodule(getattr(parent, alias.name)):
                module = import_module(f"{path}.{alias.name}")
                used = re.findall(rf"\b{alias.asname or alias.name}\.(\w+)", source)
                yield from ((module.__name__, name) for name in used if hasattr(module, name))
            else:
                yield path, alias.name


def lab_imports():
    patterns = "labs/**/*.py", "grading/[0-9]*/**/*.py", "grading/skeleton/*"
    files = [file for pattern in patterns for file in ROOT.glob(pattern) if file.is_file()]
    return {found for file in files for found in imports_of(file.read_text(encoding="utf-8"))}


def listed():
    """Read the page. Return its objects by name, as lists, and its aliases as {alias: current name}."""
    page, _, aliases = (ROOT / "docs" / "kit.md").read_text(encoding="utf-8").partition("## Aliases")
    sections, _, helpers = page.partition("## Helpers for lab authors")
    objects = {name: [getattr(labkit, name)] for name in re.findall(r"(?m)^### (\w+)", sections)}
    path = ""
    for source, calls in re.findall(r"(?m)^\| `?([\w.]*)`? \| (`.*?`) \|", helpers):
        path = source or path
        for name in re.findall(r"(?:^|, )`(\w+)", calls):
            objects.setdefault(name, []).append(getattr(import_module(path), name))
    return objects, dict(re.findall(r"\| `(.+)` \| `(.+)` \|", aliases))


def test_imports_are_found_in_every_form():
    source = "from labkit import (\n    Node,  # a comment\n    check as c,\n)\n"
    source += "def draw():\n    from labkit.figures import charts\n    charts.sweep()\n"
    assert [*imports_of(source)] == [
        ("labkit", "Node"),
        ("labkit", "check"),
        ("labkit.figures.charts", "sweep"),
    ]


@pytest.mark.slow
def test_the_reference_lists_every_name_and_old_path_that_a_lab_imports():
    objects, aliases = listed()
    missing = []
    for path, name in sorted(lab_imports()):
        thing = getattr(import_module(path), name)
        if not any(thing is one for one in objects.get(aliases.get(name, name), ())):
            missing.append(f"{path}.{name}")
        if aliases.get(path, path) != current_path(path):
            missing.append(path)
    assert not missing, "add these to grading/authoring/reference.py, and run `python -m grading build`"
