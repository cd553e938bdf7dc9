"""A failed check names a variable that has another value in the kernel than in the graded program."""

import pytest

from labkit.course.checking.kernel_values import differing_variables
from labkit.loading.bundle import Bundle
from labkit.loading.sections import Section
from tests.labkit.course.first_lab import SETUP, course  # noqa: F401
from tests.labkit.course.shells import shell  # noqa: F401

ANSWER = """@exercise("1.1", into=EchoServer)
def on_echo(self, source, request):
    for make in MAKERS:
        self.send(source, make(request.text))
"""
INDIRECT = """from types import SimpleNamespace
MAKERS = []
config = SimpleNamespace(makers=MAKERS)
config.makers.append(EchoReply)
"""


@pytest.mark.slow
@pytest.mark.parametrize(
    ("cell", "mark", "is_named"),
    [(INDIRECT, "✗", True), ("MAKERS = [EchoReply]", "✓", False), ("MAKERS = [EchoReply] * 2", "✗", False)],
)
def test_a_change_that_the_loader_skips_is_named(shell, cell, mark, is_named):
    shell.run(SETUP, "setup-01-1")
    shell.run(cell, "own")
    shell.run(ANSWER, "ex-01-1")
    report = shell.run('check("1.1")', "check-01-1")

    assert report[0] == mark
    assert ("MAKERS has 1 item in your kernel, but 0 in the graded program" in report) == is_named
    assert ("in your kernel" in report) == is_named


@pytest.mark.parametrize(
    "value",
    ["float('nan')", "{'a': [object()], 'b': {1, 2}}", "[lambda: 1, int]", "[]; X.append(X)", "iter([1])"],
)
def test_equal_values_are_not_named(value):
    source = f'from labkit import exercise\nX = {value}\n@exercise("1.1")\ndef answer():\n    return X\n'
    bundle = Bundle(sections=(Section("cell", source),))
    assert list(differing_variables(bundle, bundle.load().namespace)) == []
    assert len(list(differing_variables(bundle, {"X": 7}))) == 1
