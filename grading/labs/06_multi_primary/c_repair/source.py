# %% part=repair

# %% [markdown]
# # Lab 06c: Operational transformation and anti-entropy
# > Two replicas differ in three keys out of a million. How can they find those keys without sending all of them?
#
# | | |
# |---|---|
# | Time | about {estimate} |
# | You need | part b is helpful, but not required |
# | You will be able to | transform an edit against a concurrent edit; state and test the property TP1; run anti-entropy with Merkle trees, and estimate its cost |

# %% setup
from labkit import check, exercise, hint, predict, replay, reveal
from labkit import show_source, simulate, spacetime, start_cluster
from labkit import hand_in
from given import *

# %% [markdown]
# ## 1. Concurrent edits
# This notebook covers two ways to keep replicas in sync without sending their whole state.
# Operational transformation sends individual edits (sections 1 and 2), and Merkle trees find the keys that differ (sections 3 to 6).
#
# Ana (c1) and Ben (c2) both see the text `cat`.
# Ana inserts an `h` at position 1, which gives `chat`.
# At the same time, Ben deletes the character at position 2, which gives `ca`.
# Their editors send these edits to each other, and apply them exactly as they arrive.

# %% predict
predict("6.9", "Ana's screen shows 'chat' when Ben's delete arrives. "
               "What does it show next?", key="naive_edit",
        options=["cha", "cht", "cat"])

# %% run
cat = [("insert", n, letter) for n, letter in enumerate("cat")]
work = {"c1": [*cat, *[("read",)] * 12, ("insert", 1, "h"), *[("read",)] * 20],
        "c2": [*[("read",)] * 15, ("delete", 2), *[("read",)] * 20]}

def last_texts(run):
    return {op.client: op.result for op in run.history if op.f == "read"}

two_editors = dict(nodes=2, client=Caller, workload=work, delay_ms=(5, 5))
texts = last_texts(simulate(NaiveEditor, **two_editors))
reveal("naive_edit", texts["c1"],
       f"Ana sees {texts['c1']!r}, Ben {texts['c2']!r}.")

# %% claim
assert texts == {"c1": "cht", "c2": "cha"}

# %% [markdown]
# Ben meant to delete the t, but Ana's editor deleted the a, and the two texts have diverged.
# The t was at position 2 when Ben made his edit, and Ana's insert has since moved it to position 3.
#
# Part b solved this by giving each character an id.
# **Operational transformation** (OT) is an older approach, which keeps plain positions.
# An editor *transforms* each incoming edit against the concurrent edits that it has already applied.
# Here, *delete at 2* transformed against *insert at 1* becomes *delete at 3*.
#
# Two inserts at the same position need a tie-breaking rule, which each editor, or *site*, applies to the remote edit.
# Make a prediction now; the end of section 2 tests it.

# %% predict
predict("6.9", "n1 inserts x and n2 inserts y, both at position 3. Which "
        "tie-breaking rule gives both the same text?", key="tie_rule",
        options={"remote_right": "the remote edit goes on the right",
                 "remote_left": "the remote edit goes on the left",
                 "lower_site":
                     "the edit from the lower site id goes on the left"})

# %% [markdown]
# ## 2. Operational transformation
# Two sites start from the same text and concurrently make the edits a and b.
# Each site applies its own edit first, and then the other's transformed edit.
# **Transformation property 1** (TP1) requires that both end up with the same text.
#
# ```
#                 a                b transformed against a
# site 1:  text ─────▶ text + a ───────────────────────────▶ result
#
#                 b                a transformed against b
# site 2:  text ─────▶ text + b ───────────────────────────▶ the same result
# ```

# %% run
show_source(Kind, Edit)

# %% [markdown]
# ### Exercise 6.9: transform an edit
# This exercise gives you the requirements, and leaves the case analysis to you.
#
# Start from `abc`. One site inserts x at position 1, while the other deletes the b at position 1.
# Both must end up with `axc`. At which position does each site apply the other's edit?

