"""Test oracles: an independent solver for every kind of generated exam question.

A solver takes a `printed_page.Page` and returns one answer per subquestion, using a set for a "choose all
that apply" subquestion. Solvers work from the definitions, by brute force where possible, and share no code
with the question generators. Their assertions reject a question that is impossible or ambiguous.
"""

from grading.questions import catalog
from tests.grading.questions import consensus_oracles, data_oracles, replication_oracles, storage_oracles

KINDS = {name: kind for name, kind in catalog.KINDS.items() if not kind.reasoning}
"""The kinds with short answers. The keys of the other kinds come from the model checker."""


def oracle_for(kind):
    """Return the solver for this kind of question: the function whose name is `kind`."""
    modules = (replication_oracles, consensus_oracles, data_oracles, storage_oracles)
    (solve,) = (getattr(module, kind) for module in modules if hasattr(module, kind))
    return solve
