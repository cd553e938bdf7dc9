"""The partial order that a failed search for sequential consistency reports."""

from labkit.consistency.models import Register
from labkit.consistency.sequential_search import InterleavingSearch
from labkit.nodes.history import Operation


def test_indeterminate_writes_do_not_hide_later_progress():
    impossible_read = Operation(2, "b", "b", "read", result=2, outcome="ok", invoked=4, returned=5)
    operations = [
        Operation(0, "c", "c", "write", value=1, invoked=0),
        Operation(1, "a", "a", "read", result=1, outcome="ok", invoked=2, returned=3),
        impossible_read,
        Operation(3, "d", "d", "write", value=3, invoked=6),
        Operation(4, "a", "a", "read", result=3, outcome="ok", invoked=8, returned=9),
        Operation(5, "a", "a", "write", value=3, outcome="ok", invoked=10, returned=11),
    ]
    search = InterleavingSearch(operations, Register(0))
    assert search.run(budget=1000) is False
    assert search.next_operations == [impossible_read]
