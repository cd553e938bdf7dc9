"""Pack the grader's own copy of labkit as a wheel for the students' environment.

Students then use the same labkit version as the grader, and no download or build tool is needed. The wheel
omits the labs, because the instructor releases those separately.
"""

import base64
import hashlib
import zipfile
from importlib import metadata
from pathlib import Path

from labkit.course.files.location import KIT_FOLDER, PACKED
from labkit.support.errors import CourseError

WHEEL = b"Wheel-Version: 1.0\nGenerator: labkit-grader\nRoot-Is-Purelib: true\nTag: py3-none-any\n"


def write_wheel(folder: Path) -> Path:
    """Write the wheel in `folder`, and return its path. The build is reproducible, byte for byte."""
    try:
        kit = metadata.distribution("labkit")
    except metadata.PackageNotFoundError as error:
        raise CourseError("labkit is not installed. In a clone, run: make hub") from error

    contents = _package_files()
    dist_info = f"labkit-{kit.version}.dist-info"
    for name in ("METADATA", "entry_points.txt"):
        contents[f"{dist_info}/{name}"] = (kit.read_text(name) or "").encode()
    contents[f"{dist_info}/WHEEL"] = WHEEL

    record = [f"{name},sha256={_digest(content)},{len(content)}\n" for name, content in contents.items()]
    record.append(f"{dist_info}/RECORD,,\n")
    contents[f"{dist_info}/RECORD"] = "".join(record).encode()

    target = folder / f"labkit-{kit.version}-py3-none-any.whl"
    with zipfile.ZipFile(target, "w") as wheel:
        for name, content in contents.items():
            wheel.writestr(zipfile.ZipInfo(name), content)
    return target


def _package_files() -> dict[str, bytes]:
    """Return labkit's files by their path in the wheel, without PACKED, its bundled copy of the labs."""
    package = KIT_FOLDER
    return {
        path.relative_to(package.parent).as_posix(): path.read_bytes()
        for path in sorted(package.rglob("*"))
        if path.is_file() and not path.is_relative_to(PACKED) and path.parent.name != "__pycache__"
    }


def _digest(content: bytes) -> str:
    return base64.urlsafe_b64encode(hashlib.sha256(content).digest()).decode().rstrip("=")
