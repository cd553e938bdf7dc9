"""Lab 07's CAP explorer, with the result of each click computed in advance.

The result of a click depends on all earlier clicks, so the recorded views form a tree.
"""

import re
from collections.abc import Iterator
from itertools import product
from pathlib import Path
from typing import Any

from docs.website.demos.layout import page
from labkit.course.files.lab_package import lab_package

Command = tuple[str, ...]


def experiments(explorer: Any) -> Iterator[tuple[Command, ...]]:
    """Yield the sequences of commands to record. `explorer` is lab 07's package."""
    regions = explorer.REGIONS.values()
    reads, writes, isolations = ([(verb, at) for at in regions] for verb in ("read", "write", "cut"))
    partitions, heal = [("cut", *explorer.regions.ASIA), *isolations], [("heal",)]
    for choice in explorer.lessons.CHOICES:
        yield tuple(("tour", choice) if stop.name == "read" else ("tour",) for stop in explorer.tour.STOPS)
    yield from product(partitions, writes, reads + writes, heal)
    yield from product(partitions, reads + writes, heal)
    yield from product(partitions, heal)
    yield from product(reads)
    yield from product(writes, reads)


def write(folder: Path) -> None:
    """Run the experiments in the simulator, and write the page to `folder`."""
    package: Any = lab_package("07", "explorer")
    pieces: dict[str, int] = {}

    def node(html: str) -> dict[str, Any]:
        """Views have most of their markup in common, so each is stored as the numbers of its pieces."""
        parts = re.split(r'(?=<g |<div class=|<svg )|(?<=ms">)|(?<=px">)|(?=--at:)', html)
        return {"view": [pieces.setdefault(part, len(pieces)) for part in parts], "next": {}}

    explorer = package.cap_explorer()
    root = node(explorer.html())
    explorer.perform("reset")
    free_play = node(explorer.html().replace(package.cap.CLICK_A_LINK, ""))["view"]  # too many to record
    for commands in experiments(package):
        explorer, place = package.cap_explorer(), root
        for command in commands:
            explorer.perform(*command)
            if (key := " ".join(command)) not in place["next"]:
                place["next"][key] = node(explorer.html())
            place = place["next"][key]
    own = Path(package.__file__).parent
    style, script = ((own / f"explorer.{kind}").read_text(encoding="utf-8") for kind in ("css", "js"))
    html = page("cap", tree=root, free_play=free_play, pieces=list(pieces), style=style, script=script)
    (folder / "index.html").write_text(html, encoding="utf-8")
