"""The public checks of lab 25.

The `milestone*` files hold the checks. `driver` and `faults` control a simulated cluster, the `*_invariants`
files hold the invariants, and `limits` has the limits of the specification.
"""

# Saved notebooks import these names from `checks`.
from checks.limits import *  # noqa: F403
