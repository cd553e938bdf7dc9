"""Talk to the course's JupyterLab extension, which is in ``labkit/notebook/labextensions``.

The extension adds the notebook's path to each request to run a cell. Only then does the kernel ask for a
save, so no other editor is waited for.
"""

import time
from typing import Any

from labkit.support.shell import PATH_KEY, notebook_file, notebook_shell, request_metadata

SAVE_REQUEST = "labkit_save_request"
"""The type of the kernel's message. The reply arrives as input, since a busy kernel receives nothing else."""
SAVE_TIMEOUT_S = 10.0
POLL_MS = 20
CARD_KEY = "labkit_card"
"""The key, in an output's metadata, under which the extension finds a card that is to be replaced."""
SAVE_PROBLEMS = {
    "changed": "The notebook was not saved, because its file was changed elsewhere, as in another window.",
    "failed": "JupyterLab could not save the notebook.",
    "unconfirmed": "JupyterLab did not confirm that it saved the notebook.",
}


class NotSaved(Exception):
    """Raised if JupyterLab was asked to save the notebook, and did not confirm it."""


def save_notebook() -> bool:
    """Save the notebook as it is on the screen, or raise NotSaved. Return False in other editors."""
    shell = notebook_shell()
    if PATH_KEY not in request_metadata(shell) or notebook_file(shell) is None:
        return False
    kernel = shell.kernel
    request = kernel.session.send(kernel.iopub_socket, SAVE_REQUEST, {}, parent=shell.get_parent())
    outcome = _outcome_of(request, kernel)
    if outcome != "saved":
        raise NotSaved(SAVE_PROBLEMS[outcome])
    return True


def _outcome_of(request: dict[str, Any], kernel: Any) -> str:
    """Wait for the reply to `request`, and skip the replies to earlier requests that timed out."""
    deadline = time.monotonic() + SAVE_TIMEOUT_S
    while time.monotonic() < deadline:
        if kernel.stdin_socket.poll(POLL_MS):
            _, reply = kernel.session.recv(kernel.stdin_socket)
            if reply["parent_header"].get("msg_id") == request["msg_id"]:
                return str(reply["content"]["outcome"])
    return "unconfirmed"


def show_replaceable(exercise: str, output: dict[str, str]) -> None:
    """Display an exercise's card, so that ``replace_card`` can find it."""
    from IPython.display import display

    card = _card_id(exercise)
    display(output, raw=True, display_id=card, metadata={CARD_KEY: card})


def replace_card(exercise: str, output: dict[str, str]) -> None:
    """Replace the cards that ``show_replaceable`` has displayed, in whichever cells they are."""
    from IPython.display import update_display

    update_display(output, raw=True, display_id=_card_id(exercise))


def _card_id(exercise: str) -> str:
    return f"check-{exercise}"
