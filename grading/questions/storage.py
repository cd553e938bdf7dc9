"""Questions for lab 27: fencing tokens, cache leases, and record append in GFS."""

from grading.questions.cache_leases import CACHE_LEASES
from grading.questions.fencing_tokens import FENCING_TOKENS
from grading.questions.record_append import RECORD_APPEND

KINDS = (FENCING_TOKENS, CACHE_LEASES, RECORD_APPEND)
