"""The parser for ``wrong.py`` and ``right.py``: sample student answers that test a lab's checks.

    @answer("9.1", misconception="the newest request counts", rejected_by="one_vote_per_term")
    def grants_vote(self, request):
        return self.up_to_date(request)

``read_answers`` turns this into an ``Answer``: the notebook cell that a student would have written for
exercise 9.1, with the lab's ``@exercise`` line in place of ``@answer``. The rest of the file (imports,
functions without ``@answer``) is *shared code*, which runs before each answer.

An answers file is parsed, never imported. The functions ``answer``, ``edit`` and ``bug`` below therefore do
nothing. They only define the arguments that an author may write.

An answer may span several functions. They then share a *variant* name: ``@answer("9.1", variant="lazy")``.

A long wrong answer is an ``edit(...)`` call, which lists its differences from the reference solution.

A project's wrong answers are ``bug(...)`` calls instead, which ``grading.authoring.bugs`` parses.
"""

import ast
import inspect
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from functools import cache, lru_cache
from pathlib import Path
from typing import Any

from grading.authoring.edits import EditError, apply_edits, is_edit_list, without_docstrings
from grading.content.course import CourseLab
from grading.content.source_cells import exercise_functions
from labkit.course.files.cell_answers import Definition, parameters
from labkit.loading.bundle import Bundle
from labkit.loading.sections import Section
from labkit.support.interpreter.decoding import NotUnicode, read_text

Names = str | tuple[str, ...]
"""The name of one check, or of several."""

MARK = "answer"
"""The name of the decorator that marks an answer."""
MARK_MODULES = ("grading.answers", "grading.authoring.answers")
"""The paths by which an answers file may name this module. The file is parsed, and never imported."""
KEYWORDS = {"misconception", "rejected_by", "variant"}
"""The decorator's keyword arguments."""


def answer[F: Callable[..., object]](
    exercise: str, *, misconception: str = "", rejected_by: Names = "", variant: str = ""
) -> Callable[[F], F]:
    """Mark a function or class as an answer to `exercise`.

    `misconception` describes a wrong answer's mistake. Definitions with the same `variant` name are combined
    into one answer.

    `rejected_by` names the check that a wrong answer must fail, by its function's name. If it is a public
    check of the exercise, it must be the first failure shown. For an answer that breaks several rules,
    give a tuple of names: all must fail, and any of them may come first.
    """
    del exercise, misconception, rejected_by, variant
    return lambda function: function


def edit(
    exercise: str, *, misconception: str, replace: Sequence[tuple[str, str]], rejected_by: Names = ""
) -> None:
    """Declare a wrong answer as an edit of the reference solution. The call has no effect at run time.

    `replace` contains (old text, new text) pairs. The solution's docstrings are removed first. Each old text
    must then occur exactly once.
    """
    del exercise, misconception, replace, rejected_by


def bug(
    milestone: str,
    *,
    misconception: str,
    edits: Mapping[str, Sequence[tuple[str, str]]],
    rejected_by: str = "",
    known_from: tuple[str, str] | None = None,
) -> None:
    """Declare a wrong answer to a project. The call is only parsed, and has no effect at run time.

    `milestone` is the first milestone that must reject the bug; `rejected_by` is one of its public checks.
    `edits` maps the name of a file in ``programs/``, without ".py", to (old text, new text) pairs.
    `known_from` cites a real system that had the bug, as (name of the report, URL).
    """
    del milestone, misconception, edits, rejected_by, known_from


class AnswersError(Exception):
    """An answers file is invalid. The message gives the file, the line and the cause."""


@dataclass(frozen=True, slots=True)
class Answer:
    """One sample answer: its code, its exercises and, if it is wrong, the checks that must reject it."""

    name: str
    exercises: tuple[str, ...]
    rejected_by: str
    """The first check name in the author's ``rejected_by``, or "" for a right answer."""
    sections: tuple[Section, ...]
    """The source code in named pieces: any shared code, and then one cell for each exercise."""
    rejecting: frozenset[str] = frozenset()
    """The function names of all checks that must reject the answer."""

    def bundle(self, lab: CourseLab) -> Bundle:
        """Return the program: this answer, plus reference solutions for all other exercises."""
        setup_cells = lab.submitted()
        return lab.program([*setup_cells, *self.sections], self.exercises)


def read_answers(lab: CourseLab, path: Path) -> list[Answer]:
    """Return the answers in a file. Answers that are declared by ``edit`` calls come last.

    Raises AnswersError if an answer is invalid.
    """
    text, tree = parse_file(path)
    return _Reader(lab, path.name, text).answers(tree)


