"""The side and the width of a diagram's texts. text_boxes.py places them."""

from labkit.figures.diagrams.scene import NETWORK, Scene

# Directions, as the sign of a change in x or y.
LEFT = UP = -1
RIGHT = DOWN = 1


def notes_of(scene: Scene) -> list[tuple[int, int, str]]:
    """Return (event index, UP or DOWN, text) for each note, which is an author's text beside an event."""
    return [
        (index, outward_direction(scene, event.node), event.note)
        for index, event in enumerate(scene.moments)
        if event.note and event.node != NETWORK
    ]


def outward_direction(scene: Scene, node: int) -> int:
    """Return the direction from a node's line away from the middle of the diagram."""
    return UP if node < len(scene.nodes) / 2 else DOWN


def width_of(text: str) -> float:
    """Estimate the width of `text` in pixels, in an 11 px font.

    The estimate is deliberately high, because fonts vary between browsers.
    """
    return sum(map(_character_width, text))


def _character_width(character: str) -> float:
    if character in " ,.:;'()[]ijltfr":
        return 4.4
    if ord(character) > 0x2E7F:  # Chinese, Japanese, Korean and emoji
        return 15.0
    if character in "mwMW=→…@%":
        return 10.6
    return 7.4
