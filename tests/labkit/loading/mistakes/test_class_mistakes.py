"""Only assignments that change the meaning of a node's attribute are reported."""

import pytest

from labkit.loading.bundle import Bundle
from labkit.loading.mistakes.class_mistakes import class_mistakes
from labkit.loading.sections import Section


@pytest.mark.parametrize(
    ("value", "is_mistake"),
    [
        ("list(self.peers)", False),
        ("[p for p in self.peers if p != self.id]", False),
        ("[p for p in self.peers if p not in [self.id]]", False),
        ("sorted(set(self.peers) - {self.id})", False),
        ("sorted(set(self.peers).difference({self.id}))", False),
        ("sorted({self.id, *self.peers} - {self.id})", False),
        ("[p for p in (self.id, *self.peers) if p != self.id]", False),
        ("[*self.peers, self.id]", True),
        ("[self.id, *self.peers]", True),
        ("sorted(self.peers + (self.id,))", True),
        ("[]", True),
    ],
)
def test_peers_may_be_copied_or_filtered_but_not_include_the_node(value, is_mistake):
    source = f"from labkit import Node\nclass Server(Node):\n def on_start(self):\n  self.peers = {value}\n"
    namespace = Bundle(sections=(Section("cell 1", source),)).load().namespace
    assert any("overwrites self.peers" in text for text in class_mistakes(namespace)) == is_mistake
