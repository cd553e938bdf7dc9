"""Lab 25: changes that the specification allows do not make the reference solution fail a check."""

from pathlib import Path

import pytest

from grading.authoring.edits import apply_edits
from grading.authoring.programs import Runner, all_checks, designs, open_project, read_program
from labkit.nodes.bundle import Section

LAB = open_project("25", Path(__file__).parents[2])
REFERENCE = read_program(designs(LAB)["reference"])

REPLY_TO_CLIENT = "            self.send(command.client, ClientReply(sequence, result))\n"
REPLY_TO_CANDIDATE = "        self.send(source, RequestVoteReply(self.current_term, granted))\n"

VARIANTS = {
    "the leader answers every entry": [
        (REPLY_TO_CLIENT, "        if self.role is Role.LEADER:\n" + REPLY_TO_CLIENT)
    ],
    "every server answers every entry": [(REPLY_TO_CLIENT, REPLY_TO_CLIENT.removeprefix("    "))],
    "a refused vote gets no reply": [(REPLY_TO_CANDIDATE, "    " + REPLY_TO_CANDIDATE)],
}


def variant(name):
    return Runner(LAB, Section(REFERENCE.name, apply_edits(REFERENCE.source, VARIANTS[name])))


@pytest.mark.slow
@pytest.mark.parametrize("name", VARIANTS)
def test_a_harmless_variant_passes_the_public_and_hidden_checks(name):
    runner = variant(name)
    results = [runner.run(check.name) for check in all_checks(LAB)]
    assert [f"{r.verdict.check.name}: {r.summary}" for r in results if not r.verdict.passed] == []
