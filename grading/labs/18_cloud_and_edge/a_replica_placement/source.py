# %% part=replica_placement

# %% [markdown]
# # Lab 18a: Geo-replication and replica placement
# > A grower in Oslo saves a new watering schedule, and the service has customers on five continents. Where should its three replicas run?
#
# | | |
# |---|---|
# | Time | about {estimate} |
# | You need | lab 05: majority quorums; lab 09: the terms leader and follower |
# | You will be able to | predict commit latency from round-trip times; find the best placement under a constraint; put a price on surviving a regional disaster |
# | Read first | nothing |

# %% setup
from itertools import combinations
from statistics import mean

from labkit import check, exercise, hint, predict, replay, reveal, show_source
from labkit import solution, spacetime, your_code
from labkit import hand_in
from given import *

# %% [markdown]
# ## 1. Distance is latency
# This lab follows a cloud service for greenhouses from the datacenter (part a) to the greenhouse itself (part b), and then trains a model across many greenhouses (part c).
#
# A cloud provider groups its datacenters into **regions**, and keeping replicas in several regions is called **geo-replication**.
# The **round-trip time (RTT)** between two regions is the time for a message to get there and for a reply to come back.
# Light in optical fibre covers about 200 km per millisecond, so faster computers cannot remove this delay.
#
# `rtt_ms(a, b)` returns the RTT between any two of 24 Azure regions, as measured by Microsoft in June 2024 (see `datasets/region_round_trips/README.md`).
# We name each region after its city; Richmond is the region in Virginia.

# %% run
print(*REGIONS, sep=", ")
for region in ("Oslo", "Paris", "Amsterdam", "Richmond", "Sydney"):
    print(f"London to {region:10} {rtt_ms('London', region):6.1f} ms")

# %% claim
from labkit import dataset
table = dataset("region_round_trips").set_index(["source_city", "destination_city"])["round_trip_ms"]
assert len(REGIONS) == 24
assert len(table) == 24 * 23
assert all(rtt_ms(a, b) == (ms + table[b, a]) / 2 for (a, b), ms in table.items())

# %% [markdown]
# Writes work as in Raft.
# The client sends its write to the leader, which forwards it to all followers at once and replies when the write is committed.
# The **commit latency** is the time from the client's request to that reply.
#
# With a client in Oslo, the leader in London and followers in Paris and Amsterdam, a write takes 40 ms.
# Now we move one follower from Amsterdam to Sydney.

# %% predict
predict("18.1", "How long does a write take with one follower in Sydney?",
        key="distant_follower",
        options={"same": "still 40 ms", "between": "about 175 ms",
                 "slowest": "about 310 ms"})

# %% run
from diagram_notes import write_times

run = simulate_write("Oslo", "London", ("London", "Paris", "Sydney"))
latency_ms = measured_latency_ms(run)
display(spacetime(run, title="A write with one follower in Sydney",
                  nodes=("client", "London", "Paris", "Sydney"),
                  notes=write_times, to_scale=True))
reveal("distant_follower",
       "same" if latency_ms < 50 else
       "between" if latency_ms < 250 else "slowest",
       f"The write took {latency_ms:g} ms.")

# %% claim
assert output.index("done at 40 ms") < output.rindex("stores it at")
assert latency_ms == 40 == measured_latency_ms(simulate_write("Oslo", "London", ("London", "Paris", "Amsterdam")))

# %% [markdown]
# A write is committed when a **majority quorum** has stored it, so the client has its reply before the write even reaches Sydney.
# Sydney is not on the **critical path**, the chain of messages that the client has to wait for.
#
# ## 2. Predicting commit latency
# You can compute this latency without running anything.
# The check compares your prediction with simulated writes on the same links.
#
# ### Exercise 18.1: predict the commit latency