def parse_file(path: Path) -> tuple[str, ast.Module]:
    """Return a Python file's text and syntax tree. Raises AnswersError if it cannot be read or parsed."""
    try:
        text = read_text(path)
        return text, _parsed(text)
    except NotUnicode as error:
        raise AnswersError(str(error)) from None
    except OSError as error:
        raise AnswersError(f"{path.name} cannot be read: {error}") from error
    except SyntaxError as error:
        raise AnswersError(f"{path.name}:{error.lineno}: {error.msg}") from error


@lru_cache(maxsize=16)
def _parsed(text: str) -> ast.Module:
    """Parse Python source. The tree is cached, so do not modify it.

    Without the cache, a project's program would be parsed again for each wrong answer that edits it.
    """
    return ast.parse(text)


@dataclass(frozen=True, slots=True)
class _AnswerDefinition:
    """One function or class that is decorated with ``@answer``.

    `keywords` holds the decorator's keyword arguments. `text` is the source, with ``@answer`` replaced by the
    lab's ``@exercise`` line.
    """

    exercise: str
    keywords: dict[str, Any]
    name: str
    text: str

    @property
    def variant(self) -> str:
        return str(self.keywords.get("variant", ""))


class _Reader:
    """Parses one answers file for one lab."""

    def __init__(self, lab: CourseLab, file: str, text: str) -> None:
        self._lab = lab
        self._file = file
        self._lines = text.splitlines()
        self._solutions_of = cache(lambda exercise: exercise_functions(lab.exercises[exercise]))

    def answers(self, tree: ast.Module) -> list[Answer]:
        """Return the file's answers. Each includes the shared code: the statements outside all answers."""
        definitions = []
        edit_calls = []
        shared_statements = []
        for statement in tree.body:
            if isinstance(statement, Definition) and _answer_decorator(statement):
                definitions.append(self._read_definition(statement))
            elif call := _edit_call(statement):
                edit_calls.append(call)
            elif not _imports_this_module(statement):
                shared_statements.append(self._source(statement))
        if not definitions and not edit_calls:
            raise AnswersError(f"{self._file} has no function decorated with @{MARK}(...)")

        shared_code = "\n\n".join(shared_statements)
        answers = [self._combined_answer(group, shared_code) for group in _grouped_by_variant(definitions)]
        answers += [self._edited_answer(call, shared_code) for call in edit_calls]
        return answers

    def _edited_answer(self, call: ast.Call, shared_code: str) -> Answer:
        """Return the answer that an ``edit`` call describes."""
        try:
            keywords = {keyword.arg or "**": ast.literal_eval(keyword.value) for keyword in call.keywords}
            positional = [ast.literal_eval(value) for value in call.args]
            arguments = inspect.signature(edit).bind(*positional, **keywords).arguments
        except ValueError as error:
            raise self._error(call, "the arguments of edit() must be literals") from error
        except TypeError as error:
            raise self._error(call, f"edit(): {error}") from error

        replacements = arguments.pop("replace")
        rejected_by = arguments.pop("rejected_by", "")
        exercise = arguments["exercise"]
        if not (is_edit_list(replacements) and all(isinstance(text, str) for text in arguments.values())):
            raise self._error(call, 'edit() takes strings, and replace=[("old text", "new text")]')
        self._require_exercise(call, exercise)
        self._require_checks(call, rejected_by)
        try:
            text = apply_edits(without_docstrings(self._lab.exercises[exercise].solved), replacements)
        except EditError as error:
            raise self._error(call, str(error)) from error
        return self._answer(arguments["misconception"], rejected_by, {exercise: text}, shared_code)

    def _source(self, statement: ast.stmt) -> str:
        """Return the statement's source text, including its decorators."""
        decorators = getattr(statement, "decorator_list", ())
        first_line = min(node.lineno for node in (statement, *decorators))
        return "\n".join(self._lines[first_line - 1 : statement.end_lineno])

    def _read_definition(self, function: Definition) -> _AnswerDefinition:
        """Validate a definition's ``@answer(...)`` decorator, and read its arguments."""
        call = _answer_decorator(function)
        assert call is not None
        try:
            (exercise,) = [ast.literal_eval(value) for value in call.args]
            keywords = {keyword.arg or "": ast.literal_eval(keyword.value) for keyword in call.keywords}
        except ValueError as error:
            raise self._error(
                call, f'@{MARK} takes one exercise id, and only string literals: @{MARK}("1.3", ...)'
            ) from error
        unknown = sorted(keywords.keys() - KEYWORDS)
        if unknown:
            raise self._error(
                call, f"@{MARK} has no argument {unknown[0]!r}; use {', '.join(sorted(KEYWORDS))}"
            )
        self._require_exercise(call, exercise)
        self._require_checks(call, keywords.get("rejected_by", ""))
        return _AnswerDefinition(
            exercise, keywords, function.name, self._with_exercise_decorator(exercise, function)
        )

    def _with_exercise_decorator(self, exercise: str, function: Definition) -> str:
        """Return the function's text, decorated with the ``@exercise`` line from the lab's source."""
        solutions = self._solutions_of(exercise)
        solution = solutions.get(function.name)
        if solution is None:
            names = " and ".join(solutions)
            message = f"exercise {exercise} asks for {names}, but the answer is called {function.name}"
            raise self._error(function, message)

        if parameters(function) != parameters(solution):
            actual = ", ".join(parameters(function))
            expected = ", ".join(parameters(solution))
            raise self._error(
                function, f"{solution.name} takes ({expected}), but the answer takes ({actual})"
            )

        decorator = ast.unparse(solution.decorator_list[0])
        lines = self._lines[function.lineno - 1 : function.end_lineno]
        return "\n".join([f"@{decorator}", *lines])

    def _cell(self, exercise: str, group: list[_AnswerDefinition]) -> str:
        """Return an exercise cell's text, with reference solutions for functions that the answer omits."""
        answered = {
            definition.name: definition.text for definition in group if definition.exercise == exercise
        }
        solutions = self._solutions_of(exercise)
        texts = [answered.get(name) or ast.unparse(solution) for name, solution in solutions.items()]
        return "\n\n\n".join(texts)

    def _require_exercise(self, call: ast.Call, exercise: str) -> None:
        if exercise not in self._lab.exercises:
            available = ", ".join(self._lab.exercises)
            raise self._error(call, f"lab {self._lab.id} has no exercise {exercise!r}; it has {available}")

    def _require_checks(self, call: ast.Call, rejected_by: Names) -> None:
        for name in _names_as_tuple(rejected_by):
            if not any(check.name == name for check in self._lab.checks):
                message = f"no check of lab {self._lab.id} is called {name!r}; use the name of its function"
                raise self._error(call, message)

    def _combined_answer(self, group: list[_AnswerDefinition], shared_code: str) -> Answer:
        """Build one answer from the definitions of a variant. The first one supplies the keywords."""
        first = group[0]
        name = first.variant or first.keywords.get("misconception") or "an answer"
        exercises = dict.fromkeys(definition.exercise for definition in group)
        texts = {exercise: self._cell(exercise, group) for exercise in exercises}
        return self._answer(name, first.keywords.get("rejected_by", ""), texts, shared_code)

    def _answer(self, name: str, rejected_by: Names, texts: dict[str, str], shared_code: str) -> Answer:
        """Build an answer from `texts`, which maps each of its exercises to the text of that cell."""
        sections = [Section(f"exercise {exercise}", text) for exercise, text in texts.items()]
        if shared_code:
            sections.insert(0, Section(self._file, shared_code))

        check_names = _names_as_tuple(rejected_by)
        first_check_name = check_names[0] if check_names else ""
        return Answer(
            name,
            exercises=tuple(texts),
            rejected_by=first_check_name,
            sections=tuple(sections),
            rejecting=frozenset(check_names),
        )

    def _error(self, node: ast.AST, message: str) -> AnswersError:
        return AnswersError(f"{self._file}:{getattr(node, 'lineno', 0)}: {message}")


def _names_as_tuple(names: Names) -> tuple[str, ...]:
    if isinstance(names, tuple | list):
        return tuple(names)
    return (names,) if names else ()


def _answer_decorator(function: Definition) -> ast.Call | None:
    for decorator in function.decorator_list:
        if isinstance(decorator, ast.Call) and getattr(decorator.func, "id", "") == MARK:
            return decorator
    return None


def _edit_call(statement: ast.stmt) -> ast.Call | None:
    match statement:
        case ast.Expr(value=ast.Call(func=ast.Name(id="edit")) as call):
            return call
    return None


def _imports_this_module(statement: ast.stmt) -> bool:
    return isinstance(statement, ast.ImportFrom) and statement.module in MARK_MODULES


def _grouped_by_variant(definitions: list[_AnswerDefinition]) -> list[list[_AnswerDefinition]]:
    """Group the definitions by variant, in file order. Each that has no variant forms its own group."""
    groups: dict[object, list[_AnswerDefinition]] = {}
    for number, definition in enumerate(definitions):
        groups.setdefault(definition.variant or number, []).append(definition)
    return list(groups.values())
