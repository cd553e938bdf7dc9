"""Questions for lab 12: consistent hashing (Karger et al., 1997), and recovery in two-phase commit."""

from __future__ import annotations

from grading.questions.hash_ring import HASH_RING, hash_ring
from grading.questions.two_phase_commit import MEANING, RECORDS, TWO_PHASE_COMMIT, two_phase_commit

__all__ = ["KINDS", "MEANING", "RECORDS", "hash_ring", "two_phase_commit"]

KINDS = (HASH_RING, TWO_PHASE_COMMIT)
