"""Questions for lab 13: Kafka's high watermark, and event-time windows (Akidau et al., 2015)."""

from __future__ import annotations

from grading.questions.event_time_windows import EVENT_TIME_WINDOWS, event_time_windows
from grading.questions.high_watermark import FOLLOWERS, HIGH_WATERMARK, high_watermark

__all__ = ["FOLLOWERS", "KINDS", "event_time_windows", "high_watermark"]

KINDS = (HIGH_WATERMARK, EVENT_TIME_WINDOWS)
