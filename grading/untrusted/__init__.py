"""Run checks on untrusted code, in sandboxed processes.

- The *judge* is the trusted process that runs the checks. It never runs a student's code.
- The *template* is the first process of a submission. It loads labkit and the given code.
- A *zygote* is a fork of the template that compiles one program, and forks the node processes that run it.
- A *frame* is one request or reply: a header (body size, request number, the node's clock), then the body.
- A *stand-in* is the judge's imitation of a student's message or Enum class.

``labkit.nodes``, ``labkit.loading`` and ``labkit.testing`` define the other terms.

Read ``PROTOCOL.md`` first, then the first module of each group:

- Running checks: ``judge``, ``remote_judge``, ``programs``, ``load_problems``.
- A program as the judge sees it: ``remote``, ``remote_handle``, ``remote_node``, ``reply_validation``,
  ``reply_cache``.
- Starting processes and talking to them: ``channel``, ``node_pipe``, ``launch``.
- Inside those processes: ``host``, ``request_loop``, ``served_node``, ``leftover_state``.
- The wire format: ``wire``, ``json_lines``, ``base_codec``, ``codec``, ``log_deltas``, ``state_codec``.
- A student's classes: ``stand_ins``, ``enum_stand_ins``, ``class_descriptions``.
- The sandbox: ``sandbox``, ``seccomp``, ``sandbox_advice``. Without namespaces: ``unprivileged``.
- Time and cores: ``limits``, ``affinity``, ``process_pool``.
"""
