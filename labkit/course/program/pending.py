"""Replace output that depends on an unwritten exercise with a notice that names the exercise.

A run stops when it reaches an unwritten exercise, so any chart, table or verdict computed from that run is
wrong. A cell is affected if one of its runs stopped, or if it reads a variable that an affected cell
computed. Only cells that came with the notebook have their output replaced, never cells that the learner
added.

An exception in a handler is tracked in the same way. Its notice follows the output of any kind of cell.
"""

from collections.abc import Callable
from contextlib import suppress
from typing import Any

from labkit.course.files.cell_kinds import kind_of
from labkit.course.files.lab import lab_of
from labkit.course.program.dataflow import Dataflow
from labkit.course.program.not_run import RUN_ABOVE
from labkit.nodes.facts import Violation
from labkit.nodes.handles import stops
from labkit.runs.runtime import Runtime
from labkit.support.errors import CourseError

RESULT_KINDS = ("run", "chart", "cluster")
"""The kinds of cell that show results. The id of a cell that came with the notebook starts with its kind."""


class Pending:
    """Taint tracking: records the unwritten exercises that each notebook variable depends on.

    `is_not_run` tells whether an exercise only seems unwritten, because its cell has not been run.
    """

    def __init__(self, is_not_run: Callable[[str], bool] = lambda _exercise: False) -> None:
        self._is_not_run = is_not_run
        self._unwritten_by_variable: dict[str, list[str]] = {}
        self._error_by_variable: dict[str, str] = {}
        self._input_with_error = ""  # of the running cell

    def before_cell(self, source: str) -> None:
        """Start to collect the failures of a cell."""
        stops.take()  # the cell is not to blame for an exercise that a widget's callback reached
        inputs = Dataflow(source).inputs if self._error_by_variable else []
        self._input_with_error = next((name for name in inputs if name in self._error_by_variable), "")
        stops.cell = stops.CellFailures(inherited=self._error_by_variable.get(self._input_with_error, ""))

    def failure_notice(self, cell_id: str, value: Any) -> str:
        """Return the notice about the failed runs of the cell that has just displayed `value`, or ""."""
        failures = stops.cell or stops.CellFailures()
        is_demonstration = kind_of(cell_id) in RESULT_KINDS  # it may violate an invariant on purpose
        if failure := failures.error or ("" if is_demonstration else failures.violation):
            shown = hasattr(type(value), "_repr_pretty_") and getattr(value, "violation", None)
            if isinstance(shown, Violation) and failure.endswith(shown.what):
                return ""  # the summary of the run or the cluster has shown it
            return f"✗ A run in this cell stopped early, so its results are incomplete: {failure}"
        if failures.inherited and is_demonstration:
            return (
                f"✗ `{self._input_with_error}` comes from a cell with a run that stopped early: "
                f"{failures.inherited}\nOnce you have fixed that, rerun that cell and then this one."
            )
        return ""

    def after_cell(self, source: str, cell_id: str, variables: dict[str, Any]) -> str:
        """Record a cell that has just run. Returns the notice that replaces its output, or ""."""
        flow = Dataflow(source)
        stopped = stops.take()  # the unwritten exercises at which this cell's runs stopped
        tainted_inputs = [name for name in flow.inputs if name in self._unwritten_by_variable]
        inherited = [exercise for name in tainted_inputs for exercise in self._unwritten_by_variable[name]]
        unwritten = list(dict.fromkeys([*stopped, *inherited]))

        self._taint_assigned(flow, unwritten)
        self._taint_with_error(flow, variables)
        if stopped:
            self._taint_stopped_runs(flow, stopped, variables)

        if not unwritten or kind_of(cell_id) not in RESULT_KINDS:
            return ""
        variable = "" if stopped else tainted_inputs[0]
        return _notice(unwritten, cell_id, variable, self._is_not_run)

    def _taint_assigned(self, flow: Dataflow, exercises: list[str]) -> None:
        for name, is_computed in flow.assigned.items():
            self._unwritten_by_variable.pop(name, None)
            if exercises and is_computed:  # not a constant, a definition or an import
                self._unwritten_by_variable[name] = exercises

    def _taint_with_error(self, flow: Dataflow, variables: dict[str, Any]) -> None:
        error = stops.cell and (stops.cell.error or stops.cell.inherited)
        for name in (*flow.inputs, *flow.assigned):
            value = variables.get(name)
            if error and (flow.assigned.get(name) or (isinstance(value, Runtime) and value.violation)):
                self._error_by_variable[name] = error
            elif name in flow.assigned:
                self._error_by_variable.pop(name, None)

    def _taint_stopped_runs(self, flow: Dataflow, exercises: list[str], variables: dict[str, Any]) -> None:
        """Taint each simulation of an earlier cell that this cell has advanced until it hit a stub."""
        for name in flow.inputs:
            if name not in flow.assigned and _has_stopped(variables.get(name)):
                self._unwritten_by_variable[name] = exercises


def replace_output(notice: str) -> None:
    """Clear the output of the current cell, and print `notice` in its place."""
    from IPython.display import clear_output

    clear_output()
    print(notice)


def _has_stopped(value: Any) -> bool:
    """Whether `value` is a simulation or a cluster that has stopped at an unwritten exercise."""
    is_run = any(cls.__name__ in ("Runtime", "Cluster") for cls in type(value).__mro__)
    return is_run and bool(value.violation and value.violation.is_unwritten)


def _notice(exercises: list[str], cell_id: str, variable: str, is_not_run: Callable[[str], bool]) -> str:
    """Word the notice. `variable` is the cell's tainted input, or "" if the cell's own run stopped."""
    *others, last = sorted(exercises, key=lambda exercise: [int(number) for number in exercise.split(".")])
    names = f"exercises {', '.join(others)} and {last}" if others else f"exercise {last}"
    verb, them = ("are", "them") if others else ("is", "it")
    notebooks = sorted({_other_notebook(exercise, cell_id) for exercise in exercises} - {""})
    if notebooks:
        advice = (
            f"Pass the checks in {' and '.join(notebooks)}, or install the reference solutions "
            "(see labs/README.md).\nThen restart this kernel and rerun the cells."
        )
    elif variable:  # the learner may have solved the exercise since that cell ran
        return (
            f"No result yet: `{variable}` comes from a cell that ran without {names}.\n"
            f"Once you have solved {them}, rerun that cell and then this one."
        )
    elif all(map(is_not_run, exercises)):
        return (
            f"No result yet: this needs {names}, which you have written but not run in this kernel.\n"
            f"{RUN_ABOVE}"
        )
    else:
        advice = f"Solve {them}, then rerun this cell."
    return f"No result yet: this needs {names}, which {verb} not written.\n{advice}"


def _other_notebook(exercise: str, cell_id: str) -> str:
    """Return the name of the notebook that contains `exercise`, or "" if `cell_id` is in the same one."""
    with suppress(CourseError, OSError, ValueError):
        lab = lab_of(exercise)
        exercise_cell_id_json = f'"ex-{lab.id}-{exercise.partition(".")[2]}"'
        for path in sorted(lab.folder.glob("*.ipynb"), key=lambda path: len(path.name)):
            if exercise_cell_id_json in (text := path.read_text(encoding="utf-8")):
                return "" if f'"{cell_id}"' in text else path.name
    return ""
