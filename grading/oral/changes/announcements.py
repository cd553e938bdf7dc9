"""Read the lines with which a changed program announces that its change takes effect.

The program runs in a sandbox, so it reports by printing. With ``request_id > self.last`` changed to ``>=``, a
handler call for a duplicate request prints:

>>> printed = [
...     "labkit-function",
...     "labkit-argument source = 'c1'",
...     "labkit-condition",
...     "labkit-value request_id = 1",
...     "labkit-value self.last = 1",
...     "labkit-change",
... ]
>>> values_read(printed, known=["'c1'"])
['request_id = 1, self.last = 1']
"""

from collections.abc import Container, Sequence

from grading.oral.changes.observation import Observation
from labkit.nodes.trace import events_of
from labkit.reports.background import Background
from labkit.reports.recording.run_step import RunStep

ENTERS = "labkit-function"
"""The output when the changed function is called."""
RECEIVES = "labkit-argument "
"""The start of the output for each argument of that function."""
EVALUATES = "labkit-condition"
"""The output before a changed condition is evaluated."""
READS = "labkit-value "
"""The start of the output for each operand of that condition."""
TAKES_EFFECT = "labkit-change"
"""The output of a changed program each time that the change takes effect."""

RECEIVED_MAX = 160
"""The most characters for a printed argument."""


def printed_lines(call: RunStep) -> list[str]:
    """Return all that a handler printed."""
    return [effect[1].strip() for effect in call.requested_effects if effect[0] == "print"]


def affected_calls(announced: Observation) -> list[int]:
    """Return the indexes of the handler calls of a recorded run in which the change takes effect."""
    return [index for index, call in enumerate(announced.calls) if TAKES_EFFECT in printed_lines(call)]


def affected_entries(call: RunStep, background: Background) -> dict[int, object]:
    """Return the log entries in whose application the change takes effect, by their index in the call.

    This is for programs that run on a replicated log from the lab, which `background` describes.
    """
    applied: list[object] = []
    affected = {}
    for effect in background.foreground(call.event, events_of(call.requested_effects, call.node)).effects:
        if effect.kind == "apply":
            applied += effect.data
        elif applied and effect.kind == "print" and effect.data.strip() == TAKES_EFFECT:
            affected[len(applied) - 1] = applied[-1]
    return affected


def values_read(printed: Sequence[str], known: Container[str]) -> list[str]:
    """List the arguments and operands each time the change takes effect. Omit `known` argument values."""
    evaluations = []
    arguments: list[str] = []
    operands: list[str] = []
    for line in printed:
        if line == ENTERS:
            arguments = []
        elif line == EVALUATES:
            operands = []
        elif line.startswith(RECEIVES):
            _, _, value = line.partition(" = ")
            if value not in known:
                arguments.append(line.removeprefix(RECEIVES))
        elif line.startswith(READS):
            operands.append(line.removeprefix(READS))
        elif line == TAKES_EFFECT:
            evaluations.append(", ".join(dict.fromkeys(arguments + operands)))

    distinct = list(dict.fromkeys(filter(None, evaluations)))
    return distinct[:1] + [f"then {text}" for text in distinct[1:]]
