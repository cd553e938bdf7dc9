"""The substitutes for ``date`` and ``datetime`` behave like the originals."""

from datetime import date, datetime

import pytest

from labkit.support.interpreter.simulated_time import simulated_date_class


@pytest.mark.parametrize(("original", "clock"), [(date, "today"), (datetime, "today"), (datetime, "now")])
def test_a_subclass_of_a_date_class_creates_its_own_instances(original, clock):
    substitute = simulated_date_class(original)

    class Deadline(substitute):
        pass

    for cls, expected in ((substitute, original), (Deadline, Deadline)):
        assert type(cls(2020, 1, 1)) is expected
        assert type(getattr(cls, clock)()) is expected
