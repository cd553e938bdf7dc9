"""The signature of a learner's function, whose annotations may name something that does not exist."""

import inspect
from annotationlib import Format
from collections.abc import Callable
from typing import Any


def signature(function: Callable[..., Any]) -> inspect.Signature:
    """Like ``inspect.signature``, which raises if it cannot evaluate an annotation."""
    return inspect.signature(function, annotation_format=Format.FORWARDREF)
