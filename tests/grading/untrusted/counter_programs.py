"""Programs for lab 92 that each try one feature of Python."""

import textwrap

from grading.content.course import CourseLab
from labkit.course.checking.runner import check_bundle
from labkit.course.program.projects.project import program_bundle
from labkit.testing.display.report import Report

PROGRAM = """
from given import Sum
from labkit import Node, message
{top}

class Counter(Node):
    def on_start(self):
        self.total = self.last = 0

    def on_message(self, source, request):
        {line}
        if request.id > self.last:
            self.total, self.last = self.total + request.amount, request.id
        self.send(source, Sum(self.total))

{members}
"""


def case(line: str = "pass", top: str = "", members: str = "") -> str:
    return PROGRAM.format(line=line, top=top, members=textwrap.indent(members, "    "))


def checked(lab: CourseLab, source: str) -> Report:
    return check_bundle(lab.lab, program_bundle(lab.lab, source), "92.1")
