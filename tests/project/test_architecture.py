"""The architecture of labkit: which package may import which, and the cost of importing it.

A module may import from its own package, without cycles, and from the packages below it.
"""

import ast
import json
import re
import subprocess
import sys
from collections.abc import Iterator
from functools import cache
from graphlib import CycleError, TopologicalSorter
from pathlib import Path
from typing import NamedTuple

import pytest

from grading.classroom.reading import fingerprints

ROOT = Path(__file__).resolve().parents[2]
KIT = ROOT / "labkit"

CORE = ("runs", "loading", "nodes", "support")
PACKAGES = {
    "support": (),
    "nodes": ("support",),
    "loading": ("nodes", "support"),
    "runs": ("loading", "nodes", "support"),
    "cluster": CORE,
    "consistency": ("nodes", "support"),
    "reports": ("runs", "nodes", "support"),
    "figures": ("reports", "nodes", "support"),
    "notebook": ("figures", "support"),
    "debugger": ("figures", "reports", "runs", "nodes", "support"),
    "testing": ("debugger", "notebook", "figures", "reports", "consistency", "cluster", *CORE),
    "course": ("testing", "debugger", "notebook", "figures", "reports", "cluster", *CORE),
    "command": ("course", "figures", "consistency", "cluster", *CORE),
}
"""Each package, and those that it may import from."""

ENTRY_POINTS = {"", "__main__", "debugging", "testing", "notebook.saving"}
"""The public modules and the server extension. They are above all packages."""
COURSE_PACKAGES = ("files", "program", "study", "checking", "tour", "update", "saved_work")

GRADER_PACKAGES = {
    "content": (),
    "schedules": (),
    "questions": ("schedules",),
    "untrusted": ("content",),
    "authoring": ("untrusted", "content"),
    "classroom": ("untrusted", "content"),
    "lms": ("classroom", "untrusted", "content"),
    "teaching": ("lms", "authoring", "classroom", "content"),
    "nbval": ("lms", "authoring", "classroom", "untrusted", "content"),
    "exams": ("questions", "teaching", "classroom", "content"),
    "oral": ("teaching", "lms", "authoring", "classroom", "untrusted", "content"),
    "hub": ("teaching", "classroom", "content"),
}
"""The same for ``grading``, whose packages may all import the kit."""

PLOTTING = {"altair", "vl_convert", "anywidget", "traitlets"}
# Third-party packages by who may import them; "lazy" means inside a function only.
LAZY_EVERYWHERE = {"pandas"}  # the to_frame() methods
LAZY_IN_CONSISTENCY = {"edn_format"}
LAZY_IN_CLUSTER = {"msgpack", "psutil", "ray"}
LAZY_IN_NOTEBOOK = {"IPython", "ipywidgets", "markdown_it", "nbformat"}
LAZY_IN_COMMAND = {"jupyter_core", "jupyterhub", "jupyterlab"}
THREADS = {"threading", "_thread", "concurrent", "multiprocessing"}

BANNED_NAMES = {"util", "utils", "helper", "helpers", "common", "manager", "misc", "base", "tools"}


class Import(NamedTuple):
    """One imported module: its full name, where, and whether only when a function is called."""

    name: str
    line: int
    lazy: bool


def kit_modules() -> dict[str, Path]:
    """Dotted name below labkit -> file; the package's own __init__ is the empty name."""
    found = {}
    for path in sorted(KIT.rglob("*.py")):
        parts = list(path.relative_to(KIT).with_suffix("").parts)
        found[".".join(part for part in parts if part != "__init__")] = path
    return found


MODULES = kit_modules()
GRADER = {
    ".".join(path.relative_to(ROOT).with_suffix("").parts).removesuffix(".__init__"): path
    for path in sorted(ROOT.glob("grading/**/*.py"))
    if not path.is_relative_to(ROOT / "grading" / "labs")
}


def package_of(module: str) -> str:
    """Return the package of a module, or "" for an entry point.

    >>> package_of("nodes.node"), package_of("cluster.host.incarnation"), package_of("__main__")
    ('nodes', 'cluster', '')
    """
    first = module.split(".")[0]
    return "" if module in ENTRY_POINTS else first


