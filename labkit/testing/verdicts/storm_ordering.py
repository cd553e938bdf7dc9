"""Report a safety violation before a message storm.

The storm is often only a symptom: two leaders of one term, for example, may correct each other forever.
"""

from collections.abc import Sequence

from labkit.nodes.facts import STORM
from labkit.testing.verdicts.check_types import Verdict
from labkit.testing.verdicts.evidence import Cause


def is_storm(verdict: Verdict) -> bool:
    """Whether the check was stopped by a message storm."""
    return verdict.counterexample is not None and verdict.counterexample.rule == STORM


def seeks_cause_of_storm(verdicts: Sequence[Verdict]) -> bool:
    """Whether the first failure is a storm, and a later check may yet find a safety violation."""
    failures = [verdict for verdict in verdicts if verdict.status == "failed"]
    if not failures or not is_storm(failures[0]):
        return False
    return not any(_is_unsafe(failure) or Cause.NEVER_RETURNED in failure.causes for failure in failures)


def safety_first(verdicts: Sequence[Verdict]) -> list[Verdict]:
    """Return the verdicts in order, but if the first failure is a storm, put a safety violation before it."""
    ordered = list(verdicts)
    failed_indexes = [index for index, verdict in enumerate(verdicts) if verdict.status == "failed"]
    unsafe_indexes = [index for index in failed_indexes if _is_unsafe(verdicts[index])]
    if unsafe_indexes and is_storm(verdicts[failed_indexes[0]]):
        ordered.insert(failed_indexes[0], ordered.pop(unsafe_indexes[0]))
    return ordered


def _is_unsafe(verdict: Verdict) -> bool:
    """Whether the check found a run that violates a safety property.

    A "schedule" is a run without a clock. It cannot miss a deadline, so its failure is always about safety.
    """
    example = verdict.counterexample
    if example is None or is_storm(verdict):
        return False
    return example.is_unsafe or example.setup.get("kind") == "schedule"
