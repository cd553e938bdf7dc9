"""JupyterHub's configuration, installed as PREFIX/hub/jupyterhub_config.py and replaced at each start.

The options passed to ``labkit-grader hub start`` are stored in options.json, next to this file. Put your own
settings in local_config.py in the same folder.
"""

import atexit
import json
import os
import subprocess
import sys
from pathlib import Path
from typing import Any

from jupyterhub.auth import LocalAuthenticator, PAMAuthenticator
from jupyterhub.spawner import LocalProcessSpawner
from jupyterhub.utils import maybe_future
from tornado.web import HTTPError

HERE = Path(__file__).parent
BIN = Path(sys.executable).parent
OPTIONS = json.loads((HERE / "options.json").read_text(encoding="utf-8"))
EXIT_WITH_HUB = ["setpriv", "--pdeathsig", "TERM"]
"""A prefix for a command that must exit when the hub does, even if the hub is killed."""

sys.path.append(str(HERE))
from grading.hub import cgroups  # noqa: E402


class LowercaseAuthenticator(PAMAuthenticator):  # type: ignore[misc]  # JupyterHub has no type hints
    """Accept "Ada" for the account "ada". JupyterHub lowercases a name only after PAM has accepted it."""

    def authenticate(self, handler: Any, data: dict[str, str]) -> Any:
        return super().authenticate(handler, {**data, "username": data["username"].lower()})


class NamespaceSpawner(LocalProcessSpawner):  # type: ignore[misc]  # JupyterHub has no type hints
    """Start each server through namespaces.py, and append the server's output to logs/USER.log."""

    async def start(self) -> Any:
        await self.require_access()
        # Make the labs readable by students, in case the instructor released them under a strict umask.
        subprocess.run(["chmod", "-R", "a+rX,go-w", *HERE.parent.glob("course/[!.]*")], check=False)
        server_command = self.cmd
        self.cmd: list[str] = [
            sys.executable,
            "-I",
            "-S",
            str(HERE / "grading" / "hub" / "namespaces.py"),
            self.user.name,
            *server_command,
        ]
        try:
            # A student must not inherit the hub's standard streams, which may be root's terminal.
            with (HERE / "logs" / f"{self.user.name}.log").open("ab") as log:
                self.popen_kwargs = {"stdin": subprocess.DEVNULL, "stdout": log, "stderr": log, "cwd": "/"}
                return await super().start()
        finally:
            self.cmd = server_command

    async def require_access(self) -> None:
        """Raise HTTP 403 if the user is no longer allowed to use the hub.

        JupyterHub checks group membership only at login, and a token stays valid after the user is removed.
        """
        authenticator = self.authenticator
        if not isinstance(authenticator, LocalAuthenticator):
            return
        if not await maybe_future(authenticator.check_allowed(self.user.name)):
            raise HTTPError(403, "Your account no longer has access to this hub. Ask your instructor.")

    def get_env(self) -> dict[str, str]:
        """Add LABKIT_DEDICATED_HUB for ``labkit-singleuser``, and LABKIT_CGROUPS for limits.py."""
        return {
            "LABKIT_DEDICATED_HUB": "1",
            **super().get_env(),
            "LABKIT_CGROUPS": json.dumps(OPTIONS["cgroups"]),
        }

    def make_preexec_fn(self, name: str) -> None:
        """Return None: namespaces.py switches to the user after creating the namespaces."""

    def get_state(self) -> dict[str, Any]:
        """Return the state to persist, without the server's pid.

        Servers exit with the hub, so after a restart a saved pid could refer to an unrelated process.
        """
        return {key: value for key, value in super().get_state().items() if key != "pid"}


c = get_config()  # type: ignore[name-defined]  # noqa: F821

