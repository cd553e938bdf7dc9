"""Export grades to other systems, and students' code to similarity detectors.

A *subject* is a lab or an item. Each is exported as an assignment of its own. Here, the roster is the
gradebook that the instructor downloaded.

Read ``export_selection``, ``gradebooks``, ``export`` and ``gradebook_rows``, then the formats:
``canvas_gradebook`` and ``moodle_worksheet``. ``export_log`` refuses an outdated gradebook. ``gradescope``
and ``similarity`` need none.
"""
