"""A test can open its own browser while a fixture has one open."""

import asyncio
from contextlib import ExitStack

import pytest

from tests.browser.harness import chromium


@pytest.mark.browser
def test_browsers_overlap_and_leave_no_event_loop_running():
    with ExitStack() as first:
        first.enter_context(chromium())
        with chromium() as second:
            first.close()
            assert second.new_page().evaluate("1 + 1") == 2
    assert asyncio.run(asyncio.sleep(0, "done")) == "done"
