"""The repository's root, its labs and their notebooks, found without importing the kit or the grader."""

from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
LABS = sorted({path.name[:2] for path in ROOT.glob("labs/[0-9][0-9]_*/")})
NOTEBOOKS = sorted(path.name for path in ROOT.glob("labs/[0-9][0-9]_*/[0-9][0-9]*.ipynb"))
"""The file names of the notebooks, without scratch notebooks such as ``Untitled.ipynb``."""
