"""Tell Tab and Shift+Tab what ``self`` is in an answer, which is written outside its class.

The editor sends the kernel a cell's text and the cursor's position. This module wraps the kernel's two
handlers, ``do_complete`` and ``do_inspect``, and rewrites the text that they get. The cell does not change.
"""

import re
from collections.abc import Mapping
from contextlib import suppress
from random import Random
from types import SimpleNamespace
from typing import Any

from labkit.nodes.node import Node, Storage

METHOD = re.compile(
    r"^@exercise\([^)]*\binto\s*=\s*(?P<owner>[\w.]+)[^)]*\).*\n"
    r"(?:[ \t]*(?:[@#].*)?\n)*"  # further decorators, comments and blank lines
    r"(?P<header>def \w+\(\s*self)(?=\s*[,)])",
    re.MULTILINE,
)
"""Matches an answer from its decorator to its first parameter."""
OWNER = re.compile(r"^(?:@exercise\([^)]*\binto\s*=\s*(\w+)|class (\w+)\(\s*(\w*))", re.MULTILINE)
"""Captures the class that an answer is added to, or the name and the first base of a class."""
SLOT_TYPES = SimpleNamespace(storage=Storage, random=Random, id=str, peers=tuple)
"""The types of a node's built-in attributes. They are slots, so the class has no values for them."""
SLOT = re.compile(rf"\bself(?=\.(?:{'|'.join(vars(SLOT_TYPES))})\.)")
SLOT_TYPES_NAME = "_labkit_node"
"""The name of ``SLOT_TYPES`` in the notebook, while the kernel answers a request."""


def explain_self(shell: Any) -> None:
    """Wrap the handlers of the shell's kernel, if it has one. After any error, they get the original text."""
    kernel: Any = getattr(shell, "kernel", None)
    if not (hasattr(kernel, "do_complete") and hasattr(kernel, "do_inspect")):
        return
    complete, inspect = kernel.do_complete, kernel.do_inspect

    def do_complete(code: str, cursor_pos: int) -> Any:
        with suppress(Exception):
            return complete(METHOD.sub(_annotated, code[:cursor_pos]) + code[cursor_pos:], cursor_pos)
        return complete(code, cursor_pos)

    def do_inspect(code: str, cursor_pos: int, *options: Any, **named_options: Any) -> Any:
        reply = inspect(code, cursor_pos, *options, **named_options)
        with suppress(Exception):
            if not reply["found"]:
                before = _with_class_for_self(code[:cursor_pos], shell.user_ns)
                shell.user_ns[SLOT_TYPES_NAME] = SLOT_TYPES
                try:
                    # Level 1 would show the source, which may be a reference solution from ``use_answers``.
                    return inspect(before + code[cursor_pos:], len(before), detail_level=0)
                finally:
                    del shell.user_ns[SLOT_TYPES_NAME]
        return reply

    kernel.do_complete, kernel.do_inspect = do_complete, do_inspect


def _annotated(method: re.Match[str]) -> str:
    """Return ``def f(self: Raft``, padded to the length of the match so that all positions stay valid."""
    return f"{method['header']}: {method['owner']}".rjust(len(method[0]), "\n")


def _with_class_for_self(code: str, defined: Mapping[str, Any]) -> str:
    """Replace ``self`` with the class at the end of `code`, or with its base if that class has not run."""
    for names in OWNER.findall(code)[-1:]:
        for name in names:
            if name in defined:
                if isinstance(defined[name], type) and issubclass(defined[name], Node):
                    code = SLOT.sub(SLOT_TYPES_NAME, code)
                return re.sub(r"\bself\.", f"{name}.", code)
    return code
