"""Start and clean up a cluster's processes, with or without Ray.

- A *launcher* is a back end that creates processes: Ray or plain subprocesses.
- A *place* is a launcher's id for a machine. It is ``LOCAL_PLACE`` if the launcher uses only this machine.
- An *agent* is a Ray actor that reads files and sends signals on one machine of an existing Ray cluster.
- A *session* is the private folder and the processes of one controller, its *owner*.

Reading order:

1. ``process`` defines the interfaces, and ``launchers`` starts each launcher on first use.
2. ``launch_subprocess`` is the simpler launcher.
3. ``launch_ray`` is the other launcher, with ``agent`` and the ``ray_*`` modules.
4. ``session``, ``watchdog`` and ``leftovers`` clean up.
5. ``limits`` and ``footprint`` decide how many processes fit on the machine.
"""
