"""The format of a script.

A script is a dict of JSON texts:

- "link": the initial link settings.
- "calls": a list with one text for each ``ScriptCall``.
- "fates", if rules selected messages: [source, destination, sequence number, action] for each.
- "crashes", if rules crashed nodes: [node, handler calls so far, effects before the crash] for each.

A rule's predicate cannot be serialized, so a script has the rules' decisions instead.
"""

import json
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from labkit.nodes.message import NodeId, canonical, decode, encode
from labkit.nodes.text.network_change import NetworkChange
from labkit.runs.network import Link
from labkit.runs.simulator.interception import Delivery

END_OF_RUN = "end"
"""The method name in a script's last entry, which calls nothing and only says how far to run."""


class ScriptCall(NamedTuple):
    """A call that was made at `time_us`, after `event_count` of the events with that time."""

    time_us: int
    event_count: int
    method: str
    arguments: tuple[Any, ...] = ()
    options: tuple[tuple[str, Any], ...] = ()  # the keyword arguments


@dataclass
class RuleDecisions:
    """The decisions of all rules in a run."""

    fates: dict[Delivery, str] = field(default_factory=dict)
    """For each delivery that a rule selected, its action: "drop", "hold" or "copy"."""
    crash_points: dict[tuple[NodeId, int], int] = field(default_factory=dict)
    """The number of effects after which a rule crashed a node, by (node, handler calls so far)."""


def encode_script(link: Link, calls: Iterable[ScriptCall], decisions: RuleDecisions) -> dict[str, Any]:
    """Build a script. ``link_of``, ``calls_of`` and ``decisions_of`` read its parts back."""
    script: dict[str, Any] = {
        "link": canonical({name: getattr(link, name) for name in Link.__slots__}),
        "calls": [canonical(encode(tuple(call))) for call in calls],
    }
    for name, table in ("fates", decisions.fates), ("crashes", decisions.crash_points):
        if table:
            script[name] = canonical([[*key, value] for key, value in table.items()])
    return script


def link_of(script: Mapping[str, Any]) -> Link:
    """Return the initial link settings recorded in `script`."""
    return Link(**{name: encodable(value) for name, value in json.loads(script["link"]).items()})


def calls_of(script: Mapping[str, Any], classes: Mapping[str, type]) -> Iterator[ScriptCall]:
    """Yield the calls in `script`. `classes` maps names to message classes, for decoding their arguments."""
    for text in script["calls"]:
        time_us, event_count, method, arguments, options = decode(json.loads(text), classes)
        yield ScriptCall(time_us, event_count, method, arguments, options)


def decisions_of(script: Mapping[str, Any]) -> RuleDecisions:
    """Return the rules' decisions recorded in `script`."""
    decisions = RuleDecisions()
    for source, destination, sequence, fate in json.loads(script.get("fates", "[]")):
        decisions.fates[source, destination, sequence] = fate
    for node, handler_calls, effect_count in json.loads(script.get("crashes", "[]")):
        decisions.crash_points[node, handler_calls] = effect_count
    return decisions


def encodable(value: Any) -> Any:
    """Convert lists to tuples and network changes to strings, as in the fields of a message."""
    if isinstance(value, NetworkChange):
        return str(value)
    return tuple(map(encodable, value)) if type(value) in (list, tuple) else value
