"""Run a design on real processes, with servers that are killed and restarted."""

from __future__ import annotations

from contextlib import suppress
from typing import Any

from given import Asker

from labkit import Node, simulate, spacetime, start_cluster
from labkit.testing import CourseError

IDLE_CLIENTS: dict[str, list[Any]] = {"c1": [], "c2": [], "c3": []}
TIME_SCALE = 2
"""Timers run this many times slower, so that a busy machine causes fewer timeouts."""
TIMEOUT_S = 20


async def kill_and_restart(server: type[Node], recorded: str = "") -> Any:
    """Decide without n3, and then without n1 and with a restarted n2. Return the run's diagram.

    Print what the clients received. Return None if the servers cannot run.
    """
    if violation := simulate(server, 3, client=Asker, workload=IDLE_CLIENTS, until_ms=0).violation:
        print(f"The servers cannot start: {violation.what}")
        return None
    try:
        cluster = start_cluster(
            server, 3, client=Asker, workload=IDLE_CLIENTS, time_scale=TIME_SCALE, recorded=recorded
        )
    except CourseError as error:  # a browser, or LABKIT_CLUSTER=recorded
        print(f"Skipped: {error}.")
        return None

    try:
        cluster.crash("n3")
        if await propose(cluster, "c1", "Ana"):
            cluster.crash("n1")
            cluster.crash("n2")
            cluster.restart("n2")
            cluster.restart("n3")
            await propose(cluster, "c3", "Cem")
    finally:
        cluster.close()

    decisions = [operation.result for operation in cluster.history if operation.outcome == "ok"]
    if cluster.violation:
        print(f"✗ {cluster.violation.what}")
    elif len(set(decisions)) > 1:
        print("✗ Agreement is violated.")
    elif decisions and decisions[0] != "Ana":
        print("✗ Validity is violated: only Ana had been proposed at the first decision.")
    elif len(decisions) < 2:
        print(
            f"? No verdict: a client got no decision within {TIMEOUT_S} s, although a majority was running."
        )
    else:
        print("✓ Agreement holds in this run: both clients got the same decision.")
    title = f"{server.__name__} on real processes"
    classes = {type(send.data) for send in cluster.trace.of_kind("send")}
    labels = {cls.__name__: label_with_values for cls in classes if "__label__" not in vars(cls)}
    return spacetime(cluster, title=title, nodes=("c1", "n1", "n2", "n3", "c3"), labels=labels)


def label_with_values(message: object) -> str:
    """Label a message with its type, and with the proposed values that occur in any of its fields."""
    values = [value for value in ("Ana", "Cem") if repr(value) in repr(message)]
    return f"{type(message).__name__}\n{', '.join(values)}"


async def propose(cluster: Any, client: str, value: str) -> bool:
    """Let a client propose, print its result, and return whether it got one."""

    def results() -> list[str]:
        return [one.result for one in cluster.history if one.client == client and one.outcome == "ok"]

    cluster.invoke(client, "propose", None, value)
    with suppress(TimeoutError):
        await cluster.until(results, timeout_s=TIMEOUT_S)
    outcome = f"the decision {results()[0]}" if results() else "no decision"
    print(f"{client} proposed {value}, and got {outcome}.")
    return bool(results())
