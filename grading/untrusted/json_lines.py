"""Encode and parse the JSON lines that the judge exchanges with a submission's processes.

>>> from_line(to_line({"problems": []}))
{'problems': []}
"""

import json
from typing import Any, NoReturn


def to_line(value: Any) -> bytes:
    """Encode a value as one line of JSON."""
    return _to_json(value).encode() + b"\n"


def from_line(line: bytes) -> dict[str, Any]:
    """Parse an untrusted line as a JSON object. Raises ValueError for anything else."""
    try:
        value = _from_json(line.decode())
    except RecursionError:
        raise ValueError("it is nested too deeply") from None
    if type(value) is not dict:
        raise ValueError("it is not a JSON object")
    has_unicode_escape = b"\\u" in line
    if has_unicode_escape:
        json.dumps(value, ensure_ascii=False).encode()  # raises on lone surrogates
    return value


def _refuse_constant(name: str) -> NoReturn:
    raise ValueError(f"{name} is not a JSON number")


_to_json = json.JSONEncoder(separators=(",", ":")).encode
_from_json = json.JSONDecoder(parse_constant=_refuse_constant).decode
"""The encoder and decoder are reused. With options, ``json.dumps`` and ``json.loads`` build one per call."""