def _targets(node: ast.stmt, package: list[str]) -> Iterator[str]:
    if isinstance(node, ast.Import):
        yield from (alias.name for alias in node.names)
    elif isinstance(node, ast.ImportFrom):
        start = package[: len(package) - node.level + 1] if node.level else []
        origin = ".".join([*start, *([node.module] if node.module else [])])
        yield from (f"{origin}.{alias.name}" for alias in node.names)


def _walk(tree: ast.AST, package: list[str], lazy: bool = False) -> Iterator[Import]:
    for node in ast.iter_child_nodes(tree):
        inside = lazy or isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef | ast.Lambda)
        if isinstance(node, ast.Import | ast.ImportFrom):
            yield from (Import(name, node.lineno, lazy) for name in _targets(node, package))
        if not isinstance(node, ast.expr):  # an expression contains no import statement
            yield from _walk(node, package, inside)


@cache
def parsed(path: Path) -> ast.Module:
    return ast.parse(path.read_bytes())


@cache
def imports_of(module: str) -> tuple[Import, ...]:
    """All imports of a module of the kit, lazy ones too."""
    path = MODULES[module]
    package = ["labkit", *path.relative_to(KIT).parent.parts]
    return tuple(_walk(parsed(path), package))


def kit_imports(module: str) -> Iterator[tuple[str, Import]]:
    """Imports from within labkit, by module below labkit; labkit itself has the empty name."""
    for imported in imports_of(module):
        first, _, inner = imported.name.partition(".")
        if first == "labkit":
            target = inner if inner in MODULES else inner.rpartition(".")[0]
            yield target, imported


def foreign_imports(module: str) -> Iterator[tuple[str, Import]]:
    """Imports of neither labkit nor the standard library, by their first name."""
    for imported in imports_of(module):
        first = imported.name.split(".")[0]
        if first != "labkit" and first not in sys.stdlib_module_names:
            yield first, imported


def _allowed(module: str) -> tuple[set[str], set[str]]:
    """(importable at the top, importable lazily) for a module."""
    package = package_of(module)
    if package == "figures":
        return PLOTTING | {"IPython", "ipywidgets"}, LAZY_EVERYWHERE
    lazy = set(LAZY_EVERYWHERE)
    if package in ("notebook", "testing", "course", ""):
        lazy |= LAZY_IN_NOTEBOOK
    if package == "consistency":
        lazy |= LAZY_IN_CONSISTENCY
    if package == "cluster":
        lazy |= LAZY_IN_CLUSTER
    if module.startswith("command.nbval_"):  # a pytest plugin, loaded only where nbval is installed
        return {"jupyter_client", "nbformat", "nbval", "pytest", "zmq"}, set()
    if module == "command.shared_hub":  # an extension, loaded only by a Jupyter server
        return {"jupyter_core", "jupyter_server", "jupyterlab_server", "tornado"}, set()
    if module == "command.private_kernels":  # loaded only by a Jupyter server
        return {"jupyter_server", "traitlets"}, set()
    if module == "notebook.html_export":  # loaded only by nbconvert, which requires the others
        return {"bleach", "bs4", "nbconvert", "turbohtml"}, set()
    if module == "cluster.pickling":  # it extends cloudpickle's class, and sends a program's keys
        return {"cloudpickle"}, {"cryptography"}
    if module == "command.pytest_entry":
        return {"pytest"}, set()
    if package == "command":
        lazy |= LAZY_IN_COMMAND
    return set(), lazy


def test_every_folder_is_a_known_package_and_every_module_is_in_one() -> None:
    folders = {path.name for path in KIT.iterdir() if path.is_dir() and path.name != "__pycache__"}
    assert folders == PACKAGES.keys()
    assert {package_of(name) for name in MODULES} == {"", *PACKAGES}
    assert len(PACKAGES) <= 13


