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

Read ``node``, ``message``, ``handle``, ``system``, ``trace`` and ``facts`` first. The rest, by subject:

- Records of a run: ``history``, ``events``, ``schedule_step`` and ``network_change``.
- Using a learner's code: ``program``, ``node_class_rules``, ``node_code`` and ``stops``.
- A node's use of ``time``: ``clock_references`` simulates it, and ``clock_dependence`` tests it.
- Reading a node's state: ``views`` for a lab's check; otherwise ``observation``, ``node_copy`` and
  ``attribute_reads``, or ``containers`` on a cluster. Copies are made with ``recipes`` and ``constants``.
- Text: ``wording``, ``phrases``, ``fault_names``, ``tracebacks``, ``exception_text`` and ``object_text``.
- ``plain_data`` implements ``@message``, and ``capture`` observes a running node.
"""
