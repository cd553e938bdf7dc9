"""Build the program that a question is checked on from a notebook's cells, as the grader does.

``check``, ``replay``, ``debug``, tours, ``labkit check`` and ``hand_in()`` all get their program here::

    bundle = NotebookProgram(lab, read_notebook(path)).program_for("9.1")
"""

import re
from collections.abc import Container, Iterable, Sequence
from functools import lru_cache
from typing import Self

from labkit.course.files.cell_kinds import Cell
from labkit.course.files.cells import program_cells
from labkit.course.files.given_edits import as_graded
from labkit.course.files.lab_contents import Lab
from labkit.course.program import answers, check_history, progress_file
from labkit.course.program.cell_recorder import recorder
from labkit.course.program.drafts import lost_definitions, replaced_code, without_leftover_stubs
from labkit.course.program.earlier_cells import OtherNotebooks
from labkit.course.program.projects.project import project_of
from labkit.course.program.projects.project_code import ProjectCode, ProjectError
from labkit.course.program.run_order import RunOrder
from labkit.loading.bundle import Bundle
from labkit.support.interpreter.standard_builtins import BUILTIN_NAMES

QUESTION_CALL = re.compile(r"""(?m)^[^#\n]*\b(?:check|exercise)\(["'](\d{1,2}\.\w+)["'](.*should="fail")?""")
"""A ``check("9.1")`` or ``exercise("9.1")`` call outside a comment, with its optional ``should="fail"``."""


class NotebookProgram:
    """The program in a notebook's `cells`. `notebooks` yields the cells of each of the lab's notebooks.

    In a project lab, which asks for one whole program, pass that as `code`; it is used instead of `cells`.

    With `is_execution_order`, the notebook's file is unknown, and `cells` are those that the kernel has run.
    They include the answers that ``use_answers`` has loaded.
    """

    def __init__(
        self,
        lab: Lab,
        cells: Sequence[Cell],
        notebooks: Iterable[Sequence[Cell]] = (),
        code: ProjectCode | None = None,
        *,
        is_execution_order: bool = False,
    ) -> None:
        self.lab = lab
        self.cells = cells
        self.code = code
        self.is_execution_order = is_execution_order
        self._given = Bundle(lab.given_source, (), answers.bases(lab.given_source, lab.root))
        """The given code, with the programs of the earlier labs that it builds on."""

        self._given_names = given_names = _names_in(as_graded(lab, self._given))
        self._others = OtherNotebooks(lab, cells, notebooks, given_names)
        project = project_of(lab)
        self.order = RunOrder(
            code.ordered(given_names) if code else cells,
            given_names,
            project.milestones if project else (),
            has_positions=not is_execution_order,
        )

    def program_for(self, question: str) -> Bundle:
        """Return the program as it is when the check cell of `question` runs."""
        return self._bundle(self.order.as_checked(question))

    def whole_program(self) -> Bundle:
        """Return the program with the changes that cells below the checks make."""
        return self._bundle(self.order.cells, whole=True)

    def later_change_warning(self, question: str) -> str:
        """Describe the first change that only ``whole_program`` has, or return "" if there is none."""
        earlier = () if self.is_execution_order else self._others.earlier
        checks = [(self.order, question), *((order, order.last_question()) for order in earlier)]
        return next((order.later_change_warning(id) for order, id in checks if order.later_changes(id)), "")

    def with_later_notebooks(self, question: str, exercises: Container[str]) -> Bundle | None:
        """Extend ``program_for`` to the later notebooks that answer `exercises`. Return None if none does."""
        later = self._others.later(exercises)
        return self._bundle(self.order.as_checked(question), later) if later else None

    def runnable(self) -> Self:
        """Return this program, or raise ProjectError if a project's cannot run. Starter code can."""
        if self.code and self.code.problem:
            raise ProjectError(self.code.problem)
        return self

    def require_program(self) -> None:
        """Raise ProjectError if a project's program is unwritten or cannot run."""
        if self.code and (problem := self.code.problem or self.code.unwritten):
            raise ProjectError(f"Your program for lab {self.lab.id} cannot run: {problem}")

    def possible_causes(self, question: str) -> list[str]:
        """Return warnings about replaced, deleted, misplaced or omitted code, which may explain a failure."""
        warnings = [*replaced_code(self.order, question), *self.order.ungraded_definition_warnings()]
        is_in_file = self.code and self.code.file_text
        if not is_in_file and not self.is_execution_order:
            sources = [section.source for section in self.whole_program().sections]
            warnings += lost_definitions(
                sources, self._former_sources(), {*self._given_names, *BUILTIN_NAMES}
            )
            warnings += self._edited_earlier_answers(question)
        if self.code:
            warnings += self.code.omissions
        return warnings

    def _edited_earlier_answers(self, question: str) -> list[str]:
        """Warn of each answer from an earlier notebook whose saved code is not the code that passed."""
        bundle = self.program_for(question)
        stored = progress_file.kept(self.lab)["answers"]
        return [
            f"exercise {id}, or a helper of it, differs in your saved notebook from the code that passed. "
            "Run its check again, and save that notebook."
            for id in sorted(self._others.used & stored.keys())
            if check_history.standing(self.lab, bundle, id) is not check_history.Standing.PASSED
        ]

    def _former_sources(self) -> list[str]:
        """Return the code that was saved with passing answers, and the program that this kernel has run."""
        stored = progress_file.kept(self.lab)["answers"].values()
        sources = [source for answer in stored for source in (*answer.get("own", ()), answer["source"])]
        return [*dict.fromkeys(sources), *(section.source for section in recorder.sections())]

    def _bundle(self, cells: Sequence[Cell], later: Sequence[Cell] = (), *, whole: bool = False) -> Bundle:
        if not self.is_execution_order:
            cells = self._others.with_earlier_answers(cells, whole=whole)
        sections = program_cells(without_leftover_stubs([*cells, *later]))
        modules = self.code.modules if self.code else ()
        return Bundle(self._given.given, tuple(sections), self._given.bases, modules)


@lru_cache(maxsize=4)
def _names_in(given: Bundle) -> frozenset[str]:
    """Run a private copy of the given code, and return the names that it defines."""
    module = given.load_given().given
    return frozenset(vars(module) if module else ())


def should_fail_by_question(cells: Iterable[Cell]) -> dict[str, bool]:
    """Map each id in a ``check`` or ``@exercise`` call to whether its check has ``should="fail"``.

    >>> should_fail_by_question([Cell("", '@exercise("1.3")'), Cell("", 'check("0.C", should="fail")')])
    {'1.3': False, '0.C': True}
    """
    expectations = {}
    for cell in cells:
        if cell.cell_type == "code":
            for question, should_fail in QUESTION_CALL.findall(cell.source):
                expectations[question] = bool(should_fail)
    return expectations
