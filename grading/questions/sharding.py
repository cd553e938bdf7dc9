"""Questions for lab 12: consistent hashing (Karger et al., 1997), and recovery in two-phase commit."""

from grading.questions.hash_ring import HASH_RING
from grading.questions.two_phase_commit import TWO_PHASE_COMMIT

KINDS = (HASH_RING, TWO_PHASE_COMMIT)
