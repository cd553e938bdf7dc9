# %% part=kademlia

# %% [markdown]
# # Lab 14c: Kademlia
# > Your address book is full, and a stranger introduces herself. Whom do you cross out?
#
# | | |
# |---|---|
# | Time | about {estimate} |
# | You need | the idea of a DHT from part a (but not its exercises) |
# | You will be able to | maintain k-buckets; implement a parallel lookup in the XOR metric; keep values available under churn; explain Sybil and eclipse attacks |
# | Read first | Maymounkov and Mazières 2002, *Kademlia*, section 2, as far as the end of "Kademlia protocol" (the subsection numbers differ between editions) |

# %% setup
from labkit import check, exercise, hint, predict, replay, reveal, show_source
from labkit import solution
from labkit import hand_in
from labkit.figures import sweep
from given import *
from given_c_kademlia import *

# %% [markdown]
# ## 1. The XOR metric and k-buckets
# A lender's address book has room for only a few people from each district.
# In Kademlia, the address book is the **routing table**, its entries are **contacts**, and the districts are ranges of distance.
#
# Kademlia measures distance with the **XOR metric**: the distance between two identifiers is their bitwise XOR, read as an integer.
# The longer their common prefix, the closer they are.
# A *put* stores a value on the k nodes that are closest to its key, and a *get* looks for it there.
#
# The routing table has one **k-bucket** for each bit.
# Bucket i holds up to k contacts whose distance is at least 2^i and less than 2^(i+1).
# Like Chord's fingers, the buckets cover ranges that double in size, but *any* node in the range will do.
# The metric is also symmetric, so the sender of every incoming message is a potential contact.
# We use k = 8, which a node has in `self.k`.

# %% run
show_source(xor_distance, by_distance, KademliaNode.bucket_for,
            EvictingNode.update_bucket)

# %% [markdown]
# `EvictingNode` treats a bucket like a cache: a new contact evicts the least recently seen one.
# Identifiers cost nothing, so one machine can pose as many nodes, which is called a **Sybil attack**.
# In the next simulation, 1,000 fake nodes each send one request to a node in a network of 500.
# We repeat the attack in five networks.

# %% predict
predict("14.7", "Which of the victims' honest contacts are left afterwards?",
        key="flood_survivors",
        options={"none": "none", "near": "only close ones",
                 "far": "only distant ones", "both": "some of each"})

# %% run
import demos

