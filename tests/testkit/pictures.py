"""Small pictures, and Markdown cells that they are pasted into."""

import base64
import struct
import zlib

JPEG = base64.b64encode(
    bytes.fromhex(
        "ffd8"
        f"ffdb004300{'01' * 64}"
        "ffc0000b080008000801011100"
        f"ffc400140001{'00' * 16}"
        f"ffc400141001{'00' * 16}"
        "ffda0008010100003f003f"
        "ffd9"
    )
).decode()
"""A grey square of 8 by 8 pixels, in Base64."""


def png(width=8, height=8, padding=0):
    """Return a black PNG in Base64, with `padding` extra bytes."""
    chunks = [
        b"IHDR" + struct.pack(">II5B", width, height, 1, 0, 0, 0, 0),
        b"paDd" + bytes(padding),
        b"IDAT" + zlib.compress(bytes((1 + width // 8) * height)),
        b"IEND",
    ]
    framed = ((len(chunk) - 4).to_bytes(4) + chunk + zlib.crc32(chunk).to_bytes(4) for chunk in chunks)
    return base64.b64encode(b"\x89PNG\r\n\x1a\n" + b"".join(framed)).decode()


def pasted(source, data, media_type="image/png", name="image.png"):
    attachments = {name: {media_type: data}}
    return {"cell_type": "markdown", "metadata": {}, "source": source, "attachments": attachments}
