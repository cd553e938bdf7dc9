"""Hidden checks for lab 22b: more responses, in a random order."""

from __future__ import annotations

import itertools
from typing import Any

from checks_b_databases import expect_outcome

from labkit import checks, seeded_random
from labkit.testing import Program

REJECTIONS = {"etcd": ("400",), "redis": ("READONLY", "NOREPLICAS"), "postgresql": ("40001", "40P01")}
OTHER_CODES = {
    "etcd": ("499", "500", "502"),
    "redis": ("ERR", "UNBLOCKED"),
    "postgresql": ("08007", "57P02", "XX000"),
}
CONTEXTS: dict[str, list[dict[str, Any]]] = {
    "etcd": [{}],
    "redis": [{}, {"replicas_wanted": 1}, {"replicas_wanted": 3}],
    "postgresql": [{"commit_sent": False}, {"commit_sent": True}],
}


@checks("22.5", "every combination of store, request and error is classified correctly", points=3)
def all_errors(program: Program) -> None:
    cases = []
    for store, is_write in itertools.product(CONTEXTS, (True, False)):
        errors = [({"network_error": error}, False) for error in ("reset", "timeout")]
        errors += [
            ({"code": code}, code in REJECTIONS[store]) for code in REJECTIONS[store] + OTHER_CODES[store]
        ]
        for (error, is_rejected), context in itertools.product(errors, CONTEXTS[store]):
            is_definite = is_rejected or not is_write or context.get("commit_sent") is False
            if is_write or "replicas_wanted" not in context:
                cases.append(("fail" if is_definite else "info", store, is_write, error | context))
    seeded_random().shuffle(cases)
    for outcome, store, is_write, fields in cases:
        expect_outcome(program, outcome, store, is_write, **fields)
