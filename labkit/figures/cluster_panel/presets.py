"""Preset network partitions for the cluster panel: isolate, split, bridge and ring.

Nodes in different groups cannot communicate. A node that is in no group can reach every node.
"""

from collections.abc import Sequence

Groups = tuple[tuple[str, ...], ...]


def groups_of(preset: str, nodes: Sequence[str], leader: str) -> Groups:
    """Return the groups for "isolate" (the leader is cut off), "split" (two halves) or "bridge".

    In a bridge, the two halves are connected only through the middle node. With an even number of nodes there
    is no middle node, so a bridge is the same as a split.
    """
    nodes = tuple(nodes)
    half = len(nodes) // 2
    if preset == "isolate":
        return (leader,), tuple(name for name in nodes if name != leader)
    if preset == "split":
        return nodes[:half], nodes[half:]
    return nodes[:half], nodes[len(nodes) - half :]


def preset_labels(nodes: Sequence[str], *, has_leader: bool) -> dict[str, str]:
    """Return the button text of each preset that differs from the others in a cluster of this size."""
    count = len(nodes)
    half = len(nodes) // 2
    if count < 2:
        return {}
    labels = {"isolate": "Isolate the leader" if has_leader else f"Isolate {nodes[0]}"}
    if count >= 3:
        labels["split"] = f"Split into {half} and {count - half}"
    if count >= 3 and count % 2:
        labels["bridge"] = f"Link only through {nodes[half]}"
    if count >= 4:
        labels["ring"] = "Link only neighbours"
    return labels


def cuts_of_ring(nodes: Sequence[str]) -> set[tuple[str, str]]:
    """Return the directed links to cut so that each node can reach only its two neighbours."""
    count = len(nodes)
    cuts = set()
    for index, source in enumerate(nodes):
        for distance in range(2, count - 1):  # the neighbours are at the distances 1 and count - 1
            cuts.add((source, nodes[(index + distance) % count]))
    return cuts
