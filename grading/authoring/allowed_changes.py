"""The records with which a lab declares harmless changes of its correct programs.

Each of a lab's correct programs is called a *design*. The lab's own ``variants.py`` lists changes that its
specification allows:

    ALLOWED = Allowed(
        classes=["Replica"],
        changes={
            "replies_twice": Change(SendTwice(Messages("Reply"))),
            "fast_pings": Change(constants={"reference": {"PING_MS": 20}}),
        },
    )
"""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field

from grading.authoring import rewrites
from grading.authoring.edits import EditError, apply_edits


@dataclass(frozen=True, slots=True)
class Change:
    """One harmless change of a correct program."""

    rewrite: rewrites.Rewrite | None = None
    """Alters what a node sends and saves, at run time. It therefore fits every design."""
    edits: Mapping[str, Sequence[tuple[str, str]]] = field(default_factory=dict)
    """Replacements in the source code, as {design: [(old text, new text), ...]}."""
    constants: Mapping[str, Mapping[str, object]] = field(default_factory=dict)
    """New values of module constants, as {design: {name: value}}."""
    group: str = ""
    """A label for changes that exclude each other. A random variant has at most one of them."""

    def fits(self, design: str) -> bool:
        """Whether this change can be applied to the design."""
        return self.rewrite is not None or design in self.edits or design in self.constants

    def apply_to_source(self, design: str, text: str) -> str:
        """Return the design's source `text` with the edits and constants applied. Raises EditError."""
        if design in self.edits:
            text = apply_edits(text, self.edits[design])
        for name, value in self.constants.get(design, {}).items():
            if not re.search(rf"\b{name}\b", text):
                raise EditError(f"the design has no constant {name}")
            text += f"\n{name} = {value!r}\n"  # overrides the design's own assignment
        return text


@dataclass(frozen=True, slots=True)
class Allowed:
    """The changes that one lab allows."""

    classes: Sequence[str] = ()
    """The names of the node classes that rewrites apply to."""
    changes: Mapping[str, Change] = field(default_factory=dict)
    cost_checks: Sequence[str] = ()
    """The names of the checks that limit a cost, such as the number of messages."""
    costly: Sequence[str] = ()
    """The variants that are correct but wasteful, so that the `cost_checks` may reject them.

    "*+messages_twice" means every design with that change, and with any further changes.
    """