# %% exercise=18.1
@exercise("18.1")                               # about 3 lines
def commit_latency_ms(client: Region, leader: Region,
                      replicas: tuple[Region, ...]) -> float:
    """Return the time from a client's write request to the leader's reply.

    - `replicas` has one or more different regions, in any order, and includes
      `leader`. The client may be in any region.
    - The leader sends the write to all followers at once. It replies as soon
      as more than half of all replicas are known to have stored it.
    - Storing a write takes no time, and nothing fails.

    `rtt_ms(a, b)` is symmetric, and `rtt_ms(a, a)` is 0.
    """
    # STUB: which messages are on the critical path?
    # BEGIN SOLUTION
    acks_ms = sorted(rtt_ms(leader, replica) for replica in replicas)
    majority = len(replicas) // 2 + 1
    return rtt_ms(client, leader) + acks_ms[majority - 1]
    # END SOLUTION

# %% check=18.1
check("18.1")

# %% hints=18.1
# - The critical path has two round trips: one between the client and the leader, and one between the leader and a follower. Which follower?
# - Sort the RTTs from the leader to all replicas, including its own 0 ms. The write commits when the last member of the fastest majority has answered.
# - A majority is `len(replicas) // 2 + 1` replicas, so you need the sorted RTT at index `len(replicas) // 2`. Add `rtt_ms(client, leader)`.

# %% [markdown]
# ## 3. Choosing a placement
# **Replica placement** is the choice of regions for the leader and its followers.
# The number of replicas is the **replication factor**.
# Latency alone would put all replicas close together, but two other concerns get in the way:
#
# - A **failure domain** is a set of machines that one event can take down, such as a flood or a failure of the power grid. Replicas should be in different failure domains. We use a minimum RTT between replicas as a rough measure of their independence.
# - **Data residency** rules, from a law or a contract, say where data may or must be stored. "At least one copy in the EU" is a constraint on the set of replicas. "No copy outside the EU" shortens the list of candidate regions.

# %% run
print("EU =", EU)
show_source(Constraint)

# %% [markdown]
# ### Exercise 18.2: place the replicas
# You get the requirements, and the search is up to you.
# Choosing three of 24 regions gives 6,072 combinations of a leader and its followers, which is few enough to try them all.

# %% exercise=18.2
@exercise("18.2")                               # about 8 lines
def place_replicas(
    clients: tuple[Region, ...], regions: tuple[Region, ...],
    replication_factor: int, constraint: Constraint,
) -> tuple[Region, tuple[Region, ...]] | None:
    """Return the (leader, replicas) with the lowest mean commit latency.

    - `clients` has the region of each client, and is not empty. A region with
      three clients appears three times. Clients may be outside `regions`.
    - `replicas` must be `replication_factor` different regions from
      `regions`, in any order, including the leader.
    - `constraint(replicas)` must be true.
    - If several placements are equally good, return any of them.
    - If no placement is possible, return None.

    You may use `commit_latency_ms`, `combinations` and `mean`.
    """
    # STUB: search the placements
    # BEGIN SOLUTION
    def total_ms(placement):
        return sum(commit_latency_ms(client, *placement) for client in clients)

    placements = [(leader, replicas)
                  for replicas in combinations(regions, replication_factor)
                  if constraint(replicas)
                  for leader in replicas]
    return min(placements, key=total_ms, default=None)
    # END SOLUTION

# %% check=18.2
check("18.2")

# %% hints=18.2
# - A placement consists of two choices: a set of replicas, and which of them leads. The leader that is closest to the clients may be far from its quorum.
# - Loop over `combinations(regions, replication_factor)`, skip the sets that violate the constraint, and try each member as the leader. The sum of the clients' latencies ranks placements in the same way as their mean.
# - List every pair of an allowed set of replicas and one of its members as the leader. For each pair, add up the commit latencies of all clients. Return the pair with the lowest sum, or None if the list is empty.

# %% [markdown]
# Suppose that the service has one client in each of the 24 regions.

