"""Consistency checkers: decide whether a history satisfies a consistency model or an isolation level.

This module exports the checkers for sequential consistency (Lamport 1979), causal consistency and PRAM
(Ahamad et al. 1995; Lipton and Sandberg 1988), the four session guarantees (Terry et al. 1994), bounded
staleness, and replica convergence.

``labkit.nodes`` defines histories. The checkers add these terms:

- A *model* is an object's sequential specification, such as a register.
- A *session* is one process's completed operations, in program order.
- An *indeterminate* operation (outcome "info") has no response: it may take effect at any time after its
  invocation, or never. A failed operation certainly had no effect.
- A *list-append transaction* appends unique values to lists and reads whole lists. Its *number*, as in T1, is
  its operation id plus one.
- A *dependency* says that T1 must be serialized before T2 (Adya 1999, chapter 3). T2 overwrote (``ww``) or
  read (``wr``) T1's write, T1 did not see T2's write (``rw``, an anti-dependency), or T1 completed before T2
  was invoked (``time``).
- A *hub* is an extra node of a dependency graph, with a negative number. It connects m transactions to n
  others with m + n edges instead of m * n. Edges out of a hub have the kind ``via``.

Reading order:

1. `models`, and the package `linearizability`.
2. Weaker consistency: `reads_from` and `order`, then `sessions`, `causal`, `sequential`, `staleness` and
   `convergence`.
3. Transactions: `isolation`, `transactions`, `data_edges`, `dependency_graph`, `cycle_search` and
   `version_order`.
4. The package `formats`, which reads history files.
"""

from typing import TYPE_CHECKING

from labkit.support.interpreter.lazy_exports import export_lazily

# ruff: noqa: I001
if TYPE_CHECKING:
    # Weaker consistency models
    from labkit.consistency.sequential import check_sequential as check_sequential
    from labkit.consistency.causal import check_causal as check_causal
    from labkit.consistency.causal import check_pram as check_pram
    from labkit.consistency.sessions import check_sessions as check_sessions
    from labkit.consistency.staleness import check_bounded_staleness as check_bounded_staleness
    from labkit.consistency.staleness import staleness as staleness
    from labkit.consistency.convergence import check_convergence as check_convergence
    from labkit.consistency.convergence import check_strong_convergence as check_strong_convergence
    from labkit.consistency.linearizability.judgement import Judgement as Judgement

    # For the course's own labs
    from labkit.consistency.linearizability.attempts import find_order as find_order
    from labkit.consistency.linearizability.check import BUDGET as BUDGET
    from labkit.consistency.linearizability.judgement import described as described
    from labkit.consistency.linearizability.judgement import shortened as shortened
    from labkit.consistency.linearizability.judgement import timeline as timeline
    from labkit.consistency.transactions import Transactions as Transactions
    from labkit.consistency.cycles import Dependency as Dependency
    from labkit.consistency.cycles import anomaly_of as anomaly_of

export_lazily(__name__)
