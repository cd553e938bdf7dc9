"""Collect a course notebook's cells as pytest items, by extending the nbval plugin.

Under ``pytest --nbval``, a notebook gives items such as "setup (cell 2)", "exercise 9.1" and "check 9.1",
which share one kernel.

Plain nbval runs whatever the file contains, so a check cell that was edited, deleted or tagged
``raises-exception`` would count as passed. This collector runs the original check cells instead, in strict
mode, where a failed check raises an exception. The grader's plugin builds on it.
"""

import json
from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any, ClassVar

import nbformat
import pytest
from nbval.kernel import CURRENT_ENV_KERNEL_NAME
from nbval.plugin import IPyNbFile, NbCellError, find_comment_markers, find_metadata_tags

from labkit.command.nbval_items import CourseCell, CourseCheck
from labkit.command.nbval_kernel import KernelDied, WatchedKernel, run_quietly, start_kernel
from labkit.command.nbval_outputs import IGNORE_OUTPUT_TAG, varying_cells
from labkit.course.files.cell_kinds import OWN, Cell, exercise_of, kind_of
from labkit.course.files.cells import is_in_program
from labkit.course.program.earlier_cells import used_answers
from labkit.loading.renamed import with_current_imports

__all__ = ["CourseCell", "CourseCheck", "CourseNotebook"]

STRICT_MODE_PRELUDE = '__import__("os").environ.update(LABKIT_STRICT="1")\nfrom labkit import check\n'
"""Code prepended to each check cell, in case an earlier cell disabled strict mode or redefined ``check``."""


