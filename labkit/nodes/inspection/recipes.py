"""Take an object apart, and build one that behaves the same from copies of its parts.

>>> base, arguments, contents = recipe_for(deque("ab", maxlen=3))
>>> twin = create(base, arguments)
>>> fill(base, twin, contents)
>>> twin
deque(['a', 'b'], maxlen=3)

Building has two steps, so that the contents may refer to the object itself.

A library's objects are rebuilt as ``pickle`` does it. That is not exact for a learner's: it would obey a
``__getstate__`` that omits attributes, drop those of a ``defaultdict``'s subclass, and call overridden
methods such as ``__setitem__``. So they are rebuilt through their built-in base class, without their code.
"""

from collections import OrderedDict, defaultdict, deque
from collections.abc import Callable, Iterable, Sequence
from itertools import chain
from types import BuiltinFunctionType
from typing import Any

from labkit.nodes.inspection.tracebacks import is_library
from labkit.support.interpreter.iterators import recipe_of, restore_state

type Recipe = tuple[Any, tuple[Any, ...], tuple[Any, ...]]
"""The built-in base class (None for ``pickle``'s way), and the parts for ``create`` and for ``fill``."""

_SCALARS = frozenset({int, float, str, bytes})
_DICTS = frozenset({dict, defaultdict, OrderedDict})
_BASES = frozenset({object, tuple, frozenset, list, set, deque, *_SCALARS, *_DICTS})


def recipe_for(value: Any, order: Callable[[Iterable[Any]], Iterable[Any]] = tuple) -> Recipe:
    """Take `value` apart, with a set's elements in this `order`. Raise an exception if that is impossible."""
    kind = type(value)
    is_libraries = kind not in _BASES and is_library(kind.__module__)
    attributes = None if is_libraries else object.__getstate__(value)
    base = None if is_libraries else _built_in_base(kind)
    if base is object:
        return base, (kind,), (attributes,)
    if base in _DICTS:
        factory = (value.default_factory,) if base is defaultdict else ()
        return base, (kind, *factory), (attributes, *chain.from_iterable(base.items(value)))
    if base is list or base is deque:
        limit = (value.maxlen,) if base is deque else ()
        return base, (kind, *limit), (attributes, *base.__iter__(value))
    if base is set:
        return base, (kind,), (attributes, *order(set.__iter__(value)))
    if base is frozenset:
        return base, (kind, *order(frozenset.__iter__(value))), (attributes,)
    if base is tuple:
        return base, (kind, *tuple.__iter__(value)), (attributes,)
    if base in _SCALARS:
        return base, (kind, *base.__getnewargs__(value)), (attributes,)

    constructor, arguments, state, items, pairs = recipe_of(value)
    if not callable(constructor):  # pickle would only store the name of a global
        raise TypeError(f"cannot copy {value!r}")
    return None, (constructor, *arguments), (attributes, state, tuple(items or ()), tuple(pairs or ()))


def _built_in_base(kind: type) -> Any:
    """Return the class that determines how an instance of `kind` is stored."""
    for base in kind.__mro__[:-1]:
        if base in _BASES or type(vars(base).get("__new__")) is BuiltinFunctionType:
            return base
    return object


def create(base: Any, arguments: Sequence[Any]) -> Any:
    """Return a new object that still lacks its contents."""
    kind, *rest = arguments
    if base is None:
        return kind(*rest)
    if base is tuple or base is frozenset:
        return base.__new__(kind, rest)
    if base in _SCALARS:
        return base.__new__(kind, *rest)
    instance = base.__new__(kind)
    if base is deque:
        deque.__init__(instance, (), *rest)
    elif base is defaultdict:
        defaultdict.__init__(instance, *rest)
    return instance


def fill(base: Any, instance: Any, contents: Sequence[Any]) -> None:
    """Give the result of ``create`` its attributes and items."""
    attributes, *items = contents
    if attributes is not None:
        in_dict, in_slots = attributes if type(attributes) is tuple else (attributes, {})
        if in_dict:
            vars(instance).update(in_dict)
        for name, value in in_slots.items():
            object.__setattr__(instance, name, value)

    if not items:
        return
    if base is None:
        _fill_as_pickle_does(instance, *items)
    elif base in _DICTS:
        for key, value in zip(items[::2], items[1::2], strict=True):
            base.__setitem__(instance, key, value)
    elif base is set:
        set.update(instance, items)
    else:
        base.extend(instance, items)


def _fill_as_pickle_does(instance: Any, state: Any, items: Iterable[Any], pairs: Iterable[Any]) -> None:
    if state is not None:
        restore_state(instance, state)
    for item in items:
        instance.append(item)
    for key, value in pairs:
        instance[key] = value