# %% predict
predict("18.2", "Without constraints, where is the leader's nearest follower?",
        key="nearest_follower",
        options={"near": "less than 20 ms from the leader",
                 "far": "near the distant clients"})

# %% chart
import plots

with your_code():
    leader, replicas = place_replicas(REGIONS, REGIONS, 3, Constraint())
    by_region = {client: commit_latency_ms(client, leader, replicas)
                 for client in REGIONS}
    display(plots.latency_map(by_region, leader, replicas))
    nearest_ms = min(rtt_ms(leader, r) for r in replicas if r != leader)
    display(reveal("nearest_follower", "near" if nearest_ms < 20 else "far",
                   f"The replicas are {', '.join(replicas)}, and the mean "
                   f"latency is {mean(by_region.values()):.1f} ms."))

# %% claim solved
assert leader == "London"
assert "Paris" in replicas
assert nearest_ms == 10
assert round(mean(by_region.values())) == 119
assert round(min(mean(rtt_ms(a, b) for b in REGIONS) for a in REGIONS)) == 109
assert len(list(combinations(REGIONS, 3))) * 3 == 6072

# %% [markdown]
# The best leader is London, with a follower in Paris, 10 ms away.
# Clients never talk to a follower, so it only has to be near the leader.
# The third replica is not on the critical path and can be anywhere: your search may have chosen any region for it.
#
# The mean latency is 119 ms, of which 109 ms is the clients' round trip to London.
# No region is close to all the others.
#
# ## 4. Break it: lose a follower
# If the third replica can be anywhere, Sydney looks like free insurance against a disaster in Europe.
# We repeat the write from section 1 while Paris is down, with several placements.
# One of them keeps Sydney, and adds a fourth replica in Amsterdam as a spare.

# %% predict
predict("18.2", "London leads, with followers in Paris, Amsterdam and Sydney. "
                "How long does a write from Oslo take while Paris is down?",
        key="spare_replica",
        options={"same": "about 40 ms", "slow": "about 310 ms",
                 "blocked": "it never commits"})

# %% run
outage_ms = {}
for others in ("Amsterdam", "Richmond", "Sydney", "Amsterdam, Sydney"):
    placement = ("London", "Paris", *others.split(", "))
    outage_ms[others] = measured_latency_ms(
        simulate_write("Oslo", "London", placement, crashed=["Paris"]))
    print(f"London, Paris (down), {others:18} {outage_ms[others]:6.1f} ms")
spare_ms = outage_ms["Amsterdam, Sydney"]
reveal("spare_replica", "same" if spare_ms < 50 else
       "slow" if spare_ms < 1_000 else "blocked")

# %% claim
assert outage_ms["Amsterdam"] == 40.5
assert 7.5 < outage_ms["Sydney"] / 40 < 8
assert spare_ms == outage_ms["Sydney"]

# %% [markdown]
# Sydney is now part of every majority, and writes take almost eight times as long.
# The spare in Amsterdam does not help, because a majority of four is three.
# Placements that are equally fast in normal operation can be very different after one failure.
#
# The insurance is also incomplete.
# With three replicas, a write commits as soon as London and Paris have it.
# A disaster that destroys both leaves no majority, and can lose committed writes that have not reached Sydney.
#
# ## 5. Latency versus fault tolerance
# To survive the loss of any one area, a majority of the replicas must lie outside it.
# With three replicas, this means that every pair must be far apart.
# The chart shows the best mean latency as the required distance grows.

# %% predict
predict("18.2", "Every two replicas must be at least 60 ms apart. By how much "
                "does the best mean latency grow?", key="cost_of_distance",
        options={"little": "less than 30 ms", "one": "about 60 ms",
                 "two": "120 ms or more"})

# %% chart
from labkit.figures import sweep

