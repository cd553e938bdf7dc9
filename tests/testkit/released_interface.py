"""List a checkout's public names, signatures and commands, for the backward compatibility tests.

To record a release's interface, unpack the release into CHECKOUT and run:

    PYTHONPATH=CHECKOUT python tests/testkit/released_interface.py CHECKOUT tests/data/released/COMMIT
"""

from __future__ import annotations

import argparse
import importlib
import inspect
import json
import re
import shlex
import sys
from collections.abc import Iterable, Iterator
from pathlib import Path
from types import SimpleNamespace
from typing import Any
from unittest.mock import patch

PACKAGES = ("labkit", "grading")
PROGRAMS = {"labkit": "labkit.__main__", "python -m grading": "grading.__main__"}
IMPORT = re.compile(r"^\s*from ((?:labkit|grading)[\w.]*) import (\([^)]*\)|.*)", re.MULTILINE)
HELPER_ROW = re.compile(r"^\| `?([\w.]*)`? \| (`.*?`) \|", re.MULTILINE)

# -- names and signatures --------------------------------------------------------------------------


def resolve(name: str) -> Any:
    """Import ``module`` or ``module attribute.attribute``, as an import statement would."""
    module, _, attributes = name.partition(" ")
    found = importlib.import_module(module)
    for attribute in filter(None, attributes.split(".")):
        if inspect.ismodule(found) and not hasattr(found, attribute):
            found = importlib.import_module(f"{module}.{attribute}")
        else:
            found = getattr(found, attribute)
    return found


def imported_names(paths: Iterable[Path]) -> set[str]:
    """Return the names that Python files, notebooks or Markdown pages import from labkit or grading."""
    names = set()
    for path in paths:
        text = path.read_text(encoding="utf-8")
        if path.suffix == ".ipynb":
            text = "\n".join("".join(cell["source"]) for cell in json.loads(text)["cells"])
        for module, listed in IMPORT.findall(text):
            items = re.sub(r"#.*|[()]", "", listed).split(",")
            names |= {f"{module} {item.split()[0]}" for item in items if item.strip()}
        if path.suffix == ".md":
            names |= {" ".join(pair) for pair in re.findall(r"`(labkit(?:\.\w+)+)\.(\w+)", text)}
    return {name for name in names if name.split()[1].isidentifier() and " _" not in name}


def documented_names(root: Path) -> Iterator[str]:
    """Yield the helpers in the tables of ``docs/kit.md``, and the grader's modules that a page names."""
    helpers = (
        (root / "docs" / "kit.md").read_text(encoding="utf-8").partition("## Helpers for lab authors")[2]
    )
    module = ""
    for source, calls in HELPER_ROW.findall(helpers.partition("## Aliases")[0]):
        module = source or module
        yield from (f"{module} {name}" for name in re.findall(r"(?:^|, )`(\w+)", calls))
    for page in root.glob("docs/*.md"):
        yield from re.findall(r"\bgrading(?:\.\w+){2,}", page.read_text(encoding="utf-8"))


def members(name: str) -> Iterator[str]:
    """Yield a class's public methods and properties, except those inherited from other libraries."""
    for base in filter(_is_ours, getattr(resolve(name), "__mro__", ())):
        for attribute, value in vars(base).items():
            is_method = inspect.isfunction(value) or isinstance(value, (classmethod, staticmethod, property))
            if is_method and not attribute.startswith("_"):
                yield f"{name}.{attribute}"


def parameters(function: Any) -> str:
    """Format a signature without annotations or default values, such as ``(node, nodes=..., **link)``."""
    bare = [
        one.replace(annotation=one.empty, default=one.empty if one.default is one.empty else ...)
        for one in inspect.signature(function).parameters.values()
        if not (one.name.startswith("_") and one.default is not one.empty)
    ]
    return str(inspect.Signature(bare)).replace("=Ellipsis", "=...")


def names(root: Path) -> Iterator[str]:
    """Yield the lines of ``names.txt``: a module, a name and, for a function or class, its parameters.

    A name that no lab, notebook or page uses is internal, and is left out so that it can change.
    """
    used = imported_names(
        path
        for pattern in (
            "labs/**/*.py",
            "labs/**/*.ipynb",
            "grading/[0-9]*/**/*.py",
            "grading/skeleton/**/*.py",
            "**/*.md",
        )
        for path in root.glob(pattern)
        if not path.is_relative_to(root / "tests")  # the released files' README mentions internal names
    )
    used |= {f"labkit {name}" for name in resolve("labkit __all__")} | set(documented_names(root))
    used |= {member for name in used for member in members(name)}
    for name in sorted(used):
        value = resolve(name)
        function = value.__init__ if inspect.isclass(value) else value
        has_signature = inspect.isroutine(function) and _is_ours(function)
        yield name + (parameters(value) if has_signature else "")


