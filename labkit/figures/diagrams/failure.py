"""Show a counterexample as HTML, for a report or a feedback page. report.css styles it, without a script.

The *first screen* depends only on the kind of counterexample, and never on the failure's message:

- A test of one node has its last step in a box, below as many earlier steps as fit.
- A short schedule has a diagram, above the steps that the invariant names, the last step and the crashes.
- A run that stalled has the *evidence* on why it did, above its key steps.
- Any other run has its *conflict*, the values that violate the invariant, above its key steps.

All the steps and all the state are in *folds*. Each `room` is a height in pixels.
"""

import warnings
from collections.abc import Container, Iterable, Iterator, Mapping, Sequence
from functools import partial
from itertools import starmap

from labkit.figures.assets import themed_image
from labkit.figures.diagrams.failure_diagram import failure_diagram, is_drawable
from labkit.figures.diagrams.step_rows import (
    COLUMNS,
    Block,
    box,
    brief_row,
    clipped,
    last_step_box,
    row,
    stacked,
    text_line,
    whole_row,
)
from labkit.figures.html_tree import folded
from labkit.figures.replicas import tables_html
from labkit.nodes.plain_data.plain_text import counted
from labkit.reports.counterexample import Counterexample
from labkit.reports.formatted_step import FormattedStep
from labkit.reports.run_summary import FINAL_STATE
from labkit.reports.step_listing import heads, key_numbers
from labkit.support.state.replica_rows import SAVED
from labkit.support.state.tables import Comparison

PAGE_ROOM = 300
"""The room for the first screen on a page, which has no window to fit."""
PICTURE_HEIGHT = 160
KEY_STEPS_MAX = 5
EVIDENCE_LINES_MAX = 8
TABLE_ROW_HEIGHT = 23
TABLE_FRAME_HEIGHT = 46
"""The height of a table's title and column headings."""
LEGEND_HEIGHT = 24
_caption = partial(text_line, kind="lk-caption")
Labelled = Sequence[tuple[str, FormattedStep]]


def failure_html(example: Counterexample, *, show_steps: bool = False) -> str:
    """Return the first screen and the row of folds. `show_steps` unfolds the steps."""
    row_of_folds = "".join(folds(example, show_steps=show_steps))
    return f'{first_screen(example, PAGE_ROOM)}<div class="lk-next">{row_of_folds}</div>'


def first_screen(example: Counterexample, room: float) -> str:
    """Return the views of `example` that fit in `room`. The failing step is shown even if it does not."""
    if example.is_unit_test and example.steps:
        return last_steps(_labelled(example), room, _unchanged(example))
    return _section(_run_views(example, room))


def _section(views: Iterable[Block]) -> str:
    html = stacked(views).html
    return html and f'<div class="lk-views">{html}</div>'


def _labelled(example: Counterexample) -> Labelled:
    """Label the steps with their numbers. A test that omits some has not recorded the others' numbers."""
    if example.is_unit_test and example.is_excerpt:
        return [("", step) for step in example.steps]
    return [(str(number), step) for number, step in example.numbered()]


# -- A test of one node ----------------------------------------------------------------------------


def last_steps(steps: Labelled, room: float, unchanged: Sequence[str] = ()) -> str:
    """Show the last step in a box, below the steps before it that fit. A step's number may be empty."""
    *earlier, (number, last) = steps
    views = [last_step_box(f"Last step ({number})" if number else "Last step", last, unchanged, room)]
    for number, step in reversed(earlier):
        views.insert(0, brief_row(f"Step {number}" if number else "Earlier", step))
        if stacked(views).height > room:
            return _section(views[1:])
    return _section(views)


def _unchanged(example: Counterexample) -> list[str]:
    """Describe the node's main attributes that the last step is known to have left alone."""
    last = example.steps[-1]
    state = example.replicas.essentials() if example.replicas else None
    if state is None or not last.records_state or last.step.kind == "start":
        return []
    return [
        f"{name} = {cell.text}"
        for table in state.tables
        for node, cells in table.rows
        if table.is_scalar and node == last.step.node
        for name, cell in zip(table.cell_columns, cells, strict=False)
        if cell.text and not cell.is_changed and not name.startswith(SAVED)  # storage is not compared
    ]


# -- A run of several nodes ------------------------------------------------------------------------


def _run_views(example: Counterexample, room: float) -> list[Block]:
    if not example.evidence and is_drawable(example) and (views := _drawn_schedule(example, room)):
        return views
    rows = _brief_rows(example)
    spare = room - _height(rows, _required_steps(example))
    top = _evidence(example, spare) if example.evidence else _conflict(example, spare)
    if rows and not top.html:
        top = _caption(example.key_heading.capitalize())
    return [top, *_fitted(rows, room - top.height).values()]


def _required_steps(example: Counterexample) -> list[int]:
    """Return the numbers of the steps that the invariant names, and of the step that shows the failure."""
    symptom = example.key_steps(1) or example.numbered(last=1)
    return list(dict.fromkeys([*reversed(example.named_steps), *dict(symptom)]))


def _crashes(example: Counterexample) -> list[int]:
    """Return the numbers of the steps with a crash or a restart, starting with the latest."""
    steps = reversed(example.numbered())
    return [number for number, each in steps if each.step.cut is not None or each.step.kind == "start"]


def _height(rows: Mapping[int, Block], numbers: Container[int]) -> float:
    return sum(block.height for number, block in rows.items() if number in numbers)


