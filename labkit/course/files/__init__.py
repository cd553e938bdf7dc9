"""The course on disk: its folder, its labs and their prerequisites, and the cells of its notebooks.

- The *kit* is the installed labkit package.
- A *handout* is the copy of the course that an instructor makes for a class, with the ``handout`` command.
- A *standalone* lab has been copied out of the course under any name, as into a team's repository.
- A *released* cell is one that came with the notebook.

For labs, read ``location``, ``lab``, ``lab_contents`` and ``lab_files``. For notebooks, read ``cell_kinds``,
``notebook_file`` and ``cells``, then ``document`` for written work. ``prerequisites``, ``lab_progress`` and
``next_step`` suggest where a learner should continue.
"""
