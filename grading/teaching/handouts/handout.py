"""Create and update the handout, with the labs and solutions released so far.

``labkit-grader handout DIR --labs 03 --solutions 02`` calls ``hand_out``, which adds lab 03 and the solutions
of lab 02 to DIR. Whatever was released earlier stays, and is brought up to date.

A handout omits the labs that are not released yet, and *strays*: files that the instructor has left in the
course's folders, such as ``01_rpc.ipynb.bak``. Files are named by their path relative to `root`. *Notes* are
the reading material in ``labs/notes/``.

The instructor's ``Adaptation`` can make notebooks optional. If a required notebook builds on the answers to
one of those, its solutions must be included.
"""

import json
import shlex
import tomllib
from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import suppress
from pathlib import Path

from grading.classroom.configuration.adaptation import Adaptation, short_name
from grading.classroom.configuration.hint_policy import HintPolicy
from grading.classroom.configuration.weights import questions_in
from grading.classroom.reading.submitted_notebook import read
from grading.content.confidential import ADVICE, secrets_in_file, secrets_in_sources, tracked_files
from grading.content.course import CourseLab
from grading.teaching.handouts import handout_settings, withheld_hints
from grading.teaching.handouts.handout_conflicts import HandoutConflict
from grading.teaching.handouts.handout_labs import choose_labs
from grading.teaching.handouts.handout_solutions import solutions_to_release
from grading.teaching.handouts.handout_writing import HandoutPlan, write_handout
from labkit.course.files.folder import HANDOUT, lab_folders
from labkit.course.files.lab_files import files_of
from labkit.course.files.minimum_kit import missing_import_in
from labkit.course.files.prerequisites import read_listing
from labkit.course.program.answers import earlier_labs
from labkit.course.program.earlier_cells import used_answers
from labkit.course.update.course_files import learners_files
from labkit.course.update.notes import lab_of_notes, notes_for
from labkit.course.update.unreleased import lab_of_file
from labkit.support.errors import CourseError

NEEDS_FILE = "needs.toml"
"""For each notebook of a lab, it lists the notebooks of earlier labs whose answers the checks run::

    07a = ["05a", "05b"]
    07b = []

These are *short names*: the start of the notebooks' file names.
"""


def hand_out(
    root: Path,
    folder: Path,
    labs: Sequence[str],
    solutions: Sequence[str],
    hints: HintPolicy | None = None,
    *,
    replace: bool = False,
    adaptation: Adaptation | None = None,
    scales: Mapping[str, float] | None = None,
) -> Iterator[str]:
    """Add labs and solutions to the handout in `folder`, update its other files, and yield status messages.

    For labs that `hints` does not cover, the handout's previous hint policy still applies. Unless `replace`
    is true, raise HandoutConflict instead of replacing edited files or labs from another source. Without an
    `adaptation`, the handout keeps its title, optional notebooks and points. `scales` is for the totals.
    """
    _require_handout_or_unused(folder)
    hints = hints or HintPolicy()
    if not hints.course:  # without a setting for the whole course, the previous policy fills the gaps
        hints = hints.over(earlier=withheld_hints.stored_policy(folder))

    selection = choose_labs(root, folder, labs)
    chosen_labs = selection.labs
    solved = solutions_to_release(root, folder, chosen_labs, solutions)

    if adaptation is None:
        adaptation = handout_settings.stored_adaptation(root, folder)
        yield from handout_settings.reuse_notice(adaptation)
    all_solved = set[str]().union(*solved.values())
    require_solvable(folder, chosen_labs, adaptation, all_solved)
    if selection.prerequisite_ids:
        yield f"Also handing out {', '.join(selection.prerequisite_ids)}, whose code a selected lab uses."
    yield from missing_prerequisite_notices(chosen_labs, selection.released_ids)

    files = files_for(root, chosen_labs.values())
    strays = find_strays(root, files, chosen_labs)  # the instructor's own files, such as backups
    for name, reason in strays.items():
        del files[name]
        yield f"Left out {name}: {reason}.".encode(errors="replace").decode()  # names may be invalid UTF-8

    _require_no_secrets(folder, chosen_labs, files)
    _require_no_answers(folder, chosen_labs)
    _require_no_added_secrets(files, folder)
    _require_current_imports(folder, chosen_labs, files)
    plan = HandoutPlan(chosen_labs, solved, files, hints, adaptation)
    yield from write_handout(root, folder, plan, replace=replace)
    yield from handout_settings.summary_lines(chosen_labs, adaptation, scales)
    yield from _warnings_about_strays(strays, folder)
    yield _summary(plan, folder)


