"""Patches and workarounds for Python itself. This package knows nothing about protocols.

The modules are largely independent, so read each one when you meet it:

- Stopping a learner's code: ``alarms``, ``idleness``, ``interrupts`` and ``breakpoints``.
- Tracking that code: ``running``, ``loading_guard``, ``namespaces`` and ``source_files``.
- Speed: ``frozen_dataclass``, ``fast_init``, ``garbage_collection`` and ``lazy_exports``.
- The same random numbers in every version of Python: ``portable_random``.
- Writing files: ``atomic_file``.
"""
