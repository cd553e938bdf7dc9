"""The linearizability checker, which also shrinks each violation to a small counterexample.

Every operation must appear to take effect at one instant between its invocation and its response (Herlihy and
Wing, 1990). Each key is checked separately. The checker uses a specialized near-linear algorithm (`chains`,
`appends`, `queues`, `sets`, `counters`) where possible. These algorithms typically require unique written
values. If none applies, the checker falls back on the general `search`.

An *indeterminate* operation (outcome "info") has no response: it may take effect at any time after its
invocation, or never. A failed operation certainly had no effect.

The budget counts search nodes, not time, so verdicts do not depend on the machine. The verdict ``unknown``
means that the budget ran out, and is never a pass.
"""

from labkit.consistency.linearizability.check import check_linearizable
from labkit.consistency.linearizability.judgement import Contradiction, Judgement, timeline

Violation = Contradiction  # an alias for code written against the first release

__all__ = ["Contradiction", "Judgement", "Violation", "check_linearizable", "timeline"]
