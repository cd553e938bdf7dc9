"""The marker for tests that need a sandbox."""

import pytest

from grading.untrusted import sandbox

needs_sandbox = pytest.mark.skipif(bool(sandbox.lacking()), reason=f"no sandbox: {sandbox.lacking()}")