def _brief_rows(example: Counterexample) -> dict[int, Block]:
    """Return the rows of the steps that are worth listing, by number. The most important comes first."""
    steps, claims = dict(example.numbered()), example.named_steps
    numbers = _required_steps(example)
    if example.ranking:
        for count in range(1, KEY_STEPS_MAX + 1):
            numbers += dict(example.key_steps(count))
        numbers += example.ranking[:KEY_STEPS_MAX]  # a counterexample of an earlier kit has no key steps
    else:
        numbers += _crashes(example)
        numbers += key_numbers(example.steps, named=())[:KEY_STEPS_MAX]
    if example.is_short:
        numbers += reversed(steps)
    return {
        number: brief_row(f"Step {number}", steps[number], claims.get(number, ""))
        for number in dict.fromkeys(numbers)
        if number in steps
    }


def _fitted(rows: Mapping[int, Block], room: float) -> dict[int, Block]:
    """Keep the first row and each further one that fits, and put them in the order of their steps."""
    kept: dict[int, Block] = {}
    for number, block in rows.items():
        if block.height <= room or not kept:
            kept[number] = block
            room -= block.height
    return dict(sorted(kept.items()))


def _drawn_schedule(example: Counterexample, room: float) -> list[Block]:
    """Return the diagram and the steps that it marks, or nothing if it leaves the required steps no room."""
    rows = _brief_rows(example)
    remark = _caption("Only delivered messages are drawn.")
    room -= remark.height
    required = _required_steps(example)
    picture_room = min(PICTURE_HEIGHT, room - _height(rows, [*required, *_crashes(example)[:2]]))
    # Crowded labels make the picture taller than its room. It then displaces the least important steps.
    fewest = len({*required, *_crashes(example)[:1]})
    for count in range(len(_fitted(rows, room - picture_room)), fewest - 1, -1):
        listed = sorted(list(rows)[:count])
        picture = _picture(example, listed, picture_room)
        if picture.height + _height(rows, listed) <= room:
            return [picture, remark, *(rows[number] for number in listed)]
    return []


def _picture(example: Counterexample, listed: Container[int], room: float) -> Block:
    try:
        diagram = failure_diagram(example, listed, room)
        description = f"Space-time diagram. {diagram.description()}"
        image = themed_image(diagram.svg_without_axis(), description)
    except Exception as error:  # the rest of the report must still appear
        warnings.warn(f"labkit could not draw a diagram: {error!r}", RuntimeWarning, stacklevel=1)
        return _caption("The diagram could not be drawn. This is a bug in labkit.")
    html = f'<div class="lk-scrolls" tabindex="0" role="group" aria-label="Diagram">{image}</div>'
    return Block(html, diagram.bottom)


def _evidence(example: Counterexample, room: float) -> Block:
    """Show why a run stalled. If that does not fit, each row keeps only its first lines."""
    for limit in range(EVIDENCE_LINES_MAX, 0, -1):
        view = box(_text_row(label, _first_lines(text, limit)) for label, text in example.evidence)
        if view.height <= room:
            break
    return view


def _first_lines(text: str, limit: int) -> str:
    lines = [clipped(line, limit * COLUMNS) for line in text.split("\n")]
    return "\n".join(lines[:limit]) + (" …" if lines[limit:] else "")


def _text_row(label: str, text: str) -> Block:
    return row(label.capitalize(), map(text_line, text.split("\n")))


def _conflict(example: Counterexample, room: float) -> Block:
    """Show the tables that have a value that violates the invariant, as far as they fit."""
    tables = []
    height = LEGEND_HEIGHT
    for table in example.replicas.tables if example.replicas else ():
        table_height = TABLE_FRAME_HEIGHT + TABLE_ROW_HEIGHT * len(table.rows)
        if any(cell.is_conflict for cell in table.cells) and height + table_height <= room:
            tables.append(table)
            height += table_height
    return Block(tables_html(Comparison("", tables)), height) if tables else Block()


# -- The folds -------------------------------------------------------------------------------------


def folds(example: Counterexample, *, show_steps: bool = False) -> Iterator[str]:
    """Yield a fold with the facts about the run and all its steps, and one with the nodes' state."""
    facts = [*example.evidence, *(fact for fact in example.summary if fact[0] != FINAL_STATE)]
    steps = [
        _caption(example.heading().capitalize()),
        _caption(example.key_heading.capitalize() if example.ranking else ""),
        *starmap(_text_row, facts),
        *_whole_rows(example),
    ]
    summary = counted(len(example.steps), "step") + (" and faults" if example.summary else "")
    yield folded(summary, stacked(steps).html, is_open=show_steps)
    if state := "".join(_state(example)):
        yield folded("State", state)


def _whole_rows(example: Counterexample) -> Iterator[Block]:
    """Yield every step. A long message is also compared with the previous one, if that has a number."""
    for (number, step), head in zip(_labelled(example), heads(example.numbered()), strict=True):
        is_compared = number and step.step.kind == "deliver" and head != str(step)
        yield whole_row(f"Step {number}", step, comparison=head if is_compared else "")


def _state(example: Counterexample) -> Iterator[str]:
    """Yield the nodes' state, and the steps that set the values in conflict."""
    if replicas := example.replicas:
        parts = filter(None, [replicas.essentials(), replicas.others()])
        if tables := "".join(map(tables_html, parts)):
            yield _caption(replicas.title).html + tables
        yield from (_text_row(origin.when, origin.text).html for origin in replicas.origins)
    yield from (_text_row(label, text).html for label, text in example.summary if label == FINAL_STATE)
