"""The pytest plugin that runs submitted notebooks under nbval and awards points.

nbval runs each notebook cell as a test. Here, an *item* is a pytest test item, and the *handout* is the
notebook as students got it. ``grading.classroom`` and ``grading.lms`` define the other terms.

Read ``plugin`` and ``session`` first. ``files``, ``students`` and ``submissions`` find and read the work.
``notebook`` and ``judge`` turn it into items, ``kernel`` runs the cells in the sandbox, and ``results`` and
``tables`` report the points.
"""
