"""Rewrite the README's pictures in ``docs/pictures/``: python -m docs.website.demos.pictures

The screenshots need Chromium, and the feedback page needs the grader's sandbox.
"""

import re
import shutil
import subprocess
import sys
from pathlib import Path
from tempfile import TemporaryDirectory

from playwright.sync_api import Browser, sync_playwright

from docs.website.demos import classroom
from docs.website.demos.failover import Animation, failover_run
from docs.website.demos.layout import ROOT
from docs.website.demos.raft import faulty_program
from grading.authoring.tours import tours_of
from grading.content.course import open_lab
from labkit import load_lab
from labkit.course.checking.runner import in_process, run_job
from labkit.course.checking.suite import Job

FOLDER = ROOT / "docs" / "pictures"
SCALE = 1.5
PYTHON = re.compile(r"(?s)```python\n(.*?)```")


def counterexample_html() -> str:
    """Return the report that a student gets for a commit rule that ignores the entry's term."""
    report = run_job(Job(load_lab("09"), faulty_program(), "9.R"), in_process)
    return f'<body style="margin: 16px; font: 14px system-ui">{report._repr_mimebundle_()["text/html"]}'


def feedback_html() -> str:
    """Return the feedback page of a student in the sample class."""
    with TemporaryDirectory() as folder:
        classroom.write(Path(folder))
        return Path(folder, "feedback", "student-02.html").read_text(encoding="utf-8")


def screenshot(browser: Browser, html: str, width: int, path: Path) -> None:
    """Save the top of a page, down to the end of its first report."""
    tab = browser.new_page(
        viewport={"width": width, "height": 2000}, device_scale_factor=SCALE, java_script_enabled=False
    )
    tab.set_content(html)
    report = tab.locator(".lk-report").first.bounding_box()
    assert report is not None
    tab.screenshot(
        path=path, clip={"x": 0, "y": 0, "width": width, "height": report["y"] + report["height"] + 16}
    )


def tour_screenshot(browser: Browser, path: Path) -> None:
    """Save the step of lab 09's recorded tour in which the leader is cut off."""
    lab = open_lab("09")
    (tour,) = [tour for tour in tours_of(lab) if tour.name == "replication_tour"]
    tab = browser.new_page(
        viewport={"width": 880, "height": 900}, device_scale_factor=SCALE, reduced_motion="reduce"
    )
    tab.set_content(tour.recorded(lab.lab).html())
    for _ in range(2):
        tab.locator(".lk-next").click()
    tab.locator(".lk-tour").screenshot(path=path)


def save_throughput_chart(path: Path) -> None:
    """Run the sweep of docs/final_project.md as a student would, and save its chart."""
    tutorial = (ROOT / "docs" / "own_protocol.md").read_text(encoding="utf-8")
    ((bug, fix),) = re.findall(r"```diff\n-(.*)\n\+(.*)\n```", tutorial)
    baseline, sweep, *_ = PYTHON.findall((ROOT / "docs" / "final_project.md").read_text(encoding="utf-8"))
    with TemporaryDirectory() as folder:
        Path(folder, "chain.py").write_text(PYTHON.findall(tutorial)[0].replace(bug, fix), encoding="utf-8")
        Path(folder, "baseline.py").write_text(baseline, encoding="utf-8")
        script = f"{sweep.rstrip()}.save({str(path)!r})"  # the sweep ends in its chart
        subprocess.run([sys.executable, "-c", script], cwd=folder, check=True)


def main() -> None:
    """Write the pictures."""
    (FOLDER / "failover.svg").write_text(Animation(failover_run()).svg() + "\n", encoding="utf-8")
    save_throughput_chart(FOLDER / "throughput.svg")
    with sync_playwright() as playwright:
        browser = playwright.chromium.launch(executable_path=shutil.which("chromium"))
        screenshot(browser, counterexample_html(), 880, FOLDER / "counterexample.png")
        screenshot(browser, feedback_html(), 840, FOLDER / "feedback.png")
        tour_screenshot(browser, FOLDER / "tour.png")


if __name__ == "__main__":
    main()
