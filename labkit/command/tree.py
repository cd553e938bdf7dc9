"""Re-export names from ``labkit.command.update`` for backward compatibility."""

from labkit.command.update.folder import UNWANTED, lay, learners_files, renew

Marks = dict[str, str]

__all__ = ["UNWANTED", "Marks", "lay", "learners_files", "renew"]
