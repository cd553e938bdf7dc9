"""Inspect a handout's folder."""

from __future__ import annotations


def labs_in(folder):
    return [path.name[:2] for path in sorted((folder / "labs").glob("[0-9]*"))]