APART, LATENCY = "minimum RTT between replicas (ms)", "mean latency (ms)"
with your_code():
    best_ms = {}
    for apart_ms in range(0, 121, 20):
        placement = place_replicas(REGIONS, REGIONS, 3, Constraint(apart_ms))
        best_ms[apart_ms] = mean(commit_latency_ms(client, *placement)
                                 for client in REGIONS)
    rows = [{APART: apart, LATENCY: ms} for apart, ms in best_ms.items()]
    display(sweep(rows, APART, LATENCY, title="The cost of distance"))
    extra_ms = best_ms[60] - best_ms[0]
    display(reveal("cost_of_distance", "little" if extra_ms < 30 else
                   "one" if extra_ms < 120 else "two",
                   f"It grows by {extra_ms:.0f} ms."))

# %% claim solved
assert (round(best_ms[0]), round(best_ms[60])) == (119, 187)
assert all(ms >= 108.9 + apart for apart, ms in best_ms.items())
def slowest_ms(leader):
    return max(rtt_ms(client, leader) for client in REGIONS) + min(rtt_ms(leader, r) for r in REGIONS if r != leader)
assert min(REGIONS, key=slowest_ms) == "Richmond"

# %% [markdown]
# A distance of 60 ms raises the mean from 119 ms to 187 ms.
# Every write now waits for at least one long round trip to a follower, even if no disaster ever happens.
# This is the trade-off between latency and consistency that PACELC describes (lab 07): only asynchronous replication avoids the wait, and it can lose acknowledged writes.
#
# ## 6. Summary
# Commit latency is the client's round trip to the leader plus the leader's round trip to the last member of its fastest majority.
# The remaining replicas cost no latency until something fails.
# Spreading a quorum over failure domains puts the distance between them on the critical path of every write.
#
# ### Questions
# 1. You minimize the latency of the slowest client instead of the mean. Does the leader stay in London?
# 2. With the leader fixed, can a fourth replica make writes faster? Can going from three to five?
# 3. Five replicas run in three regions, two each in London and Paris and one in Sydney. Which failures does this survive, and what does a write cost?
# 4. The leader in London crashes, and Raft elects Sydney. What happens to the latency, and what could the service do about it?
#
# <details><summary>Answers</summary>
#
# 1. No. The best leader for the slowest client is Richmond in Virginia. The objective is a design decision, and a mean hides the clients that are worst off.
# 2. A fourth cannot: a majority of four is three, so the leader needs two followers instead of one, and at least one of them was there before. Five replicas also need two followers, so writes get faster only if both new ones are nearer than the nearest old one.
# 3. Any two replicas, and therefore any one region, can fail. A majority is three, so a leader in London waits for its local peer and for one replica in Paris: 10 ms, as with three replicas. If one replica in Paris fails, the latency stays the same.
# 4. Every write now needs a round trip from Sydney to Paris, and European clients need a second one to reach the leader. Raft's election ignores latency. The service can transfer leadership back to a preferred region (lab 09). Sydney must remain eligible to lead: after a failure, it may be the only survivor that has every committed entry.
#
# </details>
#
# ### In production
# - Spanner's regional configurations keep three replicas in different zones of one region. Its multi-region configurations have two read-write regions with two replicas each, and one of them is the default leader region. A witness replica in a third region also votes on writes, so a majority of the five survives the loss of any one region (Google Cloud documentation, "Regional and multi-region configurations" and "Region types").
# - The RTTs in this lab are monthly medians on one provider's backbone. Real commit latency also includes disk writes, queueing and retransmissions, which matter most in the tail.
#
# ### Going further
# - 10 min: call `place_replicas` with `regions=EU`. What does full data residency cost the 24 clients?
# - 30 min: among the placements with the best mean, choose the one with the lowest latency after the failure of any one follower.
# - An evening: run your store from lab 10 with these link delays (`one_way_ms` in `labkit.testing`), and compare its latency with your prediction for the node that wins the election. Its election timeout of 150 to 300 ms is too short for intercontinental links, so divide all delays by ten.
#
# ### Reading
# - Corbett et al., *Spanner: Google's Globally-Distributed Database* (2012), for a database in which applications control replica placement.
