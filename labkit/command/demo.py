"""``labkit demo``: run lab 00 in a terminal, showing a crash, a partition and a failing check."""

import asyncio
from collections.abc import Callable
from typing import Any

from labkit.cluster import Cluster
from labkit.course.checking.runner import check_bundle
from labkit.course.files.lab import load_lab
from labkit.course.files.location import installed_course
from labkit.figures.diagrams.spacetime import spacetime
from labkit.loading.bundle import Bundle
from labkit.nodes.system import System
from labkit.runs.network import Link


async def tour(launcher: str = "either", say: Callable[[str], Any] = print) -> None:
    """Run the demonstration of lab 00 on real processes, and pass each line of commentary to `say`.

    `launcher` says how to start the processes: "ray", "subprocess", or "either" to let ``Cluster`` choose.
    """
    lab = load_lab("00", installed_course())
    program = Bundle(lab.given_source)
    say("Five processes elect a leader (the captain): the live node with the lowest id.")
    await _run_cluster(program, launcher, say)
    report = check_bundle(lab, program, exercise="0.C")
    say(str(report))
    for verdict in report.verdicts:
        say("\n" + str(spacetime(verdict.counterexample)))
    say("\nFor the interactive version, run labkit lab (in a clone: make lab) and open lab 00.")


async def _run_cluster(program: Bundle, launcher: str, say: Callable[[str], Any]) -> None:
    system = System.of(5, "Crew")
    with Cluster(program, system, launcher=launcher, link=Link(delay_ms=(2, 12))) as cluster:
        await _until_all_follow(cluster, "n1", system.node_ids)
        say(_who_follows_whom(cluster))

        say("\nWe kill n1's process.")
        cluster.crash("n1")
        await _until_all_follow(cluster, "n2", ("n2", "n3", "n4", "n5"))
        say(_who_follows_whom(cluster))

        say("\nn1 restarts in a new process.")
        cluster.restart("n1")
        await _until_all_follow(cluster, "n1", system.node_ids)
        say(_who_follows_whom(cluster))

        say("\nWe partition the network: n1 n2 | n3 n4 n5.")
        cluster.partition(("n1", "n2"), ("n3", "n4", "n5"))
        await _until_all_follow(cluster, "n3", ("n3", "n4", "n5"))
        say(_who_follows_whom(cluster))
    say("\nNow there are two leaders: split brain. A check finds a short counterexample in the simulator:\n")


async def _until_all_follow(cluster: Cluster, captain: str, ids: tuple[str, ...]) -> None:
    await cluster.until(lambda: all(cluster.observe(node_id).get("captain") == captain for node_id in ids))


def _who_follows_whom(cluster: Cluster) -> str:
    up = [node_id for node_id in cluster.system.node_ids if cluster.is_up(node_id)]
    return ", ".join(f"{node_id} follows {cluster.observe(node_id)['captain']}" for node_id in up)


def main(launcher: str = "either") -> int:
    """Run the demonstration, and return exit status 0."""
    asyncio.run(tour(launcher))
    return 0
