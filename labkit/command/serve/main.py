"""The command line of ``labkit serve``: find the program, serve it with a prompt, and check the history."""

import argparse
import os
import shlex
import signal
import sys
from collections.abc import Sequence
from contextlib import ExitStack
from itertools import count
from pathlib import Path
from typing import TextIO

from labkit.cluster.processes.launchers import close_all
from labkit.cluster.processes.process import ClusterError
from labkit.cluster.service import Servers
from labkit.command import history as check_history
from labkit.command.serve import Service, prompt
from labkit.command.serve.endpoint import Endpoint, listening
from labkit.command.serve.gateway import CONNECTIONS_MAX
from labkit.command.serve.store import LIMITS, RecordedStore
from labkit.command.serve.supervisor import Supervisor
from labkit.course.files.lab_contents import Lab
from labkit.course.saved_work import own_raft
from labkit.course.saved_work.check_targets import parse_arguments, targets_of
from labkit.course.saved_work.file_targets import Target
from labkit.course.saved_work.work_folder import work_folder
from labkit.loading.bundle import module_from
from labkit.nodes.system import System
from labkit.support.errors import CourseError

DECLARATIONS = ("support/serving.py", "serving.py")
BENCHMARK = "-t set,get -n 10000 -c 16 -r 100 -q"
EPILOG = f"""\
limits:
  {LIMITS}, {CONNECTIONS_MAX} connections

exit status:
  0  the history is linearizable
  1  it is not, or your program raised an exception or never answered
  2  nothing could be served, the history is undecided, or labkit itself failed"""


def main(argv: Sequence[str]) -> int:
    """Run the command, and return its exit status."""
    options = _parser().parse_intermixed_args(argv)
    service, target = _find_program(options)
    with ExitStack() as cleanup:
        for number in _stop_signals():  # during start-up, each acts like Ctrl-C
            cleanup.callback(signal.signal, number, signal.getsignal(number))
            if number != signal.SIGINT:
                signal.signal(number, signal.default_int_handler)
        endpoint = cleanup.enter_context(listening(options.socket, options.port))
        history = _new_history(options.history, target.lab)
        path = Path(history.name)
        cleanup.callback(_remove_if_empty, path)
        cleanup.enter_context(history)
        cleanup.callback(close_all)
        supervisor = Supervisor(service, _start_servers(service, target, options.launcher))
        for number in _stop_signals():  # until the cleanup ends, so that a second Ctrl-C cannot interrupt it
            signal.signal(number, supervisor.stop)
        problem = ""
        try:
            with cleanup.pop_all(), prompt.restoring_terminal():
                supervisor.run(endpoint, history, on_ready=lambda: _welcome(supervisor, endpoint))
                problem = supervisor.first_problem()
        except Exception as error:
            supervisor.fail(error)

    problem = problem or (supervisor.store.invalid_result if supervisor.store else "")
    if problem:
        origin = own_raft.origins([problem]) if options.own_raft else []
        print(f"\n{problem}", *origin, sep="\n")
    if supervisor.internal_error:
        print(f"\n{supervisor.internal_error}", end="")
    print("\nThe servers have stopped, and their data is gone.")
    status = _check(path, supervisor.store)
    if problem:
        print(f"The run failed because of the problem above. Try: labkit check {int(target.lab.id)}")
        return 1
    if supervisor.internal_error:
        print("The run ended because of the error in labkit above. Please report it to your instructor.")
        return status or 2
    return status


def _check(history: Path, store: RecordedStore | None) -> int:
    """Print the verdict on the saved history, and return its exit status."""
    if store is None or not history.exists():
        return 2
    arguments = [str(history), "--model", "kv"]
    print(f"Is the saved history linearizable?  labkit check-history {shlex.join(arguments)}", flush=True)
    status = check_history.main(arguments)
    print(store.availability())
    return status


def _stop_signals() -> list[signal.Signals]:
    numbers = [signal.SIGINT, signal.SIGTERM]
    if sys.platform != "win32" and signal.getsignal(signal.SIGHUP) is not signal.SIG_IGN:  # nohup ignores it
        numbers.append(signal.SIGHUP)
    return numbers


