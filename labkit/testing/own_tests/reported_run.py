"""The failing run of a learner's own test, with what the debugger needs to open that very run later.

The code may change in between. The process that ran the test therefore keeps the old definitions. Another
process has only the new code, and compares its run with the counterexample's *checksums*.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import AbstractContextManager, nullcontext, redirect_stdout
from dataclasses import dataclass, replace
from io import StringIO
from itertools import pairwise
from typing import TYPE_CHECKING, Any
from zlib import crc32

from labkit.nodes.handles import stops
from labkit.nodes.handles.program import LocalProgram
from labkit.nodes.plain_data.plain import NotPlainData
from labkit.nodes.trace import HANDLERS
from labkit.reports.counterexample import Counterexample
from labkit.runs.runtime import Runtime
from labkit.runs.schedules.experiment import Experiment
from labkit.runs.simulator.scripted import ScriptedSimulation
from labkit.support.state.text import UNLIMITED, text
from labkit.testing.own_tests.import_source import NotSaved
from labkit.testing.own_tests.own_test import OwnTest
from labkit.testing.reproduce import reproduce
from labkit.testing.verdicts.check_types import Check

if TYPE_CHECKING:
    from labkit.debugger.saved_definitions import SavedDefinitions

CHECKSUMS_KEY = "checksums"
"""The key in ``Counterexample.setup``. Its text has a word for each step, and one for the final state."""
VALUE_CHARS_MAX = 200
"""How much of a message or a saved value counts, so that a step takes a bounded time."""


@dataclass(frozen=True)
class ReportedRun:
    """A counterexample, and the program on which to repeat it.

    Only the process that ran the test has its `experiment`, with the judge and the conditions, and the
    `definitions` of that time.
    """

    example: Counterexample
    program: LocalProgram
    experiment: Experiment | None = None
    definitions: SavedDefinitions | None = None

    @classmethod
    def of(cls, test: OwnTest, example: Counterexample) -> ReportedRun:
        """Record the counterexample that `test` has just found. Raise NotSaved if it cannot be repeated."""
        # Imported late: only a failure needs it.
        from labkit.debugger.saved_definitions import SavedDefinitions

        experiment = test.experiment
        if example.is_unit_test or experiment is None or not isinstance(experiment.program, LocalProgram):
            raise NotSaved("a test of a single node has only the steps above")
        program = experiment.program
        setup = dict(example.setup)
        try:
            with stops.muted(), redirect_stdout(StringIO()):
                if setup["kind"] == "run" and "script" not in setup:  # a check omits that of a very long run
                    setup["script"] = _record_script(test.check, program, example)
                run: Any = reproduce(None, program, replace(example, setup=setup)).run
        except (NotPlainData, ValueError) as error:
            raise NotSaved(str(error)) from error
        setup[CHECKSUMS_KEY] = " ".join(checksum for _, checksum in _checksums(run))

        roles = [program.role(role) for _, role in experiment.system.members]
        definitions = SavedDefinitions(roles, may_omit=True)  # the checksums reveal a change to the rest
        return cls(replace(example, setup=setup), program, experiment, definitions)

    def original_code(self) -> AbstractContextManager[None]:
        """Restore the saved definitions for the duration of a block, if there are any."""
        return self.definitions.restored() if self.definitions else nullcontext()

    def first_difference(self, run: Runtime) -> int | None:
        """Return the row in `run`'s trace from which on it differs from the reported run, or None."""
        reported = str(self.example.setup[CHECKSUMS_KEY]).split()
        last_row = len(run.trace) - 1
        for (row, checksum), expected in zip(_checksums(run), reported, strict=False):
            if checksum != expected:
                return min(row, last_row)
        return None


def _record_script(check: Check, program: LocalProgram, example: Counterexample) -> dict[str, Any]:
    """Repeat a simulation, and return its *script*: the data that replays it without the test's code."""
    rerun = reproduce(check, program, example).rerun
    run = rerun(program) if rerun else None
    if not isinstance(run, ScriptedSimulation):
        raise NotSaved("it cannot be repeated")
    return run.script()


def _checksums(run: Runtime) -> Iterator[tuple[int, str]]:
    """Yield the first row and the checksum of each step, and then those of the final state."""
    rows = run.trace.rows
    starts = [index for index, (_, kind, *_) in enumerate(rows) if kind in HANDLERS]
    for start, end in pairwise([*starts, len(rows)]):
        events = [
            (kind, node, peer, text(data, VALUE_CHARS_MAX))
            for _, kind, node, peer, data, _ in rows[start:end]
            if kind != "print"
        ]
        yield start, _checksum(events)
    states = [run.handle(node).attributes() for node in run.trace.nodes if run.is_up(node)]
    yield len(rows), _checksum(text(states, UNLIMITED))


def _checksum(value: object) -> str:
    return f"{crc32(ascii(value).encode()):08x}"