# %% exercise=6.9
@exercise("6.9", into=Edit)                     # about 8 lines
def transform(self, other: Edit) -> Edit | None:
    """Return this edit, adjusted so that it can be applied after `other`.

    The two edits are concurrent: different sites made them on the same text.

    - Preserve the author's intention. A delete removes the same character as
      before, and an insert keeps its place among the remaining characters.
    - If both edits insert at the same position, the character from the lower
      `site` ends up on the left.
    - If both edits delete the same character, return None: there is nothing to
      do.
    - Change only the position, and satisfy TP1.

    Helper: `self.moved(by)` returns this edit at position + by.
    """
    # STUB: try a few examples on paper
    # BEGIN SOLUTION
    if other.kind is Kind.DELETE:
        if self.position == other.position and self.kind is Kind.DELETE:
            return None
        return self.moved(-1) if other.position < self.position else self
    if self.position == other.position and self.kind is Kind.INSERT:
        return self if self.site < other.site else self.moved(1)
    return self.moved(1) if other.position <= self.position else self
    # END SOLUTION

# %% check=6.9
check("6.9")

# %% hints=6.9
# - Write "abcd" on paper and try the four cases: an insert or a delete, after an insert or a delete. In each case, what happens if the positions are equal?
# - An insert to the left moves this edit one position right, a delete to the left moves it one position left, and an edit to the right has no effect. At the same position, a delete moves right after an insert, and an insert stays after a delete. Two inserts are ordered by site, and two deletes give None.
# - If `other` is a delete, return None for a delete at the same position, `self.moved(-1)` if `other.position < self.position`, and otherwise `self`. If `other` is an insert, compare the sites of two inserts at the same position; otherwise return `self.moved(1)` if `other.position <= self.position`, and else `self`.

# %% [markdown]
# Here are the same two edits with your `transform`.

# %% run
texts = last_texts(simulate(Editor, **two_editors))
texts

# %% claim solved
assert texts == {"c1": "cha", "c2": "cha"}

# %% [markdown]
# Both editors now show `cha`: Ana's h is inserted, and the t that Ben meant is deleted.
#
# An editor may have several local edits that its peer has not seen yet, so `Editor.receive` transforms an incoming edit against each of them in turn, and each of them against the incoming edit.
# This is the protocol of the Jupiter system (Nichols et al. 1995).
# It supports many users by running the two-site protocol between each client and a central server.
#
# ### Break it
# Could we break a tie between two inserts without site ids?
# The editor below always puts the remote character to the right of its own.

# %% predict
predict("6.9", "Ana inserts x while Ben inserts y, both at position 0. What "
        "do they see?", key="remote_right",
        options={"same": "the same text", "diverged": "xy and yx",
                 "lost": "one character is lost"})

# %% run
class RemoteRightEditor(Editor):
    def receive(self, edit):
        mine = self.pending[0] if self.pending else None
        both_insert = edit and mine and edit.kind is mine.kind is Kind.INSERT
        if both_insert and edit.position == mine.position:
            self.text = edit.moved(1).applied(self.text)
            self.seen += 1
        else:
            Editor.receive(self, edit)

tie = {"c1": [("insert", 0, "x"), *[("read",)] * 9],
       "c2": [("insert", 0, "y"), *[("read",)] * 9]}
texts = last_texts(simulate(RemoteRightEditor, nodes=2, client=Caller,
                            workload=tie, delay_ms=(5, 5)))

# %% chart
outcome = "same" if texts["c1"] == texts["c2"] else "diverged"
reveal("remote_right",
       outcome if min(map(len, texts.values())) == 2 else "lost",
       f"Ana sees {texts['c1']!r}, Ben {texts['c2']!r}.")

# %% claim
assert texts == {"c1": "xy", "c2": "yx"}

# %% [markdown]
# The two sites disagree about which character is the remote one, just as the replicas in part a disagreed about which write arrived last.
# The next cell tries all three rules from the earlier prediction.

# %% run
x, y = insert(3, "x", "n1"), insert(3, "y", "n2")
shifts = {"remote_right": lambda local, remote: 1,
          "remote_left": lambda local, remote: 0,
          "lower_site": lambda local, remote: int(remote.site > local.site)}
