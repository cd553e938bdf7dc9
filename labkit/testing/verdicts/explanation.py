"""Choose the title, advice and reference that a failure shows, in a report and in the grader's feedback.

A check's title, advice and reference are about the rule that it tests. They are not shown if the check
stopped for another reason, such as an exception, because the code may well obey that rule. For example, if a
handler raises KeyError in the check "one vote per term", the failure's title is "an exception was raised".
"""

import re
from collections.abc import Iterable

from labkit.loading.sections import REFERENCE
from labkit.nodes.inspection.tracebacks import is_given
from labkit.nodes.plain_data.plain_text import listed
from labkit.nodes.text.exception_text import read_exception
from labkit.support.state.text import cut
from labkit.testing.verdicts.causes import main_cause
from labkit.testing.verdicts.check_types import Verdict
from labkit.testing.verdicts.evidence import Cause
from labkit.testing.verdicts.storm_ordering import is_storm

STOPPED_BY = {
    Cause.NEVER_RETURNED: "your code did not return",
    Cause.TIME_LIMIT: "your code exceeded a time limit",
    Cause.PROCESS_ENDED: "your code ended its process",
    Cause.MISSING_FUNCTION: "a function that the check calls is missing",
    Cause.MALFORMED_RESULT: "the check could not use a result of your code",
}
"""The title of a failure, for each cause that stops a check before it can judge its rule."""
HEADLINE_MAX = 160
STORM_ADVICE = (
    "the handlers in the cycle: what should change in each round, so that it ends? "
    "If it is a retry, make it wait for a timer"
)


def problem(verdict: Verdict) -> str:
    """Return the reason why a check could not judge its rule, or "" if nothing prevented that."""
    if cause := main_cause(verdict):
        return headline(verdict.causes[cause])
    if verdict.status != "failed":
        return ""
    for cause, reason in STOPPED_BY.items():
        if cause in verdict.causes:
            return reason
    if _traceback_frames(verdict):
        return "an exception was raised"
    if is_storm(verdict):
        return "the nodes send too many messages"
    return ""


def broken_rule(verdict: Verdict) -> str:
    """Return the title of a verdict: the rule that was tested, or the reason why the check stopped."""
    return problem(verdict) or verdict.check.title


def reference(verdict: Verdict) -> str:
    """Return the source of the broken rule, or "" if the failure is not about that rule."""
    return "" if problem(verdict) else verdict.check.source


def look_at(verdict: Verdict) -> str:
    """Return the advice on where to look for the cause of a failure, or "" if there is none."""
    if main_cause(verdict):  # such as a shared global, which the failure's message already explains
        return ""
    advice = _advice(verdict)
    if not verdict.aside:
        return advice
    if not advice and _traceback_frames(verdict):
        advice = "the lines in the traceback"
    if advice and not advice.endswith((".", "?")):
        advice += "."
    return f"{advice} {verdict.aside}".lstrip()


def _advice(verdict: Verdict) -> str:
    if verdict.blame:  # advice that names another exercise as the culprit
        return verdict.blame
    if not problem(verdict):
        return verdict.check.look_at
    if is_storm(verdict) and "\n" in verdict.what:  # the further lines show the cycle
        return STORM_ADVICE
    return _advice_on_exception(verdict)


def _advice_on_exception(verdict: Verdict) -> str:
    """Return advice on an exception whose traceback lies outside the checked answer, or else ""."""
    exercise = verdict.check.exercise
    frames = _traceback_frames(verdict)
    checks_several_answers = not exercise[-1].isdigit()  # an id such as "9.E", unlike "9.2"
    was_interrupted = Cause.NEVER_RETURNED in verdict.causes or Cause.TIME_LIMIT in verdict.causes
    if not frames or checks_several_answers or was_interrupted:
        return ""

    # A frame is in a file, or in a notebook cell with a name such as "exercise 1.2, cell 7".
    frame_origins = [file.partition(",")[0] for file, _ in frames]
    if f"exercise {exercise}" in frame_origins:
        return ""

    file, line = frames[-1]
    if file.startswith(REFERENCE):  # the reference solution of another exercise
        return "the values that your answer returns or stores, which the code in the traceback could not use"
    if is_given(file.partition(".py")[0]):
        return f"your answer's parameters, and the values that it produces for {file}, line {line}"
    if file.startswith("exercise "):  # that answer may be correct
        return "the values that the traceback's last line uses, and where your code produces them"
    return f"{file}, line {line}, and where your code produces the values that this line uses"


def fix_first(*exercises: str) -> str:
    """Return the advice for a failure that calls these answers, which are known to be wrong."""
    if len(exercises) == 1:
        return f"{listed_exercises(exercises)}, which fails its own checks: fix that first"
    return f"{listed_exercises(exercises)}, which fail their own checks: fix those first"


def listed_exercises(exercises: Iterable[str]) -> str:
    """Return text such as "exercise 8.3 and exercise 8.4"."""
    return listed(f"exercise {exercise}" for exercise in exercises)


def headline(message: str) -> str:
    """Return the first sentence of the message about a cause, as a title."""
    first_sentence = re.split(r"\. |; |\n", message)[0]
    return cut(first_sentence.removesuffix("."), HEADLINE_MAX)


def _traceback_frames(verdict: Verdict) -> tuple[tuple[str, int], ...]:
    """Return (file, line) for each frame of the traceback in a failure's message, if it has one."""
    load_error = verdict.causes.get(Cause.PARTLY_LOADED, "")
    own_message = verdict.what.removesuffix(load_error)  # a load error's traceback may be unrelated
    return read_exception(own_message).frames
