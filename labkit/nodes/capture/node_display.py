"""Run a node's ``__display__`` method, which declares the fields that reports and the debugger show first.

The method makes its declarations on a ``Show`` object, and the result is a ``Display``. Looking at a node
must not change the run. Given code is trusted with the real node. A learner's own method gets a proxy that
hands out copies.
"""

from copy import deepcopy
from functools import cached_property
from inspect import getattr_static
from traceback import format_exception_only
from types import FunctionType
from typing import Any

from labkit.nodes.capture.given_code import is_given_code
from labkit.nodes.node import Node, own_attributes
from labkit.nodes.plain_data.plain import surely_plain
from labkit.support.interpreter.class_caches import class_cache
from labkit.support.state.declaration import Display, Show

_METHODS = (FunctionType, property, cached_property)


def display_of(node: Any) -> Display:
    """Run a node's ``__display__``. If it raises, keep what it has declared up to that point."""
    show = Show()
    try:
        target = node if _is_trusted(type(node).__display__) else _CopyingProxy(node)
        target.__display__(show)
    except (Exception, SystemExit) as error:  # for example, on_start did not finish
        return show.display(error=format_exception_only(error)[-1].strip())
    return show.display()


@class_cache
def _is_trusted(hook: FunctionType) -> bool:
    return hook is Node.__display__ or is_given_code(hook.__code__)


class _CopyingProxy:
    """Takes a node's place in a learner's ``__display__``, which must not be able to change a run.

    Even ``len(self.votes[self.term])`` adds a key if ``votes`` is a ``defaultdict``. With this proxy as
    ``self``, the key goes into a copy of ``votes``.
    """

    def __init__(self, node: Node) -> None:
        self.__node = node
        self.__copies: dict[int, Any] = {id(node): self}  # the memo of `deepcopy`

    def __getattribute__(self, name: str) -> Any:
        """Pass for an instance of the node's class, which ``super()`` requires."""
        return type(self.__node) if name == "__class__" else object.__getattribute__(self, name)

    def __getattr__(self, name: str) -> Any:
        member = getattr_static(type(self.__node), name, None)
        if isinstance(member, _METHODS) and name not in own_attributes(self.__node):
            return member.__get__(self)  # bound to this proxy, so that it sees only copies too
        return _copy_of(getattr(self.__node, name), self.__copies)


def _copy_of(value: Any, memo: dict[int, Any]) -> Any:
    """Like ``deepcopy(value, memo)``, but without visiting the immutable entries of a long log."""
    value_attributes = getattr(value, "__dict__", {})
    for part in (value, *value_attributes.values()):
        if type(part) in (list, tuple) and surely_plain(part):
            memo.setdefault(id(part), part[:])  # `deepcopy` will use this shallow copy
    return value if surely_plain((value,)) else deepcopy(value, memo)
