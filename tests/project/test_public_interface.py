"""Labs, notebooks, the skeleton and the manual use only the four public modules of the kit."""

import inspect
import json
import re
from collections import defaultdict
from functools import cache
from importlib import import_module
from pathlib import Path

import pytest

import labkit
from grading.authoring.reference import PUBLIC_MODULES, UNDOCUMENTED, documented_groups
from labkit.support.interpreter.lazy_exports import exports_of

ROOT = Path(__file__).parents[2]
FROM_IMPORT = re.compile(r"\bfrom (labkit[\w.]*) import (\([^)]*\)|[\w ,*]+)")
DOTTED_PATH = re.compile(r"(?<![\w./-])labkit(?:\.[A-Za-z_]\w*)+")
FILE_NAME = re.compile(r"labkit\.(json|py|service)")
PLACES = {
    "labs": ["labs/**/*.py", "labs/**/*.md", "labs/*/hints.json"],
    "notebooks": ["labs/*/*.ipynb"],
    "recordings": ["labs/*/recorded/**/*.json"],
    "sources": ["grading/labs/[0-9]*/**/*.py"],
    "skeleton": ["grading/skeleton/*.txt"],
    "manual": ["README.md", "docs/*.md"],
}
ABOUT_INTERNALS = {"docs/upgrading.md", "docs/updating.md", "docs/jupyter.md"}
"""These pages name the old import paths, and the modules that Jupyter's settings refer to."""
DOCUMENTED = {f"{group.module}.{name}" for group in documented_groups() for name in group.origins}
EXPORTED = {f"{module}.{name}" for module in PUBLIC_MODULES for name in import_module(module).__all__}


def internal_uses(text, public=EXPORTED):
    """Yield each dotted path in `text` that leads to something other than a `public` name."""
    paths = [
        f"{module}.{alias.split()[0]}"
        for module, names in FROM_IMPORT.findall(re.sub(r"  # .*", "", text))
        for alias in names.strip("()").split(",")
        if alias.strip(" \n*")
    ]
    paths += [path for path in DOTTED_PATH.findall(text) if not FILE_NAME.fullmatch(path)]
    yield from (path for path in dict.fromkeys(paths) if not is_public(path, public))


def is_public(path, public):
    module = path.rpartition(".")[0]
    if path in PUBLIC_MODULES:
        return True
    if module in PUBLIC_MODULES:
        return path in public
    is_submodule = (ROOT / module.replace(".", "/")).with_suffix(".py").exists()
    return not is_submodule and is_public(module, public)  # a member of a class, as in labkit.System.of


def strings_in(value):
    if isinstance(value, dict):
        value = ["".join(value["source"])] if "cell_type" in value else list(value.values())
    if isinstance(value, list):
        return [text for item in value for text in strings_in(item)]
    return [value] if isinstance(value, str) else []


@cache
def texts_in(place):
    texts = {}
    for path in sorted(path for pattern in PLACES[place] for path in ROOT.glob(pattern)):
        text = path.read_text(encoding="utf-8")
        if path.suffix in (".json", ".ipynb") and "labkit" in text:
            text = "\n".join(one for one in strings_in(json.loads(text)) if "labkit" in one)
        texts[path.relative_to(ROOT).as_posix()] = text
    return texts


@pytest.mark.parametrize(
    ("source", "found"),
    [
        ("from labkit import (\n    Node,  # a comment (or two)\n    check as c,\n)", []),
        ("from labkit.figures import charts\nimport labkit.testing\nlabkit.System.of(3)", []),
        ("from labkit import runs", ["labkit.runs"]),
        ("from labkit.figures import svg", ["labkit.figures.svg"]),
        ("from labkit.testing import (\n    Trace,\n    Trial,\n)", ["labkit.testing.Trial"]),
        ("import labkit.consistency.models", ["labkit.consistency.models"]),
        ("from labkit.figures.charts import sweep", ["labkit.figures.charts.sweep"]),
        ("from labkit.consistency.staleness import staleness", ["labkit.consistency.staleness.staleness"]),
        ("import_module('labkit.runs.network')", ["labkit.runs.network"]),
    ],
)
def test_an_internal_name_is_found_in_every_form(source, found):
    assert list(internal_uses(source)) == found


@pytest.mark.parametrize("place", PLACES)
def test_only_public_names_are_used(place):
    texts = texts_in(place)
    assert any("from labkit" in text for text in texts.values())
    found = {name: list(internal_uses(text)) for name, text in texts.items() if name not in ABOUT_INTERNALS}
    assert {name: paths for name, paths in found.items() if paths} == {}


@pytest.mark.parametrize("place", ["manual", "skeleton", "notebooks"])
def test_readers_are_shown_only_documented_imports(place):
    texts = {name: text for name, text in texts_in(place).items() if name not in ABOUT_INTERNALS}
    found = {name: list(internal_uses(text, DOCUMENTED)) for name, text in texts.items()}
    assert {name: paths for name, paths in found.items() if paths} == {}


def test_a_name_for_the_courses_own_labs_is_exported_but_not_documented():
    source = "from labkit.testing import Program, kept"
    assert list(internal_uses(source)) == []
    assert list(internal_uses(source, DOCUMENTED)) == ["labkit.testing.kept"]


@pytest.mark.parametrize("page", ["docs/making_a_lab.md", "docs/lab_reference.md"])
def test_the_guides_for_authors_mention_only_documented_names(page):
    documented, exported = ({path.rpartition(".")[2] for path in paths} for paths in (DOCUMENTED, EXPORTED))
    code = " ".join(re.findall(r"(?s)```.*?```|`[^`\n]+`", texts_in("manual")[page]))
    mentioned = set(re.findall(r"(?<![\w.])\w+", code)) & exported
    assert mentioned - documented <= {"program", "tag"}  # a check's parameter, and a field in an example


@pytest.mark.parametrize("module", PUBLIC_MODULES[1:])
def test_the_undocumented_names_are_the_last_group(module):
    titles = re.findall(r"(?m)^    # (.+)", inspect.getsource(import_module(module)))
    assert titles.index(UNDOCUMENTED) == len(titles) - 1


def test_no_name_has_two_meanings():
    origins = defaultdict(set)
    for module in PUBLIC_MODULES:
        for name, origin in exports_of(import_module(module)).items():
            origins[name].add(origin)
    assert {name: modules for name, modules in origins.items() if len(modules) > 1} == {}


@pytest.mark.slow
@pytest.mark.parametrize("module", PUBLIC_MODULES)
def test_every_public_name_can_be_imported(module):
    namespace = {}
    exec(f"from {module} import *", namespace)
    assert namespace.keys() - {"__builtins__"} == set(import_module(module).__all__)


def test_labkit_testing_has_only_names_that_a_lab_imports():
    texts = [text for place in ("labs", "sources") for text in texts_in(place).values()]
    imports = [names for text in texts for module, names in FROM_IMPORT.findall(text) if "testing" in module]
    assert set(import_module("labkit.testing").__all__) - set(re.findall(r"\w+", " ".join(imports))) == set()


def test_a_students_test_needs_only_labkit():
    assert {"Nemesis", "calm", "reads_and_writes", "writes", "GoalMissed", "expect"} <= set(labkit.__all__)
