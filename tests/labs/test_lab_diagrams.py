"""The diagrams of labs 00 and 29 fit the runs that students make."""

import os
import subprocess
import sys

import pytest

from tests.testkit.course_files import ROOT

pytestmark = pytest.mark.slow

TAKEOVER = """
from diagrams import draw_takeover
from given import Crew
from labkit import simulate

def script(run):
    run.at(300, run.partition, ("n1", "n2"), ("n3", "n4", "n5"))

for count in range(1, 7):
    draw_takeover(simulate(Crew, nodes=count, until_ms=900, script=script).trace, title="").svg()
"""
UNLABELLED_MESSAGES = """
import asyncio
from grading.content.course import open_lab
from labkit.cluster import Cluster
from labkit.nodes.system import System
from support import processes

lab = open_lab("29")
bundle = lab.program(lab.submitted(), ())
system = System.of(3, "Peer", client="Asker", workload=processes.IDLE_CLIENTS)
names = bundle.load().namespace
processes.Asker = names["Asker"]
processes.start_cluster = lambda *_, **__: Cluster(bundle, system, launcher="subprocess", time_scale=2)
diagram = asyncio.run(processes.kill_and_restart(names["Peer"]))
print({arrow.label for arrow in diagram.scene.arrows})
"""


def output_of(code: str, folder: str) -> str:
    done = subprocess.run(
        [sys.executable, "-c", code],
        cwd=ROOT / "labs" / folder,
        env=os.environ | {"PYTHONPATH": str(ROOT)},
        capture_output=True,
        text=True,
        check=False,
    )
    assert done.returncode == 0, done.stderr
    return done.stdout


@pytest.mark.lab("00")
def test_the_takeover_is_drawn_for_any_number_of_nodes() -> None:
    output_of(TAKEOVER, "00_start_here")


@pytest.mark.lab("29")
def test_a_students_messages_are_labelled_with_the_values_that_they_carry() -> None:
    labels = output_of(UNLABELLED_MESSAGES, "29_consensus_from_scratch")
    assert all(repr(label) in labels for label in ("Promise\nAna", "Prepare", "Propose\nCem"))