results = {
    rule: [
        remote.moved(shift(local, remote)).applied(local.applied("abc"))
        for local, remote in ((x, y), (y, x))]
    for rule, shift in shifts.items()}
for rule, (at_n1, at_n2) in results.items():
    print(f"{rule:13} n1: {at_n1}  n2: {at_n2}")
display(
    reveal("tie_rule", next(rule for rule, (a, b) in results.items() if a == b)))

# %% claim
assert [rule for rule, (a, b) in results.items() if a == b] == ["lower_site"]

# %% [markdown]
# With three or more sites and no central server, TP1 is not enough.
# A second property, **TP2**, requires that transforming an edit against two concurrent edits gives the same result in either order.
# TP2 is hard to satisfy, and several published transformation functions were later shown to violate it.
# Most systems therefore use either OT with a central server or a sequence CRDT.
# The [notes on operational transformation](../notes/06_multi_primary.md#Operational-transformation) list every case of the transformation, and show why TP1 is enough for two sites.

# %% [markdown]
# ## 3. Anti-entropy with Merkle trees
# A replica misses updates when it is down or partitioned, or when messages are lost.
# **Anti-entropy** is a background process that repairs this: each replica periodically compares its data with a peer's, and both keep the newer versions.
# It provides the eventual delivery on which strong eventual consistency depends.
#
# The replicas of parts a and b do this by sending their entire state, even if nothing differs.
# That is too expensive for a million keys.
#
# A **Merkle tree** (or hash tree) summarizes the data instead.
# We assign each key to one of 256 buckets by hashing the key.
# Each leaf of the tree is the hash of one bucket's contents, and each inner node is the hash of its two children.
# The root is level 0, and the leaves are level `DEPTH` (8).
# If two replicas have the same **root** hash, they have the same data, barring a hash collision.
# Otherwise they compare the children, and descend only into the subtrees that differ.
#
# `Shelf` is a snapshot of a replica's data. To keep things simple, it stores only a version number for each key.

# %% run
show_source(Shelf, digest)

# %% predict
predict("6.10", "The tree has 511 hashes and covers 1,000 keys. How many "
        "hashes change if we add a key that sorts before all the others?",
        key="hashes_after_insert", options=["1", "9", "256", "511"])

# %% [markdown]
# ### Exercise 6.10: build the Merkle tree

# %% exercise=6.10
@exercise("6.10", into=Shelf)                   # about 5 lines
def tree(self) -> Tree:
    """Return the Merkle tree, as a tuple of DEPTH + 1 tuples of hashes.

    - `tree[0]` holds the root, and `tree[DEPTH]` holds the 256 leaves.
    - Leaf b is the digest of the strings "key=version" for the items in bucket
      b, in key order, such as `digest("apple=3", "tea=1")`. An empty bucket
      has `digest()`.
    - On every other level, the hash at position p is the digest of the two
      hashes at positions 2p and 2p + 1 of the level below.

    Helpers: `self.buckets()`, `digest(*strings)`.
    """
    # STUB: start with the leaves
    # BEGIN SOLUTION
    level = tuple(digest(*(f"{key}={version}" for key, version in items))
                  for items in self.buckets())
    levels = [level]
    while len(level) > 1:
        level = tuple(
            digest(*level[at : at + 2]) for at in range(0, len(level), 2))
        levels.insert(0, level)
    return tuple(levels)
    # END SOLUTION

# %% check=6.10
check("6.10")

# %% hints=6.10
# - Work from the bottom up. How do you get the first 256 hashes, and how do you turn them into 128?
# - Compute the leaves from `self.buckets()`. Then repeatedly build the next level with `digest(left, right)`, and insert it at the front of a list of levels.
# - While `len(level) > 1`, set `level = tuple(digest(*level[at : at + 2]) for at in range(0, len(level), 2))` and call `levels.insert(0, level)`.

# %% [markdown]
# Let's add that key and compare the two trees.

# %% run
from demos import exchange, scripted_repair, your_code

