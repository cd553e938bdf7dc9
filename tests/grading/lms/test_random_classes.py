"""Random classes through collect, grade and export: a grade is right, or a message names the student."""

import csv
import os
import random
import re
from dataclasses import dataclass
from datetime import datetime, timedelta
from pathlib import Path

import pytest

from grading.classroom.class_run import ClassRun
from grading.lms.collecting.delivery import Delivery
from tests.grading.lms.collect_runs import SETTINGS
from tests.grading.lms.export_runs import saved
from tests.grading.lms.untidy_class import COURSE, snapshot, tarred, write, zipped
from tests.testkit.instructor import LAB, SOLVED, instructor, lines, write_zip  # noqa: F401
from tests.testkit.tiny import ADD

pytestmark = pytest.mark.slow

SEEDS = int(os.environ.get("RANDOM_CLASSES", "12"))
DUE = datetime(2027, 2, 1, 23, 59)
DISTINCT = [("Ada", "Okafor"), ("Zoë", "Müller"), ("Ben", "Berg"), ("Cem", "Yıldız"), ("Dee", "O'Neill")]
ALIKE = [("Li", "Wei"), ("Wei", "Li"), ("Ann", "Lee"), ("Ann", "Lee"), ("Zoe", "Muller")]
BLANK = re.compile(r"no exercise is answered in [^;]+; [^;]+")
LAYOUTS = ["canvas", "moodle", "gradescope", "blackboard", "brightspace", "file", "folder", "section"]


@dataclass
class Student:
    number: int
    first: str
    last: str
    layout: str
    attempts: list[tuple[datetime, int]]
    """The time and the points of each."""

    def __post_init__(self):
        self.name, self.login = f"{self.first} {self.last}", f"user{self.number}"
        self.squashed = re.sub(r"\W", "", self.last + self.first).lower()
        self.canvas_id, self.email = 48001 + self.number, f"{self.login}@example.edu"
        self.student_id = 48002 + self.number  # the next student's Canvas ID
        self.on_time_points = set()  # of the readable attempts that were downloaded with a time
        self.is_listed = False

    @property
    def grade(self):
        time, points = self.attempts[-1]
        return points / 2 if time > DUE and points not in self.on_time_points else points

    def is_named_in(self, text):
        has_folder = re.search(rf"(?m)(?:^|[!:] ){self.student_id}[ /]", text)
        return has_folder or any(word in text for word in (self.name, self.login, self.squashed))


