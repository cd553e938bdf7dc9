"""Find outputs that would mislead a new learner, by comparing a notebook's solved and unsolved runs.

Simulations are deterministic. If a cell's output differs between the two runs, the cell must therefore depend
on an exercise. The unsolved run's output must name that exercise. Real processes never give the same output
twice, so cells that start a cluster are only searched for signs of an empty result, such as "None" or "0
operations".
"""

import re
from collections.abc import Iterable, Iterator, Mapping

from grading.authoring.execute import Executed
from grading.content.source_cells import SourceCell
from labkit.course.program.dataflow import Dataflow
from labkit.course.program.pending import RESULT_KINDS

EXPLAINED = re.compile(r"\bexercises? \d{1,2}\.\d{1,2}\b|\brecord(ed run|ing)", re.IGNORECASE)
"""Matches output that names an exercise, or says that it is a recording of the reference solution."""
EMPTY = re.compile(
    r"Nothing to \w+|\bNone\b|\bnan\b|\b0 operations|(?<!\S)\?(?!\S)|^(\[\]|\{\}|0)$", re.MULTILINE
)
"""Matches a sign of an empty result: the words above, a lone "?", or a line with only [], {} or 0."""


def misleading(
    cells: Mapping[str, SourceCell], solved: Iterable[Executed], handed_out: Iterable[Executed]
) -> Iterator[str]:
    """Yield a message for each misleading output.

    `cells` maps ids to one notebook's cells, in order. `handed_out` is its run without any answers.
    """
    solved_outputs = {cell.id: cell.text for cell in solved}
    nondeterministic_ids = set(_cluster_dependent_ids(cells))
    for run in handed_out:
        cell = cells.get(run.id)
        if cell is None or cell.kind not in RESULT_KINDS:  # not an experiment, a chart or a cluster cell
            continue
        if run.error or EXPLAINED.search(run.text):
            continue
        solved_output = solved_outputs.get(run.id, "")
        if run.id in nondeterministic_ids:
            is_misleading = bool(_signs_of_empty_result(run.text) - _signs_of_empty_result(solved_output))
        else:
            shows_progress = re.search(r"\bprogress\(\)", cell.text)  # this output is meant to differ
            is_misleading = run.text != solved_output and not shows_progress
        if is_misleading:
            yield (
                f"{cell.file}:{cell.line}: without any answers this cell's output differs from the solved "
                f"one, but does not name the exercise that it needs: {run.text.strip()[:200]!r}"
            )


def _signs_of_empty_result(text: str) -> set[str]:
    return {match[0] for match in EMPTY.finditer(text)}


def _cluster_dependent_ids(cells: Mapping[str, SourceCell]) -> Iterator[str]:
    """Yield the ids of the cluster cells, and of the cells that depend on their results."""
    cluster_variables: set[str] = set()  # the variables whose current value derives from a cluster
    for cell_id, cell in cells.items():
        if cell.kind not in RESULT_KINDS:
            continue
        flow = Dataflow(cell.text)
        reads_cluster_variable = not cluster_variables.isdisjoint(flow.inputs)
        cluster_variables -= flow.assigned.keys()  # the cell overwrites these
        if cell.kind == "cluster" or reads_cluster_variable:
            # A constant, a definition or an import is not computed, so it cannot depend on the cluster.
            cluster_variables |= {name for name, is_computed in flow.assigned.items() if is_computed}
            yield cell_id
