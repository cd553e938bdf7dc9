"""Questions for lab 02: logical clocks and consistent cuts."""

from grading.questions.consistent_cuts import CONSISTENT_CUTS
from grading.questions.vector_clocks import VECTOR_CLOCKS

KINDS = (VECTOR_CLOCKS, CONSISTENT_CUTS)