class RandomClass:
    def __init__(self, instructor, seed, is_tidy):
        self.instructor, self.is_tidy = instructor, is_tidy
        self.random = generator = random.Random(f"{seed} {is_tidy}")
        self.notebooks = {0: instructor.notebook(), 3: instructor.notebook(ex1=ADD)}
        self.notebooks[6] = instructor.notebook(**SOLVED)
        names = generator.sample(DISTINCT, 2) + generator.sample(ALIKE, 3) if not is_tidy else DISTINCT[:4]
        layouts = [LAYOUTS[seed % len(LAYOUTS)], *generator.sample(LAYOUTS, 0 if is_tidy else seed % 4)]
        self.students = []
        for number, name in enumerate(names):
            times = [DUE - timedelta(hours=30), DUE + timedelta(hours=generator.choice([-3, 9]))]
            points = [generator.choice([0, 3, 6]) for _ in times]
            attempts = list(zip(times, sorted(points) if is_tidy else points, strict=True))
            self.students.append(
                Student(number, *name, generator.choice(layouts), attempts[generator.randrange(2) :])
            )
        self.unique = {s.name for s in self.students if [t.name for t in self.students].count(s.name) == 1}
        self.labels = {
            s.number: generator.choice([s.login, s.name]) if s.name in self.unique else s.login
            for s in self.students
        }
        self.has_roster = generator.random() < 0.5
        self.time_columns = generator.choice([["Name"], ["Name", "Email", "Login", "Canvas ID"]][is_tidy:])

    def write_tables(self, deadline):
        """The gradebook, the roster, and the times of the attempts up to `deadline`."""
        gradebook = [["Student", "ID", "SIS User ID", "SIS Login ID", "Lab 90 (7)"]]
        gradebook.append(["Points Possible", "", "", "", "6"])
        times = [[*self.time_columns, "Time"]]
        for s in self.random.sample(self.students, len(self.students)):
            gradebook.append([f"{s.last}, {s.first}", s.canvas_id, s.student_id, s.login, ""])
            for time in [time for time, _ in s.attempts if time <= deadline][-1:]:
                row = [s.name, s.email, s.login, s.canvas_id][: len(self.time_columns)]
                s.is_listed = self.is_tidy or self.random.random() < 0.9
                times += [[*row, f"{time:%Y-%m-%d %H:%M}"]] * s.is_listed
        write({"course.toml": SETTINGS, "gradebook.csv": saved(gradebook), "times.csv": saved(times)})

    def download(self, name, deadline):
        files, metadata = {}, ""
        for s in self.students:
            attempts = [one for one in s.attempts if one[0] <= deadline]
            for time, points in attempts if s.layout in ("blackboard", "brightspace") else attempts[-1:]:
                files |= self.files(s, time, points)
                metadata += (
                    f"submission_30{s.number}:\n  :created_at: {time}\n  :submitters:\n"
                    f"  - :name: {s.name}\n    :sid: {s.student_id}\n    :email: {s.email}\n"
                ) * (s.layout == "gradescope")
        files |= {"submission_metadata.yml": metadata} if metadata else {}
        strays = {
            ".DS_Store": "",
            "__MACOSX/._a.ipynb": "",
            "notes.txt": "",
            f"{LAB}.ipynb": self.notebooks[6],
        }
        files |= dict(
            self.random.sample(sorted(strays.items()), 0 if self.is_tidy else self.random.randrange(4))
        )
        files = files or {"notes.txt": ""}
        outer = self.random.choice(["", "", "submissions/"])
        files = {outer + path: data for path, data in files.items()}
        return self.random.choice([write(files, name), write_zip(f"{name}.zip", files)]), len(files)

    def files(self, s, time, points):
        text = self.notebooks[points]
        forms = [("lab.ipynb", text), ("lab.ipynb.json", text), ("lab.zip", zipped({"work/a.ipynb": text}))]
        forms += [("lab.tar.gz", tarred({COURSE: text})), ("lab.pdf", "%PDF"), ("lab.ipynb", text[:99])]
        name, data = forms[0] if self.is_tidy else self.random.choices(forms, [6, 2, 2, 2, 1, 1])[0]
        has_time = s.is_listed or s.layout in ("canvas", "gradescope", "blackboard", "brightspace")
        if has_time and time <= DUE and (name, data) in forms[:4]:
            s.on_time_points.add(points)
        label, upload = self.labels[s.number], f"{time:%d%H}{s.number}" if time.month > 1 else f"10{s.number}"
        prefix = {
            "canvas": f"{s.squashed}{'_LATE' * (time > DUE)}_{s.canvas_id}_9{upload}_",
            "moodle": f"{s.name}_{700 + s.number}_assignsubmission_file/",
            "gradescope": f"submission_30{s.number}/",
            "blackboard": f"Lab 90_{s.login}_attempt_{time:%Y-%m-%d-%H-%M-%S}_",
            "brightspace": f"{900 + s.number}-55 - {s.name} - {time:%b %-d, %Y %-I%M %p}/",
            "folder": f"{label}/",
            "section": f"{['monday', 'tuesday'][s.number % 2]}/{label}/",
        }.get(s.layout)
        files = {prefix + name if prefix else label + name.removeprefix("lab"): data}
        if s.layout == "folder" and not self.is_tidy and self.random.random() < 0.5:
            files |= {f"{prefix}course/.labkit/x": "", prefix + COURSE: self.notebooks[0]}
        return files

    def run(self, *arguments):
        """The output of a command that may report problems, but must not fail."""
        return self.instructor.run(*arguments, status=_Among(0) if self.is_tidy else _Among(0, 1))

    def collect(self, source):
        roster = ["--roster", "gradebook.csv"] * self.has_roster
        return self.run("collect", source, "--lab", "90", "--times", "times.csv", *roster)

    def grade(self, *options):
        return self.run("grade", "submitted", "--out", "grades", "--host", "local", *options)

    def finish(self, source, files):
        """The exported grades by Canvas ID, and all warnings and flags, except a blank notebook's."""
        printed, before = self.collect(source), snapshot()
        assert printed.splitlines()[-1].startswith(f"{files} files: ")
        self.collect(source)
        assert snapshot() == before, "collecting twice changes nothing"
        printed += self.grade()
        printed += self.run("export", "canvas", "grades", "--roster", "gradebook.csv", "--to", "out.csv")
        warnings = [line for line in printed.splitlines() if line.startswith(("!", "Warning"))]
        for student, record in self.instructor.records().items():
            name = record.get("origin", {}).get("name", "")
            flags = [flag for flag in record["flags"] if record["score"] or not BLANK.fullmatch(flag)]
            warnings += [f"{student} {name} {record.get('origin', {}).get('email')}: {f}" for f in flags]
        return {row[1]: row[-1] for row in csv.reader(lines("out.csv"))}, "\n".join(warnings)


