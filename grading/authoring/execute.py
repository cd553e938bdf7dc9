"""Execute a notebook from top to bottom in a real kernel, in a temporary copy of the course.

The build uses ``execute`` to test that a lab's notebooks run, both with and without the solutions.

Executed notebooks are saved in ``build/executed/``.
"""

import shutil
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from grading.authoring.batch_kernel import run_notebook
from grading.authoring.claims import kernel_code
from grading.authoring.kernel_setup import course_copy, environment
from grading.content.course import CourseLab
from grading.content.source_cells import Claim
from labkit.course.files.cell_kinds import OUTCOME_SUFFIX

CELL_TIMEOUT_S = 300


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
            resources={"metadata": {"path": str(folder)}},
        )
        false_claims = _run_with_claims(client, lab, claims or {})
        if bring_back and (folder / bring_back).is_dir():
            shutil.copytree(folder / bring_back, lab.lab.folder / bring_back, dirs_exist_ok=True)

    path = executed_path(lab, keep, name)
    path.parent.mkdir(parents=True, exist_ok=True)
    nbformat.write(notebook, path)
    code_cells = (cell for cell in notebook.cells if cell.cell_type == "code")
    return [_cell_result(cell, false_claims.get(cell.id, ())) for cell in code_cells]


def _run_with_claims(
    client: Any, lab: CourseLab, claims: Mapping[str, Sequence[Claim]]
) -> dict[str, list[str]]:
    """Run the client's notebook, evaluating each cell's claims after it. Return the failures, by cell id."""
    false_claims: dict[str, list[str]] = {}

    async def evaluate_claims(cell: Any, **_: Any) -> None:
        for claim in claims.get(cell.id, ()):
            output = _whole_output(client.nb.cells, cell.id)
            if failure := await _evaluate_claim(client.kc, lab, claim, output):
                false_claims.setdefault(cell.id, []).append(failure)

    client.on_cell_executed = evaluate_claims
    run_notebook(client)
    return false_claims


def _whole_output(cells: Sequence[Any], cell_id: str) -> str:
    """Return the output of the author's whole cell, even if the build has split it.

    The halves of a cell "ID" are "ID" and "ID_outcome". For the latter, return the output of both.
    """
    halves = [cell for cell in cells if cell_id in (cell.id, cell.id + OUTCOME_SUFFIX)]
    outputs = [_cell_result(cell).text for cell in halves]
    return "\n".join(output for output in outputs if output)


def executed_path(lab: CourseLab, keep: str, name: str) -> Path:
    """Return the file in which ``execute`` saves the notebook `name`."""
    return lab.lab.root / "build" / "executed" / keep / name


async def _evaluate_claim(kernel: Any, lab: CourseLab, claim: Claim, output: str) -> str:
    """Evaluate a claim in the kernel. Return a failure message with file and line, or "" if it holds."""
    file = f"grading/labs/{lab.name}/{claim.cell.file}"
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