data = {f"key {n}": 1 for n in range(1_000)}
with your_code():
    old, new = (sum(Shelf(as_pairs(items)).tree(), ())
                for items in (data, {**data, "a new key": 1}))
    changed = sum(a != b for a, b in zip(old, new))
    display(reveal("hashes_after_insert", str(changed),
                   f"{changed} of {len(old)} differ."))

# %% claim solved
assert (changed, len(old)) == (9, 511)

# %% [markdown]
# Only the key's leaf and its eight ancestors change.
# This works because a key's bucket depends only on the key.
# If we instead split the sorted keys into equal groups, inserting one key at the front would shift every group and change every hash.
#
# ## 4. The anti-entropy exchange
# Here is a scripted exchange between two replicas that differ in one key.
# n1 starts by sending its root hash, which is level 0.
# n2 finds that its own root differs, and replies with its two hashes of level 1.
# The replicas take turns, each sending the children of the nodes that differ.
# At the leaves, n2 sends the `Items` of the bucket that differs, and n1 replies with its newer version.

# %% run
from diagram_notes import descent

scripted = scripted_repair()
spacetime(scripted, title="An anti-entropy exchange for one key (scripted)",
          notes=descent)

# %% claim
assert [e.data.level for e in scripted.trace.of_kind("send")[:-2]] == list(range(9))
assert output.index("one leaf differs") < output.index("repaired")

# %% [markdown]
# Here are the two message types, followed by the given methods of `MerkleStore` that start and finish an exchange.

# %% run
show_source(Hashes, Items)

# %% run
show_source(MerkleStore.on_timer, MerkleStore.on_items)

# %% predict
predict("6.11", "Two replicas differ in three keys, each in a different "
        "bucket. How many hashes do they exchange?", key="hashes_sent",
        options={"3": "3", "50": "a few dozen", "511": "all 511",
                 "per_key": "one for every key in the store"})

# %% [markdown]
# ### Exercise 6.11: compare hashes

# %% exercise=6.11
@exercise("6.11", into=MerkleStore)             # about 9 lines
def on_hashes(self, source: NodeId, message: Hashes) -> None:
    """Compare the hashes with this replica's tree, and reply if any differ.

    - If no hash differs, send nothing.
    - If `message.level` is less than DEPTH, send `source` one Hashes message
      for the next level. For each position p that differs, it has this
      replica's hashes at positions 2p and 2p + 1, sorted by position.
    - If `message.level` is DEPTH, send `source` one Items message. It has the
      numbers of the buckets that differ, in order; all of this replica's items
      in those buckets, sorted by key; and back=True.

    Helpers: `self.shelf().tree()`, `self.shelf().buckets()`.
    """
    # STUB: find the positions that differ
    # BEGIN SOLUTION
    shelf, level = self.shelf(), message.level
    tree = shelf.tree()
    differ = tuple(at for at, hash in message.hashes
                   if tree[level][at] != hash)
    if not differ:
        return
    if level == DEPTH:
        buckets = shelf.buckets()
        items = sorted(item for at in differ for item in buckets[at])
        self.send(source, Items(differ, tuple(items), True))
    else:
        children = [child for at in differ for child in (2 * at, 2 * at + 1)]
        hashes = tuple((child, tree[level + 1][child]) for child in children)
        self.send(source, Hashes(level + 1, hashes))
    # END SOLUTION

# %% check=6.11
check("6.11")

# %% hints=6.11
# - First find the positions at which `message.hashes` differs from your own tree on that level. Then there are three cases: no reply, more hashes, or items.
# - Compute `tree = self.shelf().tree()` once, and collect the positions in a list `differ`. Each of them has two children on the next level.
# - Send `Hashes(level + 1, tuple((c, tree[level + 1][c]) for p in differ for c in (2 * p, 2 * p + 1)))`. On level DEPTH, send `Items(tuple(differ), tuple(sorted(...)), True)` with the items from `self.shelf().buckets()[p]`.

# %% [markdown]
# Now we run one exchange between two of your replicas that differ in three of a thousand keys.

