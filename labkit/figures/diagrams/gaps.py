"""Mark the *gaps* of a message diagram: the messages that preceded an event, but are not drawn.

Without the mark, a primary whose exchange with its backup is left out would seem to answer alone. A trace
shows which message triggered a handler, but not which earlier ones it needed, so the text keeps them apart.
"""

from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Sequence

from labkit.figures.diagrams.scene import Arrow, MarkerCode, Scene
from labkit.nodes.plain_data.plain_text import counted

GAP_LEGEND = {
    "via": "omitted chain that triggered the event",
    "heard from": "omitted earlier deliveries, needed or not",
}


def find_gaps(scene: Scene, selected: Collection[int], drawn: Collection[int]) -> Iterator[tuple[int, str]]:
    """Yield each of the `drawn` moments that follows a gap among the `selected` arrows, with the gap's text.

    Only a gap between a request and its reply, or among the answers to a broadcast, has a text.
    """
    gaps = _Gaps(scene, [scene.arrows[index] for index in selected], drawn)
    deliveries = defaultdict(list)
    for index, arrow in (*gaps.before_replies(), *gaps.among_answers()):
        deliveries[index].append(arrow)
    for index in drawn:
        if index in deliveries:
            yield index, gaps.text(index, deliveries[index])
        elif scene.moments[index].kind == "deliver" and index not in gaps.visible:
            yield index, ""


class _Gaps:
    """Pairs moments with omitted messages that had reached their node. `arrows` are the drawn messages."""

    def __init__(self, scene: Scene, arrows: Sequence[Arrow], drawn: Collection[int]) -> None:
        self._scene, self._arrows = scene, arrows
        self.visible = {arrow.end for arrow in arrows}
        self._incoming = {arrow.end: arrow for arrow in scene.arrows if arrow.end >= 0}
        self._hidden = {end: arrow for end, arrow in self._incoming.items() if end not in self.visible}
        self._results = {index for index in drawn if MarkerCode.SUCCEEDED in scene.moments[index].marks}

    def before_replies(self) -> Iterator[tuple[int, Arrow]]:
        """Yield a reply's trigger, and the messages from third nodes since its request.

        Beside a drawn trigger, only messages of its type count, on links without an arrow.
        """
        links = {(arrow.source, arrow.destination) for arrow in self._arrows}
        for request, reply in _exchanges(self._arrows, self._results):
            trigger = self._incoming.get(reply.start)
            seems_alone = reply.start in self._hidden if trigger else reply.end in self._results
            for arrow in self._hidden_among(range(request.end + 1, reply.start + 1)):
                is_from_third = arrow.destination == reply.source and arrow.source != request.source
                is_like = trigger and arrow.type == trigger.type and (arrow.source, reply.source) not in links
                if arrow is trigger or (is_from_third and (seems_alone or is_like)):
                    yield reply.start, arrow

    def among_answers(self) -> Iterator[tuple[int, Arrow]]:
        """Yield the earlier answers to a broadcast, so that a quorum does not look smaller than it was."""
        broadcasts = defaultdict(list)
        for arrow in filter(self._is_answer, self._incoming.values()):
            broadcasts[self._incoming[arrow.start].start, arrow.type].append(arrow.end)
        onward = {arrow.start for arrow in self._scene.arrows if not self._is_answer(arrow)}
        senders = {arrow.start for arrow in self._arrows}
        reactions = self.visible & (self._results | (onward & senders))
        for ends in broadcasts.values():
            for reaction in reactions.intersection(ends):
                yield from ((reaction, arrow) for arrow in self._hidden_among(ends) if arrow.end < reaction)

    def text(self, index: int, deliveries: Iterable[Arrow]) -> str:
        node = self._scene.moments[index].node
        chain = []  # the senders of the trigger, of its trigger, and so on
        while index in self._hidden:
            chain.append(self._hidden[index].source)
            index = self._hidden[index].start
        lines = [f"via {self._names({*chain} - {node})}: {counted(len(chain), 'message')}"] if chain else []
        if others := {arrow.source for arrow in deliveries} - {*chain}:
            lines.append(f"heard from {self._names(others)}")
        return "\n".join(lines)

    def _names(self, nodes: set[int]) -> str:
        return ", ".join(self._scene.nodes[node] for node in sorted(nodes)) or "itself"

    def _hidden_among(self, ends: Iterable[int]) -> list[Arrow]:
        return [self._hidden[end] for end in ends if end in self._hidden]

    def _is_answer(self, arrow: Arrow) -> bool:
        return arrow.start in self._incoming and self._incoming[arrow.start].source == arrow.destination


def _exchanges(arrows: Sequence[Arrow], results: Collection[int]) -> Iterator[tuple[Arrow, Arrow]]:
    """Yield what a reader takes for a request and its reply: an arrow, and the next one back or a result."""
    arrivals = [(arrow.end, "deliver", arrow) for arrow in arrows if arrow.end >= 0]
    sends = [(arrow.start, "send", arrow) for arrow in arrows]
    requests: dict[tuple[int, int], Arrow] = {}
    answered = set()
    for _, kind, arrow in sorted(arrivals + sends):
        request = requests.get((arrow.destination, arrow.source))
        if kind == "deliver":
            requests[arrow.source, arrow.destination] = arrow
        elif request and (request not in answered or arrow.end in results):
            answered.add(request)
            yield request, arrow
