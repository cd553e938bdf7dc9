"""Find the messages that only repeat an earlier one, such as heartbeats and retries.

A message is a *repeat* if a timer sent it, and the previous message of its type on its link had the same
label and the same *consequences*: its fate, the receiver's effects, and those of any replies in turn. The
replies are then repeats too. Messages without a declared label must have the same text.

A fold is drawn at its first message, so it ends at any *news* on its sender's or receiver's line: a landmark,
a message that has no repeats, or the first message with its label. Otherwise the news would seem to stop it.
"""

from bisect import bisect_right
from collections import Counter, defaultdict
from collections.abc import Collection, Hashable

from labkit.figures.diagrams.causes import ends_of
from labkit.figures.diagrams.scene import Arrow, MarkerCode, Scene


def find_repeats(scene: Scene, landmarks: Collection[float], faults: Collection[float]) -> dict[int, int]:
    """Map the index of each repeat in ``scene.arrows`` to that of the arrow which stands for it.

    `landmarks` and `faults` are indexes of moments. No message is folded across the start or the end of a
    fault, and no delivery across a landmark.
    """
    selected = {index: arrow for index, arrow in enumerate(scene.arrows) if arrow.is_selected}
    folder = _Folder(scene, landmarks, faults)

    # A message that only the second pass leaves alone is no news, or overlapping folds would all unravel.
    originals = folder.fold(news=set(landmarks))
    alone = ends_of(selected[index] for index in selected.keys() - {*originals, *originals.values()})
    return folder.fold(news={*landmarks, *alone})


def _content(arrow: Arrow) -> Hashable:
    return arrow.source, arrow.destination, arrow.type, arrow.label or arrow.text


class _Folder:
    def __init__(self, scene: Scene, landmarks: Collection[float], faults: Collection[float]) -> None:
        self._arrows, self._moments = scene.arrows, scene.moments
        self._sent_by: defaultdict[int, list[int]] = defaultdict(list)
        for index, arrow in enumerate(scene.arrows):
            if arrow.start >= 0:
                self._sent_by[arrow.start].append(index)
        firsts = {_content(arrow): arrow for arrow in reversed(scene.arrows) if arrow.is_selected}
        self._introductions = ends_of(firsts.values())
        self._origins: dict[int, int] = {}  # for each delivery, the moment that began its chain of messages
        for arrow in sorted(scene.arrows):
            self._origins[arrow.end] = self._origins.get(arrow.start, arrow.start)
        self._copies = Counter((arrow.start, _content(arrow)) for arrow in scene.arrows)
        self._classes = self._equivalence_classes(landmarks, faults)

    def fold(self, news: set[float]) -> dict[int, int]:
        """Fold equal arrows up to the next moment of `news`, or a new label from another timeout."""
        stops = [stop for stop in range(len(self._moments)) if stop in news or stop in self._introductions]
        originals: dict[int, int] = {}
        latest: dict[tuple[int, int, str], int] = {}  # the last arrow that is no repeat, by link and type
        for index, arrow in enumerate(self._arrows):
            if index in originals or arrow.start < 0:
                continue
            link = arrow.source, arrow.destination, arrow.type
            pairs = self._matches(index, latest[link]) if link in latest else []
            if self._copies[arrow.start, _content(arrow)] > 1:  # a duplicate is drawn with all its copies
                latest.pop(link, None)
            elif pairs and not any(self._is_interrupted(pair, stops, news) for pair in pairs):
                originals.update(pairs)
            else:
                latest[link] = index
        return originals

    def _matches(self, index: int, previous: int) -> list[tuple[int, int]]:
        """If a timer has repeated the `previous` arrow, pair the two, and their replies in turn."""
        is_routine = self._moments[self._arrows[index].start].marks == MarkerCode.TIMER
        pairs = [(index, previous)] if is_routine and self._classes[index] == self._classes[previous] else []
        for pair in pairs:  # the list grows
            repeats, originals = (self._sent_by[self._arrows[each].end] for each in pair)
            pairs += zip(repeats, originals, strict=True)
        return pairs

    def _is_interrupted(self, pair: tuple[int, int], stops: list[int], news: set[float]) -> bool:
        repeat, original = (self._arrows[index] for index in pair)
        origin = self._origins.get(original.start, original.start)
        for first, last in sorted((original.start, repeat.start)), sorted((original.end, repeat.end)):
            for stop in stops[bisect_right(stops, first) : bisect_right(stops, last)]:
                is_on_line = self._moments[stop].node == self._moments[first].node
                if is_on_line and (stop in news or self._origins.get(stop) != origin):
                    return True
        return False

    def _equivalence_classes(self, landmarks: Collection[float], faults: Collection[float]) -> dict[int, int]:
        """Give equal numbers to the arrows that have the same label and consequences, in the same period."""
        sorted_landmarks, sorted_faults = sorted(landmarks), sorted(faults)
        numbers: dict[Hashable, int] = {}
        classes: dict[int, int] = {}
        for index, arrow in sorted(enumerate(self._arrows), key=lambda item: -item[1].start):  # replies first
            consequences: Hashable = None
            if 0 <= arrow.end < len(self._moments):
                receiver = self._moments[arrow.end]
                if arrow.end in landmarks or any(old != new for _, old, new in receiver.changes):
                    consequences = index  # equal to no other
                else:
                    replies = tuple(classes[reply] for reply in self._sent_by[arrow.end])
                    period = bisect_right(sorted_landmarks, arrow.end)
                    consequences = receiver.marks, tuple(receiver.effects), replies, period
            key = _content(arrow), arrow.fate, arrow.is_selected, bisect_right(sorted_faults, arrow.start)
            classes[index] = numbers.setdefault((key, consequences), len(numbers))
        return classes
