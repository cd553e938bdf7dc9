"""Generate the students' practice questions. Run this module in a Git clone to update the practice files.

A lab can have two files. *Questions* come from the same kinds as exam questions. *Puzzles* show a protocol
with one change, and ask for a schedule of events that violates its safety, if there is one.
"""

from functools import cache
from itertools import count
from pathlib import Path

from grading.questions.catalog import KINDS, generate, kinds_of
from grading.schedules import bank
from grading.schedules.checking import solutions
from labkit.course.study.practice_puzzles import PUZZLE_FILE, Puzzle, puzzle_text
from labkit.course.study.question_format import PRACTICE_FILE, Question, practice_text

QUESTIONS_PER_KIND = 20


@cache
def _practice_set(kind: str) -> tuple[Question, ...]:
    """Generate questions of one kind (a question template), each with a different scenario."""
    if KINDS[kind].reasoning:  # it asks about a changed protocol, which students practise with puzzles
        return ()
    by_fingerprint: dict[str, Question] = {}
    seeds = count()
    while len(by_fingerprint) < QUESTIONS_PER_KIND:
        question = generate(kind, f"practice {next(seeds)}")
        by_fingerprint.setdefault(question.fingerprint, question)
    return tuple(by_fingerprint.values())


def practice_fingerprints(kind: str) -> frozenset[str]:
    """Return the fingerprints of the practice questions of this kind. Exams must avoid these questions."""
    return frozenset(question.fingerprint for question in _practice_set(kind))


def practice_questions(lab: str) -> list[Question]:
    """Return a lab's practice questions, cycling through the lab's question kinds."""
    sets = [_practice_set(kind.name) for kind in kinds_of(lab) if not kind.reasoning]
    rounds = zip(*sets, strict=True)
    return [question for questions in rounds for question in questions]


def practice_puzzles(lab: str) -> list[Puzzle]:
    """Return a lab's "find the failing schedule" questions, in an order that hides the verdicts."""
    protocols = {name: bank.load(name) for name in bank.protocol_names("practice")}
    puzzles = []
    for name, protocol in protocols.items():
        if lab not in protocol.labs:
            continue
        for title, change in protocol.changes.items():
            shortest = min(solutions(name, title).values(), key=len, default=[])
            explanation = f"{change.idea} {change.proof}".strip()
            moves = [list(move) for move in shortest]
            puzzles.append(Puzzle(protocol.title, change.model, explanation, moves))
    return sorted(puzzles, key=lambda puzzle: puzzle.fingerprint)


def write_practice_files(labs: Path) -> None:
    """Write a practice file for each lab that has questions. `labs` is the parent of the lab folders."""
    for folder in sorted(labs.glob("[0-9][0-9]_*/")):
        lab = folder.name[:2]
        if questions := practice_questions(lab):
            text = practice_text(lab, questions)
            (folder / PRACTICE_FILE).write_text(text, encoding="utf-8", newline="\n")
        if puzzles := practice_puzzles(lab):
            (folder / PUZZLE_FILE).write_text(puzzle_text(puzzles), encoding="utf-8", newline="\n")


if __name__ == "__main__":
    write_practice_files(Path(__file__).resolve().parents[2] / "labs")
