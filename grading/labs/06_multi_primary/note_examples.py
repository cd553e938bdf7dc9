"""The worked examples in the notes for lab 06."""

from __future__ import annotations

from typing import Any

from grading.authoring.notes import Picture, Reference, table
from grading.authoring.scripted_run import ScriptedRun
from labkit import node_harness
from labkit.figures import (
    FAINT,
    HIGHLIGHT,
    INK,
    NODE_COLOURS,
    PAPER,
    VIOLATION,
    WASH,
    heading,
    line,
    picture,
    rect,
    text_at,
)
from labkit.testing import LocalProgram


def version_vectors(program: LocalProgram) -> Picture:
    """Concurrent writes become siblings, and a write that has read both replaces them."""

    def versions(state: Any) -> str:
        return "\n".join(sorted(f"{one.value} [{_vector(one.vector)}]" for one in state.versions))

    def stored(replica: str) -> Any:
        return dict(run.state(replica)["data"])["cart"]

    def write(client: str, replica: str, value: str) -> None:
        run.invoke(client, "put", "cart", value)
        run.round_trip("Put", "PutDone", client, replica)
        run.note(replica, f"writes {value}")

    roles = {"n1": "VectorStore", "n2": "VectorStore", "c1": "Writer", "c2": "Writer"}
    run = ScriptedRun(program, roles, clients="c1 c2", labels={"Share": lambda share: versions(share.state)})
    run.start_picture("n1 n2")
    write("c1", "n1", "milk")
    write("c2", "n2", "tea")
    run.wait(width=1)
    for source, replica in ("n1", "n2"), ("n2", "n1"):
        run.deliver("Share", source, replica)
        assert stored(replica).values() == ("milk", "tea")
        run.note(replica, "neither vector dominates:\nkeeps both as siblings")
    run.invoke("c1", "get", "cart")
    run.round_trip("Get", "Got", "c1", "n1")
    run.wait(width=1)
    write("c1", "n1", "milk+tea")
    run.note("n1", "reads both,\nwrites milk+tea")
    run.wait(width=1)
    run.deliver("Share", "n1", "n2")
    assert versions(stored("n2")) == "milk+tea [n1:2 n2:1]"
    run.note("n2", "it dominates both,\nand replaces them")
    return run.picture(
        "Version vectors tell a conflict from an overwrite",
        "Milk has the vector n1:1 and tea has n2:1, so both replicas keep both. "
        "A later write with the vector n1:2 n2:1 replaces them.",
    )


def counter(program: LocalProgram) -> Picture:
    """The states of a counter arrive out of order, and the replicas still converge."""

    def counts(state: Any) -> str:
        return "[" + " ".join(f"{replica}:{count}" for replica, count in state.added) + "]"

    roles = {"n1": "Replicated", "n2": "Replicated", "c1": "Caller", "c2": "Caller"}
    run = ScriptedRun(program, roles, clients="c1 c2", labels={"State": lambda sent: counts(sent.state)})
    run.start_picture("n1 n2")
    for client, replica, amount in ("c2", "n2", 4), ("c1", "n1", 1), ("c1", "n1", 2):
        run.invoke(client, "add", None, amount)
        run.round_trip("Ask", "Answer", client, replica)
        run.note(replica, f"adds {amount}")
    for source, replica, text in ("n2", "n1", "merges"), ("n1", "n2", "merges"), ("n1", "n2", "no change"):
        run.deliver("State", source, replica)
        state = run.state(replica)["state"]
        assert state.read() == 7
        run.note(replica, f"{text}:\n{counts(state)} = {state.read()}")
        run.wait()
    return run.picture(
        "A G-counter keeps the maximum of each count, so the order of merges does not matter",
        "n1 adds 1 and then 2, while n2 adds 4. Both reach 7, and n1's delayed first state changes nothing.",
    )


def dotted_versions(program: LocalProgram) -> str:
    """A write replaces the sibling that its client has read, and keeps the other."""
    empty = program.namespace["DottedSiblings"]()
    milk = empty.put("n1", empty.context(), "milk", 0)
    tea = milk.put("n1", empty.context(), "tea", 0)
    cream = tea.put("n1", milk.context(), "cream", 0)
    assert cream.values() == ("tea", "cream")
    rows = [
        ("Ana writes milk", _vector(empty.context()), _siblings(milk)),
        ("Carl writes tea", _vector(empty.context()), _siblings(tea)),
        ("Ana writes cream", _vector(milk.context()), _siblings(cream)),
    ]
    return table(["write", "its context", "siblings afterwards, with their dots"], rows)


def or_set(program: LocalProgram) -> str:
    """One replica removes two elements while the other adds one of them again."""
    start = program.namespace["ObservedRemoveSet"]()
    for element in ("milk", "tea"):
        start = start.change("n1", "add", None, element, 0)
    removed = start
    for element in ("milk", "tea"):
        removed = removed.change("n1", "remove", None, element, 0)
    added = start.change("n2", "add", None, "milk", 0)
    merged = removed.merge(added)
    assert merged == added.merge(removed)
    assert merged.read() == ("milk",)
    states = {
        "both, at the start": start,
        "n1, after removing both": removed,
        "n2, after adding milk again": added,
        "both, after merging": merged,
    }
    rows = [(name, _tags(state), _vector(state.known)) for name, state in states.items()]
    return table(["replica", "live tags", "vector"], rows)


