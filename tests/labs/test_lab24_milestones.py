"""Lab 24: an unfinished program passes exactly the milestones that it implements."""

import pytest

from grading.authoring.bugs import Bug
from grading.authoring.programs import all_checks, bundle_of, designs, open_project, read_program
from labkit import Simulation
from labkit.nodes.handles.program import LocalProgram

LAB = open_project("24")
WITHOUT_FENCING = [
    (
        "if self.view.backup is None or not",
        'if request.command.f == "get":\n'
        "            self.send(request.client, Reply(request.sequence, self.store.apply(request.command)))\n"
        "        elif self.view.backup is None or not",
    ),
    ("if message.view != self.view.number:", "if message.view > self.view.number:"),
]
WITHOUT_TRANSFER = [
    *WITHOUT_FENCING,
    ("self.store.snapshot(), sessions)", "(), ())"),
    ("        self.storage.save(incarnation=self.me.incarnation)\n", ""),
]
WITHOUT_REPLICATION = [
    ("if self.view.backup is None or not self.is_new(request):", "if True:"),
    ("        if self.view.backup is None:\n            return\n", "        return\n"),
    ("Ping(self.me.incarnation, self.synced_view)", "Ping(1, self.view.number)"),
]
WITHOUT_REPLIES = [("self.on_request(message)", "pass")]
PARTIAL = [WITHOUT_REPLIES, WITHOUT_REPLICATION, WITHOUT_TRANSFER, WITHOUT_FENCING]


def edited(edits):
    return Bug("this test", "24.1", "unfinished", "", "reference", tuple(edits))


@pytest.mark.slow
@pytest.mark.parametrize("done", range(4))
def test_a_partial_program_passes_every_check_of_its_milestones_and_no_other(done):
    runner, checks = edited(PARTIAL[done]).runner(LAB), all_checks(LAB)
    passed = [check.name for check in checks if runner.run(check.name, budget="hidden").verdict.passed]
    assert passed == [check.name for check in checks if check.exercise <= f"24.{done}"]


def test_public_and_hidden_checks_together_have_the_points_on_the_page():
    points = dict.fromkeys(("24.1", "24.2", "24.3", "24.4"), 0)
    for check in LAB.checks:
        points[check.exercise] += check.points
    assert list(points.values()) == [20, 30, 25, 25]


@pytest.mark.slow
def test_duplicates_that_wait_in_a_queue_do_not_count_as_a_memory_leak():
    forwards_every_request = (
        ("if request.sequence >= self.queue.get(request.client, request).sequence:", "if True:"),
        ("self.queue[request.client] = request", "self.queue[request] = request"),
        ("if latest is not None and request.sequence <= latest.sequence:", "if False:"),
        (
            "        self.replies[request.client] = Reply(",
            "        if request.sequence > self.replies.get(request.client, Reply(0, None)).sequence:\n"
            "            self.replies[request.client] = Reply(",
        ),
    )
    program = Bug("this test", "24.2", "correct", "", "one_at_a_time", forwards_every_request)
    assert program.runner(LAB).run("replication_costs", budget="public").verdict.passed


@pytest.mark.slow
def test_costs_are_measured_over_the_whole_workload_when_all_clients_finish_together():
    loaded = bundle_of(LAB, read_program(designs(LAB)["batched"])).load()
    modules = LAB.lab.load_checks_modules(loaded.given)
    driving = modules["checks.driver"]
    for seed in range(5):
        run = Simulation(LocalProgram(loaded.namespace), driving.system_of(2), seed=seed)
        driver = driving.Driver(run, 2)
        driver.recover()
        modules["checks.limits"].busy_figures(driver)
        assert [operation.outcome for operation in run.history] == ["ok"] * 190