def _require_handout_or_unused(folder: Path) -> None:
    if folder.exists() and not (folder / HANDOUT).exists() and not _is_unused(folder):
        raise CourseError(
            f"{folder} is not a handout and is not empty. Nothing was changed. Name a new folder."
        )


def _is_unused(folder: Path) -> bool:
    """Return True if the folder is empty, or holds only the remains of an interrupted first handout."""
    if not folder.is_dir():
        return False
    names = {path.name for path in folder.iterdir()}
    return names <= {".labkit", "labs"} and not lab_folders(folder)


def _require_no_answers(folder: Path, labs: Mapping[str, CourseLab]) -> None:
    """Raise HandoutConflict if somebody has solved an exercise inside the handout.

    An update preserves edits and saved answers, so they would reach the students.
    """
    if paths := sorted({*_solved_notebooks(folder, labs), *_saved_answers(folder)}):
        problems = "".join(f"{path} contains answers.\n" for path in paths)
        raise HandoutConflict(
            f"{problems}Students would get them. Nothing was changed. Move these files out of {folder}, and "
            "run this command again. To try a lab, use a copy of the handout."
        )


def _solved_notebooks(folder: Path, labs: Mapping[str, CourseLab]) -> Iterator[Path]:
    """Yield the notebooks that contain answers, including Jupyter's checkpoints and an update's backups."""
    for path in filter(Path.is_file, folder.rglob("*.ipynb*")):  # also backups such as 01_rpc.ipynb.bak
        folder_names = path.relative_to(folder).parts
        own_labs = [lab for lab in labs.values() if lab.name in folder_names]
        for lab in own_labs or labs.values():
            with suppress(ValueError):  # not a notebook of this lab
                if read(lab, path).content.written:
                    yield path


def _saved_answers(folder: Path) -> Iterator[Path]:
    """Yield the progress files in which a check has saved an answer that passed."""
    for path in folder.glob(".labkit/answers/*.json"):
        with suppress(ValueError):
            progress = json.loads(path.read_bytes())
            if isinstance(progress, dict) and progress.get("answers"):
                yield path


def _warnings_about_strays(strays: Collection[str], folder: Path) -> Iterator[str]:
    """Yield a warning for each excluded file that is in the handout nonetheless.

    An earlier version of this command may have copied these files, and ``update`` never deletes notebooks.
    """
    for name in strays:
        if (folder / name).exists():
            yield f"Warning: {folder / name} is still in the handout. Delete it unless students need it."


def _require_no_added_secrets(course_files: Collection[str], folder: Path) -> None:
    """Raise HandoutConflict if a file that was put into the handout itself has a secret."""
    secrets: list[str] = []
    for name, path in learners_files(folder).items():
        if name not in course_files and path.name != "answers.json":
            secrets += secrets_in_file(path)
    if secrets:
        advice = f"Nothing was changed. Move these files out of {folder}, and run this command again."
        raise HandoutConflict("\n".join([*secrets, advice]))


def _summary(plan: HandoutPlan, folder: Path) -> str:
    solved = []
    for lab in plan.labs.values():
        solved += [exercise for exercise in lab.exercises if exercise in plan.solutions[lab.id]]
    solved_list = ", ".join(solved) or "none"
    return f"{folder} has labs {', '.join(plan.labs)}. Released solutions: {solved_list}."


# -- Choosing the files ----------------------------------------------------------------------------


