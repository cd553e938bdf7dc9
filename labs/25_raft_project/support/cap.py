"""Plug the student's Raft into lab 07's CAP explorer, which needs no answers to that lab."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace
from typing import Any

from labkit import load_lab, simulate
from labkit.testing import Section, current_bundle, lab_package, loading

SERVER = "class WideAreaRaft(WideAreaServer, Raft):\n    pass\n"


def raft_explorer(on: str = "simulator") -> Any:
    """Return the CAP explorer with your Raft as its CP store. `on` is "simulator" or "ray"."""
    if loading():  # every check reloads the student's own cells, which must not start an explorer
        return None
    adapter = Path(__file__).with_name("wide_area.py")
    bundle = current_bundle(load_lab("25"))
    added = (Section(adapter.name, adapter.read_text(encoding="utf-8")), Section("WideAreaRaft", SERVER))
    bundle = replace(bundle, sections=(*bundle.sections, *added))
    loaded = bundle.load()
    if "WideAreaRaft" not in loaded.namespace:
        print(f"Your program cannot be loaded: {loaded.problems[0]}")
        return None
    server, client = loaded.namespace["WideAreaRaft"], loaded.namespace["WideAreaClient"]
    workload = {"c1": [("put", "x", "1"), ("get", "x"), ("get", "x")]}
    trial = simulate(server, 5, client=client, workload=workload, until_ms=10_000)
    if trial.violation or not any(op.f == "get" and op.outcome == "ok" for op in trial.history):
        print(trial.violation.what if trial.violation else "A get did not complete on a healthy network.")
        print("The explorer needs a working store. Pass milestone 4 first.")
        return None
    nodes = {f"n{number}": server for number in range(1, 6)}
    store = SimpleNamespace(nodes=nodes, client=client, bundle=bundle)
    package = lab_package("07", "explorer")
    return package and package.cap_explorer(cp=store, cp_name="Raft", on=on)
