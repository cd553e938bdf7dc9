"""A message behaves like a frozen dataclass, although its methods are copied from a template."""

import copy
from dataclasses import FrozenInstanceError, dataclass, field, replace
from typing import Any

import pytest

from labkit import message


def vote_class(decorator: Any = message, default: Any = 1) -> Any:
    @decorator
    class Vote:
        term: int
        weight: Any = default

    return Vote


def test_a_message_matches_a_frozen_dataclass() -> None:
    ours, standard = vote_class(), vote_class(dataclass(frozen=True))
    for name in ("__doc__", "weight", "__match_args__", "__qualname__"):
        assert getattr(ours, name) == getattr(standard, name)
    assert hash(ours(3)) == hash(standard(3))
    assert ours(3) == copy.deepcopy(ours(3)) == replace(ours(4), term=3) != ours(3, 2)
    with pytest.raises(FrozenInstanceError, match="cannot assign to field 'term'"):
        ours(3).term = 4
    with pytest.raises(FrozenInstanceError, match="cannot delete field 'term'"):
        del ours(3).term


def test_classes_with_the_same_fields_stay_distinct() -> None:
    votes = [vote_class(default=default)(3) for default in (1, 1.0, True)]
    assert [type(vote.weight) for vote in votes] == [int, float, bool]
    assert len(set(votes)) == 3


def test_subclasses_field_options_and_own_methods_are_respected() -> None:
    @message
    class Signed(vote_class()):
        signer: str = "n1"

    @message
    class Wildcard:
        def __eq__(self, other: object) -> bool:
            return True

    assert Signed(3) == Signed(3, 1, "n1") != Signed(3, 1, "n2")
    assert Wildcard() == 7
    unweighted = vote_class(default=field(default=1, compare=False))
    assert unweighted(3, 1) == unweighted(3, 2)


def test_a_required_field_cannot_follow_a_default() -> None:
    with pytest.raises(TypeError, match="non-default argument 'term'"):

        @message
        class Vote:
            weight: int = 1
            term: int
