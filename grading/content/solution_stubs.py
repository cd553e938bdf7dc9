"""Replace the solutions in an exercise's source with stubs, for the notebook that students get.

>>> source = '''def majority(n):
...     # STUB: count the votes
...     # BEGIN SOLUTION
...     return n // 2 + 1
...     # END SOLUTION'''
>>> print(without_solution(source, "1.3", is_class=False))
def majority(n):
    raise NotImplementedError("Exercise 1.3: count the votes")
"""

BEGIN = "# BEGIN SOLUTION"
END = "# END SOLUTION"
STUB = "# STUB:"
"""Starts a line with the message for the NotImplementedError that replaces the next solution."""
DEFAULT_STUB_MESSAGE = "write it here"


def without_solution(text: str, exercise: str, is_class: bool) -> str:
    """Replace each solution block of an exercise with a stub, which raises NotImplementedError.

    If the answer is a whole class, a block outside that class holds its helpers, and becomes a comment.
    """
    lines: list[str] = []
    message = DEFAULT_STUB_MESSAGE
    in_solution = False
    for line in text.splitlines():
        stripped = line.strip()
        if stripped.startswith(STUB):
            message = stripped.removeprefix(STUB).strip()
        elif stripped == BEGIN:
            in_solution = True
            indent = line[: line.index("#")]
            if is_class and not indent:
                # This block raises no NotImplementedError, so keep the message for the next block.
                lines.append("# Define your message classes and helper functions here.")
            else:
                lines += _stub_lines(f"Exercise {exercise}: {message}", indent, is_class)
                message = DEFAULT_STUB_MESSAGE
        elif stripped == END:
            in_solution = False
        elif not in_solution:
            lines.append(line)
    return "\n".join(lines)


def _stub_lines(message: str, indent: str, is_class: bool) -> list[str]:
    """Return the body of a function or node class that only raises NotImplementedError."""
    escaped = message.replace("\\", "\\\\").replace('"', "'")
    statement = f'raise NotImplementedError("{escaped}")'
    if is_class:
        return [f"{indent}def on_start(self):", f"{indent}    {statement}"]
    return [indent + statement]


def is_mark(line: str) -> bool:
    """Whether the line begins or ends a solution, or sets a stub's message."""
    return line.strip() in (BEGIN, END) or line.strip().startswith(STUB)
