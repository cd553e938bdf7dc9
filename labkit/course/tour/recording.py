"""Save a tour, and show it again as slides.

If an exercise is unanswered, or processes are unavailable, the learner sees a recording of the reference
solution instead.

A recording stores the contents of each picture, which is drawn when the recording is shown.
"""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any

from labkit.cluster.merge import ENDS as OPERATION_OUTCOMES
from labkit.cluster.recording import load_recording
from labkit.course.files.strict import is_strict
from labkit.course.study.predictions import reveal, was_asked
from labkit.course.tour.picture import picture_of
from labkit.course.tour.script import Script
from labkit.figures.guide import Guide, Narration
from labkit.figures.tour import Slides
from labkit.nodes.trace import Trace
from labkit.support.errors import CourseError
from labkit.testing.running.recorded_cluster import Recorded

RECORDED_KINDS = ("start", "crash", "pause", "resume", "net", "invoke", *OPERATION_OUTCOMES)
"""The events in a tour's recording. The others are bulky, and could reveal a project's solution."""


def load_tour(script: Script, path: Path, reason: str) -> RecordedTour:
    """Load the recording of the reference solution's tour. `reason` says why it is shown."""
    if not path.is_file():
        raise CourseError(f"{path} is missing. Run labkit lab to restore it. {reason}".strip())
    recording = load_recording(path)
    notice = f"This is a recording of the reference solution. {reason}".strip()
    return RecordedTour(script, recording.snapshots, Recorded(recording), notice)


def save_tour(tour: Any, path: Path, *, is_project: bool = True) -> None:
    """Save a ``LiveTour`` that has passed. The file has no answers, and of messages only their labels.

    A project's pictures also name no timers or disk writes, and have only messages of the given classes.
    """
    if not tour.passed:
        raise CourseError(f"{path.name} was not recorded, because the tour failed:\n{tour!r}")
    recording = tour.cluster.recording()
    trace = Trace(recording.trace.nodes, [tuple(event) for event in recording.trace.of_kind(*RECORDED_KINDS)])
    stripped = replace(
        recording,
        bundle=recording.bundle.without_answers(),
        trace=trace,
        observations={},
        snapshots=tour.public_snapshots() if is_project else tour.snapshots,
    )
    path.parent.mkdir(exist_ok=True)
    stripped.save(path)


class RecordedTour(Slides):
    """A tour that has already run. `cluster` is its closed ``Cluster``, or a ``Recorded`` in its place.

    `notice` says whose run this is. `snapshots` has one entry for the introduction, and one for each step::

        {"panel": {...}, "caveat": ""}
        {"panel": {...}, "text": "n2 leads now.", "tone": "passed", "reveals": [("failover", "yes")]}

    - "caveat" is a warning about the code that ran, for example that it has failed a check.
    - "shows" names the views of the slide, and "step" or "members" has the contents of its picture.
    - "tone" selects the guide's colour.
    - "reveals" has the outcomes of questions that the learner was asked to predict.
    """

    def __init__(
        self, script: Script, snapshots: Sequence[dict[str, Any]], cluster: Any, notice: str
    ) -> None:
        self.cluster = cluster
        introduction = Narration(f"{script.title} (a recording)", script.introduction, notes=(notice,))
        guide = script.new_guide(introduction, snapshots[0].get("caveat", ""))
        first_sentence = notice.partition(". ")[0].rstrip(".")
        recording_fields = {"isRecorded": True, "isRunning": False, "caption": first_sentence}

        slides = [
            {**snapshots[slide_number]["panel"], **recording_fields, "guide": bar, "stage": slide_number}
            for slide_number, bar in enumerate(_replay_narration(guide, steps=snapshots[1:]))
        ]
        for slide, snapshot in zip(slides, snapshots, strict=True):
            slide["picture"] = picture_of(snapshot)

        self.steps = guide.steps  # the narration of each step
        self.passed = guide.shown.tone == "passed"
        super().__init__(slides, f"{script.title}. {notice}\n{guide.text()}", guide)

    def close(self) -> None:
        """Do nothing, since a recording has no processes."""


def _replay_narration(guide: Guide, steps: Sequence[dict[str, Any]]) -> Iterator[object]:
    """Take a new guide through the recorded steps. Yield its bar for the introduction and after each step."""
    restart_caption = "Replay the recording"  # on the main button, after the last step
    yield guide.bar(restart=restart_caption)
    for number, step in enumerate(steps, 1):
        guide.begin()
        guide.finish(step["text"], step["tone"], revealed(step["reveals"]), continues=number < len(steps))
        yield guide.bar(restart=restart_caption)


def revealed(reveals: Iterable[Sequence[Any]]) -> list[str]:
    """Return a line for each (prediction key, outcome), with the question and the learner's guess.

    A question whose cell has not run is left out, because the step's narration gives the outcome anyway.
    """
    outcomes = [reveal(key, *outcome) for key, *outcome in reveals if was_asked(key) or is_strict()]
    texts = [getattr(outcome, "paragraph", outcome.text) for outcome in outcomes]
    return [" ".join(text.split()).removesuffix(".") + "." for text in texts]
