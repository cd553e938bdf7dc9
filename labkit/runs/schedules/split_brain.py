"""An order of events for random walks that lets two groups of members act without hearing from each other.

Most bugs in replication need two leaders or two quorums at once, which a uniform order rarely allows.
Messages between the groups are only delayed, so this injects no fault that another order does not.
"""

from labkit.nodes.message import NodeId
from labkit.runs.random_stream import Stream
from labkit.runs.schedules.world import Option, World

SPLIT_STEPS = (15, 40, 80)
"""The choices for the mean number of steps after which a walk forms new groups."""
BRIDGE_RATE = 0.7
"""The probability that one node belongs to both groups, so that each of them has a majority."""
EARLY_TIMERS = 14
"""The mean number of timers in a walk that go before a message that could be delivered."""
EARLY_TIMER_RATE_MAX = 0.2
TIMER_CANDIDATES = 3
"""The oldest of this many random timers fires. That favours a node that has not heard from its leader."""
RESTART_RATE = 0.8
"""The probability that a node restarts just before a late message, while the walk has restarts left."""

LEFT, BOTH, RIGHT = -1, 0, 1


class SplitBrain:
    """Chooses the steps of one walk, which has up to `steps_max`.

    A message between nodes is *late* if its recipient has handled a newer one from another peer. A restart
    just before it shows whether the node has saved what it told that peer, such as a promise or a vote.
    """

    def __init__(self, rng: Stream, world: World, steps_max: int) -> None:
        self._rng = rng
        self._world = world
        self._nodes = world.system.node_ids
        self._early_timer_rate = min(EARLY_TIMER_RATE_MAX, EARLY_TIMERS / max(1, steps_max))
        self._regroup_rate = 1 / rng.choice(SPLIT_STEPS)
        self._delayed = self._links_between_groups()
        self._newest: dict[NodeId, tuple[int, NodeId | None]] = {}  # by recipient: a message's id and sender
        self._late: Option | None = None  # the delivery that follows the latest restart

    def choose(self, options: list[Option], *, may_restart: bool) -> Option:
        """Return one of `options`, or a restart."""
        late, self._late = self._late, None
        if late and late in options:  # on a FIFO link, the crash has lost it
            return late

        rng = self._rng
        if rng.chance(self._regroup_rate):
            self._delayed = self._links_between_groups()
        prompt = [option for option in options if option[0] != "timer" and option[1:3] not in self._delayed]
        timers = [option for option in options if option[0] == "timer"]
        if timers and (not prompt or rng.chance(self._early_timer_rate)):
            return min((rng.choice(timers) for _ in range(TIMER_CANDIDATES)), key=self._world.recency)
        option = rng.choice(prompt or options)

        _, node, source, _ = option
        is_from_peer = node in self._nodes and source in self._nodes and source != node
        if may_restart and is_from_peer and self._note_delivery(option) and rng.chance(RESTART_RATE):
            self._late = option
            del self._newest[node]
            return "start", node, None, None
        return option

    def _note_delivery(self, delivery: Option) -> bool:
        """Record the newest message that a node has handled. Return whether this one is late."""
        _, node, source, _ = delivery
        message_id = self._world.recency(delivery)
        newest_id, newest_source = self._newest.get(node, (0, None))
        if message_id > newest_id:
            self._newest[node] = message_id, source
        return message_id < newest_id and source != newest_source

    def _links_between_groups(self) -> set[tuple[NodeId, NodeId]]:
        """Divide the nodes into random halves, and give each client a random side."""
        rng = self._rng
        unplaced = list(self._nodes)
        sides = {client: rng.choice((LEFT, BOTH, RIGHT)) for client in self._world.system.client_ids}
        if rng.chance(BRIDGE_RATE):
            unplaced.remove(rng.choice(unplaced))
        while unplaced:
            node = unplaced.pop(rng.below(len(unplaced)))
            sides[node] = LEFT if len(unplaced) % 2 else RIGHT
        return {(one, other) for one in sides for other in sides if sides[one] * sides[other] < 0}
