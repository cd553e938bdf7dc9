"""Wrong answers for lab 18a, each named after its misconception."""

from itertools import combinations

from grading.authoring.answers import answer


@answer("18.1", misconception="waits for all replicas", rejected_by="three_replicas")
def commit_latency_ms(client, leader, replicas):
    acks = sorted(rtt_ms(leader, replica) for replica in replicas)
    return rtt_ms(client, leader) + acks[-1]


@answer("18.1", misconception="the leader does not count itself", rejected_by="three_replicas")
def commit_latency_ms(client, leader, replicas):
    acks = sorted(rtt_ms(leader, replica) for replica in replicas if replica != leader)
    return rtt_ms(client, leader) + acks[len(replicas) // 2]


@answer("18.1", misconception="one-way delay to the follower", rejected_by="three_replicas")
def commit_latency_ms(client, leader, replicas):
    acks = sorted(rtt_ms(leader, replica) for replica in replicas)
    return rtt_ms(client, leader) + acks[len(replicas) // 2] / 2


@answer("18.1", misconception="the client contacts the nearest replica", rejected_by="three_replicas")
def commit_latency_ms(client, leader, replicas):
    acks = sorted(rtt_ms(leader, replica) for replica in replicas)
    return min(rtt_ms(client, r) for r in replicas) + acks[len(replicas) // 2]


@answer("18.1", misconception="always the nearest follower", rejected_by="any_replication_factor")
def commit_latency_ms(client, leader, replicas):
    acks = sorted(rtt_ms(leader, replica) for replica in replicas)
    return rtt_ms(client, leader) + acks[min(1, len(acks) - 1)]


@answer("18.1", misconception="half is a majority", rejected_by="any_replication_factor")
def commit_latency_ms(client, leader, replicas):
    acks = sorted(rtt_ms(leader, replica) for replica in replicas)
    return rtt_ms(client, leader) + acks[(len(replicas) - 1) // 2]


@answer("18.1", misconception="two followers are always enough", rejected_by="random_placements")
def commit_latency_ms(client, leader, replicas):
    acks = sorted(rtt_ms(leader, replica) for replica in replicas)
    return rtt_ms(client, leader) + acks[min(2, len(replicas) // 2)]


@answer(
    "18.2",
    misconception="the leader is nearest to the clients, wherever its quorum is",
    rejected_by="minimizes_mean_latency",
)
def place_replicas(clients, regions, replication_factor, constraint):
    sets = [s for s in combinations(regions, replication_factor) if constraint(s)]
    options = [(leader, s) for s in sets for leader in s]
    return min(
        options,
        key=lambda p: (sum(rtt_ms(c, p[0]) for c in clients), commit_latency_ms(p[0], *p)),
        default=None,
    )


@answer("18.2", misconception="minimizes the slowest client", rejected_by="minimizes_mean_latency")
def place_replicas(clients, regions, replication_factor, constraint):
    sets = [s for s in combinations(regions, replication_factor) if constraint(s)]
    options = [(leader, s) for s in sets for leader in s]
    return min(options, key=lambda p: max(commit_latency_ms(c, *p) for c in clients), default=None)


@answer("18.2", misconception="counts each client region once", rejected_by="minimizes_mean_latency")
def place_replicas(clients, regions, replication_factor, constraint):
    sets = [s for s in combinations(regions, replication_factor) if constraint(s)]
    options = [(leader, s) for s in sets for leader in s]
    return min(options, key=lambda p: sum(commit_latency_ms(c, *p) for c in set(clients)), default=None)


@answer("18.2", misconception="the first replica leads", rejected_by="minimizes_mean_latency")
def place_replicas(clients, regions, replication_factor, constraint):
    sets = [s for s in combinations(regions, replication_factor) if constraint(s)]
    options = [(s[0], s) for s in sets]
    return min(options, key=lambda p: sum(commit_latency_ms(c, *p) for c in clients), default=None)


@answer("18.2", misconception="ignores the candidate regions", rejected_by="minimizes_mean_latency")
def place_replicas(clients, regions, replication_factor, constraint):
    sets = [s for s in combinations(REGIONS, min(3, replication_factor)) if constraint(s)]
    options = [(leader, s) for s in sets for leader in s]
    return min(options, key=lambda p: sum(commit_latency_ms(c, *p) for c in clients), default=None)


@answer("18.2", misconception="ignores the constraint", rejected_by="meets_the_constraint")
def place_replicas(clients, regions, replication_factor, constraint):
    sets = combinations(regions, replication_factor)
    options = [(leader, s) for s in sets for leader in s]
    return min(options, key=lambda p: sum(commit_latency_ms(c, *p) for c in clients), default=None)


@answer("18.2", misconception="a placement always exists", rejected_by="meets_the_constraint")
def place_replicas(clients, regions, replication_factor, constraint):
    sets = [s for s in combinations(regions, replication_factor) if constraint(s)]
    options = [(leader, s) for s in sets for leader in s]
    return min(options, key=lambda p: sum(commit_latency_ms(c, *p) for c in clients))


@answer("18.2", misconception="only the first feasible set", rejected_by="random_constraints")
def place_replicas(clients, regions, replication_factor, constraint):
    sets = [s for s in combinations(regions, replication_factor) if constraint(s)]
    options = [(leader, s) for s in sets[:1] for leader in s]
    return min(options, key=lambda p: sum(commit_latency_ms(c, *p) for c in clients), default=None)


@answer("18.1", misconception="merges followers with equal round trips", rejected_by="any_replication_factor")
def commit_latency_ms(client, leader, replicas):
    times = sorted({rtt_ms(leader, r) for r in replicas})
    return rtt_ms(client, leader) + times[min(len(times) - 1, len(replicas) // 2)]


@answer("18.2", misconception="rounds the mean to whole milliseconds", rejected_by="minimizes_mean_latency")
def place_replicas(clients, regions, replication_factor, constraint):
    best, best_ms = None, float("inf")
    for replicas in combinations(regions, replication_factor):
        if not constraint(replicas):
            continue
        for leader in replicas:
            quorum = commit_latency_ms(leader, leader, replicas)
            ms = quorum + sum(rtt_ms(c, leader) for c in clients) / len(clients)
            ms = round(ms)
            if ms < best_ms:
                best, best_ms = (leader, replicas), ms
    return best


@answer("18.2", misconception="computes the mean with floor division", rejected_by="minimizes_mean_latency")
def place_replicas(clients, regions, replication_factor, constraint):
    best, best_ms = None, float("inf")
    for replicas in combinations(regions, replication_factor):
        if not constraint(replicas):
            continue
        for leader in replicas:
            quorum = commit_latency_ms(leader, leader, replicas)
            ms = quorum + sum(rtt_ms(c, leader) for c in clients) // len(clients)
            if ms < best_ms:
                best, best_ms = (leader, replicas), ms
    return best


@answer(
    "18.2", misconception="a latency of zero means no placement yet", rejected_by="minimizes_mean_latency"
)
def place_replicas(clients, regions, replication_factor, constraint):
    best, best_ms = None, float("inf")
    for replicas in combinations(regions, replication_factor):
        if not constraint(replicas):
            continue
        for leader in replicas:
            quorum = commit_latency_ms(leader, leader, replicas)
            ms = quorum + sum(rtt_ms(c, leader) for c in clients) / len(clients)
            if not best_ms or ms < best_ms:
                best, best_ms = (leader, replicas), ms
    return best
