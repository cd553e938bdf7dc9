"""Execute a notebook from top to bottom in a real kernel, in a temporary copy of the course.

The build uses ``execute`` to test that a lab's notebooks run, both with and without the solutions.

The copy contains only the folders that students receive (``labs/`` and ``datasets/``). Saved answers are not
copied, so a run can neither read nor change them. Solutions to earlier notebooks and labs are added, unless
the run simulates a new learner. Executed notebooks are saved in ``build/executed/``.
"""

from __future__ import annotations

import os
import shutil
import tempfile
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from grading.authoring.batch_kernel import run_notebook
from grading.authoring.claims import kernel_code
from grading.content.course import CourseLab, open_lab
from grading.content.source import Claim
from labkit.notebook.course.cells import OUTCOME_SUFFIX
from labkit.notebook.course.lab import SOLUTIONS
from labkit.notebook.program.answers import earlier_labs

CELL_TIMEOUT_S = 300
UNWANTED = shutil.ignore_patterns(".ipynb_checkpoints", "__pycache__", ".labkit", "answers.json")
"""Files to omit from the copy. If ``answers.json`` were hard-linked, a run would overwrite the original."""
KIT = Path(__file__).resolve().parents[2]
"""The folder that contains the ``labkit`` and ``grading`` packages."""


@dataclass(frozen=True, slots=True)
class Executed:
    """The result of one code cell: its output as text, its exceptions and its stderr.

    `false_claims` contains a message for each failed claim. A claim is an author's assertion about the cell.
    """

    id: str
    text: str
    error: str
    stderr: str
    false_claims: tuple[str, ...] = ()


def execute(
    lab: CourseLab,
    name: str,
    text: str,
    keep: str,
    *,
    strict: bool,
    cluster: str,
    bring_back: str = "",
    new_learner: bool = False,
    claims: Mapping[str, Sequence[Claim]] | None = None,
    budget: str = "small",
) -> list[Executed]:
    """Execute a notebook, and return each code cell's result. A cell's exception does not stop the run.

    - `name` and `text`: the notebook's file name in the lab's folder, and its JSON.
    - `keep`: the subfolder of ``build/executed/`` in which to save the executed notebook.
    - `strict`: whether a check that does not pass raises an exception.
    - `cluster`: how cells start real processes: "ray", "subprocess", or "recorded" to show only recordings.
    - `bring_back`: a folder to copy into the real lab after the run. Setting it also turns on recording.
    - `new_learner`: whether to run without any solutions.
    - `claims`: the author's assertions to evaluate after a cell, by the cell's id.
    - `budget`: the name of the factor that scales the number of runs per check.
    """
    import nbformat
    from nbclient import NotebookClient

    notebook = nbformat.reads(text, as_version=4)
    false_claims: dict[str, list[str]] = {}

    async def evaluate_claims(cell: Any, **_: Any) -> None:
        for claim in (claims or {}).get(cell.id, ()):
            output = _whole_output(notebook.cells, cell.id)
            if failure := await _evaluate_claim(client.kc, lab, claim, output):
                false_claims.setdefault(cell.id, []).append(failure)

    with (
        course_copy(lab, name, new_learner=new_learner, link_other_labs=True) as folder,
        environment(strict=strict, cluster=cluster, record=bool(bring_back), budget=budget),
    ):
        client = NotebookClient(
            notebook,
            timeout=CELL_TIMEOUT_S,
            iopub_timeout=CELL_TIMEOUT_S,  # by default, output that is 4 s late is dropped
            allow_errors=True,
            kernel_name="python3",
            extra_arguments=["--log-level=ERROR"],
            on_cell_executed=evaluate_claims,
            resources={"metadata": {"path": str(folder)}},
        )
        run_notebook(client)
        if bring_back and (folder / bring_back).is_dir():
            shutil.copytree(folder / bring_back, lab.lab.folder / bring_back, dirs_exist_ok=True)

    path = executed_path(lab, keep, name)
    path.parent.mkdir(parents=True, exist_ok=True)
    nbformat.write(notebook, path)
    code_cells = (cell for cell in notebook.cells if cell.cell_type == "code")
    return [_cell_result(cell, false_claims.get(cell.id, ())) for cell in code_cells]


def _whole_output(cells: Sequence[Any], cell_id: str) -> str:
    """Return the output of a cell as the author wrote it.

    The build may split a cell "ID" into "ID" and "ID_outcome". For the latter, return the output of both.
    """
    halves = [cell for cell in cells if cell_id in (cell.id, cell.id + OUTCOME_SUFFIX)]
    outputs = [_cell_result(cell).text for cell in halves]
    return "\n".join(output for output in outputs if output)


def executed_path(lab: CourseLab, keep: str, name: str) -> Path:
    """Return the file in which ``execute`` saves the notebook `name`."""
    return lab.lab.root / "build" / "executed" / keep / name


