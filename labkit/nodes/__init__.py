"""The programming model (nodes and messages), and the records of a run (traces and histories).

The whole kit uses these terms:

- A *node* is a deterministic, event-driven state machine. A *member* of a system is a node or a client.
- A *handler* is a method that a runtime calls: ``on_start``, ``on_message``, ``on_timer``, or a client's
  ``on_invoke``. A *step* is one such call.
- An *effect* is an action that a handler requests. It is a tuple that begins with its kind, such as
  ``("send", "n2", Pong())``. The runtime applies the effects in order after the handler returns.
- A *handle* is the object through which a runtime or a check calls a node, which may be in another process.
- An *event* is anything that happens in a run, such as a delivery, an effect or a crash.
- A *trace* is a run's event log. It stores each event as a *row*: (time, kind, node, peer, data, id).
- A *history* has only a run's client operations, with their invocations and responses.
- A *fact* is a (key, value) pair that a node asserts. Two values for one key violate an invariant.
- An *incarnation* of a node lasts from a boot to the next crash. Incarnations are numbered from 1.
- *Given code* is the code that a lab provides, as opposed to the learner's.

This folder is the whole model: read ``node``, ``message``, ``events``, ``system``, ``trace``, ``history`` and
``facts``. Its subfolders are machinery. ``plain_data`` implements ``@message``, ``handles`` calls a node,
``inspection`` and ``capture`` observe one, and ``text`` has the words for events.
"""
