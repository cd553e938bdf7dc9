"""Questions for lab 06: merging PN-counters and observed-remove sets (Shapiro et al., 2011)."""

from __future__ import annotations

from grading.questions.counter_merge import COUNTER_MERGE, counter_merge
from grading.questions.crdt_steps import REPLICAS
from grading.questions.or_set_merge import ELEMENTS, OR_SET_MERGE, or_set_merge

__all__ = ["ELEMENTS", "KINDS", "REPLICAS", "counter_merge", "or_set_merge"]

KINDS = (COUNTER_MERGE, OR_SET_MERGE)
