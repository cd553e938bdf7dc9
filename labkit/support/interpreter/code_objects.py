"""Read a function's compiled code together with that of its lambdas, comprehensions and inner functions."""

import dis
from collections.abc import Iterator
from types import CodeType


def nested_code(code: CodeType) -> Iterator[CodeType]:
    """Yield `code`, and then the code objects within it."""
    yield code
    for constant in code.co_consts:
        if isinstance(constant, CodeType):
            yield from nested_code(constant)


def names_in(code: CodeType) -> list[str]:
    """List the global and attribute names that `code` uses."""
    return [name for part in nested_code(code) for name in part.co_names]


def instructions_in(code: CodeType) -> Iterator[dis.Instruction]:
    for part in nested_code(code):
        yield from dis.get_instructions(part)
