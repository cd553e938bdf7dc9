"""No message or page suggests installing by bare name: on PyPI, that name belongs to an unrelated project."""

import re
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[2]
TEXTS = (
    *(
        "*.md",
        "*.toml",
        "*.txt",
        "*.yml",
        "Makefile",
        "postBuild",
        ".ci/*",
        "docs/**/*.md",
        "datasets/**/*.md",
    ),
    *(
        f"{folder}/**/*.{suffix}"
        for folder in ("labkit", "grading")
        for suffix in ("py", "md", "toml", "txt")
    ),
    *(f"labs/**/*.{suffix}" for suffix in ("py", "md", "ipynb")),
)
NAME = r"""["'`]?labkit(?:[-_]solutions)?(?![\w/-]|\.\w|(?:\[[\w,]+\])? ?@)"""
"""The name of either distribution, unless it begins a path, a wheel's file name or ``name @ URL``."""
OPTIONS = r"(?:-[\w-]+ )*"
BY_NAME = re.compile(
    rf"(?:\b(?:re)?install|\buv add|\buvx|\bpipx run|\bpip download|\binject labkit) {OPTIONS}{NAME}"
    rf"|--(?:with|from) {NAME}"
    r"|(?<![\w/])labkit\[[\w,]+\](?! ?@)"
    r"|^\s*- labkit\s*$"
    r"|\b(?:on|to) (?:your|a) package index",
    re.IGNORECASE,
)
WARNING = re.compile(r"\b(?:do not|don't|never)\b[^.;:]*$", re.IGNORECASE)


def leads_to_pypi(line: str) -> bool:
    """Whether the line suggests installing by name, other than in a clause that warns against it."""
    return any(not WARNING.search(line[: found.start()]) for found in BY_NAME.finditer(line))


@pytest.mark.parametrize(
    "line",
    [
        "pip install labkit",
        "python -m pip install --user --upgrade labkit==1",
        "needs labkit[grading]",
        "Install labkit again with pip.",
        "On Windows, install labkit in WSL2.",
        "uv tool install 'labkit'",
        "pipx inject labkit labkit-solutions",
        "uvx labkit lab",
        "      - labkit",
        "Hand that out, or put it on your package index.",
        "Do not use sudo. Run pip install labkit.",
    ],
)
def test_the_scan_finds_an_install_by_name(line: str) -> None:
    assert leads_to_pypi(line)


@pytest.mark.parametrize(
    "line",
    [
        "pip install .",
        "pip install labkit-2026.1.2.304-py3-none-any.whl",
        "pip install 'labkit[grading] @ git+URL'",
        "pipx inject labkit ./grading",
        "pip uninstall labkit",
        "Do not run `pip install labkit`: that is an unrelated project.",
    ],
)
def test_the_scan_accepts_paths_urls_and_warnings(line: str) -> None:
    assert not leads_to_pypi(line)


@pytest.mark.slow
def test_no_message_or_page_suggests_installing_by_name() -> None:
    files = sorted({path for pattern in TEXTS for path in ROOT.glob(pattern) if path.is_file()})
    assert ROOT / "labkit/command/doctor.py" in files
    found = [
        f"{path.relative_to(ROOT)}:{number}: {line.strip()[:200]}"
        for path in files
        for number, line in enumerate(path.read_text(encoding="utf-8").splitlines(), 1)
        if ("labkit" in line or "package index" in line) and leads_to_pypi(line)
    ]
    assert found == [], "name the Git URL, the wheel file or the checkout"
