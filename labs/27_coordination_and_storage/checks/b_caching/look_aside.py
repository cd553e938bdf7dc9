"""Public checks for exercise 27.4. They see only the cache server's responses, not its state."""

from __future__ import annotations

from dataclasses import dataclass
from itertools import product
from random import Random

from given_b_look_aside import (
    CACHE_SERVER,
    FILL_LEASE_MS,
    CacheDelete,
    CacheGet,
    CacheHit,
    CacheMiss,
    CacheSet,
    CacheWait,
)

from labkit import Requirement, checks, expect, model_based_test, node_harness
from labkit.testing import Program

MEMCACHE_LEASES = "Nishtala et al. 2013, section 3.2.1"
DAY_MS = 86_400_000
ONE_RESPONSE = Requirement("on_cache_get returns a CacheHit, CacheMiss or CacheWait with the request's id")
TRUE_HIT = Requirement("a hit returns a value that a set of that key has delivered")
BOUNDED_WAIT = Requirement(
    "a get waits only if a lease on its key was granted within the last FILL_LEASE_MS",
    "when a lease starts and ends",
)


@dataclass
class Fill:
    """One miss, and the set that follows it. Its value is new, unless a check repeats one on purpose."""

    client: str
    request: CacheSet
    granted_us: int
    has_arrived: bool = False
    stale_since: str = ""


class CacheTest:
    """Acts as the clients of one cache server, and checks every response against the requirements."""

    def __init__(self, program: Program) -> None:
        self.node = node_harness(program, "Memcache", CACHE_SERVER, clients=("c1", "c2", "c3"))
        self.fills: list[Fill] = []
        self.cached: set[str] = set()
        self.ids = {"c1": 0, "c2": 0, "c3": 0}

    def age_ms(self, fill: Fill) -> float:
        return (self.node.now_us - fill.granted_us) / 1000

    def is_active(self, fill: Fill) -> bool:
        return not (fill.has_arrived or fill.stale_since) and self.age_ms(fill) < FILL_LEASE_MS

    def get(self, key: str, client: str = "c1") -> None:
        self.ids[client] += 1
        id, fills = self.ids[client], [fill for fill in self.fills if fill.request.key == key]
        sent = self.node.deliver(client, CacheGet(id, key))
        expect(
            len(sent) == 1 and isinstance(sent[0], CacheHit | CacheMiss | CacheWait) and sent[0].id == id,
            f"the cache sent {sent}, expected one CacheHit, CacheMiss or CacheWait with id {id}",
            rule=ONE_RESPONSE,
        )
        response, got = sent[0], f"a get of {key!r} returned {sent[0]}"
        if isinstance(response, CacheHit):
            origins = [fill for fill in fills if fill.has_arrived and fill.request.value == response.value]
            expect(origins, f"{got}, but no set of that key had this value", rule=TRUE_HIT)
            since = origins[-1].stale_since
            expect(
                not since,
                f"{got}, which may be stale: its lease was granted before {since}",
                rule=cache_rejects_stale_sets,
            )
            return
        expect(
            key not in self.cached,
            f"{got}, expected a hit: the key was set under an active lease",
            rule=cache_hits_until_delete,
        )
        if isinstance(response, CacheWait):
            expect(
                fills and self.age_ms(fills[-1]) <= FILL_LEASE_MS,
                f"{got}, but no lease on that key was granted in the last {FILL_LEASE_MS} ms",
                rule=BOUNDED_WAIT,
            )
            return
        expect(
            not any(map(self.is_active, fills)),
            f"{got}, but another lease on that key is still active",
            rule=cache_stops_thundering_herds,
        )
        value = len(self.fills) * 61 % 101  # distinct, and in no order
        self.fills.append(Fill(client, CacheSet(key, value, response.token), self.node.now_us))

    def miss(self, key: str, client: str = "c1") -> Fill:
        """Get a lease on a key that cannot be cached, waiting if the cache limits their rate."""
        count = len(self.fills)
        self.get(key, client)
        if len(self.fills) == count:
            self.node.pass_ms(FILL_LEASE_MS + 1)
            self.get(key, client)
        return self.fills[-1]

    def fill(self, fill: Fill) -> None:
        if self.is_active(fill):
            self.cached.add(fill.request.key)
        fill.has_arrived = True
        self.node.deliver(fill.client, fill.request)

    def delete(self, key: str, client: str = "c3") -> None:
        self.ids[client] += 1
        self.node.deliver(client, CacheDelete(self.ids[client], key))
        self.cached.discard(key)
        for fill in self.fills:
            if fill.request.key == key:
                fill.stale_since = "a delete"

    def restart(self) -> None:
        self.node.pass_ms(1)
        self.node.restart()
        self.cached.clear()
        for fill in self.fills:
            fill.stale_since = fill.stale_since or "a restart"


