"""Claim cells: evaluated in both executions of a notebook, and never handed out."""

from pathlib import Path

import pytest

from grading.__main__ import main
from grading.authoring.build import generated_files
from grading.authoring.claims import FalseClaim, evaluate
from grading.content.course import CourseLab
from grading.content.lint import SourceError, read_checked, style_warnings
from labkit.course.program.reference_solutions import course_answer
from tests.testkit.tiny import copy_course

LAST = "# %% check=90.E"


@pytest.fixture
def lab(tmp_path: Path) -> CourseLab:
    return copy_course(tmp_path)


def edited(lab: CourseLab, old: str, new: str) -> CourseLab:
    source = lab.own / "source.py"
    assert source.read_text().count(old) == 1
    source.write_text(source.read_text().replace(old, new))
    return CourseLab(lab.lab, lab.own)


def test_claims_change_nothing_that_is_built_or_looked_up(lab: CourseLab) -> None:
    before = generated_files(lab), lab.notebooks(solved=True), course_answer(lab.lab, "90.2")
    long_claim = "# %% claim\n" + "assert double\n" * 30
    claimed = edited(lab, "# %% check=90.2", f"{long_claim * 4}\n# %% check=90.2")
    assert len(claimed.parts[0].claims) == 4
    assert (
        generated_files(claimed),
        claimed.notebooks(solved=True),
        course_answer(lab.lab, "90.2"),
    ) == before


CLAIMS = """# %% run
total = 6
print("total", total)
total + 1

# %% [markdown]
# The total is six.

# %% claim
private = total = 0
assert output.split() == ["total", "6", "7"]

# %% claim solved
assert double(2) == 4

# %% claim

assert total == 5

# %% claim
assert double(3) == 6

# %% claim solved
assert double(4) == 9

# %% run
from labkit.course.program.exercise import recorder
assert total == 6 and "private" not in globals()
assert not any("assert" in section.source for section in recorder.sections())

"""


@pytest.mark.slow
def test_false_claims_fail_the_build_with_their_location(
    lab: CourseLab, capsys: pytest.CaptureFixture[str]
) -> None:
    edited(lab, LAST, CLAIMS + LAST)
    lines = (lab.own / "source.py").read_text().splitlines()

    def at(statement: str) -> str:
        return f"grading/labs/90_tiny/source.py:{lines.index(statement) + 1}"

    command = ["--root", str(lab.lab.root), "build", "90"]
    assert main(command) == 0
    capsys.readouterr()
    assert main([*command, "--check"]) == 1
    total = f"{at('assert total == 5')}: false claim: assert total == 5, where total is 6"
    assert capsys.readouterr().out.splitlines() == [
        f"{total} (90_tiny.ipynb, solved)",
        f"{at('assert double(4) == 9')}: false claim: assert double(4) == 9, where double(4) is 8"
        " (90_tiny.ipynb, solved)",
        f"{total} (90_tiny.ipynb, as handed out)",
        f"{at('assert double(3) == 6')}: the claim raised NotImplementedError: Exercise 90.2: write it here"
        " (90_tiny.ipynb, as handed out)",
    ]


def test_a_failure_names_the_assertion_that_failed_and_its_message() -> None:
    source = "for n in numbers:\n    assert (\n        n < 2\n    ), 'too large'\nassert False"
    with pytest.raises(FalseClaim, match=r"^s:1[12]: false claim: assert n < 2, where n is 2 \(too large\)$"):
        evaluate(source, "s", 10, "", {"numbers": [1, 2]})


@pytest.mark.parametrize(
    ("before", "claim", "error"),
    [
        (LAST, "# %% claim\n1 == 2  # assert", "has no assert statement"),
        (LAST, "# %% claim", "has no assert statement"),
        (LAST, "# %% claim\nassert await x", "is not plain Python"),
        (LAST, "# %% claim always\nassert 1", "unknown cell marker 'claim always'"),
        (LAST, '# %% claim\n@exercise("90.2")\ndef double(n): assert n', "contains @exercise"),
        ("# %% setup", "# %% claim\nassert 1", "has no code cell above it"),
    ],
)
def test_an_invalid_claim_is_a_lint_error(lab: CourseLab, before: str, claim: str, error: str) -> None:
    edited(lab, before, f"{claim}\n\n{before}")
    with pytest.raises(SourceError, match=rf"source.py:\d+: .*{error}"):
        read_checked([lab.own / "source.py"])


def test_docstrings_do_not_count_towards_the_length_of_a_cell(lab: CourseLab) -> None:
    edited(lab, "Twice `number`.", "Twice `number`.\n" + "    - A requirement.\n" * 40)
    assert style_warnings(lab.files("source")) == []
    edited(lab, "    return 2 * number", "    pass\n" * 21 + "    return 2 * number")
    (warning,) = style_warnings(lab.files("source"))
    assert "this code cell has 26 lines" in warning


def test_checking_a_notebook_that_does_not_exist_is_an_error(
    lab: CourseLab, capsys: pytest.CaptureFixture[str]
) -> None:
    assert main(["--root", str(lab.lab.root), "build", "--check", "90b"]) == 2
    assert "has no notebook 90b; it has 90_tiny.ipynb" in capsys.readouterr().err


LINGERING_CLAIM = """
# %% run
import time
handlers = get_ipython().kernel.shell_handlers
reply = handlers["execute_request"]

async def reply_and_linger(*request):
    await reply(*request)
    time.sleep(0.5)

handlers["execute_request"] = reply_and_linger

# %% claim
assert handlers
"""


@pytest.mark.slow
def test_the_shutdown_does_not_interrupt_the_last_claim(
    lab: CourseLab, capfd: pytest.CaptureFixture[str]
) -> None:
    """The kernel replies before it is idle. An interrupt in between is logged as an error."""
    source = lab.own / "source.py"
    source.write_text(f"{source.read_text()}\n# %% [markdown]\n# The end.\n{LINGERING_CLAIM}")
    command = ["--root", str(lab.lab.root), "build", "90"]
    assert main(command) == 0
    assert main([*command, "--check"]) == 0
    assert "KeyboardInterrupt" not in capfd.readouterr().err
