"""Shorten or sanitize a string for display.

>>> cut("abcdefghijklmnop", 9)
'abcd…mnop'
"""


def cut(text: str, limit: int) -> str:
    """Shorten `text` to at most `limit` characters by replacing its middle with an ellipsis."""
    if len(text) <= limit:
        return text
    tail_length = (limit - 1) // 2
    head = text[: limit - 1 - tail_length]
    tail = text[len(text) - tail_length :]
    return f"{head}…{tail}"


def cut_message(message: str, limit: int) -> str:
    """Shorten an error message's first line to `limit` characters, and its further lines to about as many.

    Those are a table, a comparison or a traceback, so whole lines are omitted from their middle, and counted.
    """
    first, *lines = (cut(line, limit) for line in message.split("\n"))

    # Keep lines from each end in turn while they fit, and at least one from each.
    head_count = 0
    tail_count = 0
    room = limit
    while head_count + tail_count < len(lines):
        is_from_head = head_count == tail_count
        line = lines[head_count] if is_from_head else lines[-1 - tail_count]
        room -= len(line) + len("\n")
        if room < 0 and tail_count > 0:
            break
        if is_from_head:
            head_count += 1
        else:
            tail_count += 1

    omitted = len(lines) - head_count - tail_count
    if omitted > 1:
        lines[head_count : head_count + omitted] = [f"… {omitted:,} more lines"]
    return "\n".join([first, *lines])


def printable(line: str) -> str:
    """Replace control characters, with which a node could disturb a terminal."""
    if line.isprintable():
        return line
    return "".join(char if char.isprintable() or char == "\N{NO-BREAK SPACE}" else "\ufffd" for char in line)
