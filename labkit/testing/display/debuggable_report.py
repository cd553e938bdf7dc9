"""A report that opens the debugger, so that ``replay("9.1").trace`` works like ``debug("9.1").trace``."""

from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any

from labkit.debugger.debugger import Debugger
from labkit.support.shell import notebook_shell
from labkit.testing.display.report import Report


@dataclass(frozen=True, repr=False)
class DebuggableReport(Report):
    """A report whose counterexample can be debugged. It forwards ``Debugger`` attributes to `debugger`."""

    open_debugger: Callable[[], Debugger] = field(kw_only=True, compare=False, repr=False)

    @property
    def debugger(self) -> Debugger:
        """The debugger for the run. It is created on first use."""
        return self.open_debugger()

    def __getattr__(self, name: str) -> Any:
        if name.startswith("_") or not hasattr(Debugger, name):
            raise AttributeError(f"a report has no attribute {name!r}")
        return getattr(self.debugger, name)

    def _button(self) -> str:
        """Return the HTML of the button that opens the debugger. The base class puts it in the report."""
        if notebook_shell() is None or self.example is None:
            return ""
        from labkit.debugger.view import button_html  # imported late: it loads the figures package

        return button_html(self.open_debugger)
