"""``show_source``, with which a notebook displays the code that a lab provides."""

import inspect
import re
import sys
from collections.abc import Iterable
from itertools import groupby
from typing import Any


def show_source(*things: Any) -> Any:
    """Show the source code of classes or functions, with syntax highlighting in a notebook."""
    source = "\n\n".join(_listing(owner, group) for owner, group in groupby(things, _class_name_of))
    if "IPython" not in sys.modules:
        print(source)
        return None
    from labkit.figures.listing import HighlightedCode

    return HighlightedCode(source, language="python")


def _class_name_of(thing: Any) -> str:
    """Return the name of the class that defines a method, or "" if `thing` is not a method."""
    owner = getattr(getattr(thing, "fget", thing), "__qualname__", "").rpartition(".")[0]
    return "" if owner.endswith("<locals>") else owner


def _listing(owner: str, things: Iterable[Any]) -> str:
    """Join the source of `things`. Methods get a ``class`` header, to show which class they belong to."""
    sources = [inspect.getsource(getattr(thing, "fget", thing)) for thing in things]
    if owner:
        return f"class {owner}:  # excerpt\n" + "\n".join(sources)
    # ``__display__`` and ``__label__`` only tell figures what to show. They are not part of the protocol.
    presentation = r"(?m)^\n?    (?:def __(?:display|label)__\(.*\n(?: {8}.*\n)+|__label__ = .*\"\n)"
    return "\n\n".join(re.sub(presentation, "", source) for source in sources)