def test_only_the_course_and_the_entry_points_know_what_a_lab_is() -> None:
    users = {
        package_of(module)
        for module in MODULES
        for to, _ in kit_imports(module)
        if package_of(to) == "course"
    }
    assert users == {"", "command", "course"}


def test_the_programming_model_is_short_and_imports_nothing_by_name() -> None:
    assert sum(len(path.read_bytes().splitlines()) for path in KIT.glob("nodes/*.py")) < 2_000
    assert [path.name for path in KIT.glob("nodes/**/*.py") if b'import_module("' in path.read_bytes()] == []


@pytest.mark.parametrize("module", [module for module in MODULES if package_of(module)])
def test_a_module_imports_from_its_package_and_from_those_below(module: str) -> None:
    package = package_of(module)
    wrong = [
        f"line {found.line}: {target or 'labkit itself'}"
        for target, found in kit_imports(module)
        if package_of(target) not in (package, *PACKAGES[package])
    ]
    assert not wrong, f"labkit.{module} imports from beside or above its package: {wrong}"


@pytest.mark.parametrize("position", range(len(COURSE_PACKAGES)))
def test_a_course_subpackage_imports_only_from_those_before_it(position: int) -> None:
    modules = [module for module in MODULES if module.startswith(f"course.{COURSE_PACKAGES[position]}.")]
    targets = {target for module in modules for target, _ in kit_imports(module)}
    imported = {target.split(".")[1] for target in targets if target.startswith("course.")}
    assert modules
    assert imported <= set(COURSE_PACKAGES[: position + 1])


def test_the_kit_has_no_import_cycle() -> None:
    """Imports inside functions count too."""
    below = {
        module: {target for target, _ in kit_imports(module)} for module in MODULES if package_of(module)
    }
    try:
        TopologicalSorter(below).prepare()
    except CycleError as error:
        pytest.fail(f"modules import each other in a cycle: {' -> '.join(error.args[1])}")


@pytest.mark.parametrize("module", MODULES)
def test_a_module_imports_only_packages_allowed_in_its_package(module: str) -> None:
    top, lazy = _allowed(module)
    wrong = [
        f"line {found.line}: {name}{'' if found.lazy else ' (at the top)'}"
        for name, found in foreign_imports(module)
        if name not in top and not (found.lazy and name in lazy)
    ]
    assert not wrong, f"labkit.{module} imports {wrong}"


@pytest.mark.parametrize(
    "module",
    [
        module
        for module in MODULES
        if package_of(module) in (*CORE, "consistency", "reports", "figures")
        and module != "support.interpreter.alarms"
    ],
)
def test_no_threads_below_the_cluster(module: str) -> None:
    used = [found for found in imports_of(module) if found.name.split(".")[0] in THREADS]
    assert not used, f"labkit.{module} must run without threads, but imports {used}"


@cache
def grader_imports(module: str) -> set[str]:
    """The modules of the grader that one of them imports."""
    names = (found.name for found in _walk(parsed(GRADER[module]), []))
    return {name if name in GRADER else name.rpartition(".")[0] for name in names if name[:8] == "grading."}


def test_every_module_of_the_grader_is_in_a_package() -> None:
    top = {module.split(".")[1] for module in GRADER if "." in module}
    assert top == {*GRADER_PACKAGES, "__main__"}


@pytest.mark.parametrize("package", GRADER_PACKAGES)
def test_a_grader_package_imports_only_from_those_below_it(package: str) -> None:
    modules = [module for module in GRADER if module.startswith(f"grading.{package}.")]
    imported = {target for module in modules for target in grader_imports(module)}
    assert imported <= GRADER.keys()
    assert {target.split(".")[1] for target in imported} <= {package, *GRADER_PACKAGES[package]}


def test_the_grader_has_no_import_cycle() -> None:
    TopologicalSorter({module: grader_imports(module) - {"grading"} for module in GRADER}).prepare()


