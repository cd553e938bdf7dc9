"""Outside a lab's checks, ``observe`` gives copies of the node's own values."""

import json
from collections import Counter, OrderedDict, defaultdict, deque
from copy import deepcopy
from dataclasses import dataclass

import pytest

from labkit import (
    Bounds,
    Node,
    Simulation,
    Stage,
    System,
    drive,
    message,
    model_check,
    node_harness,
    scenarios,
    simulate,
    verify,
    walks,
)
from labkit.nodes.handles.program import LocalProgram
from labkit.testing.verdict import run_check
from labkit.testing.verdicts.check_types import Check, CheckViolation, Undecided

NOBODY = object()


@message
class Grant:
    term: int


@dataclass
class Entry:
    votes: set[str]


class Helper:
    def __init__(self, node):
        self.node = node
        self.storage = node.storage


class Worker(Node):
    limit = 3
    owner = None

    def on_start(self):
        self.held = {}
        self.queue = []
        self.holding = False
        self._secret = [1]
        self.set_timer("take", 10)

    def on_timer(self, name):
        self.held["printer"] = True
        self.queue.append(1)
        self.holding = True
        self.taken = True

    def on_message(self, source, grant):
        self.granted = grant.term

    @property
    def is_busy(self):
        return bool(self.held)

    @property
    def is_expired(self):
        return self.now_ms > 100

    @property
    def next_job(self):
        self.storage.save(popped=True)
        return self.queue.pop()


class Idle(Node):
    pass


def holding(value):
    """Return a harness whose node has `value` as an attribute."""

    class Holder(Node):
        def on_start(self):
            self.value = value

    return node_harness(Holder)


VALUES = [
    {"b": 1, "a": [2, {3}]},
    [[1], (2, [3])],
    {1, 2},
    (1, [2]),
    frozenset({1}),
    deque([1, [2]], maxlen=3),
    Counter("aab"),
    defaultdict(list, a=[1]),
    OrderedDict(b=1, a=2),
    [Entry({"n1"})],
    Grant(1),
    float("inf"),
    NOBODY,
]


@pytest.mark.parametrize("value", VALUES, ids=lambda value: type(value).__name__)
def test_a_value_keeps_its_type_and_order(value):
    observed = holding(value).observe()["value"]
    assert observed == value
    assert repr(observed) == repr(value)


def test_a_cycle_is_copied_and_a_generator_is_shared():
    generator = (number for number in range(3))
    value = [generator]
    value.append(value)
    observed = holding(value).observe()["value"]
    assert observed is not value
    assert observed[0] is generator
    assert observed[1] is observed


@pytest.mark.parametrize(
    "read",
    [
        lambda state: state["value"],
        lambda state: state.get("value"),
        lambda state: dict(state)["value"],
        lambda state: {**state}["value"],
        lambda state: dict(state.items())["value"],
        lambda state: next(iter(state.values())),
        lambda state: deepcopy(state)["value"],
    ],
)
def test_changing_a_value_affects_neither_the_node_nor_another_observation(read):
    value = {"log": [Entry({"n1"})], "counts": defaultdict(int)}
    state = holding(value).observe()
    changed = read(state.copy())
    changed["log"][0].votes.clear()
    changed["counts"]["new"] += 1
    assert value == state["value"] == {"log": [Entry({"n1"})], "counts": {}}


def test_a_helper_does_not_lead_back_to_the_node():
    class Helped(Node):
        def on_start(self):
            self.log = [1]
            self.helper = Helper(self)

    node = node_harness(Helped)
    helper = node.observe()["helper"]
    helper.node.log.clear()
    helper.storage.save(changed=True)
    assert node.observe()["log"] == [1]
    assert node.observe()["storage"].get("changed") is None


@pytest.mark.parametrize("uses_slot", [False, True])
def test_a_property_named_peers_runs_only_when_it_is_read(uses_slot):
    class Reconfigurable(Node):
        @property
        def peers(self):
            raise NotImplementedError("no configuration yet")

        @peers.setter
        def peers(self, others):
            if uses_slot:
                Node.peers.__set__(self, others)

        def on_start(self):
            self.term = 3

    seen = simulate(Reconfigurable, 2).observe("n1")
    assert seen["term"] == 3
    with pytest.raises(NotImplementedError):
        seen["peers"]


def test_a_node_may_replace_its_peers_and_storage():
    class Replacing(Node):
        def on_start(self):
            self.peers = list(self.peers)
            self.storage = {"x": 1}

    run = simulate(Replacing, 2)
    before = run.observe("n1")
    run.handle("n1").node.peers.clear()
    assert (before["peers"], before["storage"]) == (["n2"], {"x": 1})


def test_an_observation_is_a_dict_of_the_public_attributes_at_one_moment():
    run = simulate(Worker, 1, until_ms=5)
    before = run.observe("n1")
    run.run(50)
    assert json.dumps(before) == '{"held": {}, "queue": [], "holding": false}'
    assert before["is_busy"] is False
    assert run.observe("n1") == {"held": {"printer": True}, "queue": [1], "holding": True, "taken": True}