# %% run
with your_code():
    sent = exchange(data, {**data, "key 1": 2, "key 2": 2, "key 3": 2})
    count = sum(len(m.hashes) for m in sent if isinstance(m, Hashes))
    sizes = {"3": 3, "50": 50, "511": 511, "per_key": len(data)}
    closest = min(sizes, key=lambda option: abs(sizes[option] - count))
    display(reveal("hashes_sent", closest, f"They exchanged {count} hashes."))

# %% claim solved
assert len({bucket_of(f"key {n}") for n in (1, 2, 3)}) == 3
assert closest == "50" and count <= 49

# %% claim solved
# The scripted figure above shows the same messages as the real implementation.
def shape(message):
    is_hashes = isinstance(message, Hashes)
    return (message.level, [at for at, _ in message.hashes]) if is_hashes else message
drawn = [event.data for event in scripted.trace.of_kind("send")]
assert list(map(shape, drawn)) == list(map(shape, exchange({"tea": 2}, {"tea": 1})))

# %% [markdown]
# The exchange sends the root, and then at most two hashes per differing key on each of the eight levels.
# For three keys, that is at most 1 + 3 × 2 × 8 = 49 hashes, however many keys the store has.
# The [notes on Merkle trees](../notes/06_multi_primary.md#Merkle-trees) state the whole exchange, and show why it finds every difference.
#
# ### All together
# This check runs two editors over links that lose, duplicate and delay messages, and runs your stores with crashes and partitions.
# It also counts the hashes and items that anti-entropy sends.

# %% check=6.M
check("6.M")

# %% [markdown]
# ## 5. The cost of anti-entropy
# Two replicas start with the same keys, and each accepts two writes during a short partition.
# We count the hashes and items that they send in a run of 300 ms, once with full copies and once with Merkle trees.

# %% chart
import altair, pandas
from labkit.figures import charts
from measurements import cost

stores = {"full copy": CopyAllStore, "Merkle tree": MerkleStore}
frame = pandas.DataFrame(
    {"keys": keys, "method": name, "sent": cost(store, keys)}
    for keys in (30, 100, 300, 1_000) for name, store in stores.items())
print(frame.pivot(index="keys", columns="method", values="sent"))
log = altair.Scale(type="log", nice=False)
look = dict(shorthand="method", legend=charts.LINES)
chart = charts.enable().Chart(frame[frame.sent > 0])
chart = chart.mark_line(point=True).encode(
    x=altair.X("keys", title="keys in the store", scale=log),
    y=altair.Y("sent", title="hashes and items sent",
               scale=altair.Scale(type="log")),
    color=altair.Color(**look), strokeDash=altair.StrokeDash(**look))
charts.finished(chart, frame.to_dict("records"), "Traffic in 300 ms")

# %% [markdown]
# The cost of full copies grows in proportion to the number of keys, while the cost with a Merkle tree barely changes.
# It grows slightly, because a bucket that differs is sent whole, and larger stores have fuller buckets.
# Full copies are sent every 40 ms even if nothing differs, so a longer run would widen the gap.
# For a single repair of the smallest store, one full copy in each direction would be cheaper than the tree.
# A store with a million keys would use a deeper tree.

# %% claim solved
sent = frame.pivot(index="keys", columns="method", values="sent")
full, merkle = sent["full copy"], sent["Merkle tree"]
assert 25 < full[1000] / full[30] < 34 and 1 < merkle[1000] / merkle[30] < 1.5
assert (merkle < full).all() and 2 * 31 < merkle[30] - 2 * 300 / GOSSIP_MS

# %% [markdown]
# ## 6. On real processes
# We now run three replicas of a store with 200 keys, each in its own process.
# Once n3 has all the keys, we kill it with SIGKILL while the other two accept writes.
# It then restarts from its disk, and anti-entropy brings it up to date.

# %% cluster recorded=repair
items = as_pairs({f"key {n}": 1 for n in range(200)})
work = {f"c{c}": [("load", None, items)]
                 + [("put", f"key {c}{n}", 2) for n in range(10)]
        for c in (1, 2)}
cluster = start_cluster(MerkleStore, nodes=3, client=Caller, workload=work,
                        gap_ms=60, delay_ms=(2, 8), recorded="repair")

