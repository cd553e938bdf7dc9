"""Watch and control the servers in the main thread, while the gateway's event loop runs in another.

A restart therefore delays no request, and a client's endless loop cannot make the command hang.
"""

import asyncio
import threading
import traceback
from collections.abc import Callable
from concurrent.futures import Future
from queue import Empty, SimpleQueue
from typing import Any, TextIO

from labkit.cluster.processes.process import ClusterError
from labkit.cluster.service import ClientPool, Servers
from labkit.command.serve import Service
from labkit.command.serve.endpoint import Endpoint
from labkit.command.serve.gateway import Gateway
from labkit.command.serve.resp import OK, Error, Reply
from labkit.command.serve.store import RecordedStore, Route
from labkit.nodes.message import NodeId

POLL_S = 0.1
SETUP_TIMEOUT_S = 15
STOP_TIMEOUT_S = 5


class Supervisor:
    """Serves until ``stop`` or the first problem, and then closes `servers`."""

    def __init__(self, service: Service, servers: Servers) -> None:
        self.gateway: Gateway
        self.store: RecordedStore | None = None
        self.service = service
        self.is_stopping = False
        self.internal_error = ""
        """The traceback of the first exception in labkit itself."""
        self._servers = servers
        self._setup_problem = ""
        self._isolated: set[str] = set()
        self._controls: SimpleQueue[tuple[Future[Reply], tuple[str, ...]]] = SimpleQueue()
        self._loop = asyncio.new_event_loop()
        self._loop.set_exception_handler(self._on_gateway_error)
        self._thread = threading.Thread(target=self._loop.run_forever, name="labkit gateway", daemon=True)

    def run(self, endpoint: Endpoint, history: TextIO, on_ready: Callable[[], None]) -> None:
        """Serve, and close the servers afterwards."""
        self._thread.start()
        setup = asyncio.run_coroutine_threadsafe(self._set_up(endpoint, history), self._loop)
        try:
            self._supervise(until=setup.done)
            if setup.done() and setup.result():
                on_ready()
                self._supervise(until=lambda: False)
        finally:
            self.stop()
            asyncio.run_coroutine_threadsafe(self._stop_gateway(), self._loop)
            self._thread.join(STOP_TIMEOUT_S)
            self._servers.close()

    def stop(self, *_signal: object) -> None:
        self.is_stopping = True

    def fail(self, error: BaseException) -> None:
        """Stop because of an exception in labkit itself."""
        self.internal_error = self.internal_error or "".join(traceback.format_exception(error))
        self.stop()

    def execute(self, words: list[str], route: Route) -> Reply:
        """Run a command from the prompt's thread."""
        command = self.gateway.execute(*words, route=route)
        return asyncio.run_coroutine_threadsafe(command, self._loop).result()

    # -- in the gateway's thread ------------------------------------------------------------------

    async def _set_up(self, endpoint: Endpoint, history: TextIO) -> bool:
        pool = ClientPool(self._servers, self.service.client)
        store = self.store = RecordedStore(pool, history)
        await pool.connect()
        self.gateway = Gateway(self.service, store, self._request_control, endpoint.password)
        for f, key, value in (*self.service.setup, ("get", "ready", None)):
            try:
                await asyncio.wait_for(store.call(f, key, value), SETUP_TIMEOUT_S)
            except TimeoutError, ValueError:
                self._setup_problem = f"Your store did not complete its first {f} in {SETUP_TIMEOUT_S} s."
                return False
        await asyncio.start_server(self.gateway.serve, sock=endpoint.listener)
        return True

    async def _request_control(self, *words: str) -> Reply:
        if words[0] == "shutdown":
            self.stop()
            return OK
        reply: Future[Reply] = Future()
        reply.set_running_or_notify_cancel()  # a timeout does not withdraw the command
        self._controls.put((reply, words))
        return await asyncio.wrap_future(reply)

    async def _stop_gateway(self) -> None:
        while tasks := asyncio.all_tasks() - {asyncio.current_task()}:
            for task in tasks:
                task.cancel()
            await asyncio.wait(tasks)
        self._loop.stop()

    def _on_gateway_error(self, _loop: object, context: dict[str, Any]) -> None:
        if not self.is_stopping and "socket" not in context:  # asyncio retries a failed accept
            self.fail(context.get("exception") or RuntimeError(context["message"]))

    # -- in the main thread -----------------------------------------------------------------------

    def _supervise(self, until: Callable[[], bool]) -> None:
        while not (until() or self.is_stopping or self.first_problem()):
            try:
                reply, words = self._controls.get(timeout=POLL_S)
            except Empty:
                self._notice_crashes()
                continue
            self._notice_crashes()
            try:
                reply.set_result(self._control(*words))
            except (ValueError, ClusterError) as error:
                reply.set_result(Error(f"ERR {error}"))

    def _notice_crashes(self) -> None:
        for server, reason in self._servers.new_crashes():
            self._record("crash", server)
            print(f"\n{server} crashed: {reason}.", flush=True)  # the prompt may hold an unfinished line

    def first_problem(self) -> str:
        """Return what the student's program did that ends the run, or ""."""
        errors = self._servers.errors() | (self.store.pool.errors if self.store else {})
        return next((f"{node} stopped: {text}" for node, text in errors.items()), self._setup_problem)

    def _record(self, fault: str, server: NodeId | None = None) -> None:
        if self.store:
            self._loop.call_soon_threadsafe(self.store.record_fault, fault, server)

    def _control(self, name: str, *arguments: str) -> Reply:
        if name == "info":
            return self.info()
        servers = self._servers
        if name == "heal":
            self._isolated.clear()
            self._record("heal")
            servers.change_links("heal")
            return OK

        member = servers.members[arguments[0]]
        if name in ("crash", "restart") and member.up:
            servers.kill(member.id)
            self._record("crash", member.id)
        if name == "restart" and self.store:
            servers.restart(member.id)
            self._record("restart", member.id)
            self._loop.call_soon_threadsafe(self.store.pool.locate_servers)
        elif name == "isolate":
            self._isolated.add(member.id)
            try:
                servers.change_links("partition", [member.id], list(servers.members))
            finally:  # even if one server does not respond, the others have cut their links
                self._record("isolate", member.id)
        return OK

    def info(self) -> str:
        """Describe the servers, in the format of Redis's INFO."""
        sent = self._servers.last_sent()
        lines = []
        for server, member in self._servers.members.items():
            role = self.service.role(server, sent) if server in sent else "not responding"
            fields = f"role={role},pid={member.pid}" if member.up else "role=crashed"
            network = ",network=isolated" if server in self._isolated else ""
            lines.append(f"{server}:{fields}{network}\r\n")
        return "".join(lines)
