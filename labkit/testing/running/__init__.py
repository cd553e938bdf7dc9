"""Run a learner's own classes once, with a single call: ``simulate``, ``start_cluster`` and ``live_panel``.

``running_cluster`` remembers a notebook's cluster, and ``recorded_cluster`` replaces one if there are no
processes.
"""
