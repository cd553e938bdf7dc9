"""The hub's settings and start-up steps that can be tested without starting a hub."""

import json
import os
import re
import shutil
import socket
import subprocess
import sys
import uuid
from pathlib import Path

import pytest
from jupyter_core.paths import jupyter_runtime_dir

from grading.hub.command import _lock
from grading.hub.install import copy_configuration
from labkit.command.singleuser import shorten_runtime_folder
from labkit.support.errors import CourseError
from tests.testkit.pinned_installs import ROOT, install_tool

LOAD = """
import asyncio, grp, os, pwd
from types import SimpleNamespace
from jupyterhub.app import JupyterHub
from jupyterhub.scopes import scope_definitions
from tornado.web import HTTPError

async def main():
    hub = JupyterHub()
    hub.load_config_file("jupyterhub_config.py")
    (teacher,) = (role for role in hub.load_roles if role["name"] == "teacher")
    assert set(teacher["scopes"]) <= scope_definitions.keys() - {"access:servers"}
    me = pwd.getpwuid(os.getuid())
    accounts = hub.authenticator_class(config=hub.config)
    user = SimpleNamespace(name=me.pw_name)
    spawner = hub.spawner_class(config=hub.config, user=user, authenticator=accounts)
    assert spawner.mem_limit == 2**30
    assert hub.upgrade_db and spawner.disable_user_config
    try:
        await spawner.start()
    except HTTPError as refusal:
        print(refusal.status_code)
    accounts.allowed_groups = {grp.getgrgid(me.pw_gid).gr_name}
    await spawner.require_access()

    import pamela
    logins = []
    pamela.authenticate = lambda name, password, **_: logins.append((name, password))
    accounts.check_account = False
    accepted = await accounts.get_authenticated_user(None, {"username": me.pw_name.upper(), "password": "Pw"})
    assert (accepted["name"], logins) == (me.pw_name, [(me.pw_name, "Pw")])

asyncio.run(main())
"""


@pytest.mark.slow
def test_the_documented_settings_load_and_only_group_members_get_a_server(tmp_path):
    copy_configuration(tmp_path)
    (tmp_path / "local_config.py").write_text(
        re.findall(r"(?s)```python\n(.*?)```", (ROOT / "docs/hub.md").read_text())[0]
    )
    options = {"url": "http://127.0.0.1:8000/", "ssl_cert": "", "ssl_key": "", "proxy": "false"}
    options |= {"group": "no-such-group", "launcher": "either", "idle_minutes": 60}
    options |= {"memory_limit": 2**30, "cgroups": {}, "pid": 0}
    (tmp_path / "options.json").write_text(json.dumps(options))
    environment = os.environ | {"PYTHONPATH": str(install_tool("jupyterhub", tmp_path / "packages"))}
    done = subprocess.run(
        [sys.executable, "-c", LOAD], cwd=tmp_path, env=environment, capture_output=True, text=True
    )
    assert (done.returncode, done.stdout) == (0, "403\n"), done.stderr


@pytest.mark.skipif(not shutil.which("systemd-analyze"), reason="needs systemd-analyze")
def test_the_documented_unit_is_valid_and_survives_a_students_oom_kill(tmp_path):
    (unit,) = re.findall(r"(?s)```ini\n(.*?)```", (ROOT / "docs/hub.md").read_text())
    assert {"Delegate=yes", "OOMPolicy=continue", "TasksMax=infinity"} <= set(unit.splitlines())
    path = tmp_path / "labkit-hub.service"
    path.write_text(unit.replace("/root/grader/bin/labkit-grader", "/bin/true"))
    done = subprocess.run(["systemd-analyze", "verify", path], capture_output=True, text=True)
    # An unknown key or value is only a warning, which names the file.
    assert (done.returncode, path.name in done.stderr) == (0, False), done.stderr


def test_the_proxys_pid_file_is_removed_unless_the_hub_is_running(tmp_path):
    pid_file = tmp_path / "jupyterhub-proxy.pid"
    pid_file.touch()
    _lock(tmp_path)
    assert not pid_file.exists()
    pid_file.touch()
    with pytest.raises(CourseError, match="already running"):
        _lock(tmp_path)
    assert pid_file.exists()


def test_a_student_with_a_long_name_gets_a_runtime_folder_that_fits_kernel_sockets(monkeypatch):
    monkeypatch.setenv("JUPYTER_RUNTIME_DIR", "/home/jupyter-ada/.local/share/jupyter/runtime")
    shorten_runtime_folder()
    assert "jupyter-ada" in jupyter_runtime_dir()
    monkeypatch.setenv("JUPYTER_RUNTIME_DIR", f"/home/jupyter-{'a' * 15}/.local/share/jupyter/runtime")
    shorten_runtime_folder()
    path = Path(jupyter_runtime_dir(), f"kernel-{uuid.uuid4()}-ipc-5")
    with socket.socket(socket.AF_UNIX) as kernel:
        kernel.bind(str(path))
    assert path.parent.stat().st_mode & 0o777 == 0o700
    path.unlink()
    path.parent.rmdir()
