"""Copy the course to a learner's folder and update it there without losing their work.

``docs/updating.md`` describes the behaviour. ``labkit.course.files`` defines handout and released cell.

- A file's *name* is its path within the course, such as "labs/09_raft/given.py".
- A *digest* is a hash of a file or of a cell's text. Comparing digests reveals the learner's edits.
- A folder's *update record* has the digest of every version of a file that an update may have written.
- A notebook's *stamp* is metadata with the version and the cell digests of the release that it is based on.
- An exercise's *stub* is its starter code and docstring.
- A cell is *outdated* if the release has changed it, but the learner's edited version is kept.
- An *index* counts cells in the learner's notebook, and a *position* counts cells in the new release.

Reading order:

1. ``folder`` has the entry points. ``folder_update`` iterates over the files, and consults the ``record``.
2. ``notebooks`` updates one notebook, following a ``notebook_plan``.
3. ``merge`` is the three-way merge. ``origins`` recognises the released cells, and ``placement`` positions
   the cells that the learner added.
4. ``outdated`` and ``revisions`` decide which changes the learner needs to know about.
5. ``old_imports`` migrates the imports in the learner's cells and files.
"""
