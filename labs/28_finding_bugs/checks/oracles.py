"""Call one of the learner's two oracles."""

from __future__ import annotations

from collections.abc import Callable

from given_observations import Ops, State, finding_error

from labkit import Requirement, expect
from labkit.testing import Program, ProgramError

VALID_RESULT = Requirement("an oracle returns a description of the violation, or None")


def finding_of[Input: (Ops, State)](
    program: Program, oracle: str, observation: Input, listing: Callable[[Input], str]
) -> str | None:
    try:
        finding: str | None = program.call(oracle, observation)
    except ProgramError as raised:
        if type(raised) is ProgramError:  # the oracle raised an exception, so show its input
            raised.args = (f"{raised}\n{listing(observation)}",)
        raise
    error = finding_error(finding)
    expect(not error, f"{oracle} {error}", rule=VALID_RESULT)
    return finding