def files_for(root: Path, labs: Collection[CourseLab]) -> dict[str, Path]:
    """Return the files for a handout of `labs`, by their relative path. They may include strays."""
    withheld = _withheld_paths(root, labs)
    return {name: path for name, path in learners_files(root).items() if not name.startswith(withheld)}


def _withheld_paths(root: Path, labs: Collection[CourseLab]) -> tuple[str, ...]:
    """Return the paths that a handout of `labs` omits: other labs, and notes that no notebook links to."""
    unreleased_labs = {path.name for path in lab_folders(root)} - {lab.name for lab in labs}
    if not unreleased_labs:
        return ()
    notes = {name for name in learners_files(root) if lab_of_notes(name)}
    cell_texts = [text for lab in labs for text in lab.released.values()]
    linked = notes_for(cell_texts, notes)
    unlinked = notes - linked
    return (*(f"labs/{name}/" for name in unreleased_labs), *unlinked)


def _notebook_names(labs: Mapping[str, CourseLab]) -> set[str]:
    return {f"labs/{lab.name}/{name}" for lab in labs.values() for name in lab.cells_by_notebook}


def _code_files(root: Path, labs: Mapping[str, CourseLab]) -> set[Path]:
    """Return the files with the labs' provided code and public checks."""
    paths: set[Path] = set()
    for lab in labs.values():
        for kind in ("given", "checks"):
            paths.update(files_of(root / "labs" / lab.name, kind))
    return paths


def find_strays(root: Path, names: Collection[str], labs: Mapping[str, CourseLab]) -> dict[str, str]:
    """Return the files that are not part of the course, each mapped to the reason for excluding it."""
    tracked = tracked_files(root)
    notebooks = _notebook_names(labs)
    code_files = _code_files(root, labs)

    strays = {}
    for name in names:
        if name in notebooks:
            continue
        if ".ipynb" in name.lower():  # also matches backups such as 01_rpc.ipynb.bak
            strays[name] = "it is not one of the course's notebooks"
        elif tracked is not None and name not in tracked:
            is_code_or_note = root / name in code_files or bool(lab_of_notes(name))
            if is_code_or_note:
                raise CourseError(
                    f"{name} looks like part of a lab, but Git does not track it. Nothing was changed. "
                    "Add it with git add, or move it out of labs/."
                )
            strays[name] = "Git does not track it (git add includes it)"
    return strays


def _require_no_secrets(folder: Path, labs: Mapping[str, CourseLab], files: Mapping[str, Path]) -> None:
    """Raise CourseError if students would get marked text. The notebooks come from the labs' sources."""
    secrets = [secret for lab in labs.values() for secret in secrets_in_sources(lab.files("source"))]
    for name in sorted(files.keys() - _notebook_names(labs)):
        secrets += secrets_in_file(files[name])
    if secrets:
        error_class = HandoutConflict if lab_folders(folder) else CourseError  # as in ``require_solvable``
        raise error_class("\n".join([*secrets, ADVICE, "Nothing was changed. Correct this, and run build."]))


def _require_current_imports(folder: Path, labs: Mapping[str, CourseLab], files: Mapping[str, Path]) -> None:
    """Raise CourseError if a lab, such as the instructor's own, imports something that this kit lacks."""
    for lab in labs.values():
        modules = [
            path for name, path in files.items() if lab_of_file(name) == lab.id and path.suffix == ".py"
        ]
        missing = missing_import_in(modules, lab.lab.folder)
        if missing := missing or missing_import_in(sorted(lab.own.rglob("source*.py")), lab.own):
            error_class = (
                HandoutConflict if lab_folders(folder) else CourseError
            )  # as in ``require_solvable``
            raise error_class(
                f"In lab {lab.id}, {missing}, which this labkit does not have. Nothing was changed. "
                "Correct the lab's imports (see docs/upgrading.md), and run build."
            )


# -- Finding the answers and earlier labs that the labs need ---------------------------------------


