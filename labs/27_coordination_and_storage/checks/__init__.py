"""The public checks of lab 27, with a subpackage for each notebook."""

# Saved notebooks import these names from `checks`.
from checks.a_locks.harness import *  # noqa: F403
