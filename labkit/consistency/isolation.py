"""The checker for transaction isolation levels, on list-append histories.

Each level forbids certain cycles of dependencies between transactions (Adya 1999, chapter 4; Kingsbury and
Alvaro 2020, "Elle"). ``transactions`` infers the dependencies from a history.

A call looks like ``("txn", None, (("r", "x", None), ("append", "y", 7)))``. Its result repeats the steps with
the values read: ``(("r", "x", (1, 2)), ("append", "y", 7))``. A transaction with no response counts as
committed if another transaction has read its writes. The exception is read uncommitted, where such a read may
be a dirty read.
"""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass

from labkit.consistency.cycles import Way, anomaly_of
from labkit.consistency.dependency_graph import event_graph, find_cycle, transaction_graph
from labkit.consistency.linearizability.check import BUDGET
from labkit.consistency.linearizability.judgement import (
    Contradiction,
    Judgement,
    needs_complete_run,
    shortened,
)
from labkit.consistency.reads_from import Anomaly, CannotJudge
from labkit.consistency.transactions import Transactions
from labkit.consistency.version_order import Budget, BudgetExceeded, unavoidable_cycle
from labkit.nodes.history import Operation
from labkit.nodes.plain import counted

LEVELS = ("read uncommitted", "read committed", "snapshot isolation", "serializable", "strict serializable")
"""From weakest to strongest: each level also forbids everything that the previous one forbids."""


@dataclass(frozen=True, slots=True)
class Circle(Contradiction):
    """A violation that is a dependency cycle. `edges` lists its dependencies in order."""

    edges: Way = ()

    @property
    def shown(self) -> list[Operation]:
        """All transactions in the cycle. The list is never truncated."""
        return list(self.core)

    def __str__(self) -> str:
        lines = (f"  T{op.id + 1} by {op.process}: {in_words(op)}" for op in self.core)
        return "\n".join([self.sentence, *lines])


@needs_complete_run
def check_isolation(
    history: Iterable[Operation], level: str = "serializable", budget: int = BUDGET
) -> Judgement:
    """Check that the transactions in `history` satisfy the isolation level `level`.

    `level` is "read uncommitted", "read committed", "snapshot isolation", "serializable" or
    "strict serializable". A violation names the anomaly and shows its dependency cycle, if any.
    The verdict is "unknown" if the history is malformed, or if the check needs more than `budget` steps. Each
    transaction costs one step. Snapshot isolation also spends steps on ordering the appends that no other
    transaction read.
    """
    if level not in LEVELS:
        raise ValueError(f"unknown isolation level {level!r}; choose one of: {', '.join(LEVELS)}")
    operations, steps = list(history), Budget(budget)
    try:
        if strange := next((op for op in operations if op.f != "txn"), None):
            raise CannotJudge(f"{strange} is not a transaction")
        transactions = _with_valid_reads(Transactions(operations), level)
        steps.spend(len(transactions.committed))
        circle, name = _forbidden(transactions, LEVELS.index(level), steps)
    except Anomaly as anomaly:
        return anomaly.judgement(level, operations)
    except CannotJudge as reason:
        return Judgement("unknown", f"cannot check isolation: {reason}")
    except BudgetExceeded:
        advice = "Raise the budget, check a shorter history, or end it with a read of every key."
        return Judgement("unknown", f"{level} is undecided after {counted(budget, 'step')}. {advice}")
    if not circle:
        return Judgement("ok", f"{level}: {counted(len(transactions.committed), 'transaction')}")
    by_time = " with real-time order" if any(edge.kind == "time" for edge in circle) else ""
    sentence = f"not {level}: {name or anomaly_of(circle)}{by_time}: {'; '.join(map(str, circle))}"
    by_number = {op.id + 1: op for op in operations}
    core = [by_number[edge.before] for edge in circle]
    return Judgement("violation", sentence, Circle(sentence, core, judged=len(operations), edges=circle))


def _with_valid_reads(transactions: Transactions, level: str) -> Transactions:
    """Return the transactions to search for cycles at `level`. Raise `Anomaly` for a forbidden read."""
    allows_dirty_reads = level == LEVELS[0]
    if anomaly := next(
        transactions.impossible_reads() if allows_dirty_reads else transactions.anomalies(), None
    ):
        raise anomaly
    if not allows_dirty_reads:
        return transactions
    clean = transactions.without_dirty_reads()
    if anomaly := next(clean.incompatible_orders(), None):
        note = "" if clean is transactions else " (uncommitted values omitted)"
        raise Anomaly(f"{anomaly}{note}", *anomaly.operations)
    return clean


def _forbidden(transactions: Transactions, level: int, budget: Budget) -> tuple[Way, str]:
    """Find a cycle that ``LEVELS[level]`` forbids, trying the most severe anomalies first.

    Return (cycle, anomaly name). The cycle is () if there is none. The name is "" if `anomaly_of` can derive
    the name from the cycle.
    """
    edges = transactions.compact_dependencies()
    for kinds in (("ww",), ("ww", "wr"))[: level + 1]:
        if cycle := find_cycle(transaction_graph(edge for edge in edges if edge.kind in kinds)):
            return cycle, ""
    if level < 2:
        return (), ""
    if lost := next(transactions.lost_updates(), None):
        return lost, "lost update (G-single in either version order)"
    if cycle := find_cycle(event_graph(edges)):
        return cycle, ""
    if level == 2:
        cycle, keys = unavoidable_cycle(edges, transactions.unread_appends(), budget)
        orders = f"every order of the unread appends to {', '.join(map(str, keys))} gives a forbidden cycle"
        return cycle, f"{orders}, for example {anomaly_of(cycle)}" if cycle else ""
    cycle = find_cycle(transaction_graph(edges))
    if not cycle and level == 4:
        cycle = find_cycle(transaction_graph([*edges, *transactions.compact_in_time()]))
    return cycle, ""


def in_words(operation: Operation) -> str:
    """Format a transaction as text, such as ``read x = [1, 2], append 7 to y``."""
    done = operation.result if operation.outcome == "ok" else operation.value
    return ", ".join(
        f"append {value!r} to {key}" if f == "append" else f"read {key} = {shortened(list(value or ()))}"
        for f, key, value in done
    )
