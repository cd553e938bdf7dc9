"""Run checks on untrusted code, in sandboxed processes. See ``PROTOCOL.md``.

The *judge* is the trusted process that runs the checks. For each submission it starts a *template* process,
which loads labkit and the code that the lab provides (``given``). For each program the template forks a
*zygote*, which compiles the student's code and forks the node processes that run it. An *incarnation*
is a node's lifetime from a start or restart to the next crash.
"""
