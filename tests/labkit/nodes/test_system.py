"""A system is a value that describes the nodes, the clients and their workload."""

import pytest

from labkit.nodes.system import System


def test_nodes_can_be_given_as_a_count_names_or_roles():
    assert System.of(2, "Raft").nodes == (("n1", "Raft"), ("n2", "Raft"))
    assert System.of(["a"], "Raft").nodes == (("a", "Raft"),)
    assert System.of({"a": "Boss", "b": "Worker"}).nodes == (("a", "Boss"), ("b", "Worker"))


def test_duplicate_ids_are_rejected():
    with pytest.raises(ValueError, match="two nodes have the id 'n1'; give each node and client a unique id"):
        System.of(2, "Raft", client="Asker", workload={"n1": [("get",)]})


def test_a_system_without_nodes_is_rejected():
    with pytest.raises(ValueError, match="at least one node"):
        System.of(0, "Raft")


def test_an_omitted_key_or_value_defaults_to_none():
    system = System.of(1, "S", client="C", workload={"c1": [("get", "x"), ("stop",)]})
    assert system.calls("c1") == (("get", "x", None), ("stop", None, None))


@pytest.mark.parametrize("call", [("put", "x", [1]), (1, "x")])
def test_a_call_must_be_plain_data_that_starts_with_a_name(call):
    with pytest.raises(TypeError):
        System.of(1, "S", client="C", workload={"c1": [call]})


def test_a_system_round_trips_as_json():
    system = System.of(3, "S", client="C", workload={"c1": [("put", "x", (1, b"2"))]}, gap_ms=7)
    assert System.from_encoded(system.encoded(), {}) == system


def test_a_call_can_be_just_a_name():
    system = System.of(1, "Server", client="Caller", workload={"c1": ["lock", ("put", "x")]})
    assert system.calls("c1") == (("lock", None, None), ("put", "x", None))
