"""Re-export names from ``labkit.command.update`` for backward compatibility."""

Marks = dict[str, str]

__all__ = ["Marks"]
