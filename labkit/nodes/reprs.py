"""Split the ``repr`` of an object into its parts, so that a report can show the part that changed.

A snapshot of a node (``Handle.attributes``) holds each object, such as a dataclass, only as text. That text
may come from a sandboxed process, so it is split at its brackets and commas, and is never evaluated.
"""

from __future__ import annotations

import re
from typing import Any, NamedTuple

_CALL = re.compile(r"([A-Za-z_][\w.<>]*)\((.*)\)", re.DOTALL)
_KEYWORD = re.compile(r"(\w+)=(.*)", re.DOTALL)
_TOKEN = re.compile(r"""(?<!\w)b?(?:'(?:[^'\\]|\\.)*+'?|"(?:[^"\\]|\\.)*+"?)|->|[][(){}<>,:]""")
"""Matches a string literal, a bracket or a separator. The arrow is matched so that it closes no bracket."""
_FACTORIES = ("<class ", "<function ")
"""The start of a ``defaultdict``'s first argument, which is not part of its contents."""


class Source(str):
    """A value that is known only by its ``repr``. It is displayed without added quotes."""

    def __repr__(self) -> str:
        return str(self)


class Record(NamedTuple):
    """An object or a message. `parts` maps a suffix of a path, such as ``.term``, to the value there."""

    name: str
    parts: dict[str, Any]


def as_source(value: Any) -> Any:
    """Return a string that has the form ``Name(...)`` as a ``Source``, and any other value unchanged."""
    return Source(value) if type(value) is str and _CALL.fullmatch(value) else value


def parse(text: Source) -> Any:
    """Split the outermost level of a ``repr``. Return `text` itself if it has no parts or is malformed.

    The result is a ``Record``, a dict, a frozenset, or a tuple for a list or tuple. Each part is a
    ``Source``. An object's only positional argument has an empty suffix, because it stands for the object.

    >>> parse(Source("Store({'x': 1}, version=2)")), parse(Source("{'x': [1, 2]}"))
    (Record(name='Store', parts={'': {'x': 1}, '.version': 2}), {'x': [1, 2]})
    """
    if text in ("set()", "frozenset()"):
        return frozenset()
    if text.startswith("frozenset({") and text.endswith("})"):
        text = Source(text.removeprefix("frozenset(").removesuffix(")"))
    call, brackets = _CALL.fullmatch(text), text[:1] + text[-1:]
    if not call and brackets not in ("()", "[]", "{}"):
        return text
    items = _split(call[2] if call else text[1:-1], ",")
    if items is None:
        return text
    if call:
        return _record(call[1], items)
    if brackets != "{}":
        return tuple(items)
    pairs = [_split(item, ":") or [] for item in items]
    is_dict = all(len(pair) == 2 for pair in pairs)
    return {pair[0]: pair[1] for pair in pairs} if is_dict else frozenset(items)


def _record(name: str, arguments: list[Source]) -> Record:
    positional, named = [], {}
    for argument in arguments:
        if keyword := _KEYWORD.fullmatch(argument):
            named[f".{keyword[1]}"] = Source(keyword[2])
        elif not argument.startswith(_FACTORIES):
            positional.append(argument)
    if len(positional) == 1:
        return Record(name, {"": positional[0], **named})
    return Record(name, {f"[{index}]": argument for index, argument in enumerate(positional)} | named)


def _split(text: str, separator: str) -> list[Source] | None:
    """Split `text` at each `separator` outside brackets and strings. Return None if it is unbalanced."""
    parts, start, depth = [], 0, 0
    for token in _TOKEN.finditer(text):
        if token[0] in ("(", "[", "{", "<"):
            depth += 1
        elif token[0] in (")", "]", "}", ">"):
            depth -= 1
        elif token[0] == separator and not depth:
            parts.append(text[start : token.start()])
            start = token.end()
        if depth < 0:
            return None
    return None if depth else [Source(part.strip()) for part in (*parts, text[start:]) if part.strip()]
