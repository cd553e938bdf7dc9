"""Run a lab's guided tours in a terminal, or record them.

A tour runs a student's program on real processes, one narrated step at a time. If that is not possible, the
notebook shows a recording of the reference solution instead. This command records lab 09's tours:

    python -m grading.authoring.tours 09 --record
"""

import argparse
import asyncio
import os
import sys
import time
from contextlib import suppress
from importlib import import_module
from pathlib import Path

from grading.authoring.programs import bundle_of, designs, is_project, read_program
from grading.authoring.stored import wrong_answers
from grading.content.course import CourseLab, open_lab
from labkit.course.files.built_given import WORKING_COPY
from labkit.course.study.predictions import predict
from labkit.course.tour import Run, Tour
from labkit.course.tour.live import LiveTour
from labkit.course.tour.recording import RecordedTour, save_tour
from labkit.course.tour.script import TourStep
from labkit.loading.bundle import Bundle
from labkit.support.errors import CourseError

READING_S = 2
"""A recording waits this long before its first step, as a student does, so that the nodes have settled."""


def tours_file(lab: CourseLab) -> Path:
    """Return the path of a lab's tours, relative to its folder."""
    in_package = Path("support", "tours.py")
    return in_package if (lab.lab.folder / in_package).exists() else Path("tours.py")


def tours_of(lab: CourseLab) -> list[Tour]:
    """Change into the lab's folder, as a notebook's kernel does, and import the lab's tours from there.

    A process can do this for only one lab, because the labs' modules have the same names.
    """
    os.chdir(lab.lab.folder)
    sys.path.insert(0, str(lab.lab.folder))
    module = import_module(".".join(tours_file(lab).with_suffix("").parts))
    return [value for value in vars(module).values() if isinstance(value, Tour)]


def program_of(lab: CourseLab, wrong: str = "") -> Bundle:
    """Return the reference solution, or the first wrong answer whose name contains `wrong`."""
    if wrong:
        matching = [answer for answer in wrong_answers(lab) if wrong in answer.name]
        if not matching:
            raise CourseError(f"no wrong answer of lab {lab.id} has {wrong!r} in its name")
        return matching[0].bundle(lab)
    if is_project(lab):
        return bundle_of(lab, read_program(designs(lab)["reference"]))
    setup_cells = lab.submitted()
    return lab.program(setup_cells, exercises=())


def with_pause(step: TourStep, pause_s: float) -> TourStep:
    """Return a version of the step that blocks the event loop for `pause_s` seconds when it first waits.

    This tests that a tour survives when the student runs a slow cell in the meantime.
    """

    async def action(run: Run) -> str:
        asyncio.get_running_loop().call_soon(time.sleep, pause_s)
        return await step.action(run)

    return step._replace(action=action)


async def play(
    lab: CourseLab, tour: Tour, program: Bundle, *, record: bool = False, pages: Path | None = None
) -> bool:
    """Run a tour on `program`, print its narration, and return whether it passed.

    With `record`, the run becomes the lab's recording. `pages` is a folder in which to save it as HTML.
    """
    if is_project(lab) and tour.monitor is None:
        raise CourseError(f"{tour.name} needs a monitor, or its recording would show the solution's state")
    live = LiveTour(tour, lambda: program)
    if record:
        await asyncio.sleep(READING_S)
    await live.play()
    status = "passed" if live.passed else "failed"
    print(f"{tour.name}: {status}\n{live!r}\n", flush=True)
    if pages:
        slides = RecordedTour(tour, live.snapshots, live.cluster, "This is a recording of your run.")
        pages.mkdir(parents=True, exist_ok=True)
        (pages / f"{tour.name}.html").write_text(f'<meta charset="utf-8">{slides.html()}', encoding="utf-8")
    if record:
        save_tour(live, tour.path_in(lab.lab), is_project=is_project(lab))
    return live.passed


def _parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(prog="python -m grading.authoring.tours", description=__doc__)
    parser.add_argument("lab", help="the lab's number")
    parser.add_argument("names", nargs="*", help="the tours to play (default: all)")
    parser.add_argument("--ray", action="store_true", help="run on Ray instead of plain processes")
    parser.add_argument(
        "--pause", type=float, default=0, metavar="SECONDS", help="block the kernel in each step"
    )
    parser.add_argument("--pages", type=Path, metavar="FOLDER", help="save each run there as a web page")
    choice = parser.add_mutually_exclusive_group()
    choice.add_argument("--record", action="store_true", help="save each run in the lab's recorded/ folder")
    choice.add_argument(
        "--wrong", default="", metavar="TEXT", help="run the wrong answer with TEXT in its name"
    )
    return parser


def main() -> int:
    """Run the command, and return 0 if all tours passed."""
    parser = _parser()
    arguments = parser.parse_args()
    os.environ["LABKIT_CLUSTER"] = "ray" if arguments.ray else "subprocess"
    os.environ[WORKING_COPY] = "1"
    pages = arguments.pages.resolve() if arguments.pages else None  # before tours_of changes the directory

    lab = open_lab(arguments.lab)
    tours = {tour.name: tour for tour in tours_of(lab)}
    program = program_of(lab, arguments.wrong)
    for name in arguments.names:
        if name not in tours:
            parser.error(f"lab {lab.id} has no tour {name}; it has {', '.join(tours)}")

    _ask_predictions(lab)
    for tour in tours.values():
        tour.steps = [with_pause(step, arguments.pause) for step in tour.steps]
    passed = [
        asyncio.run(play(lab, tours[name], program, record=arguments.record, pages=pages))
        for name in arguments.names or tours
    ]
    return 0 if all(passed) else 1


def _ask_predictions(lab: CourseLab) -> None:
    """Run the cells that ask the student to predict an outcome, as the notebook would before a tour.

    A tour's step can reveal the answer to such a question. In strict mode, the step fails if it names a
    question or an option that these cells did not define.
    """
    os.environ["LABKIT_STRICT"] = "1"
    for part in lab.parts:
        for cell in part.cells:
            if cell.kind != "predict":
                continue
            with suppress(NameError):  # the question quotes a notebook variable
                exec(cell.solved, {"predict": predict})


if __name__ == "__main__":
    sys.exit(main())
