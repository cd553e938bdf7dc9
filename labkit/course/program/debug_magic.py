"""Make IPython's ``%debug`` explain why it cannot open an error in a node's handler."""

from functools import wraps
from typing import Any

ADVICE = (
    "%debug opens only the last exception that a cell raised. An error in a handler ends its run instead. "
    "To inspect it, call breakpoint() above the line that failed, and run the check or the simulation again."
)


def install(shell: Any) -> None:
    """Print the advice before ``%debug`` runs, unless it has an argument or the previous cell raised."""
    debug = shell.find_line_magic("debug")

    @wraps(debug)
    def debug_with_advice(line: str = "", *args: Any, **kwargs: Any) -> Any:
        if shell.last_execution_succeeded and not line.strip():
            print(ADVICE)
        return debug(line, *args, **kwargs)

    shell.register_magic_function(debug_with_advice, "line", "debug")