# Which of each victim's contacts survive, closest contact first?
victims = [demos.flood_survivors(EvictingNode, seed) for seed in range(5)]
before, after = sum(map(len, victims)), sum(map(sum, victims))
near = any(any(left[:len(left) // 2]) for left in victims)
far = any(any(left[len(left) // 2:]) for left in victims)
reveal("flood_survivors",
       "both" if near and far else "near" if near else "far" if far else "none",
       f"{after} of their {before} honest contacts are left.")

# %% [markdown]
# At most a few very close contacts survive, because few random identifiers fall into their buckets.
# Nearly every lookup by a victim now starts at the attacker, who can answer it with more fake nodes.
# Cutting a node off from honest peers in this way is an **eclipse attack**.
#
# Kademlia prefers old contacts instead: it never evicts a contact that still responds.
# This also helps without an attacker.
# The paper shows, with measurements from Gnutella, that the longer a node has been up, the more likely it is to stay up for another hour.

# %% claim
assert 0 < after < before / 4
assert near
assert not far
assert not any(any(left[len(left) // 4:]) for left in victims)
assert K == 8

# %% [markdown]
# ### Exercise 14.7: maintain the k-buckets
# The given code calls `update_bucket` with the sender of each message.
# (The exception is a `Ping` from an unknown node, which could otherwise set off a chain of pings.)
# It also removes a contact whenever a lookup request to it times out.

# %% exercise=14.7
@exercise("14.7", into=KademliaNode)            # about 7 lines
def update_bucket(self, contact: str) -> None:
    """Record that a message from `contact` has just arrived.

    `self.bucket_for(contact)` is its bucket: a list, least recently seen
    contact first. Change that list in place.

    - If the contact is in the bucket, move it to the end.
    - If it is new and the bucket has fewer than `self.k` contacts, append it.
    - Only if it is new and the bucket is full, ping the least recently seen
      contact with `self.ping(oldest, contact)`. Leave the bucket unchanged.

    If the pinged contact responds, this method is called for it, and the
    newcomer is forgotten. `self.ping` does nothing while a ping to the same
    contact is in flight.
    """
    # STUB: move, append or ping
    # BEGIN SOLUTION
    bucket = self.bucket_for(contact)
    if contact in bucket:
        bucket.remove(contact)
    if len(bucket) < self.k:
        bucket.append(contact)
    else:
        self.ping(bucket[0], contact)
    # END SOLUTION

@exercise("14.7", into=KademliaNode)            # about 5 lines
def on_ping_timeout(self, contact: str, newcomer: str) -> None:
    """Replace `contact`, which has not answered a ping.

    The bucket may have changed since the ping was sent.

    - Remove `contact` if it is still in the bucket, and remove no other node.
    - Then append `newcomer` if there is room. If it is already in the bucket,
      leave it where it is.
    """
    # STUB: remove, then add
    # BEGIN SOLUTION
    bucket = self.bucket_for(contact)
    if contact in bucket:
        bucket.remove(contact)
    if newcomer not in bucket and len(bucket) < self.k:
        bucket.append(newcomer)
    # END SOLUTION

# %% check=14.7
check("14.7")

# %% hints=14.7
# - Which end of the list holds the least recently seen contact? What can happen to the bucket during the 200 ms that a ping waits for its reply?
# - Removing a known contact makes room, so moving it and appending a new one can share code. At a timeout, assume nothing: test for the contact, for the newcomer and for room.
# - Both functions start with `bucket = self.bucket_for(contact)` and `if contact in bucket: bucket.remove(contact)`. The first then appends if `len(bucket) < self.k`, and otherwise calls `self.ping(bucket[0], contact)`. The second appends if there is room and `newcomer not in bucket`.

# %% [markdown]
# Here are the same floods against your nodes.

# %% run
with demos.your_code():
    yours = [demos.flood_survivors(KademliaNode, seed) for seed in range(5)]
    had, kept = sum(map(len, yours)), sum(map(sum, yours))
    print(f"{kept} of their {had} honest contacts are left.")

# %% [markdown]
# Every honest contact is still there.
# Fake nodes can take only free places, so the attacker has to wait for honest nodes to leave, or for the victim to restart with an empty table.

# %% claim solved
assert kept == had == before

# %% [markdown]
# ## 2. Node lookups
# A **node lookup** finds the k nodes that are closest to a target identifier.
# It is iterative: each queried node replies with the k closest contacts in its own routing table.
# The lookup sends α requests in parallel (`self.alpha`, normally 3), so that one failed node does not stall it until a timeout.

# %% run
show_source(FindNode, FindNodeReply, Store)

# %% [markdown]
# The given code keeps four sets of nodes in each `lookup`:
#
# | set | contents |
# |---|---|
# | `lookup.known` | This node, its contacts at the start, and every node named in a reply. It includes the other three sets. |
# | `lookup.in_flight` | Nodes that have been queried, and have neither replied nor timed out. |
# | `lookup.replied` | Nodes that have replied. This node counts as one from the start. |
# | `lookup.failed` | Nodes whose request has timed out. |
#
# ### Exercise 14.8: find the k closest nodes

# %% exercise=14.8
@exercise("14.8", into=KademliaNode)            # about 8 lines
def continue_lookup(self, lookup: NodeLookup) -> None:
    """Send more requests, or finish the lookup.

    This is called at the start, and after each reply or timeout.

    - Safety: the result is the `self.k` known nodes closest to
      `lookup.target` that have not failed (fewer only if there are no more),
      and each of them has shown in this lookup that it is alive.
    - Progress: the lookup ends, whichever nodes fail. Whenever it has nothing
      in flight, it uses as many of its `self.alpha` parallel requests as the
      cost rule permits.
    - Cost: no node is queried twice, and no node is queried while k known
      nodes that are closer to the target may still be alive.
    - Load: a lookup has at most `self.alpha` requests in flight. As in the
      paper, that may rise to `self.k` once a reply or a timeout has brought
      no new closest node.

    `self.query(lookup, node)` sends a request and adds the node to
    `lookup.in_flight`. `self.finish(lookup, nodes)` takes the result, closest
    first, which is the order of `by_distance(nodes, target)`.
    """
    # STUB: query more nodes, or finish
    # BEGIN SOLUTION
    candidates = lookup.known - lookup.failed
    shortlist = by_distance(candidates, lookup.target)[:self.k]
    missing = [node for node in shortlist if node not in lookup.replied]
    if not missing:
        self.finish(lookup, shortlist)
    for node in missing:
        if node not in lookup.in_flight and len(lookup.in_flight) < self.alpha:
            self.query(lookup, node)
    # END SOLUTION

# %% check=14.8
check("14.8")

# %% hints=14.8
# - If the lookup learned nothing more, which nodes would be its result? What must happen before it may return them?
# - Call those nodes the *shortlist*, and recompute it in every call. Each node on it has replied, is in flight, or is still to be queried. Having nothing left to query does not mean that the lookup is finished.
# - Remove the failed nodes from the known ones, and then take the k closest. Finish if all of them have replied. Otherwise, query those that have neither replied nor are in flight, until α requests are in flight. The paper asks the closest first.

# %% [markdown]
# Think of identifiers as the leaves of a binary tree, in which each prefix is a subtree.
# The diagram follows the path to the target in a simulated network of 1,024 nodes.
# It marks the smallest subtree that each round of your lookup has reached.
# The first requests are round 1, the requests sent after their replies are round 2, and so on.

# %% run
with demos.your_code():
    tree = demos.lookup_tree()
    display(tree)

# %% [markdown]
# Each queried node has a bucket for the subtree that contains the target, so it can refer the lookup at least one level further down.
# With eight contacts to choose from, the lookup usually gains several levels at once.
# The remaining rounds find no closer node, but collect replies from the rest of the k closest.

# %% claim solved
reached = [depth for depth, (_, note) in enumerate(tree.levels) if note]
assert reached[-1] == len(tree.levels) - 1
assert reached[-1] - reached[0] >= 2 * (len(reached) - 1)

# %% [markdown]
# ## 3. Churn
# In a public DHT, nodes join and leave all the time, which is called **churn**.
# Nodes that hold a value disappear, and new nodes appear closer to its key, where lookups will search for it.
# Two mechanisms keep each value on the k nodes that are *currently* closest:
#
# - A node hands a copy to a new contact that should have one.
# - Nodes periodically store their values again, which is called **republishing**. The paper does this every hour, and we do it about every 30 seconds.
#
# If all k replicas did both for every value, most of the messages would be redundant.
# The requirements allow you to skip the redundant ones.
#
# ### Exercise 14.9: keep values on the closest nodes

# %% claim
assert (REPUBLISH_MS, ALPHA, TIMEOUT_MS) == (30_000, 3, 200)

# %% exercise=14.9
@exercise("14.9", into=KademliaNode)            # about 5 lines
def on_new_contact(self, contact: str) -> None:
    """Hand off values to a contact that has just entered the routing table.

    The known nodes are `self.id` and `self.contacts()`, which already includes
    `contact`. For each key and value in the dict `self.values`:

    - If `contact` is among the `self.k` known nodes closest to the key, send
      it `Store(key, value)`. You may skip this if a third known node is closer
      to the key than this node is, and leave the job to that node.
    - Do not send it if `contact` is neither among those k nodes nor closer to
      the key than this node. Send nothing to other nodes.
    - Keep your own replica, because the new contact may leave again.
    """
    # STUB: hand off values
    # BEGIN SOLUTION
    for key, value in self.values.items():
        closest = by_distance([self.id, *self.contacts()], key)[:self.k]
        if contact in closest:
            self.send(contact, Store(key, value))
    # END SOLUTION

@exercise("14.9", into=KademliaNode)            # about 4 lines
def republish(self) -> None:
    """Store this node's values on the closest nodes again.

    - Call `self.publish(key)` for each key in `self.values`. It runs a lookup,
      and sends a `Store` to the nodes that it finds.
    - You may skip a key for which a `Store` has arrived since the previous
      call, on the assumption that the other replicas got one too.
    - Keep all your replicas.

    The given code adds the key of each `Store` to the set `self.received`, but
    never removes one. It also sets the timer for the next call.
    """
    # STUB: publish the values that need it
    # BEGIN SOLUTION
    for key in self.values:
        if key not in self.received:
            self.publish(key)
    self.received.clear()
    # END SOLUTION

# %% check=14.9
check("14.9")

# %% hints=14.9
# - Distances are measured to each key, so the k closest nodes differ from key to key. This node is one of the known nodes too.
# - The simplest correct answer takes neither shortcut. If you skip keys in `self.received`, think about the period after that, when the node that sent the `Store` may be gone.
# - Send the pair if `contact in by_distance([self.id, *self.contacts()], key)[:self.k]`. In `republish`, publish every key that is not in `self.received`, and then call `self.received.clear()`.

# %% [markdown]
# The next check runs lookups among 1,024 nodes.
# It then simulates eight minutes in a network of 40 nodes with a mean lifetime of two minutes, in which a new node replaces each one that leaves.

# %% check=14.K
check("14.K")

# %% [markdown]
# ## 4. Break it
# How much churn can your nodes take?
# Each run below simulates 30 nodes for two minutes, and measures gets during the second minute.
# Each point is a single run, so the steep parts of the curves vary widely with the seed.

# %% predict
predict("14.K", "Nodes stay for 30 s on average. Of k = 1, 3 and 8, which "
                "is the smallest that lets 90% of those gets succeed?",
        key="smallest_k",
        options={"1": "1", "3": "3", "8": "8", "more": "none of them"})

# %% chart
with demos.your_code():
    rows = [demos.churn(KademliaNode, k, lifetime_s)
            for k in (1, 3, 8) for lifetime_s in (15, 30, 60, 120, 240)]
    display(sweep(rows, "mean lifetime (s)", "successful gets (%)", by="k",
                  title="Successful gets in the second minute of churn"))
    at_30 = {row["k"]: row for row in rows if row["mean lifetime (s)"] == 30}
    for k, row in at_30.items():
        print(f"k = {k}, lifetime 30 s: {row['events']:,} events "
              "(mostly messages)")
    good = [k for k, row in at_30.items() if row["successful gets (%)"] >= 90]
    display(reveal("smallest_k", str(min(good, default="more"))))

# %% [markdown]
# A value is lost for good if all its replicas leave before it is copied again.
# A larger k makes that exponentially less likely.
# It also gives each bucket spare contacts: with k = 1, a single failure empties a bucket, so lookups can miss even a value that still exists.
# The price is traffic: every join and every republish involves at least k nodes.
#
# The chart is a snapshot, not a steady state.
# We now run for ten minutes with a mean lifetime of 60 s, and measure the last five.
# The third run switches off both of your mechanisms.

# %% claim solved
assert good == [8]
assert at_30[8]["events"] > 2 * at_30[3]["events"] > 2 * at_30[1]["events"]

# %% run
class StoreOnceNode(KademliaNode):
    def on_new_contact(self, contact):
        pass

    def republish(self):
        pass

with demos.your_code():
    rates = {}
    for role, k in ((KademliaNode, 8), (KademliaNode, 3), (StoreOnceNode, 8)):
        row = demos.churn(role, k=k, lifetime_s=60, duration_s=600)
        rates[role, k] = rate = row["successful gets (%)"]
        print(f"{role.__name__}, k = {k}: {rate:.0f}% of gets succeed")

# %% [markdown]
# With k = 8 the network stays healthy, but with k = 3 it decays, because two kinds of damage accumulate.
# A lost value never returns.
# And when all contacts between two groups of nodes have left, the overlay splits for good, so a get can miss a value that still exists.
# Longer lifetimes only slow this decay down.
#
# Without repair, eight replicas only postpone the loss: after a few lifetimes, all the original nodes have left.

# %% claim solved
assert rates[KademliaNode, 8] >= 95
assert rates[StoreOnceNode, 8] < 50
(early,) = (row for row in rows if (row["k"], row["mean lifetime (s)"]) == (3, 60))
assert rates[KademliaNode, 3] < early["successful gets (%)"] - 20

# %% [markdown]
# ## 5. Summary
# | | Chord | Kademlia |
# |---|---|---|
# | distance | clockwise, asymmetric | XOR, symmetric |
# | routing entry | the successor of a finger's start | any k nodes in a range |
# | maintenance | periodic stabilization | mostly a side effect of lookups |
# | lookup | one request at a time | α requests in parallel |
# | a key belongs to | its successor | the k closest nodes |
#
# ### Questions
# 1. Why does a lookup wait for all k closest nodes, instead of stopping when a round finds no closer one?
# 2. Can two different nodes have the same XOR distance to a key?
# 3. Preferring old contacts protects a full routing table. How could an attacker who can choose identifiers still censor one key?
# 4. Two nodes put different values for the same key at the same time. What do later gets return?
#
# <details><summary>Answers</summary>
#
# 1. The nodes in one round may have sparse or stale routing tables, and a node that has not been queried may know a closer one. The caller also needs k nodes that are known to be alive, in order to store a value on them.
# 2. No. For a given key and distance, the identifier is `key ^ distance`. All nodes therefore agree on the order, and lookups for a key converge on the same nodes.
# 3. The attacker creates k identifiers closer to the key than any honest node. The buckets for such short distances are mostly empty, so the fake nodes are admitted, receive the value, and can withhold it. Defences make identifiers costly or limit the contacts per IP address range.
# 4. Either value, and republishing may switch replicas back and forth. Kademlia has no versions or consensus. Applications use the hash of the value as its key, or attach signed sequence numbers.
#
# </details>
#
# ### In production
# - BitTorrent's DHT is Kademlia with buckets of 8. A contact counts as good for 15 minutes after it last responded, and is pinged before it is replaced (BEP 5).
# - The DHT of libp2p, which IPFS uses, has 256-bit identifiers, and its specification recommends k = 20.
# - Marcus, Heilman and Goldberg (2018) eclipsed Ethereum nodes with only two hosts, each with a single IP address, by exploiting Ethereum's use of Kademlia. Geth 1.8 adopted several of their countermeasures.
#
# ### Going further
# - 15 min: in section 4, switch off only one of the two mechanisms, and run `demos.churn(role, k=8, lifetime_s=15)`. Which matters more? Why is either one enough with a lifetime of 120 s?
# - 1 h: add a replacement cache. Remember the newcomers that found their bucket full, and use one when a lookup request times out.
#
# ### Reading
# - Maymounkov and Mazières, *Kademlia: A Peer-to-peer Information System Based on the XOR Metric* (2002), section 2.
# - Douceur, *The Sybil Attack* (2002).
# - BEP 5, *DHT Protocol*, for a complete and short specification.
