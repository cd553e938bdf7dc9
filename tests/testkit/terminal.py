"""Run Python in a real terminal, as a student or an instructor does."""

import io
import os
import signal
import sys
from contextlib import closing, contextmanager

import pexpect

from grading.content.course import ROOT

TIMEOUT_S = 180


@contextmanager
def terminal(folder, *arguments, **variables):
    """Yield a pexpect child that runs Python with `arguments`."""
    inherited = {name: value for name, value in os.environ.items() if not name.startswith("LABKIT_")}
    child = pexpect.spawn(
        sys.executable,
        list(map(str, arguments)),
        cwd=folder,
        env=inherited | {"PYTHONPATH": str(ROOT), "PYTHONUTF8": "1", "TERM": "dumb"} | variables,
        encoding="utf-8",
        timeout=TIMEOUT_S,
        dimensions=(50, 300),
        preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL),  # a background job ignores it
    )
    child.logfile_read = io.StringIO()
    with closing(child):
        yield child


def finish(child):
    """Wait until the command exits. Return its exit status and all of its output."""
    child.expect(pexpect.EOF)
    child.wait()
    return child.exitstatus, child.logfile_read.getvalue()
