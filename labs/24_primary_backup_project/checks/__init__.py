"""The public checks of lab 24.

The `milestone*` files hold the checks. `driver` controls a simulated system, `monitor` and `consistency` hold
the invariants, and `limits` measures a program's costs. `real_processes` has the test that runs on Ray.
"""
