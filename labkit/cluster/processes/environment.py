"""The environment variables of the Python processes that the kit starts."""

import os
from pathlib import Path


def child_environment() -> dict[str, str]:
    """Return an environment in which a child process imports this copy of labkit."""
    labkit_parent = Path(__file__).parents[3]
    path = [str(labkit_parent)]
    if inherited_path := os.environ.get("PYTHONPATH"):  # an empty entry would add the working directory
        path.append(inherited_path)
    return {**os.environ, "PYTHONPATH": os.pathsep.join(path)}
