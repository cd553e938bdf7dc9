"""Oral checks: questions about small changes to a student's own program, with answers found by running it.

The student sees a change, such as a removed save, and is asked what can go wrong. The examiner's sheet has
the answer. Start reading at ``command``, then ``search`` (finds the changes) and ``sheets`` (writes them).
"""
