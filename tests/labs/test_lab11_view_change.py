"""A faulty new primary cannot reuse a sequence number that its view's checkpoint covers."""

import pytest

from grading.content.course import open_lab
from labkit import Link, Simulation, System
from labkit.nodes.handles.program import LocalProgram


def is_named(message, name):
    return type(message).__name__ == name


@pytest.mark.lab("11")
def test_backups_that_missed_a_checkpoint_adopt_it_from_the_new_view():
    lab = open_lab("11")
    names = lab.program(lab.submitted(), ()).load().namespace

    class Reuser(names["TidyReplica"]):
        def begin(self, new_view):
            self.view, self.is_active = new_view.view, True
            request = self.waiting["c2"]
            self.broadcast(names["PrePrepare"](self.view, 1, request))
            self.broadcast(names["Commit"](self.view, 1, names["digest"](request)))

    nodes = {"n1": "TidyReplica", "n2": "Reuser", "n3": "TidyReplica", "n4": "TidyReplica"}
    workload = {"c1": [("write", None, str(number)) for number in range(10)], "c2": []}
    system = System.of(nodes, client="Asker", workload=workload)
    run = Simulation(LocalProgram(names | {"Reuser": Reuser}), system, link=Link(delay_ms=(5, 5)))
    run.drop(lambda _, to, message: is_named(message, "Checkpoint") and to != "n2")
    run.isolate("n4")
    run.run(1_000).heal()
    run.drop(lambda _, __, message: is_named(message, "PrePrepare") and message.view == 0)
    run.cut("c2", "n3")
    run.network.set_link("n2", "n3", delay_ms=(30, 30))
    run.invoke("c2", "write", None, "z")
    assert run.run(1_500).violation is None
    assert run.observe("n4")["stable"].number == 10
