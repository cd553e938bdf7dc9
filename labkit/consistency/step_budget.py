"""A limit on the work of an isolation check. It counts steps, so verdicts do not depend on the machine."""


class BudgetExceeded(Exception):
    """Raised when a check exceeds its step budget."""


class StepBudget:
    """Counts the steps of a check."""

    def __init__(self, limit: int) -> None:
        self.limit = limit
        self.spent = 0

    def spend(self, steps: int) -> None:
        self.spent += steps
        if self.spent > self.limit:
            raise BudgetExceeded
