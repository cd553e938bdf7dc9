"""The manual's nbval recipe beside ``grade``, on 21 untidy synthetic submissions in three folder layouts.

    python tests/benchmarks/bench_nbval.py [PYTHON [FOLDER]]

PYTHON is the interpreter of an installed grader, and FOLDER keeps the files. The script prints the CPU time
for each student (counted as in bench_grading.py), and every question whose points differ from
those of ``grade``. The target is at most twice the time of ``grade``.
"""

import csv
import json
import random
import re
import subprocess
import sys
import tempfile
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT))

from grading.authoring.stored import wrong_answers  # noqa: E402
from grading.content.course import open_lab  # noqa: E402
from tests.benchmarks.bench_grading import cpu_clock  # noqa: E402
from tests.testkit import sample_class  # noqa: E402
from tests.testkit.sample_class import prefixed, save, save_hand_in, with_answers  # noqa: E402


def without_last(notebooks):
    return dict(list(notebooks.items())[:-1]) or notebooks


STUDENTS = {
    "ada": (0, sample_class.vs_code),
    "Zoë Müller": (3, sample_class.colab),
    "शिक्षार्थी": (1, sample_class.renamed),
    "o'brien [2]": (2, sample_class.checks_edited),
    "li@example.org": (0, sample_class.beside_blank),
    "loops": (1, without_last),
    "s1234567": (2, sample_class.notebook_6),
}
"""Each student's number of wrong answers, and what happened to the notebooks."""


def notebooks_of(lab, student):
    mistakes, edit = STUDENTS[student]
    wrong = [answer for answer in wrong_answers(lab) if len(answer.exercises) == 1]
    answers = {}
    for answer in random.Random(student).sample(wrong, mistakes):
        text = "\n\n".join(section.source for section in answer.sections)
        answers[lab.exercises[answer.exercises[0]]] = re.sub(r'(?s)\A""".*?"""\s*', "", text)
    if student == "loops" and not lab.project:
        cell = list(lab.exercises.values())[4]
        answers[cell] = prefixed(cell.solved, "while True: pass")
    return edit(with_answers(lab, lambda cell: answers.get(cell, cell.solved)))


def write_class(lab, folder):
    for number, student in enumerate(STUDENTS):
        notebooks, home = notebooks_of(lab, student), folder / "class" / student
        save(notebooks, folder / "submitted" / student / lab.name)
        if number % 3 == 0:
            save(notebooks, home / "labs" / lab.name, newline="\r\n")
        elif number % 3 == 1:
            save_hand_in(notebooks, home / f"lab{lab.id}-hand-in.zip")
        else:
            save(notebooks, home / lab.name, encoding="utf-16")


def differences(folder):
    with (folder / "scores.csv").open(encoding="utf-8") as file:
        rows = {row["student"]: row for row in csv.DictReader(file)}
    assert rows.keys() == STUDENTS.keys()
    for record in json.loads((folder / "grades" / "grades.json").read_text()):
        assert record["questions"], record["flags"]
        for id, question in record["questions"].items():
            if (points := float(rows[record["student"]][id])) != round(question["points"], 6):
                yield f"  {record['student']}, {id}: {points:g} with nbval, {question['points']:g} in grade"


def compare(python, lab, folder, clock):
    def seconds(module, *arguments):
        started = clock()
        with (folder / f"{module}.log").open("w") as log:
            subprocess.run([python, "-m", module, *arguments], cwd=folder, stdout=log)
        return (clock() - started) / len(STUDENTS)

    write_class(lab, folder)
    (folder / "course.toml").write_text('[grading]\nsecret = "key"\n')
    (folder / "key").write_text("a secret for this benchmark only")
    nbval = seconds(
        "pytest",
        "--nbval-lax",
        "class",
        "--students-csv",
        "scores.csv",
        "-n",
        "auto",
    )
    grade = seconds("grading", "grade", "submitted", "--out", "grades", "--jobs", "2")
    print(f"lab {lab.id}: nbval {nbval:.1f} s, grade {grade:.1f} s, ratio {nbval / grade:.2f}")
    print("\n".join(differences(folder)) or "  all points agree", flush=True)


def main(python=sys.executable, folder=""):
    clock = cpu_clock()
    with tempfile.TemporaryDirectory() as temporary:
        for id in ("01", "05", "24"):
            compare(python, open_lab(id), Path(folder or temporary, id), clock)


if __name__ == "__main__":
    main(*sys.argv[1:])