async def _evaluate_claim(kernel: Any, lab: CourseLab, claim: Claim, output: str) -> str:
    """Evaluate a claim in the kernel. Return a failure message with file and line, or "" if it holds."""
    file = f"grading/{lab.name}/{claim.cell.file}"
    marker_line = claim.cell.line  # the claim's code starts below its cell marker
    code = kernel_code(claim.cell.text, file, marker_line + 1, output)
    options = {"silent": True, "store_history": False, "stop_on_error": False, "allow_stdin": False}
    # Wait until the kernel is idle, not just for its reply. Otherwise, the interrupt signal that starts the
    # kernel's shutdown could arrive while the kernel is still busy with the last claim.
    response = await kernel.execute_interactive(
        code, timeout=CELL_TIMEOUT_S, output_hook=lambda _: None, **options
    )
    reply = response["content"]
    if reply["status"] == "ok":
        return ""
    if reply.get("ename") == "FalseClaim":  # its message already has the file and line
        return str(reply["evalue"])
    return f"{file}:{marker_line}: the claim raised {reply.get('ename')}"


@contextmanager
def course_copy(
    lab: CourseLab, notebook: str, *, new_learner: bool = False, link_other_labs: bool = False
) -> Iterator[Path]:
    """Make a temporary copy of the course for running `notebook` (a file name), and yield the lab's folder.

    The copy contains the solutions of earlier labs and notebooks, but never this notebook's own. With
    `new_learner`, it contains no solutions at all, even if the solutions package is installed.

    `link_other_labs` hard-links the other labs' files, which is faster. Never use this option with a
    student's code, which could then overwrite the originals.
    """

    def copy(source: str, target: str) -> None:
        is_in_other_lab = source.startswith(str(lab.lab.root / "labs")) and lab.name not in source
        if link_other_labs and is_in_other_lab:
            with suppress(OSError):  # copy the file if linking fails, for example across file systems
                os.link(source, target)
                return
        shutil.copy2(source, target)

    with tempfile.TemporaryDirectory(prefix="labkit-course-") as temporary:
        course = Path(temporary)
        for name in ("labs", "datasets"):
            if (lab.lab.root / name).is_dir():
                shutil.copytree(lab.lab.root / name, course / name, ignore=UNWANTED, copy_function=copy)

        lab_folder = course / "labs" / lab.name
        if lab.project:  # remove any project file that the instructor left in the lab's folder
            (lab_folder / lab.project.file).unlink(missing_ok=True)
        if new_learner:
            hide_installed_solutions(lab_folder)
        else:
            lab.release_answers(course, before=notebook)
            _write_earlier_solutions(lab, course)
        yield lab_folder


def _write_earlier_solutions(lab: CourseLab, folder: Path) -> None:
    """Write to `folder` the reference solutions of all labs that `lab` builds on, transitively."""
    for lab_id in earlier_labs(lab.lab.given_source):
        earlier = open_lab(lab_id, lab.lab.root)
        earlier.release_answers(folder)
        _write_earlier_solutions(earlier, folder)


def hide_installed_solutions(folder: Path) -> None:
    """For a kernel that starts in `folder`, shadow the solutions package with an empty one."""
    (folder / SOLUTIONS.name).mkdir()
    (folder / SOLUTIONS.name / "__init__.py").touch()


@contextmanager
def environment(*, strict: bool, cluster: str, record: bool = False, budget: str = "small") -> Iterator[None]:
    """Temporarily configure new kernels: set the LABKIT_* variables and add labkit to PYTHONPATH.

    LABKIT_ROOT is unset, so that a kernel uses the course in its working directory.
    """
    variables = {
        "LABKIT_STRICT": str(int(strict)),
        "LABKIT_RECORD": str(int(record)),
        "LABKIT_BUDGET": budget,
        "LABKIT_CLUSTER": cluster,
        "LABKIT_DATABASES": "recorded",  # the claims of notebook 22b describe recorded database runs
        "PYTHONPATH": os.pathsep.join(filter(None, [str(KIT), os.environ.get("PYTHONPATH")])),
        "PYDEVD_DISABLE_FILE_VALIDATION": "1",
        "JUPYTER_PREFER_ENV_PATH": "1",
    }
    before = {name: os.environ.get(name) for name in [*variables, "LABKIT_ROOT"]}
    os.environ.pop("LABKIT_ROOT", None)
    os.environ.update(variables)
    try:
        yield
    finally:
        for name, value in before.items():
            if value is None:
                os.environ.pop(name, None)
            else:
                os.environ[name] = value


def _cell_result(cell: Any, false_claims: Sequence[str] = ()) -> Executed:
    """Collect the outputs of an nbformat cell."""
    errors = []
    displayed = []
    stdout = []
    stderr = []
    for output in cell.outputs:
        if output.output_type == "error":
            errors.append(f"{output.ename}: {output.evalue}")
        elif output.output_type == "stream" and output.name == "stdout":
            stdout.append(output.text)
        elif output.output_type == "stream" and output.name == "stderr":
            stderr.append(output.text)
        elif "data" in output:
            displayed.append(output.data.get("text/plain", ""))

    pieces = ["".join(stdout), *displayed]
    text = "\n".join(piece for piece in pieces if piece)
    return Executed(cell.id, text, "\n".join(errors), "\n".join(stderr), tuple(false_claims))
