"""Measurements for the experiments of lab 03. No exercise needs them."""

from __future__ import annotations

from given import Known, News, heard_at, messages_between_nodes, slowest_ms

from labkit import Node, NodeId, Simulation, simulate


def report(name: str, run: Simulation) -> float:
    """Print a run's messages per update and its maximum latency, and return the former."""
    each = messages_between_nodes(run) / max(1, len(heard_at(run)))
    is_complete = all(len(times) == len(run.system.node_ids) for times in heard_at(run).values())
    latency = f"maximum latency {slowest_ms(run):.0f} ms" if is_complete else "but some nodes missed updates"
    print(f"{name:>9}: {each:4.1f} messages per update, {latency}")
    return each


def messages_per_rumour(run: Simulation) -> float:
    """Return the mean number of News and Known messages that carry a rumour, however many share each one."""
    sent = [event.data for event in run.trace.of_kind("send") if isinstance(event.data, News | Known)]
    carried = [rumour for message in sent for rumour in message.sightings]
    return len(carried) / max(1, len(set(carried)))


def sampled_lists(member: type[Node]) -> list[tuple[NodeId, ...]]:
    """Run six members, of which n6 has slow links, and sample every membership list ten times a second."""
    lists: list[tuple[NodeId, ...]] = []

    def sample(run: Simulation) -> None:
        lists.extend(run.observe(id)["members"] for id in run.system.node_ids)

    def script(run: Simulation) -> None:
        run.slow("n6", (60, 250))
        for at_ms in range(1_000, 12_000, 100):
            run.at(at_ms, sample, run)

    simulate(member, nodes=6, script=script, seed=3, until_ms=12_000)
    return lists
