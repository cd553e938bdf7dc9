"""Show the verdicts of checks as a report, in a notebook or a terminal.

A report explains the first failure, and only lists the *further* ones. A *whole* report is not shortened.

Read ``report``, then ``outline`` for its content, ``layout`` for text and ``card`` for HTML. ``ticker`` shows
the progress of a running check.
"""
