"""``%debug`` advises ``breakpoint()``, unless it has the previous cell's exception to open."""

import pytest
from IPython.core.interactiveshell import InteractiveShell

from labkit.course.program import debug_magic


@pytest.mark.slow
@pytest.mark.parametrize(("previous", "has_advice"), [("pass", True), ("1 / 0", False)])
def test_the_debugger_opens_with_advice_only_after_a_cell_that_did_not_raise(
    previous, has_advice, capsys, monkeypatch
):
    shell, calls = InteractiveShell.instance(), []
    monkeypatch.setitem(shell.magics_manager.magics["line"], "debug", shell.find_line_magic("debug"))
    monkeypatch.setattr(shell, "debugger", lambda force: calls.append(force))
    try:
        debug_magic.install(shell)
        shell.run_cell(previous)
        shell.run_cell("%debug")
    finally:
        InteractiveShell.clear_instance()
    assert calls == [True]
    assert ("call breakpoint()" in capsys.readouterr().out) == has_advice
