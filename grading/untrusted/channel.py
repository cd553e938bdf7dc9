"""Start the processes that run a student's submission, and talk to them over sockets.

This code runs in the *judge*, the trusted process that runs the checks. Starting Python is slow, so the
processes are forked in stages, each of which does its work once for all its children::

    with Template() as template:            # one per submission: loads labkit and the lab's own code
        zygote = Zygote(template, bundle)   # one per program: compiles its source code, the bundle
        pipe = zygote.fork()                # one per node: runs the student's code
        reply = pipe.exchange(request, now_us, meter)

``host.py`` is the other end. Everything that a node sends is untrusted, so every reply has a size limit and
a time limit.
"""

from __future__ import annotations

import socket
import sys
from pathlib import Path

from grading.untrusted import wire
from grading.untrusted.control_pipe import START_S, ControlPipe
from grading.untrusted.launch import (
    THREADS_OF_OTHER_PROGRAMS,
    Launched,
    kill_group,
    launch,
    processes_allowed,
    require_fork,
)
from grading.untrusted.limits import NOT_LOADED
from grading.untrusted.node_pipe import CALL_S, COMPUTED_S, Pipe, ProcessGone
from labkit.loading.bundle import Bundle
from labkit.nodes.program import ProgramError


class HostFailed(BaseException):
    """This machine cannot start processes for a submission, which is not the student's fault.

    It derives from ``BaseException``, so that a running check cannot mistake it for a wrong answer.
    """


class Template:
    """A submission's template process. All other processes of the submission descend from it."""

    def __init__(self, *, hash_seed: int = 0, in_sandbox: bool = False) -> None:
        require_fork()
        self._hash_seed = hash_seed
        self._in_sandbox = in_sandbox
        self._launched: Launched | None = None
        self._given: Bundle | None = None  # the lab's code that the process has loaded
        self._control: ControlPipe  # set when the first ``fork`` starts the process

    def fork(self, given: Bundle | None = None) -> ControlPipe:
        """Fork the template with the lab's code (`given`) loaded, and return a pipe to the child.

        If the fork fails, restart the template and retry once. Raises HostFailed if the retry also fails.
        """
        try:
            return self._fork(given)
        except (ProcessGone, OSError):  # without a sandbox, a node can kill the template
            self.stop()
        try:
            return self._fork(given)
        except (ProcessGone, OSError) as error:
            last_line = self.output().strip().rpartition("\n")[2]
            raise HostFailed(f"a process for the submission did not start: {last_line or error}") from error

    def stop(self) -> None:
        """Kill the template and its descendants. The next call to ``fork`` starts a new template."""
        if self._launched is not None:
            self._control.close()
            self._launched.kill()
            self._launched = self._given = None

    restart = stop  # the name in earlier releases

    def output(self) -> str:
        """Return the beginning of the stdout and stderr output of the template and its zygotes."""
        return self._launched.output() if self._launched else ""

    def __enter__(self) -> Template:
        return self

    def __exit__(self, *_: object) -> None:
        self.stop()

    def _fork(self, given: Bundle | None) -> ControlPipe:
        if self._launched is None:
            self._start()
        if given is not None and given != self._given:
            loading = self._control.open(wire.LOAD_GIVEN)
            try:
                loading.send({"bundle": given.encoded()})
                loading.receive(START_S)  # wait until it is loaded
            finally:
                loading.close()
            self._given = given
        return self._control.fork()

    def _start(self) -> None:
        local_end, remote_end = socket.socketpair()
        self._control = ControlPipe(local_end)
        with remote_end:
            # Use -s -P because -I would ignore PYTHONHASHSEED. launch() already cleans the environment.
            argv = [sys.executable, "-s", "-P", str(Path(__file__).with_name("host.py"))]
            if self._in_sandbox:
                argv.append("--sandboxed")
            process_limit = processes_allowed() + THREADS_OF_OTHER_PROGRAMS
            argv += [str(remote_end.fileno()), str(process_limit)]
            self._launched = launch(
                argv, sockets=[remote_end.fileno()], hash_seed=self._hash_seed, in_sandbox=self._in_sandbox
            )


class Zygote:
    """A process that has compiled a student's program, and forks node processes on request."""

    def __init__(self, host: Template, bundle: Bundle) -> None:
        provided_code = Bundle(given=bundle.given, bases=bundle.bases)
        self._channel = host.fork(provided_code)
        self.pid = self._channel.pid
        try:
            self._channel.send(Bundle(sections=bundle.sections, modules=bundle.modules).encoded())
            self._channel.receive()  # wait until it is compiled
        except (ProcessGone, TimeoutError, ValueError) as error:
            self.kill()
            raise ProgramError(f"{NOT_LOADED}: compiling it failed ({error})") from error

    def fork(self) -> Pipe:
        """Return a pipe to a new node process. Raises ProcessGone if the zygote is dead."""
        return self._channel.fork_node()

    def kill(self) -> None:
        """Kill the zygote and all its nodes."""
        self._channel.close()
        kill_group(self.pid)


# These names can also be imported from this module.
__all__ = ["CALL_S", "COMPUTED_S", "START_S", "Pipe", "ProcessGone"]
