"""A submission that uses the global random generator gets the same grade every time."""

from contextlib import closing

import pytest

from grading.untrusted.channel import Template
from grading.untrusted.programs import remote_program
from labkit.loading.bundle import Bundle
from labkit.loading.sections import Section

SOURCE = """
import random
from labkit import exercise

AT_LOAD = random.random()

@exercise("1.1")
def draw():
    return AT_LOAD, random.random()
"""


def draws():
    """Call the function twice in each of two checks."""
    with Template() as host:
        program = remote_program(host, Bundle("", (Section("cell 1", SOURCE),)), None)
        with closing(program):
            first_check = [program.call("draw"), program.call("draw")]
            program.reset()
            return first_check, [program.call("draw"), program.call("draw")]


@pytest.mark.slow
def test_a_function_draws_the_same_numbers_in_every_check_but_not_in_every_call():
    first_check, second_check = draws()
    assert first_check == second_check == draws()[0]
    assert first_check[0] != first_check[1]
