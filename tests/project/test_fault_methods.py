"""Scripts, clusters and recordings list the fault methods by hand. The lists must match ``Simulation``."""

from inspect import isfunction

from labkit.cluster import Cluster
from labkit.cluster.host import LINK_METHODS
from labkit.cluster.links import Links
from labkit.runs.network import Network
from labkit.runs.simulator.scripted import METHODS, NETWORK_METHODS
from labkit.runs.simulator.simulation import Simulation
from labkit.testing.running.recorded_cluster import _IGNORED_COMMANDS


def public_methods(cls: type) -> set[str]:
    """Return the public methods that the class itself defines."""
    return {name for name, value in vars(cls).items() if isfunction(value) and not name.startswith("_")}


def test_every_list_of_fault_methods_matches_the_simulation():
    commands = public_methods(Simulation) - {"queued"}  # it changes nothing
    assert set(METHODS) == commands - {"isolate"}  # it is recorded as a partition

    cluster_commands = commands - {"deliver_copy"}  # only the simulator can deliver an old message again
    assert cluster_commands <= public_methods(Cluster)
    assert _IGNORED_COMMANDS - {"close", "save_recording"} == cluster_commands

    link_commands = commands & public_methods(Network)
    assert set(NETWORK_METHODS) == link_commands
    assert set(LINK_METHODS) == link_commands
    network = Network(0)
    assert link_commands <= set(dir(Links(Cluster, network, network.heal)))
