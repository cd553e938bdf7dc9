"""Randomly choose eleven events and four messages for the space-time diagram of an exam question.

Each of three processes is a row, and each event has its own column. `draw.variant_order` permutes names and
rows, so that the versions of an exam look different but have the same causal order.
"""

from grading.questions.drafting import Draw
from grading.questions.execution import Execution

EVENTS = "abcdefghijk"
MESSAGES = ["m1", "m2", "m3", "m4"]
_TOP, _MIDDLE, _BOTTOM = range(3)
"""The indexes of the processes, which are the rows of the diagram."""


def draw_execution(draw: Draw) -> Execution | None:
    """Give each process three or four events. Return None if the messages do not fit into the diagram."""
    process_by_column = draw.shuffled([0, 1, 2] * 3 + draw.sample(range(3), 2))
    order = _event_names(draw, process_by_column)
    row_by_process = draw.variant_order(range(3))
    row_by_column = [row_by_process[process] for process in process_by_column]
    arrows = _draw_arrows(draw, row_by_column)
    if arrows is None:
        return None

    processes: dict[str, list[str]] = {"P1": [], "P2": [], "P3": []}
    for event, row in zip(order, row_by_column, strict=True):
        processes[f"P{row + 1}"].append(event)
    messages = [[order[send], order[receive]] for send, receive in draw.variant_order(sorted(arrows))]
    return Execution(processes, order, messages)


def _event_names(draw: Draw, process_by_column: list[int]) -> list[str]:
    """Name each column's event. Go process by process, so that the names do not reveal the events' order."""
    columns = range(len(EVENTS))
    names = draw.variant_order(EVENTS)
    by_process = sorted(columns, key=lambda column: process_by_column[column])
    return [names[by_process.index(column)] for column in columns]


def _draw_arrows(draw: Draw, rows: list[int]) -> list[tuple[int, int]] | None:
    """Choose the (send, receive) columns of each message. `rows` gives the row of each column's event."""
    free = list(range(len(rows)))
    arrows = []
    for _ in MESSAGES:
        end = draw.pick(free)
        near = [column for column in free if abs(column - end) <= 3 and rows[column] != rows[end]]
        if not near:
            return None
        send, receive = sorted([end, draw.pick(near)])
        if {rows[send], rows[receive]} == {_TOP, _BOTTOM} and _MIDDLE in rows[send:receive]:
            return None  # the arrow would pass too close to an event of the middle process
        free.remove(send)
        free.remove(receive)
        arrows.append((send, receive))
    return arrows