class CourseNotebook(IPyNbFile):  # type: ignore[misc]  # nbval has no type annotations
    """A submitted notebook. Set `cells` and `checks` before it is collected."""

    cell_class: ClassVar[type[CourseCell]] = CourseCell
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
        cells_json = json.loads(self.saved_file().read_bytes())["cells"]
        tagged = [cell for cell, raw in zip(self.cells, cells_json, strict=False) if _ignores_output(raw)]
        self._cells_with_varying_output = set(
            varying_cells(self.cells, has_other_answers=self.may_use_reference_solutions(), tagged=tagged)
        )
        self._name_counts: Counter[str] = Counter()
        self._items = list(self._build_items(cells_json))
        yield from self._items

    def _build_items(self, cells_json: Sequence[Mapping[str, Any]]) -> Iterator[CourseCell]:
        pending_checks = dict(self.checks)
        check_id_by_source = {source: check_id for check_id, source in pending_checks.items()}

        for cell in self.first:
            yield self._cell_item("setup (current release)", number=0, cell=cell, cell_json={})
        for number, (cell, cell_json) in enumerate(zip(self.cells, cells_json, strict=False), start=1):
            # An editor may have replaced a check cell's id. A duplicate of a check cell gets no item.
            check_id = cell.id if cell.id in self.checks else check_id_by_source.get(cell.source.strip(), "")
            if check_id in pending_checks:
                yield self._check_item(number, check_id, pending_checks.pop(check_id))
            elif not check_id and cell.cell_type == "code":
                yield self._cell_item(_item_name(cell, number), number, cell, cell_json)
        for check_id, source in pending_checks.items():
            yield self._check_item(len(self.cells) + 1, check_id, source)

    def _cell_item(self, name: str, number: int, cell: Cell, cell_json: Mapping[str, Any]) -> CourseCell:
        """Build a cell's test item. nbval's tags and comment markers apply, except in exercise cells."""
        # nbval's option "check" means: compare the cell's output with the saved one.
        options = defaultdict(
            bool, check=self.compare_outputs and cell not in self._cells_with_varying_output
        )
        is_exercise = kind_of(cell.id) == "ex"
        if not is_exercise and isinstance(cell_json.get("metadata"), dict):
            options.update([*find_metadata_tags(cell_json["metadata"]), *find_comment_markers(cell.source)])

        count = cell_json.get("execution_count")
        outputs = _saved_outputs(cell_json) if count is not None else []
        source = with_current_imports(cell.source)
        node = nbformat.from_dict({"source": source, "execution_count": count, "outputs": outputs})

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
        item: CourseCheck = CourseCheck.from_parent(
            self, name=f"check {exercise_of(cell_id)}", cell_num=number, cell=node, options=defaultdict(bool)
        )
        item.question = str(exercise_of(cell_id))
        item.content = Cell(cell_id, source="")
        return item

    def saved_file(self) -> Path:
        """Return the file with the cells' tags and saved outputs."""
        return Path(self.path)

    def may_use_reference_solutions(self) -> bool:
        """Whether reference solutions may replace the learner's answers to earlier notebooks."""
        return any(used_answers(cell.source) for cell in self.cells if cell.cell_type == "code")

    # -- running the items in one kernel ----------------------------------------------------------

    def setup(self) -> None:
        """Start a kernel of the current environment, ignoring the kernel that the notebook names."""
        self._executed_sources: list[str] = []
        self._started: set[CourseCell] = set()
        self.kernel = start_kernel(self.config, self.launch_kernel)
        self.setup_sanitize_files()
        self.skip_compare += ("image/svg+xml",)  # a chart's ids and layout depend on earlier charts and fonts

    def working_folder(self) -> Path:
        """Return the kernel's working directory."""
        return Path(self.path.parent)

    def launch_kernel(self, timeout_s: float) -> WatchedKernel:
        """Start a kernel of the current environment, unless the user has chosen another one."""
        name = self.config.option.nbval_kernel_name or CURRENT_ENV_KERNEL_NAME
        return WatchedKernel(name, self.working_folder(), timeout_s)

    def prepare_kernel_for(self, item: CourseCell) -> None:
        """Make sure that the kernel is alive, and has run the program's cells above `item`."""
        self._run_deselected_cells_above(item)
        self._restart_kernel_if_needed()

    @contextmanager
    def executing(self, item: CourseCell) -> Iterator[None]:
        """Record that `item` runs. Unless it is a check or times out, it is replayed after a restart."""
        self._started.add(item)
        try:
            yield
        finally:
            is_check = bool(item.question)
            if not self.timed_out and not is_check:
                self._executed_sources.append(item.cell.source)

    def _run_deselected_cells_above(self, item: CourseCell) -> None:
        """Run the program's cells above `item` that this kernel has not run, without reporting them.

        Options such as ``-k`` and ``--last-failed`` leave cells out, which would fail a right answer.
        """
        for earlier in self._items[: self._items.index(item)]:
            if earlier not in self._started and is_in_program(earlier.content):
                self._restart_kernel_if_needed()
                with suppress(NbCellError, pytest.skip.Exception):
                    earlier.runtest()

    def _restart_kernel_if_needed(self) -> None:
        """If the last cell timed out or killed the kernel, restart the kernel and replay earlier cells.

        Otherwise nbval would mark all later cells as expected failures, and each check would execute the
        faulty cell again as part of the student's program.
        """
        if not self.timed_out and self.kernel.is_alive():
            return
        with suppress(AttributeError):  # nbval has already stopped the kernel
            self.kernel.stop()
        self.kernel = start_kernel(self.config, self.launch_kernel)
        self.timed_out = False
        for index, source in enumerate(self._executed_sources):
            try:
                run_quietly(self.kernel, source, self.config.option.nbval_cell_timeout)
            except KernelDied:
                del self._executed_sources[index]
                self._restart_kernel_if_needed()
                return


def _ignores_output(cell_json: Mapping[str, Any]) -> bool:
    metadata = cell_json.get("metadata")
    tags = metadata.get("tags") if isinstance(metadata, dict) else None
    return isinstance(tags, list) and IGNORE_OUTPUT_TAG in tags


def _saved_outputs(cell_json: Mapping[str, Any]) -> list[Any]:
    """Return a cell's outputs in the form that a kernel sends, or [] if they are malformed."""
    cell = {"cell_type": "code", "metadata": {}, "outputs": cell_json.get("outputs", [])}
    try:
        return list(nbformat.v4.to_notebook({"cells": [cell], "metadata": {}}).cells[0].outputs)
    except AttributeError, TypeError:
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
