"""Draw *cards*: boxes with a member's state, at both ends of its line in the picture of a tour's step."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from labkit.figures import svg
from labkit.figures.theme import (
    CHANGED,
    FAINT,
    HIGHLIGHT,
    INK,
    PAPER,
    SOFT,
    SUCCEEDED,
    VIOLATION,
    WASH,
    WRONG,
)

PADDING = 8
ROW_HEIGHT = 18
FONT_SIZE = 12
HEADLINE_SIZE = 13.5
CELL_FONT_SIZE = 11


class Value(NamedTuple):
    """A text on a card: a field, or a log entry."""

    text: str = ""
    is_changed: bool = False
    is_wrong: bool = False
    is_uncommitted: bool = False


@dataclass
class Card:
    """A member's state. `status` is "up", "down" or "paused", and `tone` is "", "ok" or "wrong"."""

    name: str
    beside: list[Value] = field(default_factory=list)  # on the line of the name
    lines: list[Value] = field(default_factory=list)  # below it; the first is the headline
    log: dict[str, Value] = field(default_factory=dict)  # by index
    status: str = "up"
    tone: str = ""
    leads: bool = False
    is_client: bool = False

    @classmethod
    def from_encoded(cls, raw: Mapping[str, Any]) -> Card:
        """Reverse ``dataclasses.asdict``, also after a round trip through JSON."""
        card = cls(**raw)
        card.beside = [Value(*value) for value in card.beside]
        card.lines = [Value(*value) for value in card.lines]
        card.log = {index: Value(*value) for index, value in card.log.items()}
        return card

    @property
    def values(self) -> list[Value]:
        """All texts but the name."""
        return [value for value in (*self.beside, *self.lines, *self.log.values()) if value.text]

    @property
    def height(self) -> int:
        """The card's height in pixels."""
        return 6 + ROW_HEIGHT * (1 + len(self.lines)) + (ROW_HEIGHT + 3) * bool(self.log)

    def __str__(self) -> str:
        return " ".join([self.name, ", ".join(value.text for value in self.values)]).strip()


class CardColumn:
    """Draws `cards` with one width, and with their logs aligned."""

    def __init__(self, cards: Sequence[Card]) -> None:
        self._cards = cards
        self._cell_widths: dict[str, float] = {}
        widths = [48.0]
        for card in cards:
            beside = sum(_width(value.text, FONT_SIZE) + PADDING for value in card.beside)
            widths.append(_width(card.name, FONT_SIZE, is_bold=True) + beside)
            widths += [_width(value.text, *_font(card, row)) for row, value in enumerate(card.lines)]
            for index, entry in card.log.items():
                needed = _width(entry.text, CELL_FONT_SIZE) + 8
                self._cell_widths[index] = max(self._cell_widths.get(index, 22), needed)
        self.width = round(max(*widths, sum(self._cell_widths.values()))) + 2 * PADDING

    def draw(self, x: float, centres: Sequence[float]) -> str:
        """Draw the cards from `x` on, each around one of the vertical `centres`."""
        first_log = next((card for card in self._cards if card.log), None)
        parts = []
        for card, centre in zip(self._cards, centres, strict=True):
            top = centre - card.height / 2
            parts.append(self.draw_card(card, x, top))
            if card is first_log:
                for index, left, width in self._cells(x):
                    parts.append(svg.text_at(left + width / 2, top - 3, index, "middle", fill=SOFT))
        return "".join(parts)

    def draw_card(self, card: Card, x: float, top: float) -> str:
        """Draw one card, with its top left corner at (`x`, `top`)."""
        baseline = top + ROW_HEIGHT - 2
        left = x + PADDING
        parts = [
            _box(card, x, top, self.width, card.height),
            _text(Value(card.name), left, baseline, FONT_SIZE, is_bold=True),
        ]
        left += _width(card.name, FONT_SIZE, is_bold=True)
        for value in card.beside:
            parts.append(_text(value, left + PADDING, baseline, FONT_SIZE))
            left += PADDING + _width(value.text, FONT_SIZE)
        for row, value in enumerate(card.lines):
            baseline += ROW_HEIGHT
            parts.append(_text(value, x + PADDING, baseline, *_font(card, row)))
        if card.log:
            parts += [
                cell(card.log.get(index, Value()), left, baseline + 6, width)
                for index, left, width in self._cells(x)
            ]
        return svg.tag("g", parts, data_card=card.name, data_tone=card.tone)

    def _cells(self, x: float) -> Iterator[tuple[str, float, float]]:
        """Yield the index, the left edge and the width of each cell."""
        left = x + PADDING
        for index, width in self._cell_widths.items():
            yield index, left, width - 2
            left += width