def missing_prerequisite_notices(labs: Mapping[str, CourseLab], handed_out: Collection[str]) -> Iterator[str]:
    """Yield a notice for each lab that assumes knowledge from a lab outside `labs`.

    The labs in `handed_out` get no further notice.
    """
    for lab_id in sorted(labs.keys() - handed_out):
        prerequisites = read_listing(labs[lab_id].lab.folder).choices
        for alternatives in prerequisites:  # any one of these labs is enough
            if labs.keys().isdisjoint(alternatives):
                yield (
                    f"Lab {lab_id} assumes the ideas of lab {' or '.join(alternatives)}, "
                    "which is not in the handout. "
                    'Teach those that its notebooks list under "You need", or add that lab.'
                )


def require_solvable(
    folder: Path, labs: Mapping[str, CourseLab], adaptation: Adaptation, with_solutions: Collection[str]
) -> None:
    """Raise CourseError if required work needs optional exercises that are not in `with_solutions`.

    For an existing handout, the error is a HandoutConflict, so that a hub starts with its current labs.
    """
    unmet = unmet_needs(labs, adaptation, with_solutions)
    if not unmet:
        return
    command = ["labkit-grader", "handout", str(folder), "--labs", *labs, "--solutions", *unmet]
    lines = [
        "Required work needs the answers to an optional notebook. Nothing was changed.",
        *(f"  {name} is optional, but is needed by {', '.join(users)}" for name, users in unmet.items()),
        "Change optional in course.toml, or give students these solutions, with the same course.toml:",
        f"  {shlex.join(command)}",
    ]
    is_existing_handout = bool(lab_folders(folder))
    error_class = HandoutConflict if is_existing_handout else CourseError
    raise error_class("\n".join(lines))


def unmet_needs(
    labs: Mapping[str, CourseLab], adaptation: Adaptation, with_solutions: Collection[str]
) -> dict[str, list[str]]:
    """Map each optional notebook to the required ones that need its answers, as in {"04a": ["04b"]}.

    The exercises in `with_solutions` do not count, because students get their solutions.
    """
    optional_questions: dict[str, list[str]] = {}
    for lab_id, lab in labs.items():
        optional_questions |= {name: questions_in(lab, name) for name in adaptation.weights(lab_id).optional}
    if not optional_questions:
        return {}

    unmet: dict[str, list[str]] = {}
    for lab in labs.values():
        for required in sorted(lab.cells_by_notebook.keys() - optional_questions.keys()):
            missing = set(needed_exercises(lab, required, labs)).difference(with_solutions)
            for name, questions in optional_questions.items():
                if missing.intersection(questions):
                    unmet.setdefault(short_name(name), []).append(short_name(required))
    return dict(sorted(unmet.items()))


def needed_exercises(lab: CourseLab, notebook: str, labs: Mapping[str, CourseLab]) -> Iterator[str]:
    """Yield the ids of the other notebooks' exercises that the notebook with this file name needs."""
    for cell in lab.cells_by_notebook[notebook]:
        if cell.is_code:
            student_source = cell.released
            yield from used_answers(student_source)
    yield from _needed_from_earlier_labs(lab, notebook, labs)


def _needed_from_earlier_labs(lab: CourseLab, notebook: str, labs: Mapping[str, CourseLab]) -> Iterator[str]:
    """Without an entry in ``needs.toml``, a notebook needs every exercise of the labs that it builds on."""
    path = lab.own / NEEDS_FILE
    needs = tomllib.loads(path.read_text(encoding="utf-8")) if path.exists() else {}
    declared = needs.get(short_name(notebook))
    for earlier in _labs_built_on(lab, labs):
        for file_name, earlier_notebook in earlier.parts_by_file_name.items():
            if declared is None or short_name(file_name) in declared:
                yield from earlier_notebook.exercises


def _labs_built_on(lab: CourseLab, labs: Mapping[str, CourseLab]) -> Iterator[CourseLab]:
    """Yield the earlier labs whose code `lab` uses, directly or indirectly."""
    for lab_id in earlier_labs(lab.lab.given_source):
        yield labs[lab_id]
        yield from _labs_built_on(labs[lab_id], labs)
