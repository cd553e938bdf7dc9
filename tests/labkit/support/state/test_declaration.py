"""The limits on a node's ``__display__`` declaration."""

import pytest

from labkit.support.state.declaration import FIELDS_MAX, Show


def test_a_full_declaration_accepts_a_replacement_but_no_new_field():
    show = Show()
    for number in range(FIELDS_MAX):
        show.field(f"field{number}")

    show.field("field0", "term")
    assert show.display().fields["field0"].label == "term"
    with pytest.raises(ValueError, match="declare at most 32 fields"):
        show.field("another")


def test_too_many_facts_are_reported_as_facts():
    facts = [f"fact{number}" for number in range(32)]
    Show().field("role", facts=facts[:-1])
    with pytest.raises(ValueError, match="declare at most 31 facts for 'role'"):
        Show().field("role", facts=facts)
