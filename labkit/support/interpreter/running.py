"""Track the node whose handler is running in this process."""

from collections.abc import Callable
from typing import Any

node: Any = None
"""The ``Node`` whose handler is running, or None. Printed output is attributed to this node."""
before_handler: Callable[[type], None] | None = None
"""If set, it is called with the node's class before each handler."""
is_shadow = False
"""Whether a node's events are being repeated on a second instance, which must not print or pause."""
