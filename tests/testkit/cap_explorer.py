"""Makes lab 07's ``explorer`` package importable in tests, as it is in the lab's notebooks."""

import importlib
import sys
from pathlib import Path
from types import ModuleType

LAB = Path(__file__).resolve().parents[2] / "labs" / "07_cap_trade_offs"


def load(module: str = "") -> ModuleType:
    """Import ``explorer`` or one of its modules, without leaving the lab's folder on ``sys.path``."""
    sys.path.insert(0, str(LAB))
    try:
        return importlib.import_module(f"explorer.{module}".rstrip("."))
    finally:
        sys.path.remove(str(LAB))
