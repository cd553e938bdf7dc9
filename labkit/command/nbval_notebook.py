"""Collect a course notebook's cells as pytest items, by extending the nbval plugin.

Under ``pytest --nbval``, a notebook gives items such as "setup (cell 2)", "exercise 9.1" and "check 9.1",
which share one kernel. A *check cell* is one that tests an answer, by calling ``check("9.1")``.

Plain nbval runs whatever the file contains, so a check cell that was edited, deleted or tagged
``raises-exception`` would count as passed. These classes run the original check cells instead, in strict
mode, where a failed check raises an exception. The grader's plugin builds on them.
"""

from __future__ import annotations

import json
import os
from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from queue import Empty
from typing import Any, ClassVar

import nbformat
import pytest
from nbval.kernel import CURRENT_ENV_KERNEL_NAME, RunningKernel
from nbval.plugin import IPyNbCell, IPyNbFile, NbCellError, find_comment_markers, find_metadata_tags

from labkit.command.nbval_outputs import varying_cells
from labkit.notebook.checking.check import USES_FAILING
from labkit.notebook.course.cells import OWN, Cell, exercise_of, is_in_program, kind_of
from labkit.notebook.program.earlier import used_answers

STRICT_MODE_PRELUDE = '__import__("os").environ.update(LABKIT_STRICT="1")\nfrom labkit import check\n'
"""Code prepended to each check cell, in case an earlier cell disabled strict mode or redefined ``check``."""
KERNEL_RETRIES = 2


class CourseCell(IPyNbCell):  # type: ignore[misc]  # nbval has no type annotations
    """The pytest item that runs one code cell. Its `parent` is a ``CourseNotebook``."""

    question = ""
    """The id that the cell checks, such as "9.1", or "" if it is not a check cell."""
    content: Cell
    output_timeout: float

    def setup(self) -> None:
        self.output_timeout *= slowdown(self.config)
        self.parent.run_deselected_cells_above(self)
        self.parent.restart_kernel_if_needed()
        super().setup()

    def reportinfo(self) -> tuple[Path, int, str]:
        return self.path, 0, f"{self.name} in {self.parent.nodeid}"

    def runtest(self) -> None:
        self.parent.started.add(self)
        try:
            super().runtest()
        finally:
            is_check = bool(self.question)
            if not self.parent.timed_out and not is_check:
                self.parent.record_for_replay(self.cell.source)


class CourseCheck(CourseCell):
    """The pytest item that runs one ``check(...)`` cell."""

    def repr_failure(self, excinfo: pytest.ExceptionInfo[BaseException]) -> str:
        """Return the check's report as the student would see it, or else nbval's failure message."""
        outputs = self.test_outputs or []
        texts = [output.data["text/plain"] for output in outputs if "text/plain" in output.get("data", ())]
        return "\n".join(texts) or str(super().repr_failure(excinfo))

    @property
    def uses_failing(self) -> list[str]:
        """For the grader's plugin: the earlier exercises that this check uses and that also fail."""
        exercises = []
        for output in self.test_outputs or []:
            metadata = output.get("metadata", {})
            exercises += [str(exercise) for exercise in metadata.get(USES_FAILING, ())]
        return exercises


