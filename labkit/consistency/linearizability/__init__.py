"""The linearizability checker, which also shrinks each violation to a small counterexample.

Every operation must appear to take effect at one instant between its invocation and its response (Herlihy and
Wing, 1990). Each key is checked separately. The checker uses a specialized near-linear algorithm (`chains`,
`appends`, `queues`, `sets`, `counters`) where possible. These algorithms typically require unique written
values. Otherwise it falls back on the general `search`, which `lengths` and `unread` can shorten.

- A *linearization* is an order of the operations that the model allows and that agrees with real time. The
  instant at which an operation takes effect is its *linearization point*.
- A *chain* is a sequence of unique values in which each directly replaced the one before.
- The *core* of a violation is a few operations that are a violation by themselves. Its *culprit* is the
  operation that cannot be ordered.

The budget counts *search nodes* (visited search states), not time, so verdicts do not depend on the machine.
The verdict ``unknown`` means that the budget ran out or that the run proves nothing. It is never a pass.

Reading order:

1. `check` is the entry point, and `judgement` has the result types. `stalled` finds endless operations.
2. `attempts` runs the general `search`, which uses `window`, `steps` and `trail`.
3. The specialized algorithms can be read in any order. `chains` and `appends` share `zones`.
4. `shrinking` finds the core, and `explanation` builds the counterexample. `advice` explains "unknown".
"""

from typing import TYPE_CHECKING

from labkit.support.interpreter.lazy_exports import export_lazily

if TYPE_CHECKING:
    from labkit.consistency.linearizability.check import check_linearizable as check_linearizable
    from labkit.consistency.linearizability.judgement import Judgement as Judgement

export_lazily(__name__)  # every check imports `judgement`, but few need the algorithms