class RandomCacheRequests:
    """The actions of a random test."""

    def __init__(self, program: Program) -> None:
        self._test = CacheTest(program)

    def get(self, random: Random) -> None:
        self._test.get(random.choice("xxy"), random.choice(("c1", "c2", "c3")))

    def fill(self, random: Random) -> None:
        if self._test.fills:
            self._test.fill(random.choice(self._test.fills[-4:]))

    def invalidate(self, random: Random) -> None:
        if random.random() < 0.2:
            self._test.restart()
        else:
            self._test.delete(random.choice("xxy"), random.choice(("c1", "c2", "c3")))

    def wait(self, random: Random) -> None:
        self._test.node.pass_ms(random.choice((3, 42, 96, 102)))

    get_again = get


def reissued_tokens(test: CacheTest) -> None:
    """Grant many leases on one key, and deliver an earlier set whenever its token is issued again."""
    for _ in range(40):
        token = test.miss("x").request.token
        for fill in test.fills[:-1]:
            if fill.request.token == token:
                test.fill(fill)
                test.get("x")
        test.delete("x")


@checks("27.4", "after a set with an active lease, a key is a hit until it is deleted", points=2)
def cache_hits_until_delete(program: Program) -> None:
    test = CacheTest(program)
    for delay_ms in (0, FILL_LEASE_MS - 1):
        fills = [test.miss("x"), test.miss("y", "c2")]
        test.delete("z")
        test.node.pass_ms(delay_ms)
        for fill in fills * 2:
            test.fill(fill)
            test.get(fill.request.key)
        test.delete("x")
        test.node.pass_ms(100 * FILL_LEASE_MS)
        test.get("y")
        test.delete("y")
    test = CacheTest(program)
    for value in (5, 5, 3, 0, 5):
        fill = test.miss("x")
        fill.request = CacheSet("x", value, fill.request.token)
        test.fill(fill)
        test.get("x")
        test.delete("x")
    test = CacheTest(program)
    for fill in [test.miss(f"k{number}") for number in range(20)]:
        test.fill(fill)
    test.node.pass_ms(DAY_MS)
    test.delete("k1")
    for number in range(20):
        test.get(f"k{number}")


@checks(
    "27.4",
    "a hit never returns a value whose lease predates a delete or a restart",
    points=3,
    source=MEMCACHE_LEASES,
    look_at="what a delete removes, which sets you accept, and whether a token can repeat",
)
def cache_rejects_stale_sets(program: Program) -> None:
    orders = (("old",), ("miss", "old", "new"), ("miss", "new", "old"))
    for restarts, before, order in product((False, True), ("nothing", "set", "expiry"), orders):
        test = CacheTest(program)
        fills = {"old": test.miss("x")}
        if before == "set":
            test.fill(fills["old"])
        elif before == "expiry":
            test.node.pass_ms(FILL_LEASE_MS + 1)
        if restarts:
            test.restart()
        else:
            test.delete("x")
        for step in order:
            if step == "miss":
                fills["new"] = test.miss("x", "c2")
            else:
                test.fill(fills[step])
                test.get("x", "c3")
    test = CacheTest(program)  # all earlier sets arrive again after each delete and restart
    test.miss("x")
    for writer in ("c2", "c3", None, None, "c2", None):  # the first two deletes have the same request id
        if writer:
            test.delete("x", writer)
        else:
            test.restart()
        test.miss("x")
        for fill in test.fills[:-1]:
            test.fill(fill)
        test.get("x")
        test.fill(test.fills[-1])
    reissued_tokens(CacheTest(program))


@checks(
    "27.4",
    "a key has at most one active lease",
    points=2,
    source=MEMCACHE_LEASES,
    look_at="when a lease starts and ends",
)
def cache_stops_thundering_herds(program: Program) -> None:
    test = CacheTest(program)
    for _ in range(3):
        test.get("x")
        test.get("x", "c2")
        test.node.pass_ms(FILL_LEASE_MS - 1)
        test.get("x", "c3")
        test.node.pass_ms(2)
    fill = test.miss("x")
    for client in ("c1", "c2", "c3") * 8:
        test.get("x", client)
    for one in (test.fills[0], fill):
        test.fill(one)
        test.get("x")


@checks("27.4", "the requirements hold for random requests", points=1)
def cache_handles_random_requests(program: Program) -> None:
    model_based_test(program, RandomCacheRequests, nodes=30, longest=50)
