"""The environment of a loaded program: its module, its imports, and the monitoring of its calls.

A *substitute* is labkit's version of a module or class, which the program gets in place of the original.

Read ``modules``, then ``substitutes``, with ``debugger_modules`` and ``private_logging``. ``sandbox_rules``
refuses the operations that would fail in the grader, and ``submodules`` supplies the imports that it lacks.
"""
