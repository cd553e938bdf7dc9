"""Create the students' system accounts for the JupyterHub, and test which files they can access."""

import re
import secrets
import subprocess
from collections.abc import Iterator, Sequence
from pathlib import Path

from labkit.support.errors import CourseError

GROUP = "labkit-students"
"""Only members of this Unix group can log in."""
NAME = re.compile(r"[a-z_][a-z0-9_.-]{0,31}")
"""Matches a valid user name. Names must be lowercase, because JupyterHub lowercases them at login."""
NOBODY = 65534
"""The uid of the account "nobody"."""
FIRST_UID = 1000
"""Accounts with a lower uid than FIRST_UID belong to the system."""
LETTERS = "abcdefghijkmnpqrstuvwxyz23456789"
"""The characters of a password, without the easily confused l, 1, o and 0."""


def add_users(names: Sequence[str]) -> Iterator[tuple[str, str]]:
    """Add users to GROUP, creating any missing accounts, and yield (name, new password) for each.

    The password is "" for an account that already existed.
    """
    _require_valid(names)
    uids = {name: _uid(name) for name in names}
    for name, uid in uids.items():
        if uid is not None and (uid < FIRST_UID or uid == NOBODY):
            raise CourseError(f"{name} is a system account. Choose another name. No account was changed.")

    create_group()
    for name, uid in uids.items():
        if uid is None:
            password = _new_password()
            _create_account(name, password)
            yield name, password
        else:
            _run("gpasswd", "--add", name, GROUP)
            yield name, ""


def create_group() -> None:
    """Create the students' Unix group if it does not already exist."""
    _run("groupadd", "--force", GROUP)


def students_can(test: str, path: Path) -> bool:
    """Return True if students can access `path`. `test` is "-r" (read) or "-x" (execute or enter)."""
    process = subprocess.run(
        ["/bin/sh", "-c", 'test "$0" "$1"', test, path], user=NOBODY, group=GROUP, extra_groups=[]
    )
    return process.returncode == 0


def _new_password() -> str:
    """Return a random password of the form xxxx-xxxx-xxxx-xxxx."""
    groups = []
    for _ in range(4):
        letters = [secrets.choice(LETTERS) for _ in range(4)]
        groups.append("".join(letters))
    return "-".join(groups)


def _create_account(name: str, password: str) -> None:
    private_home = ["--key", "HOME_MODE=0700", "--key", "UMASK=077"]
    _run("useradd", "--create-home", *private_home, "--shell", "/bin/bash", "--groups", GROUP, name)
    try:
        _run("chpasswd", stdin=f"{name}:{password}\n")
    except CourseError as error:
        raise CourseError(f"{error}\n{name} has no password yet. Set one with: passwd {name}") from error


def _require_valid(names: Sequence[str]) -> None:
    for name in names:
        if not NAME.fullmatch(name):
            raise CourseError(
                f"{name!r} is not a valid user name. Use up to 32 lower-case letters, digits, '_', '.' or "
                "'-', starting with a letter. No account was changed."
            )


def _uid(name: str) -> int | None:
    import pwd  # imported here because Windows has no pwd, and the other commands must run on Windows

    try:
        return pwd.getpwnam(name).pw_uid
    except KeyError:
        return None


def _run(*command: str, stdin: str = "") -> None:
    environment = {"PATH": "/usr/sbin:/usr/bin:/sbin:/bin"}
    try:
        process = subprocess.run(command, input=stdin, env=environment, capture_output=True, text=True)
    except FileNotFoundError as error:
        raise CourseError(f"{command[0]} is missing. On Debian and Ubuntu: apt install passwd") from error
    if process.returncode:
        raise CourseError(f"{' '.join(command)} failed: {process.stderr.strip()}")
