"""The consistency and isolation levels that ``check-history`` supports, and their checkers."""

from dataclasses import dataclass, replace

from labkit.consistency import isolation
from labkit.consistency.causal import check_causal, check_pram
from labkit.consistency.formats.event_fields import BadInput
from labkit.consistency.linearizability import Judgement, check_linearizable
from labkit.consistency.linearizability.check import SHRINKING_BUDGET
from labkit.consistency.models import Model
from labkit.consistency.sequential import check_sequential
from labkit.consistency.sessions import GUARANTEES, check_sessions
from labkit.consistency.staleness import check_bounded_staleness
from labkit.nodes.history import History

SESSION_LEVELS = {"session": tuple(GUARANTEES)} | {name: (short,) for short, name in GUARANTEES.items()}
"""The session guarantees that each level checks, as in ``"monotonic reads": ("MR",)``. "session" has all."""
READ_WRITE_LEVELS = ("causal convergence", "causal", "pram", *SESSION_LEVELS, "bounded staleness")
"""These levels need a register or a key-value store, with reads and writes of unique values."""
LEVELS = ("linearizable", "sequential", *READ_WRITE_LEVELS, *isolation.LEVELS)


@dataclass(frozen=True, slots=True)
class Level:
    """A consistency or isolation level, with the search budget and the bounds for bounded staleness."""

    name: str
    budget: int
    max_versions: int | None = None
    max_ms: float | None = None

    def validate(self, model: str) -> None:
        """Raise `BadInput` unless this level and its parameters are valid for the model named `model`."""
        if model == "transactions" and self.name not in isolation.LEVELS:
            raise BadInput(f"transactions need an isolation level: {', '.join(isolation.LEVELS)}")
        if self.name in READ_WRITE_LEVELS and model not in ("register", "kv"):
            raise BadInput(f"the level {self.name!r} needs --model register or --model kv")

        needs_bound = self.name == "bounded staleness"
        has_bound = self.max_versions is not None or self.max_ms is not None
        if needs_bound != has_bound:
            raise BadInput(
                "--level bounded-staleness needs --max-versions or --max-ms; no other level accepts them"
            )

    def check(self, history: History, model: Model | None) -> Judgement:
        """Check the history against this level. `model` is None for a history of transactions."""
        if model is None:
            return isolation.check_isolation(history, self.name, self.budget)
        if self.name == "linearizable":
            return _with_earlier_culprit(check_linearizable(history, model, self.budget), history, model)
        if self.name == "sequential":
            return check_sequential(history, model, self.budget)

        initial = model.initial
        # Only a key-value store has "get". In a register, a dict is an ordinary value.
        has_initial_per_key = isinstance(initial, dict) and "get" in model.reads
        if has_initial_per_key:
            raise BadInput(f"the level {self.name!r} needs the same --initial value for every key")
        if self.name in SESSION_LEVELS:
            return check_sessions(history, SESSION_LEVELS[self.name], initial=initial)
        if self.name == "bounded staleness":
            return check_bounded_staleness(
                history, versions=self.max_versions, ms=self.max_ms, initial=initial
            )
        if self.name == "pram":
            return check_pram(history, initial=initial)
        return check_causal(history, initial=initial, converging=self.name == "causal convergence")


def _with_earlier_culprit(judgement: Judgement, history: History, model: Model) -> Judgement:
    """Prefer a counterexample without the blamed read, which may be a correct one after a stale one."""
    found = judgement.violation
    if not (found and found.possible and found.stuck and model.is_read(found.stuck)):
        return judgement
    other_reads = {op.id for op in found.core if model.is_read(op)} - {found.stuck.id}
    if not other_reads:
        return judgement
    rest = [op for op in history if op.id in other_reads or (op.key == found.key and not model.is_read(op))]
    earlier = check_linearizable(rest, model, SHRINKING_BUDGET)
    if earlier.violation is None:
        return judgement
    return replace(earlier, violation=replace(earlier.violation, judged=found.judged))
