"""Directed schedules for exactly-once semantics, which apply to the controller and to a shard group."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from given import SNAPSHOT_MS, ClientReply, ClientRequest, GroupId

from checks.driver import Driver

Call = tuple[str, Any, Any]

EVENTS = ("nothing", "failover", "restart", "state transfer")
"""What can happen to a group of three between a command and its retry."""
SNAPSHOT_DUE_MS = SNAPSHOT_MS + 150
"""By then, the backups too have applied an entry and taken a snapshot."""


def retry_after(
    driver: Driver, group: GroupId, event: str, call: Call, meanwhile: Callable[[], object]
) -> None:
    """c1's command takes effect, but its reply is lost. `meanwhile` and `event` precede the retry."""
    replicas, leader = driver.members(group), driver.leader(group)
    successor = replicas[(replicas.index(leader) + 1) % len(replicas)]
    if event == "state transfer":
        driver.partition(successor)

    def answers_to_c1() -> list[Any]:
        answers = driver.monitor.answers
        return [command for server, command, _ in answers if server in replicas and command.client == "c1"]

    replies, answered = driver.drop(group, "c1", kinds=ClientReply), len(answers_to_c1())
    driver.invoke("c1", f"{call[0]}@{leader}", *call[1:])
    driver.reach("a reply is lost", lambda: len(answers_to_c1()) > answered)
    command = answers_to_c1()[-1]
    retries = driver.run.drop(
        lambda source, _, message: source == "c1" and message == ClientRequest(command), "c1's retries"
    )
    meanwhile()
    driver.wait(20 if event in ("nothing", "failover") else SNAPSHOT_DUE_MS)
    if event == "restart":
        driver.reboot(group)
    elif event == "state transfer":
        driver.run.heal()
        driver.wait(150)
    if event in ("failover", "state transfer"):
        driver.crash(leader)
    replies.lift()
    retries.lift()
    after = "" if event == "nothing" else f" and a {event}"
    driver.finish("c1", when=f"when it was retried after a lost reply{after}")
    driver.repair()
    driver.wait(150)


def old_requests(driver: Driver, group: GroupId, calls: list[Call], meanwhile: Callable[[], object]) -> None:
    """Copies of c1's earlier requests arrive while it retries its last command, and again afterwards."""
    early, late = (driver.hold("c1", group, kinds=ClientRequest, copy=True) for _ in range(2))
    for call in calls[:-1]:
        driver.call(*call)
    early.lift()
    late.lift()

    def deliver_copies() -> None:
        meanwhile()
        early.release()

    retry_after(driver, group, "nothing", calls[-1], deliver_copies)
    late.release()
    driver.wait(60)
