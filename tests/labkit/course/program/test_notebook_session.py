"""Output in a real kernel: hints under Run All, checks after a restart, and progress."""

import os
from pathlib import Path
from typing import Any

import nbformat
import pytest
from nbclient import NotebookClient

from labkit.course.files.lab_contents import Lab
from labkit.course.program import answers
from tests.testkit.museum import COUNT, REPLY, SAVE, SETUP, answer, make_lab, program

SOLVED = answer(COUNT, SAVE, REPLY)
STUB = answer('raise NotImplementedError("Exercise 5.1: count the guest and reply")')
SIMULATE = 'from labkit import simulate\nsimulate(Counter, 1, client=Door, workload={"c1": [("enter",)]})'

SLOW_CHECK = """

@checks("5.2", "lasts until progress is shown")
def slow(program):
    import threading
    from labkit.testing.display import ticker

    drawn, draw = threading.Event(), ticker.Ticker._draw
    ticker.Ticker._draw = lambda self: (draw(self), drawn.set())
    print("from the program")
    drawn.wait(60)
    ticker.Ticker._draw = draw
"""


class Interactive(NotebookClient):
    """Runs cells as JupyterLab does, with stdin allowed, and records everything that was ever shown."""

    shown: tuple[str, ...] = ()

    async def async_start_new_kernel_client(self) -> Any:
        client = await super().async_start_new_kernel_client()
        client.allow_stdin = True
        return client

    def process_message(self, msg: Any, cell: Any, cell_index: int) -> Any:
        self.shown += (msg["content"].get("data", {}).get("text/plain", ""),)
        return super().process_message(msg, cell, cell_index)


@pytest.fixture
def lab(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Lab:
    monkeypatch.setenv("LABKIT_ROOT", str(tmp_path))
    monkeypatch.setenv("LABKIT_BUDGET", "small")
    monkeypatch.delenv("LABKIT_STRICT", raising=False)
    monkeypatch.delenv("JPY_SESSION_NAME", raising=False)
    return make_lab(tmp_path)


def notebook_of(*sources: str) -> Any:
    return nbformat.v4.new_notebook(cells=[nbformat.v4.new_code_cell(source) for source in sources])


def run(lab: Lab, *sources: str) -> Interactive:
    """Run the setup cell and then these cells in a new kernel."""
    notebook = notebook_of(SETUP, *sources)
    client = Interactive(notebook, timeout=300, resources={"metadata": {"path": str(lab.folder)}})
    client.execute()
    return client


def texts(cell: Any) -> list[str]:
    return [output.get("text") or output.data.get("text/plain", "") for output in cell.outputs]


@pytest.mark.slow
def test_after_a_restart_a_written_exercise_is_not_run_yet(lab: Lab, monkeypatch: pytest.MonkeyPatch) -> None:
    path = lab.folder / "05_museum.ipynb"
    notebook = nbformat.read(path, 4)
    next(cell for cell in notebook.cells if cell.id == "ex-05-1").source = SOLVED
    notebook.cells.append(nbformat.v4.new_code_cell(SIMULATE, id="run-05-added"))
    nbformat.write(notebook, path)
    nbformat.write(notebook_of(STUB), lab.root / "untouched.ipynb")
    monkeypatch.setenv("JPY_SESSION_NAME", os.fspath(path))
    open_other = f"import os; os.environ['JPY_SESSION_NAME'] = {os.fspath(lab.root / 'untouched.ipynb')!r}"
    exercise, part = 'check("5.1")', 'check("5.C")'
    cells = run(
        lab, exercise, part, SIMULATE, STUB, exercise, open_other, exercise, SOLVED, exercise
    ).nb.cells
    first, waiting, simulated, _, stale, _, untouched, _, solved = ("".join(texts(c)) for c in cells[1:])
    assert first == stale
    assert first.startswith("○ Exercise 5.1: not run yet. ")
    assert all("Run > Run All Above Selected Cell" in text for text in (first, waiting, simulated))
    assert waiting.startswith("○ Part 5.C: waits for 5.1 (not run yet).")
    assert "exercise 5.1, which you have written but not run" in simulated
    assert untouched.startswith("○ Exercise 5.1: not written yet: replace the raise line")
    assert solved.startswith("✓")


@pytest.mark.slow
def test_without_the_notebook_file_a_saved_answer_counts_as_written(lab: Lab) -> None:
    answers.keep_answers(lab, program(lab, COUNT, SAVE, REPLY), "5.1")
    _, restarted, _, reset = run(lab, 'check("5.1")', STUB, 'check("5.1")').nb.cells
    assert "not run yet" in texts(restarted)[0]
    assert "not written yet" in texts(reset)[0]


@pytest.mark.slow
def test_a_slow_check_shows_progress_and_then_removes_it(lab: Lab) -> None:
    with (lab.folder / "checks.py").open("a", encoding="utf-8") as file:
        file.write(SLOW_CHECK)
    hurry = "from labkit.testing.display import ticker; ticker.DELAY_S = ticker.INTERVAL_S = 0.05"
    client = run(lab, hurry, 'check("5.2")', 'print("before")\ncheck("5.2")')
    progress = [text for text in client.shown if text.startswith("Checking 5.2 (")]
    assert any(text.endswith("check 1 of 1: lasts until progress is shown") for text in progress)
    alone, shared = client.nb.cells[-2:]
    report = "✓ Exercise 5.2: the check passed"
    assert texts(alone) == ["from the program\n", report]
    assert "".join(texts(shared)) == f"before\nfrom the program\n{report}"
