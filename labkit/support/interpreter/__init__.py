"""Patches and workarounds for Python itself. This package knows nothing about protocols.

The modules are largely independent, so read each one when you meet it:

- Stopping a learner's code: ``alarms``, ``idleness``, ``interrupts`` and ``breakpoints``.
- Tracking that code: ``running``, ``loading_guard``, ``namespaces``, ``code_objects`` and ``source_files``.
- The builtins that it may use: ``standard_builtins``.
- Inspecting and copying its objects: ``signatures`` and ``iterators``.
- Speed: ``frozen_dataclass``, ``fast_init``, ``class_caches``, ``garbage_collection`` and ``lazy_exports``.
- The methods of a node's random number generator: ``portable_random``.
- Reading and writing files: ``decoding`` and ``atomic_file``.
"""
