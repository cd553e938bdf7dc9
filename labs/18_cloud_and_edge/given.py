"""Given code for lab 18a: round-trip times, placement constraints, and a geo-replicated write.

The round-trip times are those of datasets/region_round_trips (Microsoft, "Azure network round-trip
latency statistics", June 2024, CC BY 4.0). They are repeated here because graded code cannot read files.

Not implemented: leader election, retries and reads. See labs 09 and 10 for those.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from itertools import combinations, permutations
from typing import Any

from labkit import Client, Node, NodeId, Operation, Simulation, System, message
from labkit.testing import LocalProgram

Region = str
"""A cloud region, named after its city."""

_MEASURED_MS = """\
Amsterdam: 0 119 132 122 20 12 27 222 163 10 24 23 11 136 90 119 154 185 253 190 286 250 95 16
Des Moines: 118 0 227 217 113 126 141 184 258 104 128 136 116 233 33 27 41 149 198 202 174 137 25 127
Doha: 132 226 0 17 140 131 153 121 118 130 126 149 124 41 196 224 264 296 152 90 182 155 208 125
Dubai: 123 217 18 0 131 122 144 121 104 122 117 140 116 38 187 215 255 287 152 90 180 155 199 116
Dublin: 19 112 139 129 0 28 43 229 172 13 41 39 19 146 88 122 156 187 261 198 290 252 99 33
Frankfurt: 11 123 130 120 27 0 28 220 164 17 20 25 11 134 96 122 160 197 251 188 296 250 110 8
Gavle: 27 142 154 144 44 30 0 244 188 34 42 11 35 158 119 142 183 213 275 212 307 279 125 32
Hong Kong: 219 180 118 118 227 219 240 0 216 217 216 236 212 84 213 171 151 320 40 36 120 49 203 212
Johannesburg: 163 257 117 102 172 164 186 218 0 162 167 183 156 138 227 255 294 326 250 188 279 252 239 165
London: 11 104 131 121 14 19 33 221 163 0 32 30 10 133 79 114 148 179 252 189 281 244 90 24
Milan: 25 127 126 116 42 20 41 218 168 31 0 38 24 138 97 126 165 197 248 188 279 249 110 13
Oslo: 25 136 150 140 40 27 11 240 184 30 39 0 32 154 108 136 172 211 271 208 303 272 114 30
Paris: 12 116 125 116 20 13 35 217 157 10 25 31 0 127 90 112 150 190 247 186 294 251 103 16
Pune: 135 231 41 37 146 135 157 87 137 131 137 153 126 0 203 230 220 307 118 55 147 121 213 139
Richmond: 89 31 194 184 87 96 117 215 225 77 96 105 87 200 0 35 71 116 224 233 201 169 18 94
San Antonio: 118 27 224 214 123 123 141 174 256 114 126 136 110 230 38 0 36 142 165 204 162 127 48 127
San Francisco: 155 41 263 254 159 162 182 154 295 147 165 170 149 221 74 36 0 186 159 172 140 108 62 163
Sao Paulo: 186 149 296 287 189 199 213 323 327 179 198 210 190 307 119 142 186 0 303 344 317 278 131 197
Seoul: 254 197 153 152 263 254 275 43 251 252 250 271 247 119 229 166 160 302 0 70 134 33 236 247
Singapore: 190 200 88 88 198 189 210 38 187 188 190 206 183 55 234 203 171 343 69 0 95 72 223 185
Sydney: 287 174 182 180 291 296 306 123 280 280 281 302 293 147 201 162 140 316 131 91 0 103 196 278
Tokyo: 251 137 156 155 253 252 279 52 253 244 252 272 252 122 170 128 108 278 32 73 104 0 159 254
Toronto: 95 24 208 198 99 110 123 205 239 89 110 113 102 213 20 47 61 130 235 223 194 158 0 109
Zurich: 19 129 128 118 36 12 35 219 168 25 15 31 18 141 99 127 167 199 249 189 281 256 111 0
"""
_ROWS = tuple(line.split(":") for line in _MEASURED_MS.splitlines())

REGIONS: tuple[Region, ...] = tuple(region for region, _ in _ROWS)
EU: tuple[Region, ...] = ("Amsterdam", "Dublin", "Frankfurt", "Gavle", "Milan", "Paris")

_DIRECTED_MS = {(a, b): int(ms) for a, row in _ROWS for b, ms in zip(REGIONS, row.split(), strict=True)}
_RTT_MS = {(a, b): (ms + _DIRECTED_MS[b, a]) / 2 for (a, b), ms in _DIRECTED_MS.items()}


def rtt_ms(a: Region, b: Region) -> float:
    """Return the round-trip time between two regions, or 0 within one region.

    It is the mean of both directions, so `rtt_ms(a, b) == rtt_ms(b, a)`.
    """
    try:
        return _RTT_MS[a, b]
    except KeyError:
        unknown = b if a in REGIONS else a
        raise ValueError(f"{unknown!r} is not a region; use a name from REGIONS") from None


@message
class Constraint:
    """A placement constraint. `constraint(replicas)` is True if it is met.

    - Every two replicas must be at least `min_rtt_ms` apart.
    - At least one replica must be in `one_in`, unless that is empty.
    """

    min_rtt_ms: int = 0
    one_in: tuple[str, ...] = ()

    def __call__(self, replicas: Iterable[Region]) -> bool:
        regions = tuple(replicas)
        if self.one_in and not set(regions) & set(self.one_in):
            return False
        pairs = combinations(regions, 2)
        return all(rtt_ms(a, b) >= self.min_rtt_ms for a, b in pairs)


@message
class Put:
    """A client's write. `index` numbers the writes of the one client."""

    index: int