class CourseNotebook(IPyNbFile):  # type: ignore[misc]  # nbval has no type annotations
    """A submitted notebook. Set `cells` and `checks` before it is collected."""

    cell_class: ClassVar[type[CourseCell]] = CourseCell
    check_class: ClassVar[type[CourseCheck]] = CourseCheck
    runs_in_place: ClassVar[bool] = True
    """Whether the kernel works in the notebook's own folder, where kernels share saved answers."""

    # These two attributes belong to nbval.
    timed_out: bool
    skip_compare: tuple[str, ...]

    # The plugin that creates the collector sets these.
    cells: Sequence[Cell]
    """The notebook's cells, in order. A final extra entry may hold a project's file, and is not executed."""
    checks: Mapping[str, str]
    """The original source of each check cell, by cell id."""
    first: Sequence[Cell] = ()
    """Extra cells to run before the notebook's first cell."""

    def collect(self) -> Iterator[pytest.Item]:
        """Yield a test item per code cell. Check cells that the student deleted are run at the end."""
        self._cells_with_varying_output = set(
            varying_cells(self.cells, has_other_answers=self.has_other_answers())
        )
        self._name_counts: Counter[str] = Counter()
        self._items = list(self._build_items())
        yield from self._items

    def _build_items(self) -> Iterator[CourseCell]:
        stored_cells = json.loads(self.saved_file().read_bytes())["cells"]
        pending_checks = dict(self.checks)
        check_id_by_source = {source: check_id for check_id, source in pending_checks.items()}

        for cell in self.first:
            yield self._cell_item("setup (current release)", number=0, cell=cell, stored={})
        for number, (cell, stored) in enumerate(zip(self.cells, stored_cells, strict=False), start=1):
            # An editor may have replaced a check cell's id. A duplicate of a check cell gets no item.
            check_id = cell.id if cell.id in self.checks else check_id_by_source.get(cell.source.strip(), "")
            if check_id in pending_checks:
                yield self._check_item(number, check_id, pending_checks.pop(check_id))
            elif not check_id and cell.cell_type == "code":
                yield self._cell_item(_item_name(cell, number), number, cell, stored)
        for check_id, source in pending_checks.items():
            yield self._check_item(len(self.cells) + 1, check_id, source)

    def setup(self) -> None:
        """Start a kernel of the current environment, ignoring the kernel that the notebook names."""
        self._executed_sources: list[str] = []
        self.started: set[CourseCell] = set()
        self.kernel = self._start_kernel_with_retries()
        self.setup_sanitize_files()
        self.skip_compare += ("image/svg+xml",)  # a chart's ids and layout depend on earlier charts and fonts

    def working_folder(self) -> Path:
        """Return the kernel's working directory."""
        return Path(self.path.parent)

    def saved_file(self) -> Path:
        """Return the file with the cells' tags and saved outputs."""
        return Path(self.path)

    def has_other_answers(self) -> bool:
        """Whether reference solutions may replace the learner's answers to earlier notebooks."""
        return any(used_answers(cell.source) for cell in self.cells if cell.cell_type == "code")

    def run_deselected_cells_above(self, item: CourseCell) -> None:
        """Run the program's cells above `item` that this kernel has not run, without reporting them.

        Options such as ``-k`` and ``--last-failed`` leave cells out, which would fail a right answer.
        """
        for earlier in self._items[: self._items.index(item)]:
            if earlier not in self.started and is_in_program(earlier.content):
                self.restart_kernel_if_needed()
                with suppress(NbCellError, pytest.skip.Exception):
                    earlier.runtest()

    def record_for_replay(self, source: str) -> None:
        """Record an executed cell, so that it runs again if the kernel is restarted."""
        self._executed_sources.append(source)

    def restart_kernel_if_needed(self) -> None:
        """If the last cell timed out or killed the kernel, restart the kernel and replay earlier cells.

        Otherwise nbval would mark all later cells as expected failures, and each check would execute the
        faulty cell again as part of the student's program.
        """
        if not self.timed_out and self.kernel.is_alive():
            return
        with suppress(AttributeError):  # nbval has already stopped the kernel
            self.kernel.stop()
        self.kernel = self._start_kernel_with_retries()
        self.timed_out = False
        for source in self._executed_sources:
            with suppress(Empty):
                request = self.kernel.execute_cell_input(source, allow_stdin=False)
                self.kernel.await_idle(request, self.config.option.nbval_cell_timeout)

    def _start_kernel_with_retries(self) -> RunningKernel:
        for _ in range(KERNEL_RETRIES):
            with suppress(RuntimeError):  # kernels that start at the same time can choose the same port
                return self._start_kernel()
        return self._start_kernel()

    def _start_kernel(self) -> RunningKernel:
        option = self.config.option
        return RunningKernel(
            option.nbval_kernel_name or CURRENT_ENV_KERNEL_NAME,
            cwd=str(self.working_folder()),
            startup_timeout=option.nbval_kernel_startup_timeout * slowdown(self.config),
        )

    def _cell_item(self, name: str, number: int, cell: Cell, stored: Mapping[str, Any]) -> CourseCell:
        """Build a cell's test item. nbval's tags and comment markers apply, except in exercise cells."""
        # nbval's option "check" means: compare the cell's output with the saved one.
        options = defaultdict(
            bool, check=self.compare_outputs and cell not in self._cells_with_varying_output
        )
        is_exercise = kind_of(cell.id) == "ex"
        if not is_exercise and isinstance(stored.get("metadata"), dict):
            options.update([*find_metadata_tags(stored["metadata"]), *find_comment_markers(cell.source)])

        count = stored.get("execution_count")
        outputs = _saved_outputs(stored) if count is not None else []
        node = nbformat.from_dict({"source": cell.source, "execution_count": count, "outputs": outputs})

        self._name_counts[name] += 1
        if self._name_counts[name] > 1:  # xdist would run only the first item with a name
            name = f"{name} ({self._name_counts[name]})"
        item: CourseCell = self.cell_class.from_parent(
            self, name=name, cell_num=number, cell=node, options=options
        )
        item.content = cell
        return item

    def _check_item(self, number: int, cell_id: str, source: str) -> CourseCheck:
        node = nbformat.from_dict(
            {"source": STRICT_MODE_PRELUDE + source, "execution_count": None, "outputs": []}
        )
        item: CourseCheck = self.check_class.from_parent(
            self, name=f"check {exercise_of(cell_id)}", cell_num=number, cell=node, options=defaultdict(bool)
        )
        item.question = str(exercise_of(cell_id))
        item.content = Cell(cell_id, source="")
        return item


