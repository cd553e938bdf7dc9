"""The operations that a tour's client form accepts. Any other request would make a handler raise.

Each operation has a *rule* for its key and one for its value, as in ``{"get": (str, None)}``:

- None: the field is not used, and its text is ignored.
- ``str``, ``int`` or ``int | None``: a value of that type. An empty field is None.
- A set: one of its members.
- A tuple of rules: a tuple with one item for each rule.
- A list of one rule: a nonempty tuple of such items.
"""

import ast
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from typing import Any

from labkit.nodes.plain_data.plain import plain
from labkit.nodes.system import Call

Rule = Any
TYPE_NAMES = {str: "text", int: "an integer", int | None: "an integer or empty"}
LABELS = ("key", "value")


@dataclass(frozen=True)
class FormRules:
    """The rules for each operation, and the labels of the form's fields for the key and the value."""

    operations: Mapping[str, tuple[Rule, Rule]]
    labels: tuple[str, str] = LABELS

    def call(self, name: str, texts: Sequence[str]) -> Call:
        """Convert the form's fields to a call. Raise ValueError with what the student must change."""
        if name not in self.operations:
            raise ValueError(f"the operation must be {_description(set(self.operations))}")
        key, value = map(_read, texts, self.operations[name], self.labels)
        return name, key, value


def _read(text: str, rule: Rule, label: str) -> Any:
    if rule is None:
        return None
    readings = [text or None, text.strip() or None]
    with suppress(ValueError, SyntaxError, TypeError, RecursionError):
        readings.append(plain(ast.literal_eval(text.strip()), "the field"))
    for value in readings:
        if _fits(value, rule):
            return value
    raise ValueError(f"the {label} must be {_description(rule)}")


def _fits(value: Any, rule: Rule) -> bool:
    if isinstance(rule, set):
        return any(value == member and type(value) is type(member) for member in rule)
    if isinstance(rule, list):
        return isinstance(value, tuple) and bool(value) and all(_fits(item, *rule) for item in value)
    if isinstance(rule, tuple):
        return isinstance(value, tuple) and len(value) == len(rule) and all(map(_fits, value, rule))
    return isinstance(value, rule) and not isinstance(value, bool)


def _description(rule: Rule) -> str:
    """Describe the values that fit a rule.

    >>> _description({"n2", None, "n1"})
    'n1, n2 or empty'
    >>> _description([({"append"}, str, int)])
    'a tuple of (append, text, an integer)'
    """
    if isinstance(rule, set):
        *others, last = [*sorted(map(str, rule - {None})), *(["empty"] if None in rule else [])]
        return f"{', '.join(others)} or {last}" if others else last
    if isinstance(rule, list):
        return f"a tuple of {_description(*rule)}"
    if isinstance(rule, tuple):
        return f"({', '.join(map(_description, rule))})"
    return TYPE_NAMES[rule]
