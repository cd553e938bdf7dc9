"""The engine's caches and shortcuts give the same results as the general code."""

import gc
from collections import deque
from dataclasses import FrozenInstanceError, astuple, replace

import pytest
from bugs.bank import PAXOS, RAFT
from bugs.raft import Entry

from labkit.nodes.handles.schedule_step import ScheduleStep
from labkit.nodes.inspection.views import view
from labkit.nodes.message import canonical, encode
from labkit.nodes.node import Storage
from labkit.nodes.plain_data.plain import DEPTH_MAX, INT_BITS_MAX, NotPlainData, surely_plain
from labkit.runs.model_checker.frozen import freeze, thaw
from labkit.runs.model_checker.member_graph import LocalState
from labkit.runs.model_checker.search import Bounds, search
from labkit.runs.random_stream import Stream
from labkit.runs.schedules.experiment import Experiment
from labkit.runs.schedules.explorer import DUPLICATE_RATE, RESTART_RATE, Walk, random_walk
from labkit.support.interpreter.garbage_collection import gc_disabled
from labkit.testing.node_harness import node_harness
from labkit.testing.verdict import run_trial
from labkit.testing.verdicts.assertions import expect
from labkit.testing.verdicts.check_types import Check
from labkit.testing.verdicts.trials import Trial

LOG = tuple(Entry(term, "x") for term in range(20))


def nested(depth):
    return (nested(depth - 1),) if depth else ()


@pytest.mark.parametrize(
    "bad",
    [[], {1}, float("inf"), 1 << INT_BITS_MAX, nested(DEPTH_MAX), Entry],
    ids=lambda bad: type(bad).__name__,
)
@pytest.mark.parametrize("good", [(), LOG, (1, 2.5, ("a", frozenset({None})))], ids=len)
def test_a_saved_tuple_is_checked_again_when_it_grows(good, bad):
    assert surely_plain(good)
    storage = Storage({}, [])
    storage.save(log=good)
    with pytest.raises(NotPlainData, match="storage.save"):
        storage.save(log=(*good, bad))


def test_a_fast_constructor_keeps_defaults_keywords_and_immutability():
    step = ScheduleStep("timer", "n1", data="retry")
    assert astuple(replace(step, cut=2)) == ("timer", "n1", None, "retry", 2)
    with pytest.raises(FrozenInstanceError):
        step.cut = 1


def test_the_view_of_a_dict_is_sorted_by_the_json_of_its_keys():
    keys = ["a", "a b", "é", '"', 9, 10, -1, 1 << 60, True, None, 2.5, (), (1,), (1, "a"), ((2,), 3), LOG[0]]
    wanted = sorted(keys, key=lambda key: canonical(encode(key)))
    for value in (0, (1,)), (0, [1]):
        assert view(dict.fromkeys(keys, value)) == tuple((key, (0, (1,))) for key in wanted)


def test_thawed_values_share_nothing_mutable_and_keep_their_types():
    attributes = {"a": (1, ([True],)), "b": {"x": (1.0, {2})}, "c": {"y": 1}}
    frozen = freeze(attributes, object())
    changed = thaw(frozen)
    for part in changed["a"][1][0], changed["b"]["x"][1], changed["c"]:
        part.clear()
    assert repr(thaw(frozen)) == repr(attributes)


def test_separate_objects_are_not_mistaken_for_shared_ones():
    attributes = {"queues": [deque([number]) for number in range(200)]}
    assert thaw(freeze(attributes, object())) == attributes


@pytest.mark.parametrize("fifo", [False, True])
@pytest.mark.parametrize("protocol", [RAFT, PAXOS], ids=lambda protocol: protocol.name)
def test_the_cached_options_of_a_world_are_never_stale(protocol, fifo):
    small = protocol.more["small"]
    experiment = Experiment(protocol.program(), replace(small.system, fifo=fifo))
    for seed in range(3):
        _, steps = random_walk(experiment, seed, small.walk)
        world = experiment.seeded(seed).world()
        for count, step in enumerate(steps, 1):
            world.perform(step)
            fresh = experiment.seeded(seed).replay(steps[:count])[0].options()
            assert world.options(timers=False) == [option for option in fresh if option[0] != "timer"]
            assert world.options() == fresh
        copies = world.copies()
        assert world.has_copies == bool(copies)
        for place, copy in enumerate(copies):
            assert world.choose_copy({len(copies): place}.get) == copy


def test_the_inlined_draws_of_a_random_walk_match_stream_chance():
    experiment = Experiment(RAFT.program(), RAFT.more["small"].system)
    limits = Walk(steps_max=300, restarts=300, duplicates=True, timers=10**9)
    _, steps = random_walk(experiment, 0, limits)
    world, stream = experiment.seeded(0).world(), Stream(0, "walk")
    assert stream.between(1, limits.timers) > len(steps) == limits.steps_max  # timers never run out
    for step in steps:
        is_duplicate = stream.chance(DUPLICATE_RATE) and world.has_copies
        if stream.chance(RESTART_RATE):
            assert step == ScheduleStep("start", stream.choice(experiment.system.node_ids))
        else:
            assert step == ScheduleStep(*stream.choice(world.copies() if is_duplicate else world.options()))
        world.perform(step)
    assert world.faults["crash"]
    assert world.faults["duplication"]


def test_a_step_check_has_the_same_verdict_without_an_explanation():
    def stays_silent(program):
        expect(not node_harness(program, "Raft", peers=("n2",)).fire(), "n1 sent a message")

    check = Check("9.1", "a node stays silent", stays_silent)
    full, quick = (run_trial(Trial(check, explains=explains), RAFT.program()) for explains in (True, False))
    assert full.counterexample.steps
    assert quick == replace(full, counterexample=None)


def test_a_search_frees_its_states_without_the_garbage_collector():
    experiment = Experiment(RAFT.program(), RAFT.more["small"].system)
    with gc_disabled():
        gc.collect(0)
        assert search(experiment, Bounds(restarts=1, states_max=500)).states >= 500
        assert not any(type(thing) is LocalState for thing in gc.get_objects(0))