def untransformed(program: LocalProgram) -> Picture:
    """An insert and a concurrent delete do not commute."""
    run = _concurrent_edits(program, "NaiveEditor")
    assert [run.state(id)["text"] for id in ("n1", "n2")] == ["cht", "cha"]
    run.note("n1", "deletes at 2:\ncht", is_violation=True)
    return run.picture(
        "Without transformation, the two texts diverge",
        "n1 inserts h into cat while n2 deletes the t. The delete removes the a at n1: cht and cha.",
    )


def transformation(program: LocalProgram) -> Picture:
    """Transformed edits give the same text in either order."""
    run = _concurrent_edits(program, "Editor")
    assert run.state("n1")["text"] == run.state("n2")["text"] == "cha"
    run.note("n1", "deletes at 3 instead:\ncha")
    return run.picture(
        "The receiver moves an edit past the edits that its sender had not seen",
        "n1 moves the delete from position 2 to 3, and both sites end with cha.",
    )


def _concurrent_edits(program: LocalProgram, editor: str) -> ScriptedRun:
    """Start from "cat", and exchange an insert at n1 and a delete at n2."""
    roles = {"n1": editor, "n2": editor, "c1": "Caller", "c2": "Caller"}
    run = ScriptedRun(program, roles, clients="c1 c2", labels={"Typed": lambda typed: _edit(typed.edit)})
    for position, character in enumerate("cat"):
        run.invoke("c1", "insert", position, character)
        run.round_trip("Ask", "Answer", "c1", "n1")
        run.round_trip("Typed", "Seen", "n1", "n2")
    run.start_picture("n1 n2")
    run.invoke("c1", "insert", 1, "h")
    run.invoke("c2", "delete", 2)
    for client, site in ("c1", "n1"), ("c2", "n2"):
        run.deliver("Ask", client, site)
        run.note(site, f"cat → {run.state(site)['text']}")
    run.wait(width=1)
    run.deliver("Typed", "n1", "n2")
    run.note("n2", run.state("n2")["text"])
    run.deliver("Typed", "n2", "n1")
    return run


def merkle_tree(program: Reference) -> Picture:
    """The trees of two replicas that differ in one key."""
    small = program.edited("DEPTH = 8", "DEPTH = 3")
    old = {f"key {number}": 1 for number in range(100)}
    ours, theirs = (
        small.call("Shelf", tuple(sorted(keys.items()))).tree() for keys in (old, old | {"key 7": 2})
    )

    def centre(level: int, index: int) -> tuple[float, float]:
        return 760 * (index + 0.5) / 2**level, 56 + 58 * level

    def differs(level: int, index: int) -> bool:
        return bool(ours[level][index] != theirs[level][index])

    edges, boxes = [], []
    for level, hashes in enumerate(ours):
        for index, digest in enumerate(hashes):
            x, y = centre(level, index)
            if level:
                edges.append(line(x, y, *centre(level - 1, index // 2), FAINT))
            if differs(level, index):
                fill, stroke, text = PAPER, VIOLATION, f"{digest[:3]} ≠ {theirs[level][index][:3]}"
            elif differs(level - 1, index // 2):
                fill, stroke, text = HIGHLIGHT, INK, f"{digest[:3]} = {digest[:3]}"
            else:
                fill, stroke, text = WASH, WASH, "not sent"
            boxes.append(rect(x - 42, y - 14, 84, 28, fill, rx=5, stroke=stroke, stroke_width=1.5))
            boxes.append(text_at(x, y + 4, text, "middle", font_size=13))
    buckets = [text_at(centre(3, index)[0], 264, f"bucket {index}", "middle") for index in range(8)]
    (bucket,) = (index for index in range(8) if differs(3, index))
    title = "Two replicas compare their hashes, from the root to the bucket that differs"
    description = f"In a tree over eight buckets, only the hashes on the path to bucket {bucket} differ."
    parts = [heading(title, 760), *edges, *boxes, *buckets]
    return Picture(picture(parts, 760, 280, title, description), f"{title}. {description}")


def _vector(vector: Any) -> str:
    return " ".join(f"{replica}:{count}" for replica, count in vector.counts) or "empty"


def _siblings(state: Any) -> str:
    versions = sorted(state.versions, key=lambda version: version.number)
    return ", ".join(f"{version.value} ({version.replica}, {version.number})" for version in versions)


def _tags(state: Any) -> str:
    return ", ".join(sorted(f"{tag.element} ({tag.replica}, {tag.number})" for tag in state.tags)) or "none"


def _edit(edit: Any) -> str:
    action = f"{edit.kind.value} {edit.character}".strip()
    return f"{action} at {edit.position}"
