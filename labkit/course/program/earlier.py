"""``use_answers`` and ``earlier_lab``: reuse the answers from earlier notebooks and labs.

The learner's own answer is used if it has passed its check. The first fallback is the solution that the
instructor released in the lab's ``answers.json``, and the second is the reference solution, if available.
The chosen answer becomes part of the program, like a cell of the current notebook.
"""

import types

from labkit.course.files.lab import lab_of, load_lab
from labkit.course.program import answers
from labkit.course.program.cell_recorder import recorder
from labkit.loading.analysis.selection import select
from labkit.loading.bundle import base, base_module
from labkit.loading.cell_loading import run_statements
from labkit.support.shell import notebook_shell


def use_answers(*exercises: str) -> None:
    """Load the answers to exercises from earlier notebooks, and print the origin of each answer.

    Your own answer is used if it has passed its check. Otherwise this falls back on the solution that
    your instructor released, and then on the reference solution if that is installed.

    Checks read your answers and helpers from the saved earlier notebooks, as the grader does.
    """
    by_origin: dict[str, list[str]] = {}
    for exercise in exercises:
        origin, cells = answers.find(lab_of(exercise), exercise)
        by_origin.setdefault(origin, []).append(exercise)
        for cell in cells:
            recorder.note(cell.source, cell.id, is_in_notebook=False)
        _execute([cell.source for cell in cells], f"exercise {exercise}")
    print("; ".join(f"{_range_or_list(ids)}: {origin}" for origin, ids in by_origin.items()))
    has_unsolved = answers.NOBODY in by_origin
    if has_unsolved:
        print("Solve the missing exercises in this lab's earlier notebooks first: the checks here need them.")


def earlier_lab(id: str, *, quiet: bool = False) -> types.ModuleType:
    """Load an earlier lab's program, so that another lab can build on it: ``raft = earlier_lab("09")``.

    During a check, this returns the copy that is bundled with the program under test. Outside a check, it
    loads the earlier lab and lists any unsolved exercises. With `quiet`, it prints nothing, and the calling
    lab must report those exercises.
    """
    if bundled := base(id):  # the copy in the program that is being loaded
        return bundled
    lab = load_lab(id)
    exercises = [question for question in lab.questions() if question[-1].isdigit()]  # "9.1", but not "9.E"
    unsolved = [exercise for exercise in exercises if answers.find(lab, exercise).origin == answers.NOBODY]
    if unsolved and not quiet:
        noun, pronoun = ("exercises", "them") if len(unsolved) > 1 else ("exercise", "it")
        print(
            f"This lab builds on {noun} {_range_or_list(unsolved)}. "
            f"Solve {pronoun} first, or install the reference solutions (see labs/README.md)."
        )
    return base_module(answers.program(lab), id)


def _execute(sources: list[str], name: str) -> None:
    """Execute an answer and its helpers in the notebook's namespace, for use by later cells.

    Errors are not shown here, because ``check`` reports them when it loads the same code.
    """
    shell = notebook_shell()
    if shell is not None:
        selection = select(tuple(sources))  # decides which top-level statements the answer needs
        for source, choices in zip(sources, selection.choices, strict=True):
            list(run_statements(name, source, choices, selection.needed, shell.user_ns))  # ignore errors


def _range_or_list(ids: list[str]) -> str:
    """Format three or more consecutive exercise ids as a range. Format any other ids as a list.

    >>> _range_or_list(["9.1", "9.2", "9.3"]), _range_or_list(["9.1", "9.3"])
    ('9.1 to 9.3', '9.1, 9.3')
    """
    numbers = [int(exercise.split(".")[1]) for exercise in ids]
    in_a_row = len(ids) > 2 and numbers == list(range(numbers[0], numbers[0] + len(ids)))
    return f"{ids[0]} to {ids[-1]}" if in_a_row else ", ".join(ids)
