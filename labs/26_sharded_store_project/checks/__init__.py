"""The public checks of lab 26.

The `milestone*` files hold the checks. `driver` and `faults` control a simulated system. `monitor`, `configs`
and `histories` hold the invariants. `limits` has the limits of the specification, and `guarantees` decides
from a trace whether they applied. `real_processes` has the tests that run on Ray.
"""
