"""JupyterLab's debugger, which opens a TCP port, is off on every hub."""

import sys
from types import SimpleNamespace

import pytest
from jupyter_core import paths
from jupyterlab_server.config import get_page_config

from labkit.command import singleuser


@pytest.mark.parametrize("settings", [singleuser.SETTINGS, singleuser.SHARED_HUB_SETTINGS])
def test_a_server_disables_the_debugger_extension(settings, monkeypatch):
    def disabled():
        return get_page_config([]).get("disabledExtensions", [])

    served = []
    server = SimpleNamespace(main=lambda arguments: served.extend(disabled()))
    monkeypatch.setitem(sys.modules, "jupyterhub.singleuser", server)
    monkeypatch.setattr(paths, "SYSTEM_CONFIG_PATH", [str(singleuser.SETTINGS)])
    assert "@jupyterlab/debugger-extension" not in disabled(), "it stays on in labkit lab"
    singleuser._serve(settings, [])
    assert "@jupyterlab/debugger-extension" in served
