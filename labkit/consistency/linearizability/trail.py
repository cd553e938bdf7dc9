"""The order of operations that a backtracking search has built so far, stored as a linked list.

The order a, b is the trail ``((None, a), b)``. Appending c gives ``(trail, c)``, which copies nothing, so all
branches of the search share their common prefix.
"""

from labkit.nodes.history import Operation

Trail = tuple["Trail", Operation] | None


def trail_to_list(trail: Trail) -> list[Operation]:
    """Return the trail's operations, from first to last."""
    order = []
    while trail is not None:
        trail, operation = trail
        order.append(operation)
    return order[::-1]
