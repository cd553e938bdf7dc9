"""Plug the student's store into lab 07's CAP explorer, which needs no answers to that lab."""

from __future__ import annotations

from types import SimpleNamespace
from typing import Any

from given import ImpatientClient, ViewService, roles

from labkit import load_lab, load_project
from labkit.testing import current_bundle, lab_package, loading
from support.failover import can_start


def store_explorer(on: str = "simulator") -> Any:
    """Return the CAP explorer with your store as its CP store. `on` is "simulator" or "ray"."""
    if loading():  # every check reloads the student's own cells, which must not start an explorer
        return None
    replica = load_project().Replica
    if not can_start(replica):
        return None
    nodes = {id: replica if role == "Replica" else ViewService for id, role in roles(5).items()}
    store = SimpleNamespace(nodes=nodes, client=ImpatientClient, bundle=current_bundle(load_lab("24")))
    package = lab_package("07", "explorer")
    return package and package.cap_explorer(cp=store, cp_name="Primary-backup", on=on)
