"""The model of a crash: which of a handler's effects still happen, and which messages are lost.

A node can crash between any two effects:

>>> before_crash([("print", "voting"), ("send", "n2", "yes"), ("save", {"vote": "n2"})], count=1)
[('print', 'voting'), ('send', 'n2', 'yes')]
"""

from labkit.nodes.events import Effect
from labkit.nodes.message import NodeId
from labkit.nodes.text.network_change import LinkEnds


def before_crash(effects: list[Effect], count: int) -> list[Effect]:
    """Return the first `count` effects. Prints do not count, so a debug print does not move the crash."""
    indexes = [index for index, effect in enumerate(effects) if effect[0] != "print"]
    return effects[: indexes[count]] if count < len(indexes) else effects


def count_effects(effects: list[Effect]) -> int:
    """Count the effects after which a node can crash, which are all except prints."""
    return sum(effect[0] != "print" for effect in effects)


def is_disconnected(ends: LinkEnds, crashed: NodeId, *, keeps_outgoing: bool) -> bool:
    """Return whether the messages on the FIFO link `ends` are lost in a crash of the node `crashed`.

    Pass `keeps_outgoing` for a crash inside a handler. Otherwise, no test could catch a node that
    sends a reply before it saves the corresponding state.
    """
    source, destination = ends
    return destination == crashed or (source == crashed and not keeps_outgoing)
