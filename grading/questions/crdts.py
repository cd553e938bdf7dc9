"""Questions for lab 06: merging PN-counters and observed-remove sets (Shapiro et al., 2011)."""

from grading.questions.counter_merge import COUNTER_MERGE
from grading.questions.or_set_merge import OR_SET_MERGE

KINDS = (COUNTER_MERGE, OR_SET_MERGE)
