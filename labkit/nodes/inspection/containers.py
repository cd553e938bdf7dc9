"""Send a node's attributes as plain data, and rebuild their containers at the other end.

>>> data, shape = flatten({"b": [1], "a": [2]})
>>> data
(('b', (1,)), ('a', (2,)))
>>> rebuild(data, shape)
{'b': [1], 'a': [2]}

A *shape* names the types of a value's containers. It is None for plain data. Otherwise it is a pair of a
type's name and the shapes of the items, which are omitted if all of them are None. Only the types in
``_BUILDERS`` can be named. A subclass becomes its base, and any other object becomes its view.
"""

from collections import Counter, OrderedDict, defaultdict, deque
from collections.abc import Callable, Mapping
from functools import partial
from typing import Any

from labkit.nodes.inspection.views import view, within_size_limit
from labkit.nodes.plain_data.plain import surely_plain
from labkit.support.interpreter.frozen_dict import FrozenDict

Shape = tuple[str, tuple[Any, ...]] | None

DEPTH_MAX = 40
"""A value with more levels is sent as its view. That includes every value with a cycle."""

_FACTORIES = (bool, int, float, str, tuple, list, set, dict, deque, Counter)
"""A ``defaultdict`` with any other factory becomes a dict."""
_BUILDERS: dict[str, Callable[[Any], Any]] = {
    "frozendict": FrozenDict,
    "Counter": lambda pairs: Counter(dict(pairs)),
    **{kind.__name__: kind for kind in (tuple, list, set, dict, deque, OrderedDict)},
    **{f"defaultdict({factory.__name__})": partial(defaultdict, factory) for factory in _FACTORIES},
}


class _TooDeep(Exception):
    """Raised if a value has more than ``DEPTH_MAX`` levels."""


def flatten_state(state: Mapping[str, Any]) -> tuple[tuple[Any, ...], tuple[Any, ...]]:
    """Return a node's attributes as (name, plain data) pairs, and the (name, shape) pairs of containers."""
    flattened = {str(name): flatten(value) for name, value in state.items()}
    fitted = within_size_limit({name: data for name, (data, _) in flattened.items()})
    # An oversized value has become text, so it has no shape.
    shapes = tuple(
        (name, shape) for name, (data, shape) in flattened.items() if shape and fitted[name] is data
    )
    return tuple(fitted.items()), shapes


def rebuild_state(pairs: tuple[Any, ...], shapes: tuple[Any, ...]) -> dict[str, Any]:
    """Invert ``flatten_state``."""
    shape_of = dict(shapes)
    return {name: rebuild(data, shape_of.get(name)) for name, data in pairs}


def flatten(value: Any) -> tuple[Any, Shape]:
    """Return `value` as plain data, and its shape."""
    try:
        return _flatten(value, depth=0)
    except Exception:  # it is too deep, or a learner's subclass of a container has raised
        return view(value), None


def rebuild(data: Any, shape: Shape) -> Any:
    """Invert ``flatten``."""
    if shape is None:
        return data
    kind, item_shapes = shape
    return _BUILDERS[kind](map(rebuild, data, item_shapes) if item_shapes else data)


def _flatten(value: Any, depth: int) -> tuple[Any, Shape]:
    if depth > DEPTH_MAX:
        raise _TooDeep
    if isinstance(value, set):
        return view(value), ("set", ())
    if not isinstance(value, tuple | list | deque | dict | FrozenDict):
        return view(value), None

    kind = _kind_of(value)
    items = tuple(value.items() if isinstance(value, dict | FrozenDict) else value)
    shapes: tuple[Shape, ...] = ()
    if not surely_plain(items):
        items, shapes = zip(*(_flatten(item, depth + 1) for item in items), strict=True)
    if any(shapes):
        return items, (kind, shapes)
    return items, None if kind == "tuple" else (kind, ())


def _kind_of(container: Any) -> str:
    """Return the key in ``_BUILDERS`` for a container."""
    if isinstance(container, defaultdict) and container.default_factory in _FACTORIES:
        return f"defaultdict({container.default_factory.__name__})"
    kinds = (Counter, OrderedDict, dict, FrozenDict, deque, list, tuple)
    return next(kind.__name__ for kind in kinds if isinstance(container, kind))
