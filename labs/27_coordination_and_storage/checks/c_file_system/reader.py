"""Public checks for exercise 27.8: the record reader."""

from __future__ import annotations

from collections.abc import Sequence

from given_c_api import RECORD_HEADER_SIZE, RECORD_MAGIC, encode_record, write_at

from labkit import Requirement, checks, expect, seeded_random
from labkit.testing import Program, trial

SOURCE = "Ghemawat et al. 2003, section 2.7.2"
A, B, C = encode_record(700, b"A"), encode_record(2, b"B"), encode_record(0, b"C")
CHECKSUM = "which fields you trust before you have verified the checksum"


def expect_payloads(
    program: Program, case: str, chunks: Sequence[bytes], *wanted: bytes, look_at: str = ""
) -> None:
    found = program.call("read_records", tuple(chunks))
    shown = list(found) if isinstance(found, tuple) else found
    expect(
        found == wanted,
        f"{case}: got {shown!r}, expected {list(wanted)!r}, from read_records({tuple(chunks)!r})",
        look_at=look_at,
    )


@Requirement("read_records returns one payload for each id with an intact record, in file order")
def try_random_files(program: Program, count: int) -> None:
    random = seeded_random()
    for _ in range(trial().count(count)):
        payloads = {
            one: bytes(random.choices(b"ab\0\xfe", k=random.randint(0, 5))) + b"z"
            for one in random.sample(range(2**16), 4)
        }
        chunks, intact = [b""], {}
        for record_id in random.choices(list(payloads), k=7):
            record = encode_record(record_id, payloads[record_id])
            if random.random() < 0.6:
                intact[record_id] = payloads[record_id]
            else:  # "?" keeps two neighbouring fragments from forming a record
                cut = random.randrange(RECORD_HEADER_SIZE, len(record))
                record = random.choice((record[:cut], b"?" + record[cut:]))
            chunks[-1] += record + bytes(random.choice((0, 0, 1, 9)))
            if random.random() < 0.25:
                chunks.append(b"")
        expect_payloads(program, "a random file", chunks, *intact.values())


@checks("27.8", "each record is returned once, in file order, without the padding", points=2)
def reader_skips_padding_and_duplicates(program: Program) -> None:
    expect_payloads(program, "an empty file", [])
    expect_payloads(program, "three records", [A + B + C], b"A", b"B", b"C")
    expect_payloads(program, "padding", [A + bytes(9), b"", bytes(12), B], b"A", b"B")
    expect_payloads(program, "holes", [bytes(1) + A + bytes(11) + B], b"A", b"B")
    expect_payloads(program, "a long hole", [A + bytes(70) + B], b"A", b"B")
    expect_payloads(program, "a duplicate", [A + B + A], b"A", b"B")
    expect_payloads(program, "a duplicate in the next chunk", [A + B, C + A], b"A", b"B", b"C")
    for other_id in (701, 700 + 256):
        expect_payloads(
            program,
            "two ids with equal payloads",
            [A + encode_record(other_id, b"A")],
            b"A",
            b"A",
            look_at="what makes two records duplicates",
        )
    for payload in (b"", b"\0x\0", RECORD_MAGIC * 2, B, b"x" * 255):
        record = encode_record(9, payload)
        expect_payloads(program, "an unusual payload", [A + record], b"A", payload)
        expect_payloads(program, "a duplicate with an unusual payload", [record + A + record], payload, b"A")


@checks("27.8", "a damaged record is skipped, and hides no intact record", points=2, source=SOURCE)
def reader_skips_fragments(program: Program) -> None:
    record = encode_record(5, b"some seats")
    for cut in range(len(record) - 1, 0, -1):
        expect_payloads(program, "a fragment before a record", [record[:cut] + A], b"A", look_at=CHECKSUM)
        expect_payloads(program, "a fragment at the end of a chunk", [A + record[:cut], B], b"A", b"B")
        expect_payloads(program, "a record without its start", [A + record[cut:] + B], b"A", b"B")
        expect_payloads(
            program, "a fragment of a duplicate", [record + record[:cut] + A], b"some seats", b"A"
        )
    ends_in_zeros = encode_record(5, b"x\0\0")
    for cut in range(1, len(ends_in_zeros)):
        expect_payloads(program, "a fragment at the end of the file", [A + ends_in_zeros[:cut]], b"A")
    for index in range(len(record)):
        damaged = write_at(record, index, bytes([record[index] ^ 16]))
        expect_payloads(
            program,
            "a damaged record and its retry",
            [damaged + A + record],
            b"A",
            b"some seats",
            look_at=CHECKSUM,
        )
        expect_payloads(program, "a damaged duplicate", [record + damaged + A], b"some seats", b"A")
    for zeros in (4, 7):
        expect_payloads(program, "a magic byte before padding", [A + RECORD_MAGIC + bytes(zeros)], b"A")
    try_random_files(program, 20)
