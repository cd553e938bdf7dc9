"""``Tour``: a script that a notebook can start, on real processes or as a recording.

A tour warns if it runs answers that have not passed their checks, since one run can miss their bugs.
"""

import os
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from functools import partial
from typing import Any

from labkit.cluster.processes.interrupts import interruptible
from labkit.cluster.waiting import waiting
from labkit.course.files.cell_answers import written_in
from labkit.course.files.cell_kinds import Cell
from labkit.course.files.given_edits import as_graded, given_warnings
from labkit.course.files.lab import current_lab_id, lab_of, load_lab
from labkit.course.files.lab_contents import Lab
from labkit.course.files.strict import is_strict, is_under_nbgrader
from labkit.course.program import reference_solutions
from labkit.course.program.cell_recorder import recorder
from labkit.course.program.check_history import Standing, standing
from labkit.course.program.current import checked_bundle, current_program
from labkit.course.program.earlier_cells import used_answers
from labkit.course.program.fingerprint import answer_cell, fingerprint
from labkit.course.tour.failure import NAMED_MAX
from labkit.course.tour.recording import RecordedTour, load_tour, save_tour
from labkit.course.tour.script import Script
from labkit.figures.tour import narration_html
from labkit.loading.bundle import Bundle
from labkit.nodes.plain_data.plain_text import listed
from labkit.support.errors import CourseError
from labkit.support.shell import notebook_shell
from labkit.testing.running.running_cluster import has_processes

NO_PROCESSES = "Real processes are disabled or unavailable here."


@dataclass(eq=False)
class Tour(Script):
    """A guided tour of a `system` on real processes. Add three to six steps with ``@tour.step(title)``.

    - `name`: the tour's recording is ``recorded/NAME.json``.
    - `title`, `introduction`: what the guide says before the first step.
    - `needs`: the exercises that the system runs, including those of earlier labs. While one of them is not
      written, or a project is not started, the tour shows its recording. While one has not passed its
      check, the tour runs with a warning. For a project, that warning covers the `checks` of the steps.
    - `link`, `time_scale`, `seed`, `derive`: as for ``Cluster``, but `link` defaults to ``Link()``.
    - `shown`: the nodes and clients to draw. By default, these are all nodes.
    - `display`: a function of (id, state, show) that replaces the nodes' ``__display__``.
    - `card`: a function of (id, state) that returns the texts on a member's card, by the name of their field.
      The first is the headline. By default, a card has three of the displayed fields.
    - `request`: a function from an operation to the texts of its call and its result, for a client's cards.
      An optional third value says whether the result is a rejection, which is not shown as a success.
    - `monitor`: a function from the cluster to a state for each id, derived from the messages. It replaces
      the nodes' own state in the script and the recording. A project's tour must have one.
    - `example`: the operation with which the panel's client form is filled in.
    - `operations`: the requests that this form accepts, as in ``{"get": (str, None), "put": (str, str)}``.
      The rule for a key or value is None (unused), ``str``, ``int``, ``int | None``, a set of choices, a
      tuple of rules, or ``[rule]`` for a tuple of any length. `field_labels` renames the two fields.
    - `heading`: the title of the members' tables, such as "Shards".
    - `monitor_reads_disks`: the monitor's state of a crashed node is what the node has on its disk.
    - `explain`: a function of (run, violation) that returns a ``StepFailed`` that rewords it, or None.
    - `shows_flaw`: the protocol is wrong on purpose, so the last step is not shown as a success.

    For example::

        failover = Tour("failover", "Failover", "You will kill the leader.", System.of(3, "Raft"))

        @failover.step("Kill the leader")
        async def kill(run):
            old, *_ = await run.until(run.leaders, "the nodes to elect a leader")
            run.cluster.crash(old)
            new, *_ = await run.until(run.leaders, "the others to elect a leader")
            return f"{new} has replaced {old}."

        await failover.start()
    """

    @waiting
    async def start(self, *, recorded: bool = False) -> Any:
        """Start the processes with the notebook's current program, and return the tour. Use with ``await``.

        The tour then waits for clicks. Under nbval, it plays all steps and stops its processes. With
        `recorded`, it shows the reference solution's run instead.
        """
        lab = load_lab(current_lab_id())
        if recorded:
            return self.recorded(lab)
        if not has_processes():
            return self.recorded(lab, reason=NO_PROCESSES)
        if reason := self._missing_code_notice(lab):
            return self.recorded(lab, reason)

        from labkit.course.tour.live import LiveTour

        for warning in given_warnings(lab, _bundle(lab, self.check_ids)):
            print(f"! {warning}")
        warn = partial(caveat, lab, exercises=self.check_ids)
        was_edited = partial(is_outdated, lab, exercises=self.check_ids)
        with interruptible(), self._introduction_shown():
            tour = LiveTour(self, partial(_bundle, lab, self.check_ids), caveat=warn, is_outdated=was_edited)

        is_recording = os.environ.get("LABKIT_RECORD") == "1"
        is_project = current_program(lab).code is not None
        if is_strict() or is_recording:  # an automated run, in which nobody clicks
            await tour.play()
            if is_project:  # the output may be published, as on the website
                tour.snapshots = tour.public_snapshots()
        if is_recording:
            save_tour(tour, self.path_in(lab), is_project=is_project)
        return tour

    @contextmanager
    def _introduction_shown(self) -> Iterator[None]:
        """Give the learner something to read while the processes start."""
        if is_strict() or notebook_shell() is None:
            yield
            return
        from IPython.display import DisplayHandle

        text = f"{self.title}\n{self.introduction}\nStarting the processes…"
        output: Any = DisplayHandle()
        output.display({"text/html": narration_html(text), "text/plain": text}, raw=True)
        try:
            yield
        finally:
            output.update({"text/html": "", "text/plain": ""}, raw=True)

    def recorded(self, lab: Lab, reason: str = "") -> RecordedTour:
        """Return the recording of the reference solution's run. `reason` says why it is shown."""
        return load_tour(self, self.path_in(lab), reason)

    def _missing_code_notice(self, lab: Lab) -> str:
        """Return a sentence about the code that is still missing, or ""."""
        program = current_program(lab)
        is_unstarted_project = program.code and program.code.unwritten
        if is_unstarted_project:
            return "Once you have written your program, run this cell again to watch it instead."
        answered = set(_answered_exercises(_bundle(lab, self.check_ids)))
        missing = [exercise for exercise in self.needs if exercise not in answered]
        if not missing:
            return ""

        if len(missing) == 1:
            names = f"exercise {missing[0]}"
        elif len(missing) <= NAMED_MAX:
            names = f"exercises {listed(missing)}"
        else:
            names = f"the {len(missing)} exercises that this needs, from {missing[0]} to {missing[-1]}"
        return f"Once you have solved {names}, run this cell again to watch your own code."


