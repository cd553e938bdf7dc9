"""Read the protocols in ``protocols/*.toml``, each of which is one model with its changes.

A change replaces the text `old` in the model's code by `new`. Its `idea` is the observation that an answer
needs. A harmless change also has a `proof`, which completes the argument. Changes are listed under ``exam``
or ``practice``, and only the latter are given to students.

The versions of a question differ in the words that `RENAMED` matches: node ids, the values "tea" and "jam",
and numbers from 100 to 299. A model may rely on their order, and on differences within one hundred.
"""

from __future__ import annotations

import re
import tomllib
from collections.abc import Mapping
from dataclasses import dataclass
from functools import cache
from pathlib import Path
from typing import Any

from labkit.notebook.study.practice_model import Model

FOLDER = Path(__file__).with_name("protocols")
RENAMED = re.compile(r"\b(?:[A-Z]\d|tea|jam|[12]\d\d)\b")


@dataclass(frozen=True)
class Change:
    """A changed protocol, with the explanation of its verdict."""

    model: Model
    idea: str
    proof: str

    @property
    def is_harmless(self) -> bool:
        return bool(self.proof)


@dataclass(frozen=True)
class Protocol:
    """A protocol and its changes by name. `labs` are those that teach it, with its own lab first."""

    title: str
    labs: list[str]
    exam: dict[str, Change]
    practice: dict[str, Change]

    @property
    def changes(self) -> dict[str, Change]:
        return self.exam | self.practice


def protocol_names() -> list[str]:
    return sorted(path.stem for path in FOLDER.glob("*.toml"))


@cache
def source(name: str) -> str:
    """Return the text of a protocol's file."""
    return (FOLDER / f"{name}.toml").read_text(encoding="utf-8")


def load(name: str, renaming: Mapping[str, str] | None = None) -> Protocol:
    """Read a protocol. If `renaming` is given, it has a replacement for each word that `RENAMED` matches."""
    stored = tomllib.loads(RENAMED.sub(lambda word: renaming[word[0]] if renaming else word[0], source(name)))
    exam, practice = (
        {title: _change(stored, **edit) for title, edit in stored[use].items()}
        for use in ("exam", "practice")
    )
    return Protocol(stored["title"], stored["labs"], exam, practice)


def _change(stored: dict[str, Any], old: str, new: str, idea: str, proof: str = "") -> Change:
    code = stored["code"]
    if code.count(old) != 1:
        raise ValueError(f"{stored['title']}: {old!r} must occur exactly once in the code.")
    model = Model(stored["summary"], stored["nodes"], code, code.replace(old, new), stored["properties"])
    return Change(model, idea, proof)
