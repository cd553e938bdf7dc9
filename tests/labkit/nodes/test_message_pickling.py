"""Ray can send a message class that a cell defines to another process."""

import subprocess
import sys

import pytest

SENDER = """
import sys
from dataclasses import field
from ray import cloudpickle
from labkit import message

@message
class Vote:
    term: int
    voter: str | None = None

@message
class Tally(Vote):
    votes: tuple[Vote, ...] = field(default_factory=tuple, kw_only=True)

used = Tally(1, votes=(Vote(2),)) if sys.argv[1] == "used" else None
data = cloudpickle.dumps((Vote, Tally, used))
assert cloudpickle.loads(data) == (Vote, Tally, used) and Vote(1).term == 1
sys.stdout.buffer.write(data)
"""
RECEIVER = """
import pickle, sys, pytest
Vote, Tally, used = pickle.load(sys.stdin.buffer)
assert used in (None, Tally(1, votes=(Vote(2),)))
assert repr(Tally(3)) == "Tally(term=3, voter=None, votes=())"
for arguments in [(), ("1",)]:
    with pytest.raises(TypeError):
        Vote(*arguments)
assert pickle.loads(pickle.dumps((1).__add__))(2) == 3
"""


@pytest.mark.slow
@pytest.mark.parametrize("state", ["new", "used"])
def test_a_message_class_is_pickled_by_value(state):
    data = subprocess.check_output([sys.executable, "-c", SENDER, state])
    subprocess.run([sys.executable, "-c", RECEIVER], input=data, check=True)
