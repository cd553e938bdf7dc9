"""Questions for lab 27: fencing tokens, cache leases, and record append in GFS."""

from __future__ import annotations

from grading.questions.cache_leases import CACHE_LEASES, cache_leases
from grading.questions.fencing_tokens import FENCING_TOKENS, fencing_tokens
from grading.questions.record_append import CHUNK_SIZE, RECORD_APPEND, record_append

__all__ = ["CHUNK_SIZE", "KINDS", "cache_leases", "fencing_tokens", "record_append"]

KINDS = (FENCING_TOKENS, CACHE_LEASES, RECORD_APPEND)
