"""Install the project into the virtual environment that runs this script: ``install.py '.[dev]'``.

uv is several times as fast as pip, but does not read pip's settings. Those with an equivalent are
passed on to it. pip installs if there is any other setting, or if uv is unavailable or fails.
"""

from __future__ import annotations

import ast
import fcntl
import os
import shutil
import subprocess
import sys
import sysconfig
from contextlib import suppress
from pathlib import Path

SITE_PACKAGES = Path(sysconfig.get_path("purelib"))
PINNED = ["--constraint", "constraints.txt"]
PIP_INSTALL = ["pip", "install", "--quiet", "--disable-pip-version-check", "--no-compile", *PINNED]

SECTIONS = ("global", "install", ":env:")
"""The sections of ``pip config list`` that apply to ``pip install``. A later one overrides an earlier one."""
UV_VARIABLES = {
    "index-url": "UV_INDEX_URL",
    "extra-index-url": "UV_EXTRA_INDEX_URL",
    "timeout": "UV_HTTP_TIMEOUT",
    "default-timeout": "UV_HTTP_TIMEOUT",
    "retries": "UV_HTTP_RETRIES",
}
"""A URL may contain a password, which other users could read in a command line."""
WITHOUT_EFFECT = {
    "break-system-packages",
    "config-file",  # its settings are listed too
    "disable-pip-version-check",
    "no-color",
    "no-input",
    "progress-bar",
    "require-virtualenv",
    "root-user-action",
}
"""The settings that do not affect a quiet installation into a virtual environment."""

NEVER_IMPORTED = r"site-packages/(.*/tests|ray/(data|llm|rllib|serve|train|tune))/"
"""The packages' own tests and Ray's machine learning libraries, which are a third of the source code."""


class NeedsPip(Exception):
    """uv cannot do the installation. The message gives the reason."""


def run(*arguments: str, env: dict[str, str] | None = None) -> subprocess.CompletedProcess[str]:
    """Run a module of this environment, and capture its output."""
    command = [sys.executable, "-m", *arguments]
    return subprocess.run(command, env=env, capture_output=True, text=True, errors="replace")


def forget_partial_packages() -> None:
    """Delete the metadata of packages whose installation was interrupted, so that they are installed again.

    Otherwise, both installers would skip them. Each finishes a package by writing a RECORD that, unlike
    the one in the wheel, lists the file INSTALLER.
    """
    for metadata in SITE_PACKAGES.glob("*.dist-info"):
        record = metadata / "RECORD"
        if not record.exists() or f"{metadata.name}/INSTALLER,".encode() not in record.read_bytes():
            shutil.rmtree(metadata)


def pip_settings() -> dict[str, str]:
    """Return the settings that ``pip install`` takes from its configuration files and variables."""
    # With the setting `quiet`, pip would list nothing.
    listing = run("pip", "config", "list", env=os.environ | {"PIP_QUIET": "0", "PIP_VERBOSE": "0"})
    if listing.returncode or ":env:.quiet=" not in listing.stdout:
        raise NeedsPip("its settings could not be read")
    settings = {}
    for section in SECTIONS:
        for line in listing.stdout.splitlines():
            key, _, quoted = line.partition("=")
            if key.startswith(f"{section}.") and (value := ast.literal_eval(quoted)):
                settings[key.removeprefix(f"{section}.")] = value
    del settings["quiet"], settings["verbose"]
    return settings


def translate(settings: dict[str, str]) -> tuple[list[str], dict[str, str]]:
    """Return the options and the variables that make uv follow these settings of pip."""
    # Like pip, trust the system's certificates, and look for a version in every index.
    options = ["--system-certs", "--index-strategy=unsafe-best-match"]
    variables = {}
    for name, value in settings.items():
        may_have_password = "@" in value
        if name in UV_VARIABLES:
            variables[UV_VARIABLES[name]] = " ".join(value.split())
        elif name in ("constraint", "find-links") and not may_have_password:
            options += [f"--{name}={os.path.expanduser(item)}" for item in value.split()]
        elif name == "cert":
            options.append(f"--cert={os.path.expanduser(value)}")
        elif name == "no-index" and value.lower() in ("1", "true", "yes", "on"):
            options.append("--no-index")
        elif name == "no-cache-dir":  # pip disables its cache for any value
            options.append("--no-cache")
        elif name not in WITHOUT_EFFECT:
            raise NeedsPip(f"uv would ignore the setting {name}")
    return options, variables


def install_with_uv(project: str) -> None:
    """Install uv with pip, and then the project with uv. Raises NeedsPip if that is not possible."""
    options, variables = translate(pip_settings())
    # If the index asks for a password or does not answer, the installation with pip shows that.
    if run(*PIP_INSTALL, "--no-input", "--retries=1", "--only-binary=uv", "uv").returncode:
        raise NeedsPip("uv is not available")

    # Only pip's settings choose the packages, so that both installers give the same result.
    inherited = {
        name: value
        for name, value in os.environ.items()
        if not name.startswith("UV_") or name == "UV_CACHE_DIR"
    }
    command = ["uv", "pip", "install", "--quiet", "--no-config", "--python", sys.executable, *PINNED]
    done = run(*command, *options, "--editable", project, env=inherited | variables)
    if done.returncode:
        raise NeedsPip(f"uv failed with status {done.returncode}\n{done.stderr}".strip())


def install(project: str) -> None:
    forget_partial_packages()
    if not any(SITE_PACKAGES.glob("pip-*.dist-info")):  # the environment's creation was interrupted
        subprocess.run([sys.executable, "-m", "ensurepip", "--default-pip"], check=True)
    try:
        install_with_uv(project)
    except NeedsPip as reason:
        print(f"Installing with pip, which is slower, because {reason}", flush=True)
        forget_partial_packages()
        subprocess.run([sys.executable, "-m", *PIP_INSTALL, "--editable", project], check=True)
    # The grader's sandbox cannot store bytecode, so it would compile these modules for each submission.
    # Like pip, ignore the files that do not compile.
    run("compileall", "-qq", "-j", "0", "-x", NEVER_IMPORTED, str(SITE_PACKAGES))


def main() -> None:
    if len(sys.argv) != 2 or sys.prefix == sys.base_prefix:
        sys.exit("Usage: .venv/bin/python .ci/install.py PROJECT")
    with Path(sys.prefix, "install.lock").open("w") as lock:
        try:
            with suppress(OSError):  # some network file systems have no locks
                fcntl.flock(lock, fcntl.LOCK_EX)  # make may be installing in another terminal
            install(sys.argv[1])
        except subprocess.CalledProcessError:
            sys.exit("The installation failed. Fix the error above, and run make again to resume it.")
        except KeyboardInterrupt:
            sys.exit("The installation was interrupted. Run make again to resume it.")


if __name__ == "__main__":
    main()
