"""Helpers for cluster tests: short runs, and conditions to wait for."""

import asyncio
import random
from typing import Any

from labkit.cluster import Cluster
from labkit.nodes.node import Node
from labkit.nodes.system import System
from tests.testkit import cluster_programs


def make(role: type[Node], nodes: int = 2, **options: Any) -> Cluster:
    """Start a cluster whose nodes are instances of the class `role`, each in its own subprocess."""
    return Cluster(role, System.of(nodes, role.__name__), launcher="subprocess", **options)


def wait(cluster: Cluster, condition: Any) -> None:
    """Run the cluster until the condition holds."""
    assert asyncio.run(cluster.until(condition, 20))


def heard(cluster: Cluster, id: str, more: int = 3) -> Any:
    """Return a condition that holds once node `id` has received `more` additional messages."""
    before = cluster.observe(id)["got"]
    return lambda: cluster.observe(id).get("got", 0) >= before + more


def hurt_and_heal(launcher: str, turn: int) -> None:
    """Run five nodes through two crashes and a partition, and wait for recovery. `turn` is the seed."""
    system = System.of(5, "Beat")
    with Cluster(cluster_programs.Beat, system, launcher=launcher) as cluster:
        one, two = random.Random(turn).sample(system.node_ids, 2)
        cluster.crash(one)
        cluster.partition((one, two), [id for id in system.node_ids if id not in (one, two)])
        cluster.restart(one)
        cluster.crash(two)
        cluster.heal()
        cluster.restart(two)
        wait(cluster, heard(cluster, one))
        wait(cluster, heard(cluster, two))