def legend_of(cards: Sequence[Card]) -> Iterator[tuple[str, str]]:
    """Yield the meaning of each mark on the cards, and a sample of it that is 18 pixels wide."""
    boxes = {
        "leads": (Card("", leads=True), any(card.leads for card in cards)),
        "not running": (Card("", status="down"), any(card.status != "up" for card in cards)),
        "succeeded": (Card("", tone="ok"), any(card.tone == "ok" for card in cards)),
        "wrong": (Card("", tone="wrong"), any(card.tone == "wrong" for card in cards)),
    }
    yield from ((text, _box(sample, 0, -11, 18, 14)) for text, (sample, is_used) in boxes.items() if is_used)
    entries = [entry for card in cards for entry in card.log.values() if entry.text]
    if entries:
        yield "log entry, by index", svg.rect(0, -11, 18, 14, HIGHLIGHT, stroke=FAINT)
    if any(entry.is_uncommitted for entry in entries):
        yield "not known to be committed", svg.rect(0, -11, 18, 14, PAPER, stroke=INK, stroke_dasharray="4 3")
    if any(value.is_changed for card in cards for value in card.values):
        yield "changed", svg.rect(0, -11, 18, 14, CHANGED)


def _box(card: Card, x: float, top: float, width: float, height: float) -> str:
    is_up = card.status == "up"
    fill = {"ok": SUCCEEDED, "wrong": WRONG}.get(card.tone, PAPER if is_up else WASH)
    border = INK if card.leads else FAINT
    look = {
        "stroke": VIOLATION if card.tone == "wrong" else border,
        "stroke_width": 2.5 if card.leads else 1,
        "stroke_dasharray": "" if is_up else "4 3",
        "rx": 14 if card.is_client else 5,
    }
    return svg.rect(x, top, width, height, fill, **look)


def cell(entry: Value, x: float, top: float, width: float) -> str:
    """Draw a log entry. Its border is dashed until it is committed."""
    if not entry.text:
        return ""
    unchanged = PAPER if entry.is_uncommitted else HIGHLIGHT
    look = {
        "stroke": VIOLATION if entry.is_wrong else INK if entry.is_uncommitted else FAINT,
        "stroke_width": 1.6 if entry.is_wrong or entry.is_uncommitted else 1,
        "stroke_dasharray": "4 3" if entry.is_uncommitted else "",
    }
    box = svg.rect(x, top, width, ROW_HEIGHT, CHANGED if entry.is_changed else unchanged, **look)
    ink = VIOLATION if entry.is_wrong else INK
    return box + svg.text_at(
        x + width / 2, top + 13, entry.text, "middle", fill=ink, font_size=CELL_FONT_SIZE
    )


def _font(card: Card, row: int) -> tuple[float, bool]:
    """Return the size of a line's text, and whether it is bold."""
    is_headline = row == 0 and not card.log and len(card.lines[0].text) <= 18
    return (HEADLINE_SIZE, True) if is_headline else (FONT_SIZE, False)


def _text(value: Value, x: float, baseline: float, size: float, is_bold: bool = False) -> str:
    ink = VIOLATION if value.is_wrong else INK
    text = svg.text_at(
        x, baseline, value.text, font_size=size, fill=ink, font_weight="bold" if is_bold else ""
    )
    if not value.is_changed or value.is_wrong:
        return text
    return svg.rect(x - 3, baseline - 12.5, _width(value.text, size, is_bold) + 6, 16, CHANGED, rx=3) + text


def _width(text: str, size: float, is_bold: bool = False) -> float:
    """Estimate a text's width in a wide font, such as DejaVu Sans."""
    narrow = sum(character in " fijlrt.,:;'()[]-" for character in text)
    wide = sum(character in "mwMW" or not character.isascii() for character in text)
    return (0.63 * len(text) - 0.28 * narrow + 0.3 * wide) * size * (1.14 if is_bold else 1)
