"""A model of the view service of a primary-backup store, which gives a reason for each decision.

``view_changes`` uses it to work out the answers to an exam question.

>>> service = ViewService("n1", "n2", running=["n1", "n2", "n3"])
>>> service.record_event("crash", "n1")
>>> service.change_view_if_needed()
(True, 'the primary of an acknowledged view is dead')
>>> service.primary, service.backup
('n2', 'n3')
"""

from dataclasses import dataclass, field


@dataclass
class ViewService:
    """The view service of lab 04, which decides on the *view*: the current primary and backup."""

    primary: str
    backup: str | None
    running: list[str]
    acknowledged: bool = True
    """Whether the primary has confirmed the current view, and so has given its state to any backup."""
    lost: list[str] = field(default_factory=list)
    """The members of the current view that have crashed. They lack the data even after a restart."""

    def record_event(self, action: str, server: str) -> None:
        """Learn of a server's action: "acknowledge", "restart" or "crash"."""
        if action == "acknowledge":
            self.acknowledged = True
        elif action == "restart":
            self.running.append(server)
        else:
            self.running.remove(server)
            if server in (self.primary, self.backup):
                self.lost.append(server)

    def change_view_if_needed(self) -> tuple[bool, str]:
        """Install a new view if the rules call for a view change. Return (changed, reason)."""
        has_live_backup = self.backup is not None and self.backup not in self.lost
        if self.primary in self.lost:
            if self.backup is None or not has_live_backup:
                return False, "the primary is dead, and no live backup has the data"
            if not self.acknowledged:
                return False, "the primary is dead, but it never acknowledged this view"
            self.primary = self.backup
            reason = "the primary of an acknowledged view is dead"
        elif has_live_backup:
            return False, "the primary and the backup are alive"
        elif self.backup is None and self.running == [self.primary]:
            return False, "no idle server can become the backup"
        else:
            reason = "the backup is dead" if self.backup else "an idle server can become the backup"
        self._start_view()
        return True, reason

    def _start_view(self) -> None:
        self.backup = min((server for server in self.running if server != self.primary), default=None)
        self.acknowledged = False
        self.lost = []
