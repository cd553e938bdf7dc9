"""How a node declares what to display. It defines one method, which only reads the node::

    def __display__(self, show):
        show.log("log", commit_index=self.commit_index)
        show.field("current_term", "term")
        show.leads(self.role == "leader")

Declared fields are shown first, in this order. All other state is still shown, but folded.
"""

from collections.abc import Iterable, Mapping
from typing import Any, NamedTuple

from labkit.support.state.values import MISSING, Instance, entries, lookup

# The kinds of field
VALUE = "value"
TABLE = "table"
LOG = "log"

# Limits on a declaration, which may come from untrusted code
FIELDS_MAX = 32
FACTS_MAX = 31
NAME_MAX = 100
INDEX_MAX = 1 << 53


class Field(NamedTuple):
    """A declared field. Its `kind` is VALUE, TABLE or LOG; ``Show`` describes the other parts."""

    name: str
    label: str
    kind: str = VALUE
    agrees: bool = False
    first_index: int | None = None
    commit_index: int | None = None
    term: str | int = ""
    facts: tuple[str, ...] = ()

    @property
    def path(self) -> tuple[str, ...]:
        """The attribute names that lead to the field."""
        return tuple(self.name.split("."))

    @property
    def is_dict(self) -> bool:
        """Whether the field's entries have their own keys, rather than positions."""
        return self.kind != VALUE and self.first_index is None

    def entries(self, value: Any) -> Mapping[Any, Any]:
        """Return the entries of a table or a log by key or index."""
        return entries(value, self.first_index or 0)


class Display(NamedTuple):
    """A node's declaration at one moment. `error` describes an exception in its ``__display__``."""

    fields: Mapping[str, Field] = {}
    leads: bool = False
    error: str = ""


class Snapshot(NamedTuple):
    """A node's attributes and its declaration at one moment."""

    attributes: Mapping[str, Any] = Instance()
    display: Display = Display()

    def read(self, field: Field, key: Any = None) -> Any:
        """Return a field's value or, if there is a `key`, its entry there. The result may be MISSING."""
        value = lookup(self.attributes, field.path)
        return value if key is None else field.entries(value).get(key, MISSING)


class Show:
    """The argument of ``Node.__display__``.

    In each method, `name` is an attribute or a saved value, or a path such as ``"log.entries"``. `label` is
    the heading, which defaults to the name. Declaring a name again replaces the earlier declaration.

    `facts` tells a report which field to highlight when an invariant is violated. Suppose that ``Node.facts``
    yields the key ``("command at index", 3)``, and two nodes disagree on its value. Pass the key's first
    part: ``show.log("log", facts=["command at index"])``. In a log or a table, the key's last part selects
    the entry to highlight, here entry 3.
    """

    def __init__(self) -> None:
        self._fields: dict[str, Field] = {}
        self._leads = False

    def field(self, name: str, label: str = "", *, agrees: bool = False, facts: Iterable[str] = ()) -> None:
        """Show a value in one cell. If it `agrees`, replicas should converge, so differences are marked."""
        self.add(Field(name, label or name, VALUE, agrees, facts=tuple(facts)))

    def table(self, name: str, label: str = "", *, agrees: bool = False, facts: Iterable[str] = ()) -> None:
        """Show a dict, with one column for each key."""
        self.add(Field(name, label or name, TABLE, agrees, facts=tuple(facts)))

    def log(
        self,
        name: str,
        label: str = "",
        *,
        first_index: int | None = 1,
        commit_index: int | None = None,
        term: str | int = "term",
        agrees: bool = True,
        facts: Iterable[str] = (),
    ) -> None:
        """Show a replicated log: a sequence that starts at `first_index`, or a dict if that is None.

        Entries up to and including `commit_index` are underlined. `term` is the field or the position in an
        entry that gives it its colour.
        """
        self.add(Field(name, label or name, LOG, agrees, first_index, commit_index, term, tuple(facts)))

    def leads(self, is_leading: object) -> None:
        """Declare whether the node currently considers itself the leader or the primary."""
        self._leads = bool(is_leading)

    def add(self, field: Field) -> None:
        """Add a field. Raise ValueError if it is invalid, as one from a sandboxed process may be."""
        if not all(map(_is_name, (field.name, field.label, *field.facts))):
            raise ValueError(f"a name or label must be a printable string of at most {NAME_MAX} characters")
        if not all(index is None or _is_index(index) for index in (field.first_index, field.commit_index)):
            raise ValueError(f"the first_index and commit_index of {field.name!r} must be integers")
        has_valid_term = _is_name(field.term) or _is_index(field.term)
        if not has_valid_term or field.kind not in (VALUE, TABLE, LOG):
            raise ValueError(f"the term of {field.name!r} must be a field name or a position")
        if len(field.facts) > FACTS_MAX:
            raise ValueError(f"declare at most {FACTS_MAX} facts for {field.name!r}")
        if field.name not in self._fields and len(self._fields) >= FIELDS_MAX:
            raise ValueError(f"declare at most {FIELDS_MAX} fields")
        self._fields[field.name] = field._replace(agrees=bool(field.agrees))

    def display(self, error: str = "") -> Display:
        """Return what has been declared."""
        return Display(self._fields, self._leads, error)


def _is_name(name: object) -> bool:
    return type(name) is str and len(name) <= NAME_MAX and name.isprintable()


def _is_index(index: object) -> bool:
    return type(index) is int and abs(index) < INDEX_MAX
