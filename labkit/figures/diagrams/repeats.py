"""Find the messages that only repeat an earlier one, such as heartbeats and retries.

A message is a *repeat* if a timer sent it, and the previous message of its type on its link had the same
label and the same *consequences*: its fate, the receiver's effects, and those of any replies in turn. The
replies are then repeats too. Messages without a declared label must have the same text.
"""

from __future__ import annotations

from bisect import bisect_right
from collections import Counter, defaultdict
from collections.abc import Collection, Hashable

from labkit.figures.diagrams.scene import Arrow, MarkerCode, Scene


def find_repeats(scene: Scene, landmarks: Collection[float], faults: Collection[float]) -> dict[int, int]:
    """Map the index of each repeat in ``scene.arrows`` to that of the arrow which stands for it.

    `landmarks` and `faults` are indexes of moments. No message is folded across the start or the end of a
    fault, and no delivery across a landmark.
    """
    sent_by: defaultdict[int, list[int]] = defaultdict(list)
    for index, arrow in enumerate(scene.arrows):
        if arrow.start >= 0:
            sent_by[arrow.start].append(index)
    classes = _equivalence_classes(scene, sent_by, landmarks, faults)
    news = _news_received(scene)
    copies = Counter((arrow.start, _content(arrow)) for arrow in scene.arrows)

    originals: dict[int, int] = {}
    latest: dict[tuple[int, int, str], int] = {}  # the last arrow that is no repeat, by link and type
    for index, arrow in enumerate(scene.arrows):
        if index in originals or arrow.start < 0:
            continue
        link = arrow.source, arrow.destination, arrow.type
        if copies[arrow.start, _content(arrow)] > 1:  # a duplicated message is drawn with all its copies
            latest.pop(link, None)
            continue
        previous = latest.get(link, index)
        is_routine = scene.moments[arrow.start].marks == MarkerCode.TIMER and arrow.start not in landmarks
        is_equal = classes[index] == classes[previous] and news[index] == news[previous]
        if previous == index or not (is_routine and is_equal):
            latest[link] = index
            continue
        pairs = [(index, previous)]
        while pairs:
            repeat, original = pairs.pop()
            originals[repeat] = original
            pairs += zip(sent_by[scene.arrows[repeat].end], sent_by[scene.arrows[original].end], strict=True)
    return originals


def _content(arrow: Arrow) -> Hashable:
    return arrow.source, arrow.destination, arrow.type, arrow.label or arrow.text


def _equivalence_classes(
    scene: Scene,
    sent_by: defaultdict[int, list[int]],
    landmarks: Collection[float],
    faults: Collection[float],
) -> dict[int, int]:
    """Give equal numbers to the arrows that have the same label and consequences, in the same period."""
    sorted_landmarks, sorted_faults = sorted(landmarks), sorted(faults)
    numbers: dict[Hashable, int] = {}
    classes: dict[int, int] = {}
    for index, arrow in sorted(enumerate(scene.arrows), key=lambda item: -item[1].start):  # replies first
        consequences: Hashable = None
        if 0 <= arrow.end < len(scene.moments):
            receiver = scene.moments[arrow.end]
            if arrow.end in landmarks or any(old != new for _, old, new in receiver.changes):
                consequences = index  # equal to no other
            else:
                replies = tuple(classes[reply] for reply in sent_by[arrow.end])
                period = bisect_right(sorted_landmarks, arrow.end)
                consequences = receiver.marks, tuple(receiver.effects), replies, period
        key = _content(arrow), arrow.fate, arrow.is_selected, bisect_right(sorted_faults, arrow.start)
        classes[index] = numbers.setdefault((key, consequences), len(numbers))
    return classes


def _news_received(scene: Scene) -> defaultdict[int, int]:
    """For each delivered arrow, count the different messages that its destination has received by then.

    A retry that arrives after another node's message may undo that message, so it is drawn again.
    """
    seen: defaultdict[int, set[Hashable]] = defaultdict(set)
    counts: defaultdict[int, int] = defaultdict(int)
    for index, arrow in sorted(enumerate(scene.arrows), key=lambda item: item[1].end):
        if arrow.end >= 0 and arrow.is_selected:
            seen[arrow.destination].add(_content(arrow))
            counts[index] = len(seen[arrow.destination])
    return counts
