"""``Debugger``, the object that ``debug(...)`` returns: a debugging session that displays as a widget."""

from typing import Any

from labkit.debugger.session import Session


class Debugger(Session):
    """A position in a run, with what-if branches. Create one with ``debug(...)``.

    Each what-if method, such as ``drop`` or ``crash``, continues from the current step on a branch.
    The original run never changes; ``original()`` returns to it.
    """

    def _repr_mimebundle_(self, **_: Any) -> Any:
        from labkit.debugger.view import mimebundle  # imported lazily, since it loads the figures package

        return mimebundle(self)
