"""The scoreboard: which of the learner's tests expose which suspect."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from dataclasses import dataclass, replace
from itertools import product
from typing import Any

from given import Server
from given_observations import finding_error
from given_schedules import Schedule
from given_simulation import ScheduledRun, run_schedule
from given_suspects import SUSPECTS
from IPython.display import display

from labkit import Violation
from labkit.figures import module, sweep
from labkit.testing import cell_id, notebook_shell
from support.shrinking import shrink
from support.tables import Cell, Table
from support.views import diagram, timeline

Oracle = Callable[[Any], str | None]
Column = tuple[str, str]
"""The name of a suite of schedules, and the kind of oracle: "history" or "invariant"."""

COLUMNS = (
    ("single faults", "history"),
    ("single faults", "invariant"),
    ("random", "history"),
    ("random", "invariant"),
    ("directed", "history"),
)
SHOW_TOP = """
const board = document.currentScript?.previousElementSibling;
if (board) scrollToNewOutput(board);
"""
"""The script that scrolls back to the board if Shift+Enter has just moved past it."""


@dataclass(frozen=True)
class Result:
    """The outcome of one schedule on one server, according to one oracle."""

    schedule: Schedule
    finding: Violation | None


Results = dict[type[Server], list[Result]]


def judge(run: ScheduledRun, kind: str, oracle: Oracle) -> Violation | None:
    """Return the oracle's first finding in a run. A history is judged at the run's end."""
    observations: Iterable[tuple[int, object]] = zip(run.state_rows, run.states, strict=True)
    if kind == "history":
        observations = [(len(run.trace) - 1, run.ops)]
    for row, observation in observations:
        finding = oracle(observation)
        if error := finding_error(finding):
            raise TypeError(f"the {kind} oracle {error}")
        if finding:
            return Violation(f"your {kind} oracle", finding, row)
    return None


class Scoreboard:
    """Runs suites of schedules on the correct server and the suspects, and keeps the results."""

    def __init__(self) -> None:
        self._results: dict[Column, Results] = {column: {} for column in COLUMNS}
        self._oracles: dict[Column, Oracle] = {}

    def test(
        self,
        suite: str,
        schedules: Iterable[Schedule],
        *,
        history: Oracle | None = None,
        invariant: Oracle | None = None,
        suspects: Iterable[type[Server]] = SUSPECTS,
    ) -> None:
        """Fill in a column for each oracle, and show the board. A new name for `suite` adds columns."""
        oracles = {kind: one for kind, one in [("history", history), ("invariant", invariant)] if one}
        if not oracles:
            raise TypeError("pass an oracle: history=find_anomaly, invariant=find_violation, or both")
        servers: list[type[Server]] = [Server, *suspects]
        results: dict[str, Results] = {kind: {} for kind in oracles}
        for server, schedule in product(servers, schedules):
            run = run_schedule(server, schedule, records_states=invariant is not None)
            for kind, oracle in oracles.items():
                results[kind].setdefault(server, []).append(Result(schedule, judge(run, kind, oracle)))
        for kind, oracle in oracles.items():
            self._results[suite, kind] = results[kind]
            self._oracles[suite, kind] = oracle
        display(self)

    def findings(self, server: type[Server], suite: str, kind: str) -> list[Result]:
        """Return the runs of one cell in which the oracle reported something."""
        return [result for result in self._results[suite, kind].get(server, []) if result.finding]

    def exposed(self, *columns: Column) -> list[type[Server]]:
        """Return the suspects that these columns, by default all, expose without a false alarm."""
        sound = [column for column in columns or self._results if self._is_sound(column)]
        return [server for server in self._suspects() if any(self.findings(server, *one) for one in sound)]

    def show(self, server: type[Server], suite: str = "", kind: str = "") -> ScheduledRun | None:
        """Shrink a run in which `server` was reported, show it, and return it for `debug`.

        `suite` and `kind` select a column. By default, it is the leftmost one with a finding.
        """
        columns = [
            (name, oracle) for name, oracle in self._results if suite in ("", name) and kind in ("", oracle)
        ]
        if not columns:
            raise ValueError(f"there is no such column; choose one of {list(self._results)}")
        if not self._oracles:
            print("No run to show: the board is empty. Solve exercise 28.1, and run the cells that fill it.")
            return None
        column = next((one for one in columns if self.findings(server, *one)), None)
        if column is None:
            print(f"No run to show: {server.__name__} has survived these tests. Try more or other schedules.")
            return None
        suite, kind = column

        def finding_in(schedule: Schedule) -> Violation | None:
            run = run_schedule(server, schedule, records_states=kind == "invariant")
            return judge(run, kind, self._oracles[column])

        original = self.findings(server, *column)[0].schedule
        schedule = shrink(original, finding_in)
        run = run_schedule(server, schedule)
        violation = judge(run, kind, self._oracles[column])
        if violation is None:
            raise ValueError(
                "your oracle gave another verdict on the same run; keep nothing between its calls"
            )
        table = timeline(server, schedule)
        table = replace(
            table,
            title=f"{server.__name__}: {len(schedule)} steps after shrinking, {len(original)} before",
            finding=f"Your oracle says: {violation.what}",
            notes=[*table.notes, f"schedule = {schedule}"],
        )
        display(table, diagram(run, f"The messages of {server.__name__}"))
        run.violation = violation  # the debugger opens at it
        return run

    def chart(self, suite: str) -> Any:
        """Plot how many suspects the first schedules of a suite expose, for each oracle."""
        rows = []
        for (name, kind), results in self._results.items():
            if name != suite or not self._is_sound((name, kind)):
                continue
            for count in range(len(results.get(Server, [])) + 1):
                exposed = sum(any(one.finding for one in runs[:count]) for runs in results.values())
                rows.append({"schedules": count, "suspects exposed": exposed, "oracle": kind})
        return sweep(
            rows,
            "schedules",
            "suspects exposed",
            by="oracle",
            title="Suspects exposed by the first schedules",
        )

    def _is_sound(self, column: Column) -> bool:
        return not self.findings(Server, *column)

    def _suspects(self) -> list[type[Server]]:
        """Return the given suspects, and any that the learner has added."""
        tested = [server for results in self._results.values() for server in results if server is not Server]
        return list(dict.fromkeys([*SUSPECTS, *tested]))

    def _cell(self, server: type[Server], column: Column) -> Cell:
        if server not in self._results[column]:
            return Cell("")
        found = len(self.findings(server, *column))
        text = f"{found} of {len(self._results[column][server])}"
        if server is Server:
            return Cell(f"✗ false alarm: {text}", "fail") if found else Cell("no false alarm", "hint")
        return Cell(f"✓ {text}", "pass") if found and self._is_sound(column) else Cell(text, "hint")

    def _table(self) -> Table:
        exposed = self.exposed()
        rows = []
        servers: list[type[Server]] = [Server, *self._suspects()]
        for server in servers:
            name = Cell(server.__name__, "pass" if server in exposed else "text")
            rows.append([name, *(self._cell(server, column) for column in self._results)])
        notes = ["Each cell counts the runs in which your oracle reported a violation."]
        if not all(map(self._is_sound, self._results)):
            notes.append("A column with a false alarm exposes nobody. To see it: run = board.show(Server)")
        elif exposed:
            notes.append(f"To see one: run = board.show({exposed[-1].__name__}), and then debug(run)")
        header = ["schedules:\noracle:", *("\n".join(column) for column in self._results)]
        return Table(f"Scoreboard: {len(exposed)} of {len(rows) - 1} suspects exposed", header, rows, notes)

    def __repr__(self) -> str:
        return repr(self._table())

    def _repr_html_(self) -> str:
        html = self._table()._repr_html_()
        if not cell_id(notebook_shell()):  # only an interactive front end sends the id
            return html
        script = module(("guide",)) + SHOW_TOP
        return f"{html}<script>(() => {{\n{script}}})()</script>"
