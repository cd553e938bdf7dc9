"""A fixture that starts the template of the nodes' processes."""

import pytest

from grading.untrusted.channel import Template


@pytest.fixture(scope="module")
def host():
    with Template() as template:
        yield template