c.JupyterHub.bind_url = OPTIONS["url"]
c.JupyterHub.ssl_cert = OPTIONS["ssl_cert"]
c.JupyterHub.ssl_key = OPTIONS["ssl_key"]
c.JupyterHub.upgrade_db = True  # back up and migrate the database when JupyterHub's schema changes
# Debian's proxy has its dependencies in /usr/share/nodejs, which only Debian's build of Node.js searches.
node_path = os.pathsep.join(filter(None, ["/usr/share/nodejs", os.environ.get("NODE_PATH")]))
c.ConfigurableHTTPProxy.command = ["env", f"NODE_PATH={node_path}", *EXIT_WITH_HUB, OPTIONS["proxy"]]

c.JupyterHub.authenticator_class = LowercaseAuthenticator
c.PAMAuthenticator.allowed_groups = {OPTIONS["group"]}
c.PAMAuthenticator.allow_existing_users = False  # removal from the group revokes login
c.PAMAuthenticator.delete_invalid_users = True  # forget deleted accounts

idle_s = OPTIONS["idle_minutes"] * 60
activity_s = min(300, idle_s // 6)  # how often activity is reported and checked
c.JupyterHub.spawner_class = NamespaceSpawner
c.Spawner.cmd = [str(BIN / "labkit-singleuser")]
# Use Unix sockets. Over TCP, any local user could subscribe to a kernel's IOPub port and read its code and
# outputs.
c.Spawner.args = ["--KernelManager.transport=ipc"]
c.Spawner.args += [
    "--ServerApp.kernel_websocket_connection_class=labkit_oom_notice.Connection",
    # The server shuts down idle kernels itself, because an open browser tab prevents the hub from culling the
    # server.
    f"--MappingKernelManager.cull_idle_timeout={idle_s}",
    f"--MappingKernelManager.cull_interval={activity_s}",
    "--MappingKernelManager.cull_connected=True",
]
c.Spawner.mem_limit = OPTIONS["memory_limit"] or None
# Remove the cgroups only when the hub itself exits. Commands such as ``jupyterhub token`` also load this
# file.
if os.getpid() == OPTIONS["pid"]:
    atexit.register(cgroups.remove, {name: Path(folder) for name, folder in OPTIONS["cgroups"].items()})
# Ignore per-user server configuration, with which a student could serve arbitrary pages from the hub's
# origin.
c.Spawner.disable_user_config = True
c.Spawner.env_keep = []
c.Spawner.environment = {
    "PATH": "/usr/local/bin:/usr/bin:/bin",
    "LANG": "C.UTF-8",
    "LABKIT_CLUSTER": OPTIONS["launcher"],
    # Each student has a private /tmp, and this path is short enough for the kernels' Unix sockets.
    "JUPYTER_RUNTIME_DIR": "/tmp/jupyter",
    "JUPYTERHUB_ACTIVITY_INTERVAL": str(activity_s),
}
# Use long timeouts, because servers start slowly when a whole class logs in at once.
c.Spawner.start_timeout = c.Spawner.http_timeout = 300
c.Spawner.poll_interval = 5

c.JupyterHub.last_activity_interval = activity_s
c.JupyterHub.services = [
    {
        "name": "idle-culler",
        "command": [
            *EXIT_WITH_HUB,
            sys.executable,
            "-I",
            "-m",
            "jupyterhub_idle_culler",
            f"--timeout={idle_s}",
            f"--cull-every={activity_s}",
            # Also limit a server's age: a server may never become idle if a student leaves a cluster running.
            f"--max-age={max(idle_s, 24 * 3600)}",
        ],
    }
]
c.JupyterHub.load_roles = [
    {
        "name": "idle-culler",
        "services": ["idle-culler"],
        "scopes": ["list:users", "read:users:activity", "read:servers", "delete:servers"],
    }
]

# Run the administrator's settings with the same `c`, so that they can extend or override the values above.
if (local := HERE / "local_config.py").exists():
    exec(compile(local.read_bytes(), local, "exec"), {"c": c, "__file__": str(local)})