class Unreadable(pytest.Item):
    """A failing test item for an unreadable notebook. A collection error would abort the whole test run."""

    def __init__(self, *, problem: str, **rest: Any) -> None:
        super().__init__(**rest)
        self.problem = problem

    def runtest(self) -> None:
        pytest.fail(self.problem, pytrace=False)

    def reportinfo(self) -> tuple[Path, int, str]:
        return self.path, 0, self.nodeid


class UnreadableNotebook(pytest.File):
    """A collector for a notebook that cannot be run. `problem` says why."""

    problem: str

    def collect(self) -> Iterator[pytest.Item]:
        yield Unreadable.from_parent(self, name="the notebook", problem=self.problem)


def slowdown(config: pytest.Config) -> float:
    """Return the number of xdist workers that share a core, or 1. nbval's timeouts count elapsed time."""
    workers: int = getattr(config, "workerinput", {}).get("workercount", 1)
    cores = len(os.sched_getaffinity(0)) if hasattr(os, "sched_getaffinity") else os.cpu_count()
    return max(1.0, workers / (cores or 1))


def _saved_outputs(stored: Mapping[str, Any]) -> list[Any]:
    """Return a cell's outputs in the form that a kernel sends, or [] if they are malformed."""
    cell = {"cell_type": "code", "metadata": {}, "outputs": stored.get("outputs", [])}
    try:
        return list(nbformat.v4.to_notebook({"cells": [cell], "metadata": {}}).cells[0].outputs)
    except (AttributeError, TypeError):
        return []


def _item_name(cell: Cell, number: int) -> str:
    kind = kind_of(cell.id)
    if kind == "ex":
        return f"exercise {exercise_of(cell.id)}"
    if kind == "hint":
        return f"hint {exercise_of(cell.id)}"
    if kind == OWN:  # the student added the cell
        return f"cell {number}"
    return f"{kind} (cell {number})"