def _bundle(lab: Lab, exercises: Sequence[str]) -> Bundle:
    """Return the program that the check of the last of a tour's exercises or milestones judges."""
    return as_graded(lab, checked_bundle(lab, exercises[-1] if exercises else ""))


def _answered_exercises(bundle: Bundle) -> Iterator[str]:
    """Yield the exercises that have an answer in the program, or in the earlier labs that it builds on."""
    for section in bundle.sections:
        yield from written_in(Cell(section.name, section.source))
    for _, base in bundle.bases:
        yield from _answered_exercises(base)


# -- The warning about answers that have not passed ------------------------------------------------

SENTENCES = {
    Standing.FAILED: "The latest check of {} failed.",
    Standing.CHANGED: "Your code differs from the last version that passed {}.",
    Standing.NEVER_PASSED: "Your code has not yet passed {}.",
}


def caveat(lab: Lab, bundle: Bundle, exercises: Sequence[str]) -> str:
    """Return the warning for a tour that runs these exercises or milestones, or "" if all have passed."""
    if is_under_nbgrader():  # no results are saved there
        return ""
    standings = {exercise: _standing(lab, bundle, exercise) for exercise in exercises}
    not_passed = [exercise for exercise in exercises if standings[exercise] is not Standing.PASSED]
    if not not_passed:
        return ""
    sentences = []
    for kind, sentence in SENTENCES.items():
        if affected := [exercise for exercise in not_passed if standings[exercise] is kind]:
            sentences.append(sentence.format(listed(affected)))
    sentences.append(f'A tour can miss bugs that the checks find, so start with check("{not_passed[0]}").')
    return " ".join(sentences)


def is_outdated(lab: Lab, bundle: Bundle, exercises: Sequence[str]) -> bool:
    """Whether the learner has edited one of these answers since `bundle` was made."""
    try:
        current = _bundle(lab, exercises)
    except CourseError:  # a project's program no longer loads
        return True
    if current.bases != bundle.bases:
        return True
    return any(
        fingerprint(lab, current, exercise) != fingerprint(lab, bundle, exercise) for exercise in exercises
    )


def _standing(lab: Lab, bundle: Bundle, exercise: str) -> Standing:
    """Return an exercise's standing. A solution that was loaded in place of earlier work counts as passed."""
    exercise_lab = lab_of(exercise)
    is_from_earlier_lab = exercise_lab.id != lab.id
    if is_from_earlier_lab:
        bundle = dict(bundle.bases)[exercise_lab.id]
    was_loaded = is_from_earlier_lab or _is_from_earlier_notebook(exercise)
    if was_loaded and _is_reference_solution(exercise_lab, bundle, exercise):
        return Standing.PASSED
    return standing(exercise_lab, bundle, exercise)


def _is_from_earlier_notebook(exercise: str) -> bool:
    """Whether a cell that has run loads this exercise's answer with ``use_answers``."""
    return any(exercise in used_answers(cell.source) for cell in recorder.cells())


def _is_reference_solution(lab: Lab, bundle: Bundle, exercise: str) -> bool:
    source = answer_cell([section.source for section in bundle.sections], exercise)
    return source in (lab.released_answers().get(exercise), reference_solutions.course_answer(lab, exercise))
