"""The invariants of the replicated state machine, checked on its reports and on the clients' results."""

from __future__ import annotations

from collections import defaultdict
from typing import Any

from given import Applied, Command, MachineState, Result, execute

from checks.log_invariants import LogMonitor, describe
from labkit import NodeId
from labkit.testing import HANDLERS, Mark, Runtime


class MachineMonitor(LogMonitor):
    """Adds State Machine Safety, and checks that a client is told the result of its own command."""

    def __init__(self, run: Runtime) -> None:
        super().__init__(run)
        self.last_applied = dict.fromkeys(self.servers, 0)
        self.first_report: dict[int, tuple[NodeId, Applied]] = {}
        self.restored: set[NodeId] = set()
        """The servers that have restored a snapshot."""
        self._reported_at: dict[Applied, int] = {}
        """The row at which each report was first made."""
        self._invoked: dict[NodeId, list[Command]] = defaultdict(list)
        self._results: dict[Command, list[Result]] = defaultdict(list)
        self._interrupted: dict[int, tuple[NodeId, Applied]] = {}
        """Reports from handlers that crashed. They count only if a snapshot turns out to include them."""

    def on_event(self, kind: str, node: NodeId, data: Any) -> None:
        if kind == "fact":
            if type(data[1]) in (Applied, MachineState) and data[0][:2] == ("state machine report", node):
                self._on_report(node, data[1])
        elif kind == "invoke":
            f, key, value = data
            sequence = len(self._invoked[node]) + 1
            self._invoked[node].append(Command(node, sequence, f.partition("@")[0], key, value))
        elif kind == "ok":
            self._check_result(self._invoked[node][-1], data)
        else:
            super().on_event(kind, node, data)
            if kind == "crash":
                self.last_applied[node] = 0

    def on_applied(self, node: NodeId, report: Applied, is_first: bool) -> None:
        index, command = report.index, report.command
        other, first = self.first_report.setdefault(index, (node, report))
        if first.command != command:
            what = (
                f"{node} applied {describe(command)} at index {index}, "
                f"where {other} applied {describe(first.command)}"
            )
            self.fail(
                "State Machine Safety",
                what + self.after_restart(node),
                node,
                other,
                *self._both(first, report),
            )
        if is_first:
            self._check_first_report(node, index, command)
        if command is not None and report.executed and report.result not in self._results[command]:
            self._results[command].append(report.result)

    def _application(self, report: Applied) -> Mark:
        """Name the first step that made this report."""
        verb = "applied" if report.executed else "skipped"
        action = f"{verb} {describe(report.command)} at index {report.index}"
        return self.step(self._reported_at[report], action)

    def _both(self, first: Applied, second: Applied) -> tuple[Mark, Mark]:
        return self._application(first), self._application(second)

    def _on_report(self, node: NodeId, report: Applied | MachineState) -> None:
        if isinstance(report, Applied):
            self._reported_at.setdefault(report, self.row)
        if self._is_lost_in_crash(node):
            if isinstance(report, Applied):
                self._interrupted[report.index] = node, report
            return
        expected = self.last_applied[node] + 1
        if report.index < expected or (isinstance(report, Applied) and report.index > expected):
            what = f"{node} reported index {report.index} after {expected - 1}; create only one StateMachine"
            self.fail("entries are applied once and in order", what, node)
        self.last_applied[node] = report.index
        if isinstance(report, Applied):
            self.on_applied(node, report, report.index not in self.first_report)
        else:
            self._on_restore(node, report)

    def _on_restore(self, node: NodeId, state: MachineState) -> None:
        self.claim_committed(node, state.index, "restored a snapshot up to index")
        self.restored.add(node)
        data: dict[str, str] = {}
        for index in range(1, state.index + 1):
            if index not in self.first_report and index in self._interrupted:
                self.on_applied(*self._interrupted[index], True)
            if index not in self.first_report:
                return  # a crash can lose a report
            report = self.first_report[index][1]
            if report.executed and report.command is not None:
                execute(data, report.command)
        restored = dict(state.data)
        if restored != data:
            key = next(key for key in (*data, *restored) if restored.get(key, 0) != data.get(key, 0))
            what = (
                f"{node} restored a snapshot of index {state.index} in which {key!r} is "
                f"{restored.get(key)!r:.80}, but the log up to that index gives {data.get(key)!r:.80}"
            )
            self.fail("a snapshot holds the state at its index", what, node)

    def _is_lost_in_crash(self, node: NodeId) -> bool:
        """Whether this handler crashed before its next send. It may have been about to save the entry."""
        for row in range(self.row + 1, len(self.rows)):
            _, kind, at, _, data, _ = self.rows[row]
            if at != node:
                continue
            if kind == "crash":
                return bool(data == "within")
            if kind == "send" or kind in HANDLERS:
                break
        return False

    def _check_first_report(self, node: NodeId, index: int, command: Command | None) -> None:
        self.claim_committed(node, index, "applied index")
        if len(self.servers) > 1:
            logged = self.commands.get((self.term_at(self.committed.term, index), index))
            if logged != command:
                what = (
                    f"{node} applied {describe(command)} at index {index}, "
                    f"but {describe(logged)} is committed there"
                )
                self.fail("State Machine Safety", what, node)
        if command is not None and command.f != "get":
            invoked = self._invoked.get(command.client, [])
            if invoked[command.sequence - 1 : command.sequence] != [command]:
                what = f"{node} applied {describe(command)} at index {index}, which no client has sent"
                self.fail("only clients' commands are applied", what, node)

    def _check_result(self, command: Command, result: Result) -> None:
        results = self._results.get(command, [])
        if command.f == "get" or result in results:
            return
        actual = f"it returned {results[0]!r}" if results else "no server has executed it"
        what = f"{command.client} was told that {describe(command)} returned {result!r}, but {actual}"
        executions = [report for report in self._reported_at if report.command == command and report.executed]
        about = command.client, command.value, *map(self._application, executions[:1])
        self.fail("a reply carries the result of the client's own command", what, *about)


