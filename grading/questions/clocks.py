"""Questions for lab 02: logical clocks and consistent cuts."""

from __future__ import annotations

from grading.questions.consistent_cuts import CONSISTENT_CUTS, consistent_cuts
from grading.questions.execution import Execution
from grading.questions.random_execution import EVENTS
from grading.questions.vector_clocks import VECTOR_CLOCKS, vector_clocks

__all__ = ["EVENTS", "KINDS", "Execution", "consistent_cuts", "vector_clocks"]

KINDS = (VECTOR_CLOCKS, CONSISTENT_CUTS)
