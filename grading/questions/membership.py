"""Questions for labs 03 and 04: SWIM's membership updates, and the views of a primary-backup store."""

from __future__ import annotations

from grading.questions.swim_updates import STATUSES, SWIM_UPDATES, swim_updates
from grading.questions.view_changes import SERVERS, VIEW_CHANGES, view_changes
from grading.questions.view_service import ViewService

__all__ = ["KINDS", "SERVERS", "STATUSES", "ViewService", "swim_updates", "view_changes"]

KINDS = (SWIM_UPDATES, VIEW_CHANGES)
