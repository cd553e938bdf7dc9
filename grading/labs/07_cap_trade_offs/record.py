"""Record the simulated runs that lab 07 shows in the PACELC explorer, and in place of an unbuilt store.

    python grading/labs/07_cap_trade_offs/record.py            write labs/07_cap_trade_offs/recorded/simulated/
    python grading/labs/07_cap_trade_offs/record.py --check    fail if the files differ from the reference solution

The runs on real processes are recorded by ``python -m grading build --record 07``.
"""

from __future__ import annotations

import argparse
import json
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from grading.content.course import open_lab


def load_reference_solution() -> None:
    """Make ``given`` the reference solution, whatever answers are saved on this machine."""
    course = open_lab("07")
    given = course.program(course.submitted(), ()).load().given
    assert given is not None
    sys.modules["given"] = given
    sys.path.insert(0, str(course.lab.folder))


def recordings() -> Iterator[tuple[Path, dict[str, Any]]]:
    """Each file and its entries."""
    from experiments import scenarios as s
    from experiments.recordings import key_of, path_of
    from experiments.runs import run_scenario
    from experiments.sweeps import SWEEPS
    from explorer import overview
    from given import STORES

    part_a = [s.TAKING_TURNS, s.ONE_WRITER, s.MIXED, s.MIXED_NO_PARTITION, *s.EVERY_PARTITION]
    plan = dict.fromkeys(STORES, part_a) | {
        "ONE": [s.ONE_WRITER, s.SWITCHING_REPLICAS],
        "QUORUM": [s.ONE_WRITER, s.PARTIAL_WRITE],
        "LINEARIZABLE": [s.ONE_WRITER, s.PARTIAL_WRITE],
        "read ONE, write ALL": [s.ONE_WRITER],
        "ONE with a session": [s.SWITCHING_REPLICAS],
        "first reply": [s.ONE_WRITER, s.READS_DURING_WRITE],
    }
    for store, scenarios in plan.items():
        runs = [run_scenario(store, scenario) for scenario in scenarios]
        if reasons := [run.recorded_because for run in runs if run.recorded_because]:
            raise SystemExit(f"The reference solution of {store!r} does not run: {reasons[0]}")
        entries = {key_of(run.scenario): run.encoded() for run in runs}
        if store in STORES:  # what check 7.C uses in place of a store that is not built
            entries["check"] = {
                "partition": key_of(s.MIXED),
                "no partition": key_of(s.MIXED_NO_PARTITION),
                "partition_ms": s.MIXED.partition_ms,
            }
        yield path_of(store), entries
    for name, (function, tasks) in SWEEPS.items():
        yield path_of(name), {"rows": [function(*task) for task in tasks]}
    yield overview.RECORDING, {"rows": overview.measure_choices()}


def main() -> int:
    """Write or check the recordings; the exit status is 1 if a check finds a difference."""
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--check", action="store_true", help="compare the files instead of writing them")
    is_check = parser.parse_args().check
    load_reference_solution()
    outdated = []
    for path, entries in recordings():
        text = json.dumps(entries, ensure_ascii=False, separators=(",", ":")) + "\n"
        if not is_check:
            path.parent.mkdir(exist_ok=True)
            path.write_text(text, encoding="utf-8")
        elif not path.is_file() or path.read_text(encoding="utf-8") != text:
            outdated.append(path.name)
    if outdated:
        print(f"Out of date: {', '.join(outdated)}. Run this command without --check.")
    return int(bool(outdated))


if __name__ == "__main__":
    sys.exit(main())
