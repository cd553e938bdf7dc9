"""Generate the README's pictures from real runs: lab 01's first run, and lab 07's CAP explorer.

``python labs/figures/make.py`` rewrites the SVG files in this folder; tests check that they are up to date.
"""

from __future__ import annotations

import sys
from pathlib import Path

from labkit import load_lab, simulate, spacetime
from labkit.testing import Bundle

TITLE = "A lost reply causes a duplicate order"
ORDERS = [("append", "table 4", "espresso;"), ("append", "table 4", "tea;"), ("get", "table 4")]


def picture() -> str:
    """The space-time diagram of two orders on a network that loses one message in four."""
    given = Bundle(load_lab("01").given_source).load().given
    run = simulate(given.NaiveServer, 1, client=given.NaiveClient, workload={"c1": ORDERS}, seed=0, loss=0.25)
    return spacetime(run, title=TITLE).svg()


def cap_explorer_picture() -> str:
    """The step of the explorer's tour at which one store times out and the other returns a stale value."""
    lab = str(Path(__file__).resolve().parents[1] / "07_cap_trade_offs")
    sys.path.insert(0, lab)
    try:
        from explorer import cap_explorer
    finally:
        sys.path.remove(lab)
    return cap_explorer().preview().svg()


if __name__ == "__main__":
    Path(__file__).with_name("two_espressos.svg").write_text(picture() + "\n", encoding="utf-8")
    Path(__file__).with_name("cap_explorer.svg").write_text(cap_explorer_picture() + "\n", encoding="utf-8")
