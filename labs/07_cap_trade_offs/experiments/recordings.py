"""Reading the recorded runs of the reference solution.  They hold histories and measurements, no code.

``python grading/labs/07_cap_trade_offs/record.py`` writes them.
"""

from __future__ import annotations

import hashlib
import json
import re
import textwrap
from collections.abc import Iterable
from dataclasses import asdict
from functools import cache
from pathlib import Path
from typing import Any

from experiments.scenarios import Scenario
from labkit import Violation

FOLDER = Path(__file__).resolve().parent.parent / "recorded"
LABEL = "Recorded run of the reference solution"


class NoRecording(Exception):
    """A store cannot run, and there is no recording to show in its place."""


def slug(name: str) -> str:
    """A name as part of a file name: "R = W = 1" becomes "r_w_1"."""
    return "_".join(re.findall(r"\w+", name.lower()))


def path_of(name: str) -> Path:
    """The file with the simulated runs of one store, or with the rows of one sweep."""
    return FOLDER / "simulated" / f"{slug(name)}.json"


def key_of(scenario: Scenario) -> str:
    """A digest of all settings, so that a changed scenario never gets the recording of another one."""
    return hashlib.sha256(json.dumps(asdict(scenario), sort_keys=True).encode()).hexdigest()[:12]


def load(name: str, key: str, reason: str) -> Any:
    """One entry of a recording.  `reason` says why it is needed, for the error if there is none."""
    entries = _read(path_of(name))
    if key not in entries:
        raise NoRecording(
            f"Cannot run {name!r}: {reason}, and there is no recorded run with these settings. "
            "Finish the store and restart the kernel, or go back to the original settings."
        )
    return entries[key]


@cache
def _read(path: Path) -> dict[str, Any]:
    return json.loads(path.read_text(encoding="utf-8")) if path.is_file() else {}


def reason_for(violation: Violation) -> str:
    """Why a run stopped early, as a clause such as "exercise 5.7 is not written"."""
    exercise = re.search(r"exercise \d+\.\d+", violation.what, re.IGNORECASE)
    if violation.is_unwritten:
        return f"{exercise[0].lower() if exercise else 'an exercise'} is not written"
    return f"your store stopped with an error: {violation.what.splitlines()[0]}"


def provenance(reasons: Iterable[tuple[str, str]]) -> list[str]:
    """Caption lines that say which results are live and which are recorded, from (store, reason) pairs."""
    pairs = dict.fromkeys(reasons)
    live = dict.fromkeys(store for store, reason in pairs if not reason)
    recorded = dict.fromkeys(store for store, reason in pairs if reason)
    why = dict.fromkeys(reason for _, reason in pairs if reason)
    lines = [f"Live run: {'; '.join(live)}."] if live else []
    if recorded:
        lines += [f"{LABEL}: {'; '.join(recorded)}.", *textwrap.wrap(f"Reason: {', '.join(why)}.", 130)]
    return lines
