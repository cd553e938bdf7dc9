"""Questions for labs 03 and 04: SWIM's membership updates, and the views of a primary-backup store."""

from grading.questions.swim_updates import SWIM_UPDATES
from grading.questions.view_changes import VIEW_CHANGES

KINDS = (SWIM_UPDATES, VIEW_CHANGES)