@message
class Append:
    """The leader's request to store a write."""

    index: int


@message
class AppendOk:
    """A follower's acknowledgement of an Append."""

    index: int


@message
class PutOk:
    """The leader's reply: the write is committed."""

    index: int


class Leader(Node):
    """Replicates each write, and replies once a majority has stored it."""

    def on_start(self) -> None:
        self.stored_at: dict[int, set[NodeId]] = {}
        self.client = ""

    def on_message(self, source: NodeId, message: Any) -> None:
        match message:
            case Put(index):
                self.client = source
                self.broadcast(Append(index))
                self.count(index, self.id)
            case AppendOk(index):
                self.count(index, source)

    def count(self, index: int, replica: NodeId) -> None:
        replicas = self.stored_at.setdefault(index, set())
        replicas.add(replica)
        if len(replicas) == (len(self.peers) + 1) // 2 + 1:
            self.send(self.client, PutOk(index))


class Follower(Node):
    """Acknowledges each Append. Writing to its disk takes no time."""

    def on_message(self, source: NodeId, message: Any) -> None:
        self.send(source, AppendOk(message.index))


class Writer(Client):
    """Sends one write at a time to the leader that the operation's key names."""

    def on_invoke(self, operation: Operation) -> None:
        self.pending = operation
        self.send(operation.key, Put(operation.id))

    def on_message(self, source: NodeId, message: Any) -> None:
        self.complete(self.pending)


def simulate_write(
    client: Region, leader: Region, replicas: Sequence[Region], crashed: Sequence[Region] = ()
) -> Simulation:
    """Simulate one write. Each message takes half of the round-trip time; `crashed` replicas are down."""
    if len(set(replicas)) < len(replicas) or not {leader, *crashed} <= set(replicas):
        raise ValueError("replicas must be distinct regions, and include the leader and the crashed ones")
    ids = {region: region.replace(" ", "") for region in replicas}
    roles = {id: "Leader" if region == leader else "Follower" for region, id in ids.items()}
    system = System.of(roles, client="Writer", workload={"client": [("put", ids[leader])]})
    run = Simulation(LocalProgram.of(Leader, Follower, Writer), system)
    regions = {id: region for region, id in ids.items()} | {"client": client}
    for a, b in permutations(regions, 2):
        one_way_ms = rtt_ms(regions[a], regions[b]) / 2
        run.network.set_link(a, b, delay_ms=(one_way_ms, one_way_ms))
    run.run(0)  # start the nodes
    for region in crashed:
        run.crash(ids[region])
    return run.run(1_000)


def measured_latency_ms(run: Simulation) -> float:
    """Return the latency of the write in a run of `simulate_write`; infinity if it never committed."""
    (write,) = run.history
    if write.returned_us is None:
        return float("inf")
    return (write.returned_us - (write.invoked_us or 0)) / 1000
