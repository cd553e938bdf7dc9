"""The checker for transaction isolation levels, on list-append histories.

Each level forbids certain cycles of dependencies between transactions (Adya 1999, chapter 4; Kingsbury and
Alvaro 2020, "Elle"). ``transactions`` infers the dependencies from a history.

A call looks like ``("txn", None, (("r", "x", None), ("append", "y", 7)))``. Its result repeats the steps with
the values read: ``(("r", "x", (1, 2)), ("append", "y", 7))``. A transaction with no response counts as
committed if another transaction has read its writes. The exception is read uncommitted, where such a read may
be a dirty read.

Messages use Adya's names for cycles. For example, G0 has only ``ww`` edges, and G-single has one ``rw`` edge.
"""

from collections.abc import Iterable
from dataclasses import dataclass
from typing import NamedTuple

from labkit.consistency.cycle_search import find_cycle
from labkit.consistency.cycles import Dependency, EdgePath, anomaly_of
from labkit.consistency.dependency_graph import start_commit_graph, transaction_graph
from labkit.consistency.linearizability.check import BUDGET
from labkit.consistency.linearizability.judgement import (
    Contradiction,
    Judgement,
    needs_complete_run,
    shortened,
)
from labkit.consistency.reads_from import Anomaly, CannotJudge
from labkit.consistency.step_budget import BudgetExceeded, StepBudget
from labkit.consistency.transactions import Transactions
from labkit.consistency.version_order import unavoidable_cycle
from labkit.nodes.history import Operation
from labkit.nodes.plain_data.plain_text import counted

LEVELS = ("read uncommitted", "read committed", "snapshot isolation", "serializable", "strict serializable")
"""From weakest to strongest: each level also forbids everything that the previous one forbids."""


@dataclass(frozen=True, slots=True)
class DependencyCycle(Contradiction):
    """A violation that is a dependency cycle. `edges` lists its dependencies in order."""

    edges: EdgePath = ()

    @property
    def shown(self) -> list[Operation]:
        """All transactions in the cycle. The list is never truncated."""
        return list(self.core)

    def __str__(self) -> str:
        lines = (f"  T{op.id + 1} by {op.process}: {in_words(op)}" for op in self.core)
        return "\n".join([self.sentence, *lines])


class _ForbiddenCycle(NamedTuple):
    edges: EdgePath
    anomaly: str = ""
    """The anomaly's name, or "" if `anomaly_of` can derive it from the edges."""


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
    operations = list(history)
    step_budget = StepBudget(budget)

    try:
        for op in operations:
            if op.f != "txn":
                raise CannotJudge(f"{op} is not a transaction")
        transactions = _with_valid_reads(Transactions(operations), level)
        step_budget.spend(len(transactions.committed))
        cycle = _find_forbidden_cycle(transactions, level, step_budget)
    except Anomaly as anomaly:
        return anomaly.judgement(level, operations)
    except CannotJudge as reason:
        return Judgement("unknown", f"cannot check isolation: {reason}")
    except BudgetExceeded:
        advice = "Raise the budget, check a shorter history, or end it with a read of every key."
        return Judgement("unknown", f"{level} is undecided after {counted(budget, 'step')}. {advice}")

    if cycle is not None:
        return _violation(cycle, level, operations)
    return Judgement("ok", f"{level}: {counted(len(transactions.committed), 'transaction')}")


def _violation(cycle: _ForbiddenCycle, level: str, operations: list[Operation]) -> Judgement:
    anomaly = cycle.anomaly or anomaly_of(cycle.edges)
    if any(edge.kind == "time" for edge in cycle.edges):
        anomaly += " with real-time order"
    dependencies = "; ".join(map(str, cycle.edges))
    sentence = f"not {level}: {anomaly}: {dependencies}"

    by_number = {op.id + 1: op for op in operations}
    core = [by_number[edge.before] for edge in cycle.edges]
    contradiction = DependencyCycle(sentence, core, judged=len(operations), edges=cycle.edges)
    return Judgement("violation", sentence, contradiction)


def _with_valid_reads(transactions: Transactions, level: str) -> Transactions:
    """Return the transactions to search for cycles at `level`. Raise `Anomaly` for a forbidden read."""
    # Above read uncommitted, every anomalous read is a violation.
    if level != "read uncommitted":
        if anomaly := next(transactions.anomalies(), None):
            raise anomaly
        return transactions

    # Dirty reads are allowed, so the reads need only agree on the order of the committed values.
    if anomaly := next(transactions.impossible_reads(), None):
        raise anomaly
    clean = transactions.without_dirty_reads()
    if anomaly := next(clean.incompatible_orders(), None):
        note = "" if clean is transactions else " (uncommitted values omitted)"
        raise Anomaly(f"{anomaly}{note}", *anomaly.operations)
    return clean


def _find_forbidden_cycle(
    transactions: Transactions, level: str, budget: StepBudget
) -> _ForbiddenCycle | None:
    """Find a cycle that `level` forbids, trying the most severe anomalies first."""
    edges = transactions.compact_dependencies()

    if cycle := _cycle_of_kinds(edges, "ww"):
        return _ForbiddenCycle(cycle)
    if level == "read uncommitted":
        return None

    if cycle := _cycle_of_kinds(edges, "ww", "wr"):
        return _ForbiddenCycle(cycle)
    if level == "read committed":
        return None

    if lost_update := next(transactions.lost_updates(), None):
        return _ForbiddenCycle(lost_update, "lost update (G-single in either version order)")
    if cycle := find_cycle(start_commit_graph(edges)):  # a cycle without two adjacent rw edges
        return _ForbiddenCycle(cycle)
    if level == "snapshot isolation":
        return _cycle_of_unread_appends(transactions, edges, budget)

    if cycle := find_cycle(transaction_graph(edges)):
        return _ForbiddenCycle(cycle)
    if level == "serializable":
        return None

    real_time_edges = transactions.compact_in_time()
    if cycle := find_cycle(transaction_graph([*edges, *real_time_edges])):
        return _ForbiddenCycle(cycle)
    return None


def _cycle_of_kinds(edges: list[Dependency], *kinds: str) -> EdgePath:
    return find_cycle(transaction_graph(edge for edge in edges if edge.kind in kinds))


def _cycle_of_unread_appends(
    transactions: Transactions, edges: list[Dependency], budget: StepBudget
) -> _ForbiddenCycle | None:
    """Return an example cycle if no order of the appends that nobody read satisfies snapshot isolation."""
    found = unavoidable_cycle(edges, transactions.unread_appends(), budget)
    if found is None:
        return None
    cycle, keys = found
    key_names = ", ".join(map(str, keys))
    problem = f"every order of the unread appends to {key_names} gives a forbidden cycle"
    return _ForbiddenCycle(cycle, f"{problem}, for example {anomaly_of(cycle)}")


def in_words(operation: Operation) -> str:
    """Format a transaction as text, such as ``read x = [1, 2], append 7 to y``."""
    steps = operation.result if operation.outcome == "ok" else operation.value
    phrases = []
    for action, key, value in steps:
        if action == "append":
            phrases.append(f"append {value!r} to {key}")
        elif operation.outcome != "ok":
            phrases.append(f"read {key} = ?")
        else:
            elements = list(value or ())
            phrases.append(f"read {key} = {shortened(elements)}")
    return ", ".join(phrases)
