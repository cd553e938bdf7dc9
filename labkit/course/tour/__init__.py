"""Guided tours, in which a learner watches their program on real processes.

A lab declares its tours in ``tours.py``, and a notebook shows one with ``await replication.start()``.
docs/lab_reference.md explains how to write one.

- A *tour* is a narrated run, and its *script* is the lab author's declaration of it.
- A tour's *step* is an ``async`` function that one click runs. It may span many steps of the nodes.
- The *guide* is the bar with the narration and the button.
- A step's *picture* shows its messages between *cards*, which have each member's state before and after it.
- *Free play* is the learner's own actions between steps, such as killing a node.

Read ``script`` and ``run``, which authors use, then ``start``, ``live``, ``step_runner`` and ``recording``.
``capture`` records a step. ``drawing`` chooses its picture's contents with ``selection``, ``cuts`` and
``cards``, and ``picture`` renders them.
"""

from labkit.course.tour.failure import StepFailed
from labkit.course.tour.run import Batch, Run, one_per_link
from labkit.course.tour.start import Tour
from labkit.figures.guide import duration
from labkit.nodes.plain_data.plain_text import counted, listed

__all__ = ["Batch", "Run", "StepFailed", "Tour", "counted", "duration", "listed", "one_per_link"]
