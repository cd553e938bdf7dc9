"""The course: labs, exercises, checks, hints and saved answers. Only this package knows what a lab is.

- A *lab* is one unit of the course: a folder with notebooks, given code and checks.
- An *exercise* ("9.1") asks for a function or class.
- A *part* ("9.E") is a group of checks on the system that several answers form together.
- A *project* is a lab in which the learner writes one whole program. Its graded stages are *milestones*.
- A *question* is anything that ``check`` takes: an exercise, a part or a milestone.
- A *stub* is an answer as it is handed out, raising NotImplementedError. Its exercise is *unwritten*.
- In *strict mode*, a grading tool runs the notebook, so a check that does not pass raises an exception.

``labkit.nodes``, ``labkit.loading``, ``labkit.testing`` and ``labkit.reports`` define the other terms.

To follow a check, read ``files``, ``program`` and ``checking``. ``study`` has the hints and other study aids,
and ``tour`` the guided tours. ``saved_work`` checks and hands in files, and ``update`` updates a learner's
copy of the course.
"""
