"""The public checks of lab 25.

The `milestone*` files hold the checks. `driver` and `faults` control a simulated cluster, the `*_invariants`
files hold the invariants, and `limits` has the limits of the specification. `real_processes` has the
tests that run on Ray.
"""