@pytest.mark.parametrize("lab", sorted(ROOT.glob("labs/[0-9]*/")), ids=lambda lab: lab.name)
def test_a_lab_has_no_import_cycle(lab: Path) -> None:
    """Imports inside functions, and those only for type checking, count too."""
    paths = {
        ".".join(path.relative_to(lab).with_suffix("").parts).removesuffix(".__init__"): path
        for path in lab.rglob("*.py")
    }
    below = {}
    for module, path in paths.items():
        imports = _walk(ast.parse(path.read_bytes()), package=list(path.relative_to(lab).parent.parts))
        targets = {one.name if one.name in paths else one.name.rpartition(".")[0] for one in imports}
        below[module] = targets & paths.keys() - {module}
    TopologicalSorter(below).prepare()


FILES = {f"labkit.{name}".rstrip("."): path for name, path in MODULES.items()} | GRADER
"""Every module of the kit and the grader, by its full name."""


def modules_imported_by(module: str) -> set[str]:
    names = (found.name for found in _walk(syntax_of(module), []))
    return {name if name in FILES else name.rpartition(".")[0] for name in names} & FILES.keys()


def syntax_of(module: str) -> ast.Module:
    return parsed(FILES[module])


def test_the_core_imports_nothing_from_reports_or_notebooks() -> None:
    reached = {"nodes", "runs", "cluster"}
    while more := {below for package in reached for below in PACKAGES[package]} - reached:
        reached |= more
    assert reached == {"cluster", *CORE}


def test_the_folders_have_no_import_cycle() -> None:
    offer_their_subfolders = ("grading", "labkit.figures", "labkit.figures.charts")
    entry_points = (f"labkit.{name}".rstrip(".") for name in ENTRY_POINTS)
    # The other checkers build on linearizability/, and a trace on nodes/text/. Each shares these types.
    shared_types = {"labkit.consistency.models", "labkit.nodes.events", "labkit.nodes.message"}
    below: dict[Path, set[Path]] = {}
    for module in FILES.keys() - {*offer_their_subfolders, *entry_points}:
        folder = FILES[module].parent
        targets = modules_imported_by(module) - shared_types
        below.setdefault(folder, set()).update({FILES[target].parent for target in targets} - {folder})
    TopologicalSorter(below).prepare()


def test_each_name_is_imported_from_its_own_module_or_from_a_package() -> None:
    passed_on = {
        f"{module}.{alias.asname or alias.name}"
        for module, path in FILES.items()
        for statement in syntax_of(module).body
        if isinstance(statement, ast.ImportFrom) and path.stem != "__init__"
        for alias in statement.names
    }
    imports = [(module, found.name) for module in FILES for found in _walk(syntax_of(module), [])]
    assert [(module, name) for module, name in imports if name in passed_on] == []


def test_the_graders_digest_covers_every_package_that_can_affect_a_verdict() -> None:
    """The other packages only show runs, or start programs and clusters, which no graded check does."""
    assert PACKAGES.keys() - fingerprints.KIT_PACKAGES == {
        "cluster",
        "command",
        "debugger",
        "figures",
        "notebook",
    }
    assert set(fingerprints.GRADER_PACKAGES) == {"classroom", *GRADER_PACKAGES["classroom"]}
    graders = [module for module in GRADER if module.split(".")[1:2] in (["classroom"], ["untrusted"])]
    used = {
        target.split(".")[1]
        for module in graders
        for target in modules_imported_by(module)
        if target.startswith("labkit.")
    }
    assert used - {"cluster"} <= set(fingerprints.KIT_PACKAGES)


def test_code_in_the_sandbox_imports_nothing_that_is_hidden_from_it() -> None:
    reached = {"grading.untrusted.host"}
    while more := {target for module in reached for target in grader_imports(module)} - reached:
        reached |= more
    assert [module for module in reached if not module.startswith("grading.untrusted")] == []


def test_the_tests_mirror_the_packages() -> None:
    for top, packages in (("labkit", PACKAGES), ("grading", GRADER_PACKAGES)):
        tests = ROOT / "tests" / top
        folders = {path.parent.relative_to(tests) for path in tests.glob("*/**/test_*.py")}
        assert {folder.parts[0] for folder in folders} == packages.keys()
        assert [folder for folder in folders if not (ROOT / top / folder).is_dir()] == []
    assert [path.name for path in (ROOT / "tests").glob("*.py")] == ["conftest.py"]


