"""Draw a history of three writes and three reads whose strongest consistency model is a given one.

``histories.py`` turns such histories into exam questions. `draw` makes the seeded random choices.
An operation is a dict, because it is stored as JSON. Here, the first client writes x = 1 from time 2 to 5::

    {"client": 0, "f": "write", "key": "x", "start": 2, "end": 5, "value": 1}
"""

from grading.questions.drafting import Draw
from grading.questions.history_analysis import CLIENTS, Analysis, Op

_LATEST_END = 21
"""The latest time that fits into the figure of a history."""


def random_history(draw: Draw, model: str) -> tuple[list[Op], list[str]]:
    """Sample until a history's strongest model is `model`. Return that history and its worked answer."""
    while True:
        ops = _random_operations(draw)
        if not _is_usable(ops):
            continue
        analysis = Analysis(ops)
        strongest, proof_indexes = analysis.classify()
        # The explanation is empty if the history is too easy or has no short proof.
        if strongest == model and analysis.explain(model, proof_indexes):
            break

    # Rename the clients, values and keys for this version of the exam.
    clients = draw.variant_order(CLIENTS)
    values = [0, *draw.variant_order([1, 2, 3])]
    keys = dict(zip("xy", draw.variant_order("xy"), strict=True))
    ops = [
        op | {"client": clients[op["client"]], "key": keys[op["key"]], "value": values[op["value"]]}
        for op in ops
    ]
    return ops, Analysis(ops).explain(model, proof_indexes)


def _random_operations(draw: Draw) -> list[Op]:
    """Generate three writes and three reads. Start times are even and end times are odd, to avoid ties."""
    next_start = [2 * draw.between(0, 2) for _ in CLIENTS]
    two_each = [0, 0, 1, 1, 2, 2]
    at_least_one_each = [*CLIENTS, *draw.sample(two_each, 3)]
    clients = draw.pick([two_each, at_least_one_each])

    ops: list[Op] = []
    for client, function in zip(clients, draw.shuffled(["write", "read"] * 3), strict=True):
        start = next_start[client]
        end = start + draw.pick([3, 3, 5])
        next_start[client] = end + draw.pick([1, 1, 3])
        key = draw.pick("xxy")  # x is twice as likely as y
        ops.append({"client": client, "f": function, "key": key, "start": start, "end": end})
    ops.sort(key=lambda op: (op["start"], op["client"]))
    _assign_values(draw, ops)
    return ops


def _assign_values(draw: Draw, ops: list[Op]) -> None:
    """Give each write its own value, and each read the initial value or that of a visible write."""
    writes = [op for op in ops if op["f"] == "write"]
    for value, op in enumerate(writes, 1):
        op["value"] = value
    for op in ops:
        # A write is visible only if it starts before the read ends. This rule also prevents causal cycles.
        if op["f"] == "read":
            visible = [
                write["value"] for write in writes if write["key"] == op["key"] and write["start"] < op["end"]
            ]
            op["value"] = draw.pick([0, *visible])


def _is_usable(ops: list[Op]) -> bool:
    """Whether a history fits the figure, reads only keys that it writes, and reads some written value."""
    written_keys = {op["key"] for op in ops if op["f"] == "write"}
    reads = [op for op in ops if op["f"] == "read"]
    return (
        max(op["end"] for op in ops) <= _LATEST_END
        and all(read["key"] in written_keys for read in reads)
        and any(read["value"] for read in reads)
    )
