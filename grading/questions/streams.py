"""Questions for lab 13: Kafka's high watermark, and event-time windows (Akidau et al., 2015)."""

from grading.questions.event_time_windows import EVENT_TIME_WINDOWS
from grading.questions.high_watermark import HIGH_WATERMARK

KINDS = (HIGH_WATERMARK, EVENT_TIME_WINDOWS)