def items_of(id):
    return dict(cluster.observe(id).get("items", ()))

def converged():
    equal = items_of("n1") == items_of("n2") == items_of("n3")
    # 20 keys are at version 2
    return equal and sum(items_of("n1").values()) == 220

await cluster.until(lambda: len(items_of("n3")) == 200, timeout_s=60)
cluster.crash("n3")
await cluster.until(lambda: cluster.finished, timeout_s=60)
cluster.restart("n3")
await cluster.until(converged, timeout_s=60)
print("converged:", converged())
cluster.close()
repair_cost(cluster)

# %% [markdown]
# All three replicas have the same data again.
# The totals include the initial synchronization, when n3 was empty and more than half of the buckets differed.
# Once the replicas agree, each sends only its root hash every 40 ms.

# %% claim solved
assert "converged: True" in output
assert len({bucket_of(key) for key, _ in items}) > 128
assert len(exchange(dict(items), dict(items))) == 1 and GOSSIP_MS == 40

# %% [markdown]
# ## 7. Summary
# A position has meaning only in the text that an edit was made on.
# Operational transformation adjusts positions for concurrent edits, and TP1 guarantees that two sites converge.
#
# Anti-entropy makes sure that every update eventually reaches every replica.
# With a Merkle tree of n leaves, two replicas find d differences by exchanging O(d log n) hashes, and a single hash is enough to confirm that they agree.
#
# | term | meaning |
# |---|---|
# | operational transformation | Adjusting an edit so that it has its intended effect after a concurrent edit. |
# | TP1 | Two concurrent edits, each transformed against the other, give the same text in either order. |
# | TP2 | Transforming an edit against two concurrent edits gives the same edit in either order. |
# | anti-entropy | Replicas compare their data in the background and repair the differences. |
# | Merkle tree | Each leaf is the hash of some data, and each inner node is the hash of its children. |

# %% [markdown]
# ### Questions
# 1. Two people delete the same character concurrently. What would happen if `transform` left the second delete unchanged?
# 2. Why does a central server make TP2 unnecessary?
# 3. One replica deletes a key and keeps no record of it. What does anti-entropy do?
# 4. What happens if two different buckets have the same hash?
#
# <details><summary>Answers</summary>
#
# 1. Each site would also delete the following character, which neither user intended.
# 2. Each client exchanges edits only with the server, which puts all edits in one order. An edit is never transformed against the same two edits in two different orders.
# 3. The hashes differ, so the key is copied back from a replica that still has it. A deletion must be stored as a tombstone with its own version, as in part b.
# 4. The replicas conclude that the buckets are equal, and do not repair them until a later write changes one of the hashes. With our 64-bit hashes, an accidental collision is extremely unlikely. Systems that must resist an attacker use longer ones.
#
# </details>

# %% [markdown]
# ### In production
# - Google Docs uses operational transformation with a central server. Google Wave (2009) applied it to structured documents.
# - Dynamo, Cassandra and Riak use Merkle trees for anti-entropy.
# - Git and Bitcoin use trees of hashes to identify and verify content.

# %% [markdown]
# ### Going further
# - 15 min: suppose that `DEPTH` were 4. How would the numbers of hashes and items in section 5 change?
# - 1 h: send two levels of the tree in each message. How much faster is an exchange over a slow link, and how many more hashes does it send?
# - An evening: consider three editors without a server. Find three concurrent edits of "abc" for which the texts diverge, even though your `transform` satisfies TP1.

# %% [markdown]
# ### Reading
# - Ellis and Gibbs, *Concurrency Control in Groupware Systems* (1989), which introduced operational transformation.
# - Nichols et al., *High-Latency, Low-Bandwidth Windowing in the Jupiter Collaboration System* (1995), for the two-site protocol.
# - DeCandia et al., *Dynamo* (2007), section 4.7, for anti-entropy with Merkle trees.

# %% [markdown]
# ### Practice
# Test yourself with an exam-style question on this lab. It is not graded, and pencil and paper are enough.
# Each run of the cell asks a new question.

# %% run
from labkit import practice

practice("06")
