"""A time-travel debugger, based on deterministic record and replay.

A *step* is one event with its effects, and a *timeline* holds the steps of a run. A *what-if action*, such
as dropping a message, starts a *branch*: an alternative continuation from the current step.

``Session`` is plain Python and works in a terminal. ``view`` connects a session to a notebook widget, and
``Debugger`` is a session that displays itself as that widget.
"""