def test_no_test_module_is_imported_by_another_file() -> None:
    for path in (ROOT / "tests").rglob("*.py"):
        imported = re.findall(r"from tests\.[\w.]*\b(test_\w+) import", path.read_text(encoding="utf-8"))
        assert set(imported) <= {path.stem}, f"move what {path.name} imports into a helper module"


def test_the_architecture_page_names_every_package() -> None:
    page = (ROOT / "docs" / "architecture.md").read_text(encoding="utf-8")
    assert [name for name in (*PACKAGES, *GRADER_PACKAGES) if f"`{name}`" not in page] == []


def test_the_picture_of_the_layers_has_each_package_above_its_imports() -> None:
    page = (ROOT / "docs" / "architecture.md").read_text(encoding="utf-8")
    lines = page.partition("```text")[2].partition("```")[0].splitlines()
    depth = {name: number for number, line in enumerate(lines) for name in re.findall(r"\b[a-z]+", line)}
    assert depth.keys() == {"grading", *PACKAGES}
    assert [(name, used) for name in PACKAGES for used in PACKAGES[name] if depth[used] <= depth[name]] == []


def test_no_module_is_named_too_generically() -> None:
    files = [*KIT.rglob("*.py"), *GRADER.values(), *(ROOT / "tests").rglob("*.py")]
    banned = [str(path.relative_to(ROOT)) for path in files if path.stem in BANNED_NAMES]
    assert not banned, f"name these after their contents: {banned}"


def _modules_after(statement: str) -> set[str]:
    program = f"{statement}; import sys, json; print(json.dumps(sorted(sys.modules)))"
    return set(json.loads(subprocess.check_output([sys.executable, "-c", program], cwd=ROOT, text=True)))


def test_importing_check_leaves_out_what_only_some_checks_need() -> None:
    optional = {
        "labkit.consistency.linearizability.check",
        "labkit.runs.simulator.nemesis",
        "labkit.testing.cluster_tests",
        "labkit.testing.seeded_runs.simulation_testing",
    }
    assert optional <= _modules_after(
        "from labkit.testing import ClusterTest; from labkit import linearizable"
    )
    assert not optional & _modules_after("from labkit import check")


def test_importing_labkit_is_light() -> None:
    """No Ray, no tables, no charts, no widgets until one of them is asked for."""
    loaded = {name.split(".")[0] for name in _modules_after("import labkit")}
    heavy = {"ray", "pandas", "numpy", "msgpack", "IPython", "ipywidgets", "asyncio"} | PLOTTING
    assert not loaded & heavy


@pytest.mark.slow
def test_no_loop_follows_the_order_of_a_set() -> None:
    """A set's order differs between processes, and so would a check's counterexample."""
    files = [*KIT.rglob("*.py"), *GRADER.values()]
    files += [*(ROOT / "labs").glob("*/**/*.py"), *(ROOT / "grading").rglob("hidden.py")]
    loops = [
        f"{path.relative_to(ROOT)}, line {loop.iter.lineno}: for ... in {ast.unparse(loop.iter)}"
        for path in files
        for node in ast.walk(ast.parse(path.read_text(encoding="utf-8")))
        for loop in ([node] if isinstance(node, ast.For) else getattr(node, "generators", ()))
        if not isinstance(node, (ast.SetComp, ast.GeneratorExp)) and _makes_a_set(loop.iter)
    ]
    assert not loops, f"use sorted(...), or dict.fromkeys(...): {loops}"


def _makes_a_set(value: ast.expr) -> bool:
    if isinstance(value, ast.BinOp):
        return _makes_a_set(value.left) or _makes_a_set(value.right)
    made = isinstance(value, ast.Call) and isinstance(value.func, ast.Name)
    return isinstance(value, (ast.Set, ast.SetComp)) or (made and value.func.id in {"set", "frozenset"})
