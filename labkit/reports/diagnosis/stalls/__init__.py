"""Find evidence on why a run stopped making progress.

- An *entry* is a piece of a server's state: an item of a dict, a member of a set or list, or the value of an
  attribute that is None when it is not in use.
- A *leftover* is an entry that has stayed for a long time, such as a lock that is never released.
- An *ignored input* is a message or log entry that keeps arriving without changing the server's state,
  although the server may reply.
- A *condition* is the test after ``if`` or ``elif``, or the guard of a ``case``.

Reading order: ``stall``, ``state_entries``, ``leftovers``, ``ignored``, ``conditions``.
"""
