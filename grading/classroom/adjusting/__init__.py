"""Apply late penalties, manual points and marks to records, without running any checks.

Read ``policy`` first, then its helpers ``policy_entries``, ``slip_days``, ``version_choice``,
``adjustments`` and ``policy_flags``. For items, read ``mark_sheets`` and then ``marks``.
"""
