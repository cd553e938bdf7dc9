"""Search a built website for solutions, hidden checks, hints and local paths.

Run it on any folder with ``python -m docs.website.notebooks.leaks FOLDER``. It looks for runs of ten words,
lines of five or more, and compound names. The descriptions of the real bugs are exempt, and so is text in a
student's files other than the notes. It cannot find a paraphrase, or text in a raster image.
"""

import argparse
import base64
import html
import re
import sys
import zipfile
import zlib
from collections.abc import Iterator
from io import BytesIO
from pathlib import Path
from urllib.parse import unquote

from docs.website.notebooks.confidential import course_needles
from grading.content.course import ROOT

TAG = re.compile(r"</?[a-zA-Z][^<>]*>")
BASE64 = re.compile(r"base64,([A-Za-z0-9+/]+)")
INVENTORY_HEADER = b"compressed using zlib.\n"
"""The end of the header of Sphinx's ``objects.inv``."""
LOCAL_PATH = re.compile(
    "|".join([re.escape(f"{ROOT}/"), r"labkit-(?:course|site)-\w{8}\b", r"ipykernel_\d+", r"/site-packages/"])
)


def leaks(site: Path) -> list[str]:
    """Return a message for each file below `site` and each secret that it contains.

    Raises FileNotFoundError if `site` has no files.
    """
    paths = sorted(path for path in site.rglob("*") if path.is_file())
    if not paths:
        raise FileNotFoundError(f"{site} is not a folder with a built website")
    needles = course_needles()
    messages = []
    for path in paths:
        search = needles.found_in_index if path.name == "searchindex.js" else needles.found_in
        examples: dict[str, str] = {}
        for text in set(_readings(path.read_bytes())):
            for needle, origin in sorted(search(text).items()):
                examples.setdefault(origin, " ".join(needle))
            if local := LOCAL_PATH.search(text):
                examples["a local path"] = local[0]
        name = path.relative_to(site).as_posix()
        messages += [f'{name} contains {origin}: "{text}"' for origin, text in sorted(examples.items())]
    return messages


def _readings(data: bytes) -> Iterator[str]:
    """Yield the texts that a file contains: with and without markup, and those of embedded files."""
    if zipfile.is_zipfile(BytesIO(data)):
        with zipfile.ZipFile(BytesIO(data)) as archive:
            for name in archive.namelist():
                yield from _readings(archive.read(name))
    elif data.startswith(b"\x1f\x8b"):
        yield from _readings(zlib.decompress(data, wbits=31))
    elif data.startswith(b"# Sphinx inventory"):
        yield from _readings(zlib.decompress(data.partition(INVENTORY_HEADER)[2]))
    else:
        text = data.decode(errors="replace")
        for encoded in BASE64.findall(text):
            yield from _readings(base64.b64decode(encoded + "A" * (-len(encoded) % 4)))
        text = BASE64.sub("", text).replace("\\u003c", "<").replace("\\u003e", ">").replace("\\u0026", "&")
        for reading in {text, TAG.sub(" ", text)}:  # the first has the attributes, such as tooltips
            yield html.unescape(html.unescape(reading))  # markup in an attribute is escaped twice
            if "%20" in reading:
                yield unquote(reading)


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m docs.website.notebooks.leaks", description=__doc__)
    parser.add_argument("folder", type=Path, help="a built website")
    try:
        found = leaks(parser.parse_args().folder)
    except FileNotFoundError as error:
        parser.error(str(error))
    print("\n".join(found) or "No solution, hidden check, hint or local path was found.")
    sys.exit(bool(found))


if __name__ == "__main__":
    main()
