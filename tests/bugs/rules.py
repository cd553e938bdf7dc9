"""Safety and liveness properties of the seeded-bug protocols.

An invariant here maps a trace event to *facts*: (key, value) pairs. It is violated if one key ever gets two
different values. Nodes can also report facts themselves, from their ``facts`` method.
"""

from collections.abc import Callable
from dataclasses import dataclass, field
from types import ModuleType

from labkit.consistency.linearizability import check_linearizable
from labkit.consistency.models import Register
from labkit.nodes.facts import Violation
from labkit.nodes.handles.program import LocalProgram
from labkit.nodes.system import System
from labkit.testing.randomized_testing import Liveness, portfolio


@dataclass(frozen=True, eq=False)
class Protocol:
    """A protocol, its named bugs, and the settings for checking it.

    ``equivalent`` and ``beyond`` map the names of mutants to explanations. The mutants in ``equivalent``
    violate no property. Those in ``beyond`` can escape a student-facing check, because its search budget is
    limited. ``more`` contains keyword arguments for ``portfolio``.
    """

    module: ModuleType
    system: System
    bugs: tuple[str, ...]
    equivalent: dict[str, str] = field(default_factory=dict)
    beyond: dict[str, str] = field(default_factory=dict)
    more: dict = field(default_factory=dict)

    @property
    def name(self) -> str:
        return self.module.__name__.rpartition(".")[2]

    def program(self, bug: str = "", *, facts: str = "own") -> LocalProgram:
        """Return the protocol's program with `bug` enabled, or the correct program if `bug` is empty.

        `facts` selects the facts that nodes report: their real ones ("own"), "none", or made-up ones that
        never conflict ("false").
        """
        named = dict(vars(self.module))
        for name, cls in vars(self.module).items():
            if isinstance(cls, type) and hasattr(cls, "BUG"):
                named[name] = type(name, (cls,), {"BUG": bug, **CLAIMS[facts]})
        return LocalProgram(named)

    def check(self, bug: str = "", *, facts: str = "own", **changes) -> Callable[..., None]:
        """Return a check that looks for violations by simulation, random walks and model checking.

        `changes` overrides the arguments in ``self.more``.
        """

        def judge(_):
            portfolio(self.program(bug, facts=facts), self.system, **{**self.more, **changes})

        return judge


def _nothing(_):
    return ()


def _made_up_facts(_):
    yield ("leader of term", 0), "n1"
    yield "all is well", True


CLAIMS = {"own": {}, "none": {"facts": _nothing}, "false": {"facts": _made_up_facts}}


def within(**limits):
    """Return a predicate that bounds the node states to explore: ``within(term=2)`` requires term <= 2.

    If an attribute is a tuple, the limit applies to its length.
    """

    def judge(_, view):
        sizes = ((view.get(name), most) for name, most in limits.items())
        return all(v is None or (len(v) if isinstance(v, tuple) else v) <= most for v, most in sizes)

    return judge


def all_done(run):
    """Return whether every client operation has succeeded."""
    wanted = sum(len(calls) for _, calls in run.system.workload)
    return len(run.history) >= wanted and sum(op.outcome == "ok" for op in run.history) >= wanted


DONE = Liveness("every call is answered", all_done)


def entries_told(event):
    """Invariant: all clients are told the same entry for a log index."""
    if event.kind == "deliver" and type(event.data).__name__ == "Done":
        told = event.data
        yield ("entry told at", told.index), getattr(told, "command", None) or told.value


def leaders_seen(event):
    """Invariant: one leader per term. A node that sends Append counts as the leader of that term."""
    if event.kind == "send" and type(event.data).__name__ == "Append":
        yield ("leader of term", event.data.term), event.node


entries_told.kinds = ("deliver",)
leaders_seen.kinds = ("send",)


def leads(id, **more):
    return lambda views: views[id]["role"] == "leader" and all(views[id][k] == v for k, v in more.items())


def length(id, count):
    return lambda views: len(views[id]["log"]) == count


def chosen(event):
    """Invariant: all proposers learn the same value."""
    if event.kind == "ok":
        yield "the chosen value", event.data


def voters_know(run):
    """Return whether every participant that voted has learned the decision."""
    return all(
        run.observe(id).get("outcome") is not None
        for id in run.system.node_ids
        if run.observe(id).get("vote") is not None
    )


def linearizable(run):
    judgement = check_linearizable(run.history, Register(), 20_000)
    return (
        Violation("the register is linearizable", str(judgement))
        if judgement.verdict == "violation"
        else None
    )


def converged(run):
    """Return whether all operations have ended, all replicas agree, and no acknowledged add is missing."""
    views = [run.observe(id) for id in run.system.node_ids]
    acked = sum(op.value for op in run.history if op.f == "add" and op.outcome == "ok")
    ended = all(op.returned_us is not None for op in run.history)
    same = all(view == views[0] for view in views)
    return ended and same and acked <= views[0]["value"]


def one_call_an_answer(event):
    """Invariant: no two calls return the same counter value."""
    if event.kind == "ok":
        yield ("call answered with", event.data), (event.node, event.id)


chosen.kinds = one_call_an_answer.kinds = ("ok",)


def not_more_than_called(run):
    """Return a violation if the counter shows more executions than there were calls."""
    for op in run.history:
        if op.outcome == "ok" and op.result > len(run.history):
            what = f"{op.result} executions for {len(run.history)} calls"
            return Violation("a call is executed at most once", what)
    return None
