"""For a figure, build a snapshot of a real cluster's node from its storage and the result of its ``observe``.

A snapshot includes the node's display. The node is in another process, so its ``__display__`` method runs on
a stand-in that has the known values.
"""

import io
from collections.abc import Mapping
from contextlib import redirect_stdout, suppress
from functools import lru_cache
from typing import Any

from labkit.nodes.capture.node_display import display_of
from labkit.nodes.capture.node_state import RULES
from labkit.nodes.handles.program import LocalProgram
from labkit.nodes.inspection.containers import flatten, rebuild
from labkit.nodes.message import NodeId, decode, encode
from labkit.nodes.node import Node, make_node
from labkit.support.state.declaration import Display, Snapshot
from labkit.support.state.values import snapshot


def observed_snapshot(
    source: Any, id: NodeId, observed: Mapping[str, Any], storage: Mapping[str, Any]
) -> Snapshot:
    """Return the state of node `id` in `source`, a cluster or its recording, from `observed` and `storage`.

    A recording may hold a dict as a tuple of pairs. Those that the display declares become dicts again.
    """
    display = Display()
    attributes = dict(snapshot(dict(observed), rules=RULES))
    with suppress(Exception):  # the source may have no program, or one that no longer loads
        program = _program_of(source)
        class_name = dict(source.system.members)[id]
        role = program.role(class_name)
        display = _display_from_values(
            role, id, source.system.node_ids, {**storage, **observed}, program.classes
        )

    for field in display.fields.values():
        if field.is_dict and field.name in attributes:
            with suppress(TypeError, ValueError):
                attributes[field.name] = dict(attributes[field.name])
    return Snapshot(attributes, display)


def _display_from_values(
    role: type[Node],
    node_id: NodeId,
    nodes: tuple[NodeId, ...],
    values: Mapping[str, Any],
    classes: Mapping[str, type],
) -> Display:
    """Run ``__display__`` for a node of class `role`, of which only these attribute `values` are known.

    Its other attributes are None. That may make the method raise, so an error is not reported.
    """

    def look_up(_node: Node, name: str) -> Any:
        # The round trip rebuilds messages and Enum members from the `classes` that `role` compares them with.
        data, shape = flatten(values.get(name))
        return rebuild(decode(encode(data), classes), shape)

    stand_in = type(role.__name__, (role,), {"__getattr__": look_up})
    display = display_of(make_node(stand_in, node_id, nodes, system=nodes, storage=values, seed=""))
    return display._replace(error="")


def _program_of(source: Any) -> LocalProgram:
    """Return the program of a cluster or a recording. If it has only the source text (a bundle), load it."""
    program: LocalProgram | None = getattr(source, "program", None)
    if program:
        return program
    bundle = getattr(source, "bundle", None) or source.recording().bundle
    return _loaded(bundle)


@lru_cache(maxsize=4)
def _loaded(bundle: Any) -> LocalProgram:
    with redirect_stdout(io.StringIO()):
        return LocalProgram(bundle.load().namespace)