def _is_ours(value: Any) -> bool:
    return (getattr(value, "__module__", None) or "").partition(".")[0] in PACKAGES


# -- commands --------------------------------------------------------------------------------------


class _Parsing(BaseException):
    """Raised to stop a program when it is about to parse its arguments."""


def parser_of(program: str, arguments: list[str]) -> tuple[argparse.ArgumentParser, list[str]]:
    """Run a program until it calls argparse, and return the parser and the arguments passed to it."""

    def stop(parser: argparse.ArgumentParser, args: list[str], *_: Any, **__: Any) -> None:
        raise _Parsing(parser, list(args))

    main = importlib.import_module(PROGRAMS[program]).main
    try:
        with patch.object(argparse.ArgumentParser, "parse_known_args", stop):
            main(arguments)
    except _Parsing as stopped:
        return stopped.args
    raise AssertionError(f"{program} {' '.join(arguments)} did not use argparse")


def commands(root: Path) -> Iterator[str]:
    """Yield the lines of ``commands.txt``.

    Each command is listed in its shortest form, and then once for each flag and each permitted choice.
    """
    for program in PROGRAMS:
        top, _ = parser_of(program, ["--help"])
        (subcommands,) = [action.choices for action in top._actions if action.nargs == argparse.PARSER]
        for name, listed in subcommands.items():
            used, _ = parser_of(program, [name])
            calls = list(_calls(listed if used.prog == top.prog else used))
            yield from (f"{program} {shlex.join([name, *call])}" for call in calls)
            if name == next(iter(subcommands)):
                flags = [flag for action in top._actions if action.option_strings for flag in _uses(action)]
                yield from (f"{program} {shlex.join([*flag, name, *calls[0]])}" for flag in flags)
            if name == "lab":
                yield f"{program} lab FOLDER"  # `labkit lab` parses this argument without argparse
    yield from (f"pytest {flag}" for flag in _pytest_flags())
    yield from make_interface(root)


def _pytest_flags() -> Iterator[str]:
    """Yield each flag of the pytest plugin, with each permitted choice or with a placeholder."""
    parser = argparse.ArgumentParser()
    group = SimpleNamespace(addoption=parser.add_argument)
    resolve("grading.nbval.plugin pytest_addoption")(SimpleNamespace(getgroup=lambda *_: group))
    for action in parser._actions:
        yield from map("=".join, _uses(action))


def make_interface(root: Path) -> list[str]:
    """Return the Makefile targets, and the Makefile variables that a user may set."""
    text = (root / "Makefile").read_text(encoding="utf-8")
    targets = set(re.findall(r"^([a-z][\w-]*):(?!=| export)", text, re.MULTILINE))
    fixed = set(re.findall(r"^(\w+) :=", text, re.MULTILINE))
    variables = set(re.findall(r"\$\(([A-Z_]+)\)", text)) - fixed
    return [f"make {word}" for word in [*sorted(targets), *(f"{name}=" for name in sorted(variables))]]


def _calls(parser: argparse.ArgumentParser) -> Iterator[list[str]]:
    if nested := [action.choices for action in parser._actions if action.nargs == argparse.PARSER]:
        yield from ([name, *call] for name, inner in nested[0].items() for call in _calls(inner))
        return
    required = {a: next(_uses(a)) for a in parser._actions if a.required and a.nargs != "*"}
    shortest = [word for words in required.values() for word in words]
    yield shortest
    for action in parser._actions:
        for use in _uses(action):
            call = [word for words in (required | {action: use}).values() for word in words]
            if call != shortest:
                yield call


def _uses(action: argparse.Action) -> Iterator[list[str]]:
    if action.dest in ("help", "version"):
        return
    if isinstance(action.metavar, tuple):  # a flag that takes a fixed number of values
        yield from ([flag, *action.metavar] for flag in action.option_strings)
        return
    placeholder = (
        "1" if action.type in (int, float) or action.metavar == "N" else action.metavar or action.dest.upper()
    )
    for flag in [[flag] for flag in action.option_strings] or [[]]:
        for value in action.choices or [placeholder]:
            yield flag if action.nargs == 0 else [*flag, value]
        if flag and action.nargs == "?":
            yield flag
        if action.nargs in ("*", "+"):
            yield [*flag, placeholder, placeholder]


if __name__ == "__main__":
    checkout, out = (Path(argument).resolve() for argument in sys.argv[1:])
    if not Path(resolve("labkit __file__")).is_relative_to(checkout):
        sys.exit(f"labkit was not imported from {checkout}. Put that folder on PYTHONPATH.")
    for describe in (names, commands):
        lines = "".join(f"{line}\n" for line in describe(checkout))
        (out / f"{describe.__name__}.txt").write_text(lines, encoding="utf-8")
