"""Convert mark sheets and submitted files to UTF-8. Run it in the class folder (docs/upgrading.md)."""

import json
import os
import re
from pathlib import Path

SUFFIXES = {"marks": (".csv", ".tsv", ".txt"), "submitted": (".py", ".py.txt")}


def decoded(data: bytes, encoding: str) -> str | None:
    try:
        return data.decode(encoding)
    except UnicodeError, LookupError:
        return None


def main() -> None:
    for folder, suffixes in SUFFIXES.items():
        for path in sorted(Path(folder).rglob("*")):
            if path.is_symlink() or not path.is_file() or not path.name.lower().endswith(suffixes):
                continue
            data, times = path.read_bytes(), path.stat()
            if b"\0" in data or decoded(data, json.detect_encoding(data)) is not None:
                continue
            coding_line = re.match(rb"(?:.*\n)??[ \t]*#.*?coding[:=][ \t]*([-\w.]+)", data)
            declared = decoded(data, coding_line[1].decode()) if coding_line else None
            text = declared or decoded(data, "cp1252")
            if text:
                path.write_bytes(text.encode("utf-8-sig"))
                os.utime(path, ns=(times.st_atime_ns, times.st_mtime_ns))
            print("Converted" if text else "Save as UTF-8 in an editor:", ascii(str(path)))


if __name__ == "__main__":
    main()
