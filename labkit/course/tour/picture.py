"""The picture of a tour's step: a message diagram between each member's cards, before and after the step."""

import math
import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import asdict, replace
from typing import Any, NamedTuple

from labkit.figures import svg
from labkit.figures.cards import Card, CardColumn, legend_of
from labkit.figures.diagrams.message_diagram import Frame, MessageDiagram
from labkit.figures.diagrams.picture import LegendEntry
from labkit.figures.diagrams.scene import Arrow, Scene, SceneEvent, Span
from labkit.figures.ring import ring
from labkit.figures.theme import SOFT, on_dark
from labkit.nodes.plain_data.plain_text import counted, listed

WIDTH = 840
LANES_WIDTH_MIN = 460
LANES_HEIGHT = 290
"""The distance from the first lane to the last, unless the cards need more."""
MARGIN = 2


class StepPicture(NamedTuple):
    """The contents of the picture. `scene` is a result of ``in_columns``, and `cards` has a pair per lane."""

    scene: Scene
    cards: Sequence[tuple[Card, Card]]
    shown: int  # the number of messages that the arrows stand for
    sent: int  # the number in the whole step
    folded: Sequence[str]  # the members without a lane

    def encoded(self) -> dict[str, Any]:
        """Return JSON values. They have only what is drawn: no whole messages, and no saved values."""
        scene = self.scene
        return {
            "events": [(one.at, one.node, one.marks, one.note, one.caption) for one in scene.moments],
            "arrows": [arrow._replace(text="")._asdict() for arrow in scene.arrows],
            "faults": [span._asdict() for span in scene.spans],
            "timers": [span._asdict() for span in scene.timers],
            "cards": [(asdict(before), asdict(after)) for before, after in self.cards],
            "gaps": [(index, one.gap) for index, one in enumerate(scene.moments) if one.gap],
            "shown": self.shown,
            "sent": self.sent,
            "folded": self.folded,
        }

    @classmethod
    def from_encoded(cls, raw: Mapping[str, Any]) -> StepPicture:
        """Reverse ``encoded``."""
        cards = [(Card.from_encoded(before), Card.from_encoded(after)) for before, after in raw["cards"]]
        scene = Scene("", "hop", tuple(card.name for card, _ in cards))
        for at, node, marks, note, caption in raw["events"]:
            scene.moments.append(SceneEvent(at, node, "", "", marks, note=note, caption=caption))
        scene.arrows = [Arrow(**arrow) for arrow in raw["arrows"]]
        scene.spans = [Span(**span | {"links": tuple(map(tuple, span["links"]))}) for span in raw["faults"]]
        scene.timers = [Span(**span | {"links": ()}) for span in raw["timers"]]
        for index, gap in raw.get("gaps", ()):  # an old recording has neither "gaps" nor "shown"
            scene.moments[index].gap = gap
        shown = raw.get("shown", sum(arrow.repeats for arrow in scene.arrows if arrow.fate != "again"))
        return cls(scene, cards, shown, raw["sent"], raw["folded"])

    @property
    def caption(self) -> str:
        """Say what the picture leaves out."""
        messages = (
            f"Showing {self.shown} of {counted(self.sent, 'message')}." if self.sent else "No messages."
        )
        return f"{messages} Not drawn: {listed(self.folded)}." if self.folded else messages

    def svg(self) -> str:
        """Draw the picture. js/tour.js reveals its groups in the order of their ``data-column``."""
        before, after = (CardColumn(cards) for cards in zip(*self.cards, strict=True))
        tallest = max(card.height for pair in self.cards for card in pair)
        width = max(WIDTH, before.width + LANES_WIDTH_MIN + after.width)
        spacing = max(tallest + 14, min(104, LANES_HEIGHT // max(1, len(self.cards) - 1)))
        margins = MARGIN + before.width, MARGIN + after.width
        frame = Frame(width, *margins, 30 + tallest / 2, spacing, has_solid_bands=True, has_legend=True)
        last = self.scene.ends[1]
        faults = [span._replace(end=math.inf) if span.end >= last + 1 else span for span in self.scene.spans]
        diagram = MessageDiagram(replace(self.scene, spans=faults), frame)
        centres = [diagram.geometry.y(lane) for lane in range(len(self.cards))]
        right = width - frame.right
        baseline = round(max(diagram.bottom, centres[-1] + tallest / 2 + 4)) + 16
        legend, height = diagram.legend(baseline, width, self._card_legend())

        layers = [*diagram.layers(), (last + 1, after.draw(right, centres))]
        parts = [
            svg.text_at(MARGIN, 12, "before", fill=SOFT, font_size=12),
            svg.text_at(right, 12, "after", fill=SOFT, font_size=12),
            *(svg.tag("g", part, data_column=column) if column > 0 else part for column, part in layers),
            before.draw(MARGIN, centres),
            *legend,
        ]
        states = " ".join(f"Before: {first}. After: {second}." for first, second in self.cards)
        return svg.picture(parts, width, height, "The step's messages", f"{diagram.description()} {states}")

    def _card_legend(self) -> Iterator[LegendEntry]:
        for text, symbol in legend_of([card for pair in self.cards for card in pair]):
            yield LegendEntry.of(symbol, 18, text)
        yield LegendEntry.of("", 0, "time, not to scale →")


def members_svg(cards: Sequence[Card]) -> str:
    """Draw the members' cards in centred rows, for a tour's introduction."""
    column = CardColumn(cards)
    step_x, step_y = column.width + 16, max(card.height for card in cards) + 16
    row_count = math.ceil(len(cards) / (WIDTH // step_x))
    per_row = math.ceil(len(cards) / row_count)
    parts = []
    for index, card in enumerate(cards):
        row, place = divmod(index, per_row)
        left = (WIDTH - step_x * min(per_row, len(cards) - row * per_row)) / 2
        parts.append(column.draw_card(card, left + step_x * place, 16 + step_y * row))
    return svg.picture(parts, WIDTH, 16 + step_y * row_count, "The processes", "; ".join(map(str, cards)))


def picture_of(snapshot: dict[str, Any]) -> dict[str, Any] | None:
    """Draw a snapshot of a tour, for js/tour.js. The snapshots of earlier releases have no picture."""
    shows = snapshot.get("shows")
    if not shows:
        return None
    images = []
    caption = ""
    if "members" in shows:
        images.append(members_svg([Card.from_encoded(card) for card in snapshot["members"]]))
    if "messages" in shows:
        step = StepPicture.from_encoded(snapshot["step"])
        images.append(step.svg())
        caption = step.caption
    if "ring" in shows:
        images.append(ring(snapshot["panel"]))
    tables = snapshot["panel"]["replicas"] if "tables" in shows else None
    return {"images": [_with_dark_theme(image) for image in images], "tables": tables, "caption": caption}


def _with_dark_theme(image: str) -> str:
    """Make an SVG element follow the theme of the tour around it."""
    colours = sorted(set(re.findall(r' (fill|stroke)="(#[0-9A-F]{6})"', image)))
    rules = (f'.lk-step [{name}="{rgb}"]{{{name}:light-dark({rgb},{on_dark(rgb)})}}' for name, rgb in colours)
    return f"{image.removesuffix('</svg>')}<style>{''.join(rules)}</style></svg>"
