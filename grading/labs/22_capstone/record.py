"""Regenerate the recordings of lab 22: python grading/labs/22_capstone/record.py leaderboard|databases

`databases` needs the three servers and the `databases` extra. Afterwards, `build --check 22` shows
which statements about the recorded runs must be updated.
"""

from __future__ import annotations

import importlib
import json
import sys
from dataclasses import replace
from pathlib import Path
from typing import Any

from grading.content.course import open_lab
from labkit.testing import module_from

ROOT = Path(__file__).resolve().parents[3]
LAB = ROOT / "labs" / "22_capstone"
EUROPE = ("West Europe", "UK South", "France Central", "North Europe", "Germany West Central")
FLAWS: dict[str, dict[str, Any]] = {
    "all in Europe": {"replicas": EUROPE, "preferred_leader": "UK South"},
    "LAN timeouts": {"heartbeat_ms": 50, "election_timeout_ms": (150, 300), "client_timeout_ms": 300},
    "long timeouts": {
        "heartbeat_ms": 1_000,
        "election_timeout_ms": (4_000, 8_000),
        "client_timeout_ms": 2_000,
    },
    "retry storm": {"backoff_ms": 0, "max_attempts": 1_000_000},
}


def reference() -> Any:
    """Return the loaded program of the reference solutions."""
    lab = open_lab("22", ROOT)
    return lab.program(lab.submitted(), []).load()


def leaderboard_lines() -> str:
    """Measure the reference design and the flawed ones."""
    program = reference()
    modules = {"given": program.given}
    for name in ("checks_a_scorecard", "leaderboard"):
        modules[name] = module_from(LAB / f"{name}.py", modules)
    config, store = program.namespace["deployment_config"](), program.namespace["Store"]
    designs = {"reference": config} | {name: replace(config, **changes) for name, changes in FLAWS.items()}
    return "".join(
        json.dumps(modules["leaderboard"].measure(name, store, one)) + "\n" for name, one in designs.items()
    )


def record_databases() -> None:
    sys.path.insert(0, str(LAB))
    stores, faults = map(importlib.import_module, ("stores", "given_b_faults"))
    schedule = [
        faults.Fault(one.at_ms, one.action, one.node) for one in reference().namespace["fault_schedule"]()
    ]
    stores.run_postgresql().save(stores.recording_path("postgresql"))
    stores.run_etcd().save(stores.recording_path("etcd"))
    for setting in (None, *faults.SETTINGS):
        stores.run_redis(schedule, setting).save(stores.recording_path("redis", setting))


if __name__ == "__main__":
    match sys.argv[1:]:
        case ["leaderboard"]:
            (LAB / "recorded" / "leaderboard.jsonl").write_text(leaderboard_lines(), encoding="utf-8")
        case ["databases"]:
            record_databases()
        case _:
            sys.exit(__doc__)