def _find_program(options: argparse.Namespace) -> tuple[Service, Target]:
    lab_id, exercises, paths = parse_arguments(options.what)
    if exercises:
        raise CourseError(f"Name a whole lab, as in: labkit serve {lab_id}")
    service = _service_of(work_folder(lab_id, paths).lab)
    target = targets_of([*options.what, service.check])[0]
    target.notebook.require_program()
    if not target.has_passed():
        print(f"! This program has not passed `labkit check {service.check}`. {service.risk}")
    if options.own_raft:
        (target,) = own_raft.stacked([target])
    for warning in target.warnings:
        print(f"! {warning}")
    return service, target


def _service_of(lab: Lab) -> Service:
    for name in DECLARATIONS:
        if (lab.folder / name).exists():
            service: Service = module_from(lab.folder / name, {}).SERVICE
            return service
    raise CourseError(
        f"{lab.folder} has no store to serve. Labs 10, 24, 25 and 26 have one. "
        f"If your copy is outdated, {lab.remedy}."
    )


def _start_servers(service: Service, target: Target, launcher: str) -> Servers:
    bundle = target.notebook.program_for(service.check).pruned()
    program = target.load(*service.servers.values(), service.client)
    os.environ.pop("LABKIT_RAY_ADDRESS", None)  # the servers reach their clients on loopback
    print(f"Starting {len(service.servers)} servers ...", flush=True)
    try:
        servers = Servers(bundle, program, System.of(service.servers), launcher)
    except ClusterError as error:
        advice = " To run without Ray, add --launcher subprocess." if error.alternative else ""
        raise CourseError(error.problem + advice) from None
    print(f"They run {'on Ray' if servers.is_on_ray else 'as plain processes'}.", flush=True)
    return servers


def _new_history(path: Path | None, lab: Lab) -> TextIO:
    """Create the history's file. An existing file is never overwritten."""
    numbered = (Path(f"history-{lab.id}-{number}.jsonl") for number in count(1))
    path = path or next(name for name in numbered if not os.path.lexists(name))
    try:
        return open(
            path, "x", buffering=1, encoding="ascii", opener=lambda name, flags: os.open(name, flags, 0o600)
        )
    except OSError as error:
        raise CourseError(
            f"Cannot create {path}: {error.strerror}. Name a new file with --history."
        ) from None


def _remove_if_empty(path: Path) -> None:
    if path.exists() and not path.stat().st_size:
        path.unlink()


def _welcome(supervisor: Supervisor, endpoint: Endpoint) -> None:
    print(*supervisor.info().splitlines(), sep="\n")
    print(f"\nConnect:   redis-cli {endpoint.cli_options}")
    print(f"Python:    redis.Redis({endpoint.python_arguments}, protocol=2)")
    print(f"Benchmark: redis-benchmark {endpoint.cli_options} {BENCHMARK}")
    print(f"Commands:  {supervisor.gateway.help}")
    if supervisor.service.ask_first:
        print(f"Prompt:    {prompt.ASK_FIRST_HELP}")
    print(f"Limits:    {LIMITS}, {CONNECTIONS_MAX} connections")
    print("Ready. SHUTDOWN or Ctrl-C checks the history. The data ends with this command.", flush=True)
    prompt.start(supervisor)


def _port(text: str) -> int:
    if not (text.isdecimal() and int(text) <= 65535):
        raise argparse.ArgumentTypeError(f"{text!r} is not a port from 0 to 65535")
    return int(text)


def _parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(
        prog="labkit serve",
        description="Run your saved key-value store on real processes, for Redis clients.",
        epilog=EPILOG,
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    add = parser.add_argument
    add("what", nargs="+", metavar="WHAT", help="a lab (10, 24, 25 or 26), or its notebook or main .py file")
    add_place = parser.add_mutually_exclusive_group().add_argument
    add_place("--socket", type=Path, metavar="PATH", help="the Unix socket (default: in a private folder)")
    add_place("--port", type=_port, metavar="N", help="listen on loopback, with a password; 0 picks a port")
    add("--history", type=Path, metavar="FILE", help="the history's file (default: history-LAB-N.jsonl)")
    add("--own-raft", action="store_true", help=own_raft.HELP)
    add(
        "--launcher",
        choices=("either", "ray", "subprocess"),
        default="either",
        help="how to start the processes (default: Ray if it is available)",
    )
    return parser
