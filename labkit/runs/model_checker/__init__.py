"""Explicit-state model checking: an exhaustive search of a small system's states.

- A *local state* is the state of one member.
- A *global state* is a pair: the ``local_states`` of all members, and ``emitted``, an int that is used as a
  bit set. It has a bit for each message sent and each fact stated, and these are never cleared. Its lowest
  bits hold the budget of node restarts, and each restart clears one of them.
- An *edge* is a step that a member can take, with its next local state and the bits that it adds.
- A *loop* is an edge that sends messages or states facts but leaves the local state unchanged, like a
  heartbeat.

Read ``search``, ``breadth_first`` and ``states``. Below them, ``member_graph`` stores the edges, ``actor``
runs the handlers, and ``frozen`` makes a node's state hashable, with ``equal_values``. ``fifo`` adapts the
search to FIFO links, whose messages are in ``inboxes``, and ``dead_ends`` finds the runs on them that never
come to rest. ``lasso`` replays such a run.
``histories`` adds the clients' history to the state, and ``operation_ids`` prepares a schedule for replay.
``growth`` explains why a search did not end.
"""
