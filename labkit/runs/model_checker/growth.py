"""Find the attribute that most likely keeps a search from ending, and a condition that would bound it.

Attributes are compared by their *measures*: the numbers that ``Bounds.within`` can limit, such as a log's
length or a ballot's round. Whole values would mislead, because a small set of votes has many combinations.
"""

from collections import Counter, defaultdict
from collections.abc import Mapping, Sequence, Sized
from typing import Any, NamedTuple

from labkit.runs.model_checker.actor import ActorState
from labkit.runs.model_checker.frozen import thaw

NESTING_MAX = 2
"""The number of levels inside an attribute in which measures are sought."""
GROWTH_ALLOWED = 2
"""The suggested bound admits this many values above the initial one, if the search has seen more."""


class Growth(NamedTuple):
    """An attribute, and a condition on ``state`` that excludes its highest values."""

    attribute: str
    condition: str


def fastest_growth(initial: Sequence[ActorState], reached: Sequence[ActorState]) -> Growth | None:
    """Return the attribute whose measure has the most distinct values above its initial one, if any has."""
    at_start = _measure_all(initial)
    candidates = []
    for (name, measure), values in _measure_all(reached).items():
        start = max([0, *at_start.get((name, measure), ())])
        higher = sorted(value for value in values if value > start)
        if len(higher) > 1:  # a bound must leave room for a step, and still exclude a value
            bound = higher[:-1][:GROWTH_ALLOWED][-1]
            candidates.append((-len(higher), len(measure), Growth(name, f"{measure} <= {bound}")))
    return min(candidates)[-1] if candidates else None


def _measure_all(states: Sequence[ActorState]) -> dict[tuple[str, str], set[float]]:
    """Return the values of each (attribute, measure) that can be evaluated in all of the `states`."""
    values: dict[tuple[str, str], set[float]] = defaultdict(set)
    uses: Counter[tuple[str, str]] = Counter()
    samples: Counter[str] = Counter()
    seen: set[tuple[str, Any]] = set()
    for state in states:
        new = [name for name, frozen in state.attributes if (name, frozen) not in seen]
        seen.update(state.attributes)
        attributes = thaw(state.attributes) if new else {}
        for name in new:
            value = attributes[name]
            if value is None or (isinstance(value, Sized) and not value):
                continue  # every measure of it is 0
            samples[name] += 1
            for measure, number in _measures(f'state.get("{name}")', value, NESTING_MAX).items():
                values[name, measure].add(number)
                uses[name, measure] += 1
    return {key: numbers for key, numbers in values.items() if uses[key] == samples[key[0]]}


def _measures(source: str, value: Any, levels: int) -> dict[str, float]:
    """Return the measures of `value`, whose expression is `source`. Each gives 0 for an unset attribute."""
    if isinstance(value, int | float):
        number = f"({source} or 0)" if levels == NESTING_MAX else source
        return {number: value, f"abs({number})": abs(value)}
    measures: dict[str, float] = {f"len({source} or ())": len(value)} if isinstance(value, Sized) else {}
    if not levels:
        return measures

    if isinstance(value, Mapping):
        measures |= _highest(f"({source} or {{}}).values()", list(value.values()), levels)
    elif isinstance(value, list | tuple) and value:
        measures |= _measures(f"({source} or [0])[0]", value[0], levels - 1)
        measures |= _highest(f"{source} or ()", value, levels)
    elif not callable(value):
        for name in getattr(value, "__dataclass_fields__", None) or getattr(value, "__dict__", ()):
            measures |= _measures(f'getattr({source}, "{name}", 0)', getattr(value, name, 0), levels - 1)
    return measures


def _highest(source: str, items: Sequence[Any], levels: int) -> dict[str, float]:
    """Return the maximum of each measure that all `items` have. `source` is their expression."""
    each = [_measures("item", item, levels - 1) for item in items]
    return {
        f"max(({measure} for item in {source}), default=0)": max(other[measure] for other in each)
        for measure in (each[0] if each else ())
        if all(measure in other for other in each)
    }
