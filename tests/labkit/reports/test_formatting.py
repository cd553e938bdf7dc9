"""How values appear in the steps of a counterexample."""

from labkit import message
from labkit.reports.formatting import changes
from labkit.support.state.declaration import Snapshot
from labkit.support.state.text import atoms as value_text
from labkit.support.state.text import brief

DIGEST = "0123456789abcdef" * 4


@message
class Signed:
    """A message whose last field is much longer than the others."""

    sender: str
    text: str
    signature: str


def test_a_signature_does_not_hide_the_other_fields() -> None:
    signed = Signed("n1", "a vote for the third block", DIGEST * 2)
    assert brief(signed) == "Signed(sender='n1', text='a vote for the third block', signature='01234567…')"


def test_a_hash_is_abbreviated_as_a_value_and_as_a_key() -> None:
    assert brief(DIGEST) == "01234567…"
    found = changes(Snapshot({"blocks": {}}), Snapshot({"blocks": {DIGEST: 1}}))
    assert found == (("blocks['01234567…']", "None", "1"),)


def test_other_strings_are_not_abbreviated() -> None:
    for text in (DIGEST[:-1], DIGEST[:-1] + "x"):
        assert brief(text) == text


def test_only_the_changed_part_of_a_large_state_is_formatted(monkeypatch):
    formatted = []
    monkeypatch.setattr(value_text, "repr", lambda value: formatted.append(value) or repr(value), False)
    log, table = tuple(range(1000)), {key: key for key in range(1000)}
    found = changes(
        Snapshot({"log": log, "table": table}), Snapshot({"log": (*log, -1), "table": table | {-2: -3}})
    )
    assert found == (("log", "", "+ -1"), ("table[-2]", "None", "-3"))
    assert len(formatted) < 200
