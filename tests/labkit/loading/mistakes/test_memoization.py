"""Which uses of a shared dict count as the cache of a pure function."""

import runpy
import textwrap
from pathlib import Path

import pytest

from labkit.loading.mistakes.shared import is_memo

CACHES = [
    "if a not in cache:\n    cache[a] = a * a\nreturn cache[a]",
    "return cache.setdefault((a, b), a + b)",
    "key = a, b\nreturn cache.setdefault(key, a + b)",
    "return self.cache.setdefault(a, a * a)",
    "result = cache.get(a)\nif result is None:\n    result = cache[a] = a * a\nreturn result",
    "if a < 0:\n    return 0\nreturn cache.setdefault(a, a * a)",
    "if a in cache:\n    return cache[a]\ncache[a] = a\nreturn a",
]
SHARED_STATE = [
    "return a",
    "return cache.setdefault(a, len(cache))",
    "cache[a] = 1\nreturn cache[b]",
    "return cache.setdefault(a, b)",
    "return self.cache.setdefault(a, self.id)",
    "cache[a] = 1",
    "cache[a] = 1\nreturn",
    "return a in cache",
    "result = cache[a]\ndel cache[a]\nreturn result",
    "if a in cache:\n    return 0\nreturn cache.setdefault(a, 1)",
]


@pytest.mark.parametrize("body", CACHES + SHARED_STATE)
def test_a_cache_is_keyed_by_all_inputs_and_its_entry_is_returned(body: str, tmp_path: Path) -> None:
    path = tmp_path / "program.py"
    path.write_text("def function(self, a, b):\n" + textwrap.indent(body, "    ") + "\n", encoding="utf-8")
    function = runpy.run_path(str(path))["function"]

    assert is_memo({1: 1}, "cache", [function]) == (body in CACHES)
    assert not is_memo({1: []}, "cache", [function])  # callers would share a mutable result
