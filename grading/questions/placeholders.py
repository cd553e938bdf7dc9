"""Replace the placeholders in a protocol's file at random, so that the versions of an exam differ.

in the file:    C1 writes "jam" with ballot 100, and C2 writes "tea" with ballot 200
in one exam:    C3 writes "cat" with ballot 7, and C8 writes "owl" with ballot 9
"""

from grading.questions.drafting import Draw
from grading.schedules import bank

VALUES = ("ant", "bee", "cat", "dog", "eel", "fox", "hen", "owl", "pig", "ram", "yak")


def random_renaming(protocol: str, draw: Draw) -> dict[str, str]:
    """Return {placeholder: replacement} for a protocol such as "exam/paxos"."""
    placeholders = sorted(set(bank.PLACEHOLDER.findall(bank.source(protocol))))
    numbers = [word for word in placeholders if word.isdigit()]
    node_ids = [word for word in placeholders if word[0].isupper()]
    return _rename_values(draw) | _rename_numbers(numbers, draw) | _rename_nodes(node_ids, draw)


def _rename_values(draw: Draw) -> dict[str, str]:
    """Keep the values' alphabetical order, because the protocol may compare them."""
    lower, higher = sorted(draw.sample(VALUES, 2))
    return {"jam": lower, "tea": higher}


def _rename_numbers(numbers: list[str], draw: Draw) -> dict[str, str]:
    """Replace 100 and 200 with two small bases. If 100 becomes 4, then 103 becomes 7.

    The bases keep their order, but 103 may end up at or above 200.
    """
    lower, higher = sorted(draw.sample(range(1, 10), 2))
    bases = {1: lower, 2: higher}
    renaming = {}
    for number in numbers:
        hundreds, offset = divmod(int(number), 100)
        renaming[number] = str(bases[hundreds] + offset)
    return renaming


def _rename_nodes(node_ids: list[str], draw: Draw) -> dict[str, str]:
    """Give ids such as C1 and C2 other digits, in the same order."""
    renaming = {}
    for letter in sorted({node_id[0] for node_id in node_ids}):
        same_role = [node_id for node_id in node_ids if node_id.startswith(letter)]
        digits = sorted(draw.sample(range(1, 10), len(same_role)))
        for node_id, digit in zip(same_role, digits, strict=True):
            renaming[node_id] = f"{letter}{digit}"
    return renaming
