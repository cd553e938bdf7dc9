"""One endless loop gets one flag, however many nodes run it."""

import pytest

from grading.classroom.configuration.course_settings import Settings
from grading.classroom.examining.flags import flags_for
from grading.classroom.examining.grade import Grading
from labkit.loading.sections import REFERENCE
from labkit.testing.verdicts.check_types import Check, Verdict
from labkit.testing.verdicts.evidence import Cause
from tests.testkit.grader_steps import find_submissions
from tests.testkit.tiny import copy_course, hand_in

LOOP = '@exercise("90.1", into=Counter)\ndef on_add(self, source, request):\n    while True: pass'
REASON = "on_message does not return: still running after 2 s of CPU time"


def test_the_nodes_share_a_flag():
    causes = {"1.5": f"time limit: c1's {REASON}", "1.R": f"time limit: c3's {REASON}"}
    verdicts = [
        Verdict(Check(id, "title", print), "failed", text, causes={Cause.TIME_LIMIT: text})
        for id, text in causes.items()
    ]
    assert flags_for(verdicts) == [f"1.5, 1.R: time limit: {REASON}"]


@pytest.mark.parametrize(
    ("stacks", "blamed"),
    [
        (["tick", "tick helper"], ["tick"]),
        (["tick helper", "tick helper"], ["tick"]),
        (["on_vote tick <genexpr>", "on_timeout tick helper"], ["tick"]),
        (["tick", "merge"], ["tick", "merge"]),
    ],
)
def test_each_loop_gets_one_flag_that_names_the_students_function(stacks, blamed):
    verdicts = []
    for handler, stack in zip(["on_message", "on_timer"], stacks, strict=True):
        text = f"time limit: n1's {handler} does not return\n  {REFERENCE} 2.2, line 1, in relay: ..."
        text += "".join(f"\n  exercise 2.1, line 1, in {name}: ..." for name in stack.split())
        verdicts.append(
            Verdict(Check("2.1", "title", print), "failed", text, causes={Cause.TIME_LIMIT: text})
        )
    assert flags_for(verdicts) == [f"2.1: time limit: {name} does not return" for name in blamed]


@pytest.mark.slow
def test_the_record_names_no_internal_exception(tmp_path):
    lab = copy_course(tmp_path)
    hand_in(lab, tmp_path, "ada", ex1=LOOP)
    record = Grading(Settings(), tmp_path).grade(*find_submissions(tmp_path, [lab]))
    assert record["flags"] == [f"90.1, 90.E: time limit: {REASON.replace('on_message', 'on_add')}"]
    checks = record["questions"]["90.1"]["checks"]
    assert {check["problem"] for check in checks} == {"your code exceeded a time limit"}
    assert "TooLong" not in str(record)
