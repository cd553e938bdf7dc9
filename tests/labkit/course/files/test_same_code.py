"""Reformatted code counts as the same code."""

from labkit.course.files.given_edits import is_same_code


def test_whitespace_matters_in_a_string_but_not_in_a_docstring():
    assert not is_same_code(b"' '.join(x)", b"''.join(x)")
    assert not is_same_code(rb"end = '\n'", b"end = ''")
    assert is_same_code(b'def f():\n """ One.\n Two.\n """', b'def f():\n    """One.\n    Two."""')