class _Among(tuple):
    """Equal to any of its exit statuses."""

    def __new__(cls, *statuses):
        return super().__new__(cls, statuses)

    def __eq__(self, status):
        return status in self


def interrupt(monkeypatch, owner, method, after):
    original, calls = getattr(owner, method), iter(range(after))

    def interrupted(*arguments):
        if next(calls, None) is None:
            raise KeyboardInterrupt
        return original(*arguments)

    monkeypatch.setattr(owner, method, interrupted)


@pytest.mark.parametrize("seed", range(SEEDS))
def test_every_exported_grade_is_right_or_its_student_is_named(instructor, seed):
    course = RandomClass(instructor, seed, is_tidy=False)
    course.write_tables(DUE - timedelta(days=1))
    course.collect(course.download("early", DUE - timedelta(days=1))[0])
    if folders := sorted(path.name for path in Path("submitted").glob("[!.]*")):
        instructor.grade("--student", course.random.choice(folders), status=_Among(0, 1, 2))
    course.write_tables(datetime.max)
    source, files = course.download("final", datetime.max)
    with pytest.MonkeyPatch.context() as patch:
        interrupt(patch, Delivery, "run", course.random.randrange(5))
        interrupt(patch, ClassRun, "_store_new_record", course.random.randrange(3))
        instructor.run(
            "collect",
            source,
            "--lab",
            "90",
            "--times",
            "times.csv",
            *["--roster", "gradebook.csv"] * course.has_roster,
            status=_Among(0, 1),
        )
        course.grade()
    exported, warnings = course.finish(source, files)
    for student in course.students:
        grade = exported.get(str(student.canvas_id), "")
        is_right = grade and float(grade) == student.grade
        is_named = student.is_named_in(warnings) or f"submission_30{student.number}" in warnings
        assert is_right or is_named, (student, grade, warnings)
        is_identified = (
            student.layout in ("canvas", "blackboard") or course.labels[student.number] == student.login
        )
        if is_identified and student.layout not in ("moodle", "brightspace") and grade:
            own = {points / penalty for _, points in student.attempts for penalty in (1, 2)}
            blank = {0} if student.layout == "folder" else set()  # it may hold a blank copy of the course
            assert float(grade) in own | blank, "this is another student's grade"


@pytest.mark.parametrize("seed", range(max(len(LAYOUTS), SEEDS // 3)))
def test_a_tidy_class_gets_its_grades_without_flags_or_warnings(instructor, seed):
    course = RandomClass(instructor, seed, is_tidy=True)
    course.write_tables(datetime.max)
    exported, warnings = course.finish(*course.download("final", datetime.max))
    assert warnings == ""
    assert [float(exported[str(s.canvas_id)]) for s in course.students] == [s.grade for s in course.students]
