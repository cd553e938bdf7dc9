"""The words for what happens in a run, which every report and figure shares.

``wording`` describes an event, and ``network_change`` and ``fault_names`` a fault. ``exception_text`` reads
the text of an exception, and ``phrases`` has the phrases of a check's report.
"""
