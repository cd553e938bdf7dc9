"""Install a pinned tool outside the project's environment. Use this for tools that only one test needs."""

import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]


def install_tool(name: str, folder: Path) -> Path:
    """Install the package `name` from the package index into `folder`, with its executables in ``bin/``."""
    pip = [sys.executable, "-m", "pip", "install", "--quiet", "--no-compile", "--target", str(folder)]
    done = subprocess.run([*pip, "-c", "constraints.txt", name], cwd=ROOT, capture_output=True, text=True)
    assert done.returncode == 0, done.stderr[-2000:]
    return folder
