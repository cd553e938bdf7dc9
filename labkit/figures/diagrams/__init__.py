"""Draw space-time diagrams, client histories and counterexamples.

- A *scene* is the data of a space-time diagram: its moments, arrows and spans.
- A *moment* (``SceneEvent``) is one event together with its handler's effects, since handlers are atomic. It
  is drawn as a dot, and may have *markers*, such as a cross for a crash.
- An *arrow* is a message, and a *span* is the interval of a fault or of leadership.
- A *lane* is a node's line in a picture, or its column in the text form.

Reading order:

1. ``spacetime`` is the entry point for space-time diagrams, and ``scene`` is their data model.
2. ``reading`` builds the scene of a trace, and ``step_scene`` that of a counterexample.
3. ``columns`` lays out a short run, with ``repeats``, ``partitions`` and ``causes``. ``message_diagram``
   draws it, and places its text with ``text_boxes``.
4. ``lanes`` renders a scene as text. ``picture`` draws it on a time axis, with ``picture_geometry``, ``axis``
   and ``signs``. ``step_labels`` words the labels of steps, and ``labels`` measures text.
5. ``history`` is the history figure, with ``places``, ``fault_intervals`` and ``bars``.
6. ``failure`` chooses the views of a counterexample for a report. ``step_rows`` formats its steps, and
   ``failure_diagram`` draws a short schedule.
"""
