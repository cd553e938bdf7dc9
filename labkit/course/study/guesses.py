"""Save and read a learner's guess for a prediction question.

Take a question with the key "stale_read" and the options ``{"yes": "Yes, it can", "no": "Never"}``.
A click on "Never" is saved as ``{"stale_read": "no"}``. Since only keys are saved, authors can reword
questions and options without losing guesses. A question without a key is saved under its text, as in earlier
releases; a lab's ``reworded_predictions.json`` maps those old texts to keys.
"""

import json
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from labkit.course.files.lab_contents import Lab
from labkit.course.program import progress_file
from labkit.support.errors import CourseError

REWORDED_FILE = "reworded_predictions.json"


class NotAnOption(ValueError):
    """A guess or an outcome is not among a question's options."""


@dataclass(frozen=True, slots=True)
class PosedQuestion:
    """A prediction question. Its guess is saved under `key`; `options` maps option keys to their labels."""

    lab: Lab
    key: str
    text: str
    options: Mapping[Any, str]

    @property
    def _has_stable_key(self) -> bool:
        """Whether the author chose the key. Otherwise it is made of the exercise id and the text."""
        return self.key.isidentifier()

    def guess(self) -> Any:
        """Return the saved guess, or None if there is no guess or its option has been removed."""
        guess = read_guess(self.lab, self.key)
        must_be_option = self._has_stable_key and bool(self.options)
        if must_be_option and guess not in list(self.options):  # a list, since a guess may be unhashable
            return None
        return guess

    def save(self, guess: Any) -> Any:
        """Save a guess, given as an option's key or label, and return the stored value."""
        if self._has_stable_key:
            guess = self.option(guess)
        progress_file.remember(self.lab, "predictions", self.key, guess)
        return guess

    def option(self, value: Any) -> Any:
        """Look up an option by key or label, and return its key. If there are no options, return `value`."""
        if not self.options:
            return value
        for option_key in self.options:
            if str(option_key) == str(value):
                return option_key
        for option_key, label in self.options.items():
            if label == str(value):
                return option_key
        keys = ", ".join(map(repr, self.options))
        raise NotAnOption(f"{value!r} is not an option; use one of {keys}")

    def label(self, value: Any) -> str:
        """Return the label of the option with key `value`, or ``str(value)`` for a free-form answer."""
        return next((text for option_key, text in self.options.items() if option_key == value), str(value))


def read_guess(lab: Lab, key: str) -> Any:
    """Return a saved guess, or None.

    Entries in the old format are converted on each read and left unchanged on disk, because old notebooks
    still use them.
    """
    saved = progress_file.kept(lab)["predictions"]
    if key in saved:
        return saved[key]
    for old_text, migration in reworded(lab).items():
        if migration and migration["key"] == key and old_text in saved:
            old_guess = saved[old_text]
            option_keys = migration.get("options", {})
            return option_keys.get(str(old_guess), old_guess)
    return None


def reworded(lab: Lab) -> dict[str, Any]:
    """Load the migration table for guesses that earlier releases saved under the question's text.

    It maps each old text to the question's key and option keys, or to None if the question was removed::

        {"7.1 Can a read be stale?": {"key": "stale_read", "options": {"Never": "no"}}}
    """
    path = lab.folder / REWORDED_FILE
    try:
        return dict(json.loads(path.read_text(encoding="utf-8"))) if path.exists() else {}
    except (ValueError, TypeError) as error:
        raise CourseError(f"{path} is damaged ({error}); delete it, then run labkit lab") from None
