"""Read the protocols for questions that show a protocol with one change, and ask whether it is still safe.

Each TOML file in ``exam/`` and ``practice/`` has a model and several changes, such as:

    [changes."serve any read"]
    old = "store on Read(t) if t >= fence:"
    new = "store on Read(t):"
    idea = "A late or duplicate Read with the older token lowers the fence, ..."

A change replaces the text `old` in the model's code by `new`. Its `idea` is the observation that an answer
needs. A harmless change also has a `proof` that completes the argument.

The exam models follow the labs' protocols so closely that they would give exercises away. Students receive
only the practice models, which must be designs that no lab asks them to write.
"""

import re
import tomllib
from collections.abc import Mapping
from dataclasses import dataclass
from functools import cache
from pathlib import Path
from typing import Any

from labkit.course.study.practice_model import ProtocolModel

FOLDER = Path(__file__).parent
PLACEHOLDER = re.compile(r"\b(?:[A-Z]\d|tea|jam|[12]\d\d)\b")
"""The placeholders that each exam version replaces: node ids, the values "tea" and "jam", and 100 to 299.

    placeholder    C1  C2    jam  tea    100  103    200  201
    one version    C3  C8    bee  owl      4    7      6    7

A model may rely on C1 < C2, "jam" < "tea" and 100 < 200, and on the difference between two numbers with the
same first digit. As the example shows, it must not rely on 103 < 200.
"""


@dataclass(frozen=True)
class ProtocolChange:
    """A changed protocol, with the explanation of its verdict. Exams prefer changes that are not easy."""

    model: ProtocolModel
    idea: str
    proof: str = ""
    is_easy: bool = False

    @property
    def is_harmless(self) -> bool:
        return bool(self.proof)


@dataclass(frozen=True)
class Protocol:
    """A protocol and its changes by name. `labs` are those that teach it, with its own lab first."""

    title: str
    labs: list[str]
    changes: dict[str, ProtocolChange]


def protocol_names(use: str) -> list[str]:
    """Return names such as "exam/paxos". `use` is "exam" or "practice"."""
    return sorted(f"{use}/{path.stem}" for path in (FOLDER / use).glob("*.toml"))


@cache
def source(name: str) -> str:
    """Return the text of a protocol's file."""
    return (FOLDER / f"{name}.toml").read_text(encoding="utf-8")


def load(name: str, renaming: Mapping[str, str] | None = None) -> Protocol:
    """Read a protocol. If `renaming` is given, it replaces each word that `PLACEHOLDER` matches."""
    text = source(name)
    if renaming:
        text = PLACEHOLDER.sub(lambda match: renaming[match.group()], text)
    stored = tomllib.loads(text)
    changes = {title: _change(stored, **edit) for title, edit in stored["changes"].items()}
    return Protocol(stored["title"], stored["labs"], changes)


def _change(stored: dict[str, Any], old: str, new: str, **explanation: Any) -> ProtocolChange:
    """Apply one change to a protocol's parsed file. `explanation` holds the result's other fields."""
    code = stored["code"]
    if code.count(old) != 1:
        raise ValueError(f"{stored['title']}: {old!r} must occur exactly once in the code.")
    model = ProtocolModel(
        stored["summary"], stored["nodes"], code, code.replace(old, new), stored["properties"]
    )
    return ProtocolChange(model, **explanation)
