"""Backward-compatible re-exports of the notebook merge in ``labkit.command.update``."""

from labkit.command.update.cells import DigestedCell as Known
from labkit.command.update.cells import cells_of, mark
from labkit.command.update.merge import Merged, merge

__all__ = ["Known", "Merged", "cells_of", "mark", "merge"]