def test_a_lookup_finds_properties_class_attributes_and_private_attributes():
    state = simulate(Worker, 2).observe("n1")
    for name, value in {"is_busy": True, "limit": 3, "_secret": [1], "peers": ("n2",)}.items():
        assert name in state
        assert state[name] == state.get(name, "default") == value
    assert "granted" not in state
    assert state.get("granted", "default") == "default"
    with pytest.raises(KeyError):
        state["granted"]


def test_a_class_attribute_that_is_none_counts_as_not_set():
    state = node_harness(Worker).observe()
    assert "owner" not in state
    assert state.get("owner", "nobody") == "nobody"
    assert state["owner"] is None


def test_a_slot_is_missing_until_it_is_set():
    class Slotted(Node):
        __slots__ = ("early", "late")

        def on_start(self):
            self.early = [1]

    state = node_harness(Slotted).observe()
    assert (state["early"], state.get("late")) == ([1], None)


def test_a_property_cannot_change_the_node():
    run = simulate(Worker, 1)
    assert run.observe("n1")["next_job"] == run.observe("n1")["next_job"] == 1
    assert run.observe("n1")["queue"] == run.handle("n1").node.queue == [1]
    assert run.handle("n1").node.storage.get("popped") is None


def test_a_property_reads_the_current_time():
    run = simulate(Worker, 1, until_ms=50)
    assert not run.observe("n1")["is_expired"]
    assert run.run(200).observe("n1")["is_expired"]

    node = node_harness(Worker)
    node.pass_ms(200)
    assert node.observe()["is_expired"]


def test_a_program_for_a_check_gives_views():
    run = Simulation(LocalProgram({"Worker": Worker}), System.of(1, "Worker")).run(50)
    assert run.observe("n1") == {"held": (("printer", True),), "queue": (1,), "holding": True, "taken": True}
    assert "is_busy" not in run.observe("n1")


# -- Own tests -----------------------------------------------------------------------------------------------

SYSTEM = System.of(2, "Worker")
EXPLORERS = {
    "model_check": model_check,
    "walks": lambda *arguments, **options: walks(*arguments, count=3, **options),
    "scenarios": lambda *arguments, **options: scenarios(*arguments, runs=2, **options),
}


def at_most_one(condition):
    return lambda run: sum(bool(condition(run.observe(id))) for id in ("n1", "n2")) <= 1


@pytest.mark.parametrize("explore", EXPLORERS.values(), ids=EXPLORERS)
@pytest.mark.parametrize(
    "condition",
    [
        lambda state: "printer" in state["held"],
        lambda state: state["queue"] == [1],
        lambda s: s.get("is_busy"),
    ],
    ids=["dict", "list", "property"],
)
def test_a_lock_that_grants_to_everyone_fails(explore, condition):
    with pytest.raises(CheckViolation):
        explore(Worker, 2, invariant=at_most_one(condition))


@pytest.mark.parametrize("explore", EXPLORERS.values(), ids=EXPLORERS)
def test_a_misspelt_name_is_no_pass(explore):
    text = "the test reads 'holdng', which is never an attribute of Worker. Did you mean 'holding'?"
    with pytest.raises(Undecided, match=text):
        explore(Worker, 2, invariant=at_most_one(lambda state: state.get("holdng")))


def test_verify_and_its_searches_give_own_values():
    def scenario(driver):
        driver.run.run(50)
        assert driver.run.observe("n1")["queue"] == [1]

    def check(program):
        assert node_harness(program, "Worker").observe()["queue"] == []
        drive(program, SYSTEM, scenario)
        bounds = Bounds(within=lambda id, state: state["queue"] in ([], [1]))
        stage = Stage(lambda states: "printer" in states["n1"]["held"])
        model_check(program, SYSTEM, bounds, stages=[stage], invariant=lambda run: True)

    assert "search complete" in verify(check, Worker)


def test_a_harness_of_a_class_reports_to_the_running_test():
    def check(program):
        node_harness(Worker).observe().get("holdng")
        assert "'holdng'" in program.unknown_attributes()[0]

    check_of_worker = Check(exercise="", title="names", function=check)
    assert run_check(check_of_worker, LocalProgram.of(Worker)).passed


def unknown_after_reading(name, *roles):
    program = LocalProgram.of(*roles)
    for role in roles:
        node_harness(program, role.__name__).observe().get(name)
    return program.unknown_attributes()


class Reporter(Node):
    leads = False

    def observe(self):
        return {"leader": self.id, "since": 0} if self.leads else {}


@pytest.mark.parametrize(
    ("name", "roles"),
    [
        ("taken", [Worker]),  # it is set later
        ("holding", [Idle, Worker]),  # only one role has it
        ("granted", [Idle, Worker]),  # only one role can set it
        ("leader", [Reporter]),
        ("is_busy", [Worker]),
        ("owner", [Worker]),
    ],
)
def test_an_attribute_that_a_node_may_have_is_known(name, roles):
    assert unknown_after_reading(name, *roles) == []


@pytest.mark.parametrize(("name", "role"), [("term", Worker), ("holding", Idle)])
def test_an_attribute_of_a_message_or_of_another_role_is_unknown(name, role):
    (text,) = unknown_after_reading(name, role)
    assert text.startswith(f"the test reads {name!r}, which is never an attribute of {role.__name__}")
