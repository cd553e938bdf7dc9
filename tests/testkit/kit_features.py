"""List the features that a kit offers and that a lab uses, to test the labs' declared minimum kit.

A feature is an import (``labkit Node``), an attribute (``.send``), a keyword argument (``simulate(seed=)``)
or a number of positional arguments (``simulate(2)``). Attributes and calls are matched by name, not by type.

After raising ``SUPPORTED``, record the kit's features with ``python -m tests.testkit.kit_features``.
"""

from __future__ import annotations

import ast
import json
import lzma
import re
from collections.abc import Iterator
from pathlib import Path

from labkit.notebook.course.minimum_kit import SUPPORTED

ROOT = Path(__file__).resolve().parents[2]
RECORDS = ROOT / "tests" / "data" / "kit_features"
FUNCTION = ast.FunctionDef | ast.AsyncFunctionDef


def offered(source: str, module: str) -> Iterator[str]:
    """Yield the features that a module defines."""
    tree = ast.parse(source)
    yield " ".join(module.rsplit(".", 1))
    for name in _defined(tree):
        yield from (f"{module} {name}", f".{name}")
    for node in ast.walk(tree):
        if isinstance(node, FUNCTION):
            yield from _calls(node.name, node.args)
        elif isinstance(node, ast.Attribute) and isinstance(node.ctx, ast.Store):
            yield f".{node.attr}"
        elif isinstance(node, ast.ClassDef):
            yield from _members(node)


def used(source: str) -> Iterator[str]:
    """Yield the features that some code uses, whichever library has them."""
    for node in ast.walk(ast.parse(source)):
        if isinstance(node, ast.ImportFrom):
            yield from (f"{node.module} {alias.name}" for alias in node.names)
        elif isinstance(node, ast.Import):
            yield from (" ".join(alias.name.rsplit(".", 1)) for alias in node.names)
        elif isinstance(node, ast.Attribute):
            is_of_package = getattr(node.value, "id", "") == "labkit"
            yield f"labkit {node.attr}" if is_of_package else f".{node.attr}"
        elif isinstance(node, ast.Call):
            name = getattr(node.func, "id", "") or getattr(node.func, "attr", "")
            yield f"{name}({len(node.args)})"
            yield from (f"{name}({keyword.arg}=)" for keyword in node.keywords)


def kit_features(root: Path) -> set[str]:
    """Return the features of the kit in a checkout."""
    found = set()
    for path in root.glob("labkit/**/*.py"):
        module = ".".join(path.relative_to(root).with_suffix("").parts).removesuffix(".__init__")
        found.update(offered(path.read_text(encoding="utf-8"), module))
    return found


def lab_features(lab: Path) -> set[str]:
    """Return the features that a lab's code, notebooks and solutions use, but do not define."""
    own = lab.parents[1] / "grading" / lab.name
    paths = [*lab.rglob("*.py"), *own.rglob("source*.py"), *own.glob("programs/reference.py")]
    sources = [path.read_text(encoding="utf-8") for path in paths]
    for path in lab.glob("*.ipynb"):
        cells = json.loads(path.read_bytes())["cells"]
        code = ("".join(cell["source"]) for cell in cells if cell["cell_type"] == "code")
        sources += [re.sub(r"(?m)^%.*", "", text) for text in code]
    uses = {feature for source in sources for feature in used(source)}
    return uses.difference(*(offered(source, "lab") for source in sources))


def recorded(version: str) -> set[str]:
    """Return the features that work with this version of the kit."""
    return set(lzma.decompress((RECORDS / f"{version}.txt.xz").read_bytes()).decode().splitlines())


def record(root: Path) -> None:
    """Record a checkout's kit, and what its labs use of other libraries, whose names the kit may reuse."""
    features = kit_features(root).union(*map(lab_features, root.glob("labs/[0-9]*")))
    with lzma.open(RECORDS / f"{SUPPORTED}.txt.xz", "xt", encoding="utf-8") as file:
        file.write("\n".join(sorted(features)))


def _defined(scope: ast.AST) -> Iterator[str]:
    for node in ast.iter_child_nodes(scope):
        if isinstance(node, FUNCTION | ast.ClassDef):
            yield node.name
        elif isinstance(node, ast.alias):
            yield node.asname or node.name
        elif isinstance(node, ast.Name) and isinstance(node.ctx, ast.Store):
            yield node.id
        else:
            yield from _defined(node)


def _members(definition: ast.ClassDef) -> Iterator[str]:
    yield from (f".{name}" for name in _defined(definition))
    fields = [node.target.id for node in definition.body if isinstance(node, ast.AnnAssign)]
    for count, name in enumerate(fields, 1):
        yield from (f"{definition.name}({count})", f"{definition.name}({name}=)")
    for node in definition.body:
        if isinstance(node, FUNCTION) and node.name == "__init__":
            yield from _calls(definition.name, node.args)


def _calls(name: str, parameters: ast.arguments) -> Iterator[str]:
    positional = [*parameters.posonlyargs, *parameters.args]
    most = sum(parameter.arg not in ("self", "cls") for parameter in positional)
    yield from (f"{name}({count})" for count in range(most + 1))
    yield from (f"{name}({parameter.arg}=)" for parameter in [*parameters.args, *parameters.kwonlyargs])


if __name__ == "__main__":
    record(ROOT)
