"""Install and run a JupyterHub for one class on one Linux machine (docs/hub.md).

``oom_notice.py`` and the files listed in ``install.COPIED`` are copied into the hub's installation. The rest
of the grader is not installed there, so the copied files must not import it.
"""