class SessionMonitor(MachineMonitor):
    """Adds exactly-once semantics, and checks that all state machines return the same results."""

    def __init__(self, run: Runtime) -> None:
        super().__init__(run)
        self._newest: dict[NodeId, int] = defaultdict(int)
        self._last_write: dict[NodeId, tuple[int, int]] = defaultdict(lambda: (0, 0))

    def on_applied(self, node: NodeId, report: Applied, is_first: bool) -> None:
        super().on_applied(node, report, is_first)
        index, command = report.index, report.command
        if command is None:
            return
        other, first = self.first_report[index]
        if is_first:
            if command.f != "get":
                self._check_write(node, report, command)
            self._newest[command.client] = max(self._newest[command.client], command.sequence)
        elif first.executed != report.executed and command.f != "get":
            did, others_did = ("executed", "skipped") if report.executed else ("skipped", "executed")
            what = f"{node} {did} {describe(command)} at index {index}, but {other} {others_did} it"
            self.fail(
                "all servers skip the same commands",
                what + self.after_restart(node),
                node,
                other,
                *self._both(first, report),
            )
        elif first.executed and report.executed and first.result != report.result:
            what = (
                f"{describe(command)} at index {index} returned {report.result!r} on {node}, but "
                f"{first.result!r} on {other}"
            )
            self.fail(
                "all state machines have the same contents", what, node, other, *self._both(first, report)
            )

    def _check_write(self, node: NodeId, report: Applied, command: Command) -> None:
        sequence, index = self._last_write[command.client]
        start = f"{describe(command)} at index {report.index}"
        if not report.executed:
            if command.sequence > self._newest[command.client]:
                what = f"{node} skipped {start}, although it is the newest command of {command.client} so far"
                self.fail("only duplicates and superseded commands are skipped", what, node, command.value)
            return
        if command.sequence <= sequence:
            earlier = (
                "it" if command.sequence == sequence else f"the later command {command.client}#{sequence}"
            )
            what = f"{node} executed {start}, but {earlier} had already been executed at index {index}"
            steps = self._both(self.first_report[index][1], report) if index else ()
            self.fail("exactly-once semantics", what + self.after_restart(node), node, command.value, *steps)
        self._last_write[command.client] = command.sequence, report.index
