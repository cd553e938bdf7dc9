"""Each picture in a student's text is either kept for the marker or reported."""

import json
import random
import re
from pathlib import Path

import pytest
from markdown_it import MarkdownIt

from labkit.course.files.document import Document
from labkit.course.files.markdown_images import images_in
from labkit.course.files.notebook_file import cells_in
from tests.testkit.pictures import JPEG, pasted, png

PASTED = "![image.png](attachment:image.png)"


def read(*cells):
    return Document(cells_in(json.dumps({"nbformat": 4, "cells": cells}).encode(), Path("a.ipynb")))


@pytest.mark.parametrize(
    "cell",
    [
        pasted(PASTED, png()),
        pasted(PASTED, [png()[:20] + "\n", png()[20:]]),
        pasted(PASTED, png(), "image/jpeg"),
        pasted(f"```\ncode\n```\n`a` {PASTED} `b`", png()),
        pasted(f"1. ```python\n   code\n   ```\n\n{PASTED}", png()),
        pasted(f"- ```\n\tcode\n\t```\n\n{PASTED}", png()),
        pasted(f"Traceback:\n    log[9]\n    ~~~^^^\nIndexError\n\n{PASTED}", png()),
        pasted(f"~~~\n    log[9]\n    ~~~^^^\n~~~\n{PASTED}", png()),
        pasted(f"<pre>\nlog[9]\n\n~~~^^^\n</pre>\n\n{PASTED}", png()),
        pasted(f"<!--\n```\n-->\n{PASTED}", png()),
        pasted(f"- a\n  - b\n    ```\n    ![](code)\n    ```\n\n    {PASTED}", png()),
        pasted(f"1. ```\n   never closed\n2. {PASTED}", png()),
        pasted(f"`wrapped\ncode` {PASTED} `b`", png()),
        pasted(f"a|b\n-|-\nit`s|1\n{PASTED}|`c`", png()),
        pasted('<div>\n    <img src="attachment:image.png">\n</div>', png()),
        pasted(r"![Keys in \[0, 9)](attachment:image.png)", png()),
        pasted('<img alt="primary -> backup" src="attachment:image.png">', png()),
        pasted('![p99 [ms]](attachment:image.png "Title")', png()),
        pasted("![](attachment:a%20(1).png)", png(), name="a (1).png"),
        pasted("![](<attachment:a b.png>)", png(), name="a b.png"),
        pasted('<IMG width=50\n src="attachment:image.png"/>', png()),
        pasted("![a][Fig]\n\n[fig]: attachment:image.png", png()),
        pasted(f"![](data:image/png;base64,{png()})", ""),
        pasted(f"![][a]\n\n[a]: data:image/png;base64,{png()}\nMore text", ""),
    ],
)
def test_a_picture_is_found_in_any_markup(cell):
    document = read(cell)
    assert [figure["url"] for figure in document.figures] == [f"data:image/png;base64,{png()}"]
    assert not list(document.warnings())


@pytest.mark.parametrize(
    ("cell", "reason"),
    [
        (pasted(PASTED, png(padding=2_000_000)), "the limit is 2,000,000"),
        (pasted(PASTED, png(8000, 8000)), "pixels"),
        (pasted(PASTED, png()[:60]), "damaged"),
        (pasted(PASTED, JPEG[:-8], "image/jpeg"), "damaged"),
        (pasted(PASTED, "<svg/>", "image/svg+xml"), "neither a PNG nor a JPEG"),
        (pasted(PASTED, {"é": 1}), "neither a PNG nor a JPEG"),
        (pasted("<svg width='1'></svg>", ""), "neither a PNG nor a JPEG"),
        (pasted("![](data:image/svg+xml,%3Csvg/%3E)", ""), "neither a PNG nor a JPEG"),
        (pasted(PASTED, png(), name="other.png"), "no such attachment"),
        (pasted("![](image.png)", png()), "a link"),
        (pasted("<img src=https://example.invalid/a.png>", ""), "a link"),
        (pasted(PASTED * 3, png(padding=1_900_000)), "together exceed"),
        (pasted(PASTED * 51, png()), "more than 50"),
        (pasted("x" * 100_000 + PASTED, png()), "only 100,000 characters"),
    ],
)
def test_a_picture_that_cannot_be_shown_gets_a_warning(cell, reason):
    (warning,) = read(cell).warnings()
    assert reason in warning


@pytest.mark.parametrize("text", ["`![](a)`", "```\n![](a)\n```", "<!-- ![](a) -->", r"\![](a)", "vec![1]"])
def test_quoted_markup_is_no_picture(text):
    assert read(pasted(text, "")).figures == []


def test_a_data_url_does_not_count_as_text():
    document = read(pasted(f"![](data:image/png;base64,{png(padding=200_000)}) The end.", ""))
    assert document.prose[0].endswith("The end.")


PREFIXES = [
    "",
    "",
    "",
    "",
    " ",
    "  ",
    "   ",
    "    ",
    "      ",
    "\t",
    "- ",
    "1. ",
    "10) ",
    "  - ",
    "> ",
    "> - ",
]
LINES = ["", "", "text", "```", "```py", "````", "~~~", "~~~^^^", "# Title", "---", "a `b", "`![](@)`"]
LINES += ["![](@)"] * 4


def random_markdown(generator):
    lines = [generator.choice(PREFIXES) + generator.choice(LINES).replace("@", f"p{n}") for n in range(8)]
    return generator.choice(["\n", "\r\n"]).join(lines)


def test_the_pictures_are_those_that_a_commonmark_parser_finds():
    generator, parser = random.Random(1), MarkdownIt()
    for _ in range(300):
        text = random_markdown(generator)
        expected = re.findall(r'<img src="(\w+)"', parser.render(text))
        assert [image.target for image in images_in(text)] == expected, text
