"""Right answers for lab 18a, designed differently from the reference solutions."""

from itertools import combinations, permutations
from statistics import mean, median_high

from grading.authoring.answers import answer


@answer("18.1", variant="followers only, best leader first")
def commit_latency_ms(client, leader, replicas):
    followers = sorted(rtt_ms(replica, leader) for replica in replicas if replica != leader)
    return rtt_ms(leader, client) + max(followers[: len(replicas) // 2], default=0)


@answer("18.2", variant="followers only, best leader first")
def place_replicas(clients, regions, replication_factor, constraint):
    access_ms = {leader: mean(rtt_ms(client, leader) for client in clients) for leader in regions}
    best, best_ms = None, float("inf")
    for leader in sorted(regions, key=access_ms.get):
        if access_ms[leader] > best_ms:
            break
        for followers in combinations([r for r in regions if r != leader], replication_factor - 1):
            replicas = [leader, *followers]
            total_ms = access_ms[leader] + commit_latency_ms(leader, leader, replicas)
            if total_ms <= best_ms and constraint(replicas):
                best, best_ms = (leader, replicas), total_ms
    return best


@answer("18.1", variant="median, ties broken by failover latency")
def commit_latency_ms(client, leader, replicas):
    return rtt_ms(client, leader) + median_high(rtt_ms(leader, replica) for replica in replicas)


@answer("18.2", variant="median, ties broken by failover latency")
def place_replicas(clients, regions, replication_factor, constraint):
    ranked = sorted(
        (
            sum(commit_latency_ms(client, leader, replicas) for client in clients),
            max(rtt_ms(leader, replica) for replica in replicas),
            leader,
            replicas,
        )
        for replicas in filter(constraint, combinations(regions, replication_factor))
        for leader in replicas
    )
    return (ranked[0][2], set(ranked[0][3])) if ranked else None


@answer("18.2", variant="every permutation, with the leader first")
def place_replicas(clients, regions, replication_factor, constraint):
    def total_ms(replicas):
        return sum(commit_latency_ms(client, replicas[0], replicas) for client in clients)

    best = min(filter(constraint, permutations(regions, replication_factor)), key=total_ms, default=None)
    return best and (best[0], best)
