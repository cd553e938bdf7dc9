"""The cluster panel's refresh loop. It runs on the notebook's event loop, and only while someone watches."""

from __future__ import annotations

import asyncio
from abc import ABC, abstractmethod
from typing import Any, Self

SILENCE_MAX = 40
"""Refreshing stops after this many ticks without a heartbeat from a visible widget."""
BUSY_TICKS = 5
"""A busy cluster is refreshed only once in this many ticks, because polling slows its nodes down."""


class Refreshing(ABC):
    """Sends a new state to a widget every `tick_s` seconds."""

    def __init__(self, tick_s: float) -> None:
        self.tick_s = tick_s
        self._silent_ticks = 0
        self._ticks_left = 0  # until the next refresh
        self._widget: Any = None
        self._task: asyncio.Task[None] | None = None

    @abstractmethod
    def step(self) -> dict[str, Any]:
        """Return the next state. Its ``isBusy`` slows the loop down, and its ``isOver`` ends the loop."""

    @abstractmethod
    def _new_widget(self) -> Any:
        """Create the widget."""

    def start(self) -> Self:
        """Start the refresh loop and return self. Raises RuntimeError if no event loop is running."""
        loop = asyncio.get_running_loop()
        self._widget = self._widget or self._new_widget()
        self._silent_ticks = 0
        if self._task is None or self._task.done():
            self._task = loop.create_task(self._refresh())
        return self

    def _keep_refreshing(self) -> None:
        """Note that someone is watching, and resume the loop unless it was stopped on purpose."""
        if self._task is not None:
            self.start()

    def refresh_soon(self) -> None:
        """Refresh at the next tick, even if the cluster is busy."""
        self._ticks_left = 0

    def _stop_refreshing(self) -> None:
        if self._task is not None:
            self._task.cancel()
            self._task = None
            self._widget.state = self._widget.state | {"isStopped": True}

    async def _refresh(self) -> None:
        while self._silent_ticks < SILENCE_MAX:
            self._widget.state = state = self.step()
            if state["isOver"]:
                return
            self._ticks_left = BUSY_TICKS if state["isBusy"] else 1
            while self._ticks_left > 0:
                self._ticks_left -= 1
                self._silent_ticks += 1
                await asyncio.sleep(self.tick_s)
