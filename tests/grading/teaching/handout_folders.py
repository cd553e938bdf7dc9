"""Inspect a handout's folder."""


def labs_in(folder):
    return [path.name[:2] for path in sorted((folder / "labs").glob("[0-9]*"))]
