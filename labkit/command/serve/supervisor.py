"""Watch and control the servers in the main thread, while the gateway's event loop runs in another.

A restart therefore delays no request, and a client's endless loop cannot make the command hang.
"""

from __future__ import annotations

import asyncio
import threading
from collections.abc import Callable
from concurrent.futures import Future
from contextlib import suppress
from queue import Empty, SimpleQueue
from typing import Any, TextIO

from labkit.cluster.processes.process import ClusterError
from labkit.cluster.service import ClientPool, Servers
from labkit.command.serve import Service
from labkit.command.serve.endpoint import Endpoint
from labkit.command.serve.gateway import Gateway
from labkit.command.serve.resp import OK, Error, Reply
from labkit.command.serve.store import RecordedStore

POLL_S = 0.1
SETUP_TIMEOUT_S = 15
STOP_TIMEOUT_S = 5


class Supervisor:
    """Serves until ``stop`` or the first problem, and then closes `servers`."""

    def __init__(self, service: Service, servers: Servers) -> None:
        self.gateway: Gateway
        self._service = service
        self._servers = servers
        self._pool: ClientPool | None = None
        self._problems: list[str] = []
        self._is_stopping = False
        self._isolated: set[str] = set()
        self._controls: SimpleQueue[tuple[Future[Reply], tuple[str, ...]]] = SimpleQueue()
        self._loop = asyncio.new_event_loop()
        self._loop.set_exception_handler(self._on_gateway_error)
        self._thread = threading.Thread(target=self._loop.run_forever, name="labkit gateway", daemon=True)

    def run(self, endpoint: Endpoint, history: TextIO, on_ready: Callable[[], None]) -> str:
        """Serve, and return the problem that ended it, or ""."""
        self._thread.start()
        setup = asyncio.run_coroutine_threadsafe(self._set_up(endpoint, history), self._loop)
        try:
            self._supervise(until=setup.done)
            if setup.done() and setup.result():
                on_ready()
                self._supervise(until=lambda: False)
        finally:
            self._is_stopping = True
            asyncio.run_coroutine_threadsafe(self._stop_gateway(), self._loop)
            self._thread.join(STOP_TIMEOUT_S)
            self._servers.close()
        return self._first_problem()

    def stop(self, *_signal: object) -> None:
        self._is_stopping = True

    def execute(self, *words: str) -> Reply:
        """Run a command from the prompt's thread."""
        return asyncio.run_coroutine_threadsafe(self.gateway.execute(*words), self._loop).result()

    # -- in the gateway's thread ------------------------------------------------------------------

    async def _set_up(self, endpoint: Endpoint, history: TextIO) -> bool:
        self._pool = ClientPool(self._servers, self._service.client)
        await self._pool.connect()
        store = RecordedStore(self._pool, history)
        self.gateway = Gateway(self._service, store, self._request_control, endpoint.password)
        for f, key, value in (*self._service.setup, ("get", "ready", None)):
            try:
                await asyncio.wait_for(store.call(f, key, value), SETUP_TIMEOUT_S)
            except (TimeoutError, ValueError):
                self._problems.append(f"Your store did not complete its first {f} in {SETUP_TIMEOUT_S} s.")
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
        if not self._is_stopping and "socket" not in context:  # asyncio retries a failed accept
            self._problems.append(f"The gateway failed: {context.get('exception', context['message'])!r}")

    # -- in the main thread -----------------------------------------------------------------------

    def _supervise(self, until: Callable[[], bool]) -> None:
        while not (until() or self._is_stopping or self._first_problem()):
            for crash in self._servers.new_crashes():
                print(crash, flush=True)
            with suppress(Empty):
                reply, words = self._controls.get(timeout=POLL_S)
                try:
                    reply.set_result(self._control(*words))
                except (ValueError, ClusterError) as error:
                    reply.set_result(Error(f"ERR {error}"))

    def _first_problem(self) -> str:
        errors = self._servers.errors() | (self._pool.errors if self._pool else {})
        problems = [f"{node} stopped: {text}" for node, text in errors.items()] + self._problems
        return problems[0] if problems else ""

    def _control(self, name: str, *arguments: str) -> Reply:
        if name == "info":
            return self.info()
        servers = self._servers
        if name == "heal":
            self._isolated.clear()
            servers.change_links("heal")
            return OK

        member = servers.members[arguments[0]]
        if name in ("crash", "restart") and member.up:
            servers.kill(member.id)
        if name == "restart" and self._pool:
            servers.restart(member.id)
            self._loop.call_soon_threadsafe(self._pool.locate_servers)
        elif name == "isolate":
            self._isolated.add(member.id)
            servers.change_links("partition", [member.id], list(servers.members))
        return OK

    def info(self) -> str:
        """Describe the servers, in the format of Redis's INFO."""
        sent = self._servers.last_sent()
        lines = []
        for server, member in self._servers.members.items():
            role = self._service.role(server, sent) if server in sent else "not responding"
            fields = f"role={role},pid={member.pid}" if member.up else "role=crashed"
            network = ",network=isolated" if server in self._isolated else ""
            lines.append(f"{server}:{fields}{network}\r\n")
        return "".join(lines)
