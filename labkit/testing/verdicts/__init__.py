"""The parts that all checks use: their types, their assertions, and the explanation of a failure.

A *goal* is a state that a scenario waits for. A verdict's *causes* are reasons for failure that lie outside
the protocol, such as a global variable that the nodes share.

Reading order:

1. Writing a check: ``check_types``, ``trials``, ``assertions``, ``goals``, ``judges``.
2. Running it: ``watchdog``, ``cases``, ``replayed``, ``failed_assertions``, ``storm_ordering``.
3. Finding causes: ``evidence``, ``inspector``, ``causes``, ``error_attribution``, ``load_errors``.
4. Reporting the verdict: ``explanation``, ``broken_rule``, ``verdict_encoding``.
"""
