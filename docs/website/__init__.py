"""Build the course's static website. ``docs/website.md`` describes it.

- The tables in ``docs/README.md`` give the manual's groups and their order.
- ``content/index.md`` is the front page, and ``repository`` says how to get the course.
- ``sources`` selects the published files, and ``content/try/`` has the demonstrations' search terms.
- ``theme/`` and ``conf`` set the appearance, and ``notebooks/`` decides what a notebook's page shows.
- ``demos/`` makes the demonstrations. The build fails if the Raft run differs from ``raft_captions.toml``.
  ``python -m docs.website.demos.pictures`` rewrites the README's pictures, with Chromium.
"""

from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
OUTPUT_ASSETS = "_outputs"
"""The folder among Sphinx's sources with the stylesheets and scripts that notebook outputs need."""


class SiteError(Exception):
    """The website cannot be built. The message says why."""
