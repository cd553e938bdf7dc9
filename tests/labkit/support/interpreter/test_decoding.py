"""A user's file is decoded as Unicode or refused. ``json.detect_encoding`` is undocumented."""

from pathlib import Path

import pytest

from labkit.support.interpreter.decoding import NotUnicode, decode, read_text

TEXT = "Name\nŁukasz\n"


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16", "utf-16-le", "utf-16-be", "utf-32"])
def test_unicode_is_decoded_without_its_byte_order_mark(encoding: str) -> None:
    assert decode(TEXT.encode(encoding), "class.csv") == TEXT
    assert decode("".encode(encoding), "class.csv") == ""


@pytest.mark.parametrize("encoding", ["cp1252", "cp1250", "mac-roman", "gbk"])
def test_a_legacy_encoding_is_refused_unless_the_text_is_ascii(encoding: str) -> None:
    assert decode("Name\nJose\n".encode(encoding), "class.csv") == "Name\nJose\n"
    with pytest.raises(NotUnicode, match=r"^class.csv is not UTF-8 text \(line 2\); save it as UTF-8$"):
        decode("Name\nJosé\n".encode(encoding), "class.csv")


def test_a_file_is_read_with_unix_line_endings(tmp_path: Path) -> None:
    (tmp_path / "file").write_bytes("a\r\nb\rc\n".encode("utf-16"))
    assert read_text(tmp_path / "file") == "a\nb\nc\n"
