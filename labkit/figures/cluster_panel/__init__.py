"""The cluster panel: a live view of a running cluster, with mouse and keyboard controls to inject faults.

The *panel* runs in the kernel, and its *widget* draws it in the browser. The widget sends a *command* for
each click, and *heartbeats* while it is visible.

Read ``panel`` first. ``panel_state``, ``node_summary`` and ``panel_nodes`` build the data that the widget
shows. ``panel_commands``, ``presets``, ``client_form`` and ``form_rules`` implement its controls.
"""
