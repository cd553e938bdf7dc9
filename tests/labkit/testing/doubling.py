"""A program that doubles numbers, and its results, for the tests of parallel runs."""

from labkit.loading.bundle import Bundle
from labkit.loading.sections import Section

PROGRAM = Bundle(sections=(Section("cell 1", "def doubled(number):\n    return {'twice': 2 * number}"),))
SETTINGS = [(number,) for number in range(30)]
ROWS = [(("twice", 2 * number),) for number in range(30)]
