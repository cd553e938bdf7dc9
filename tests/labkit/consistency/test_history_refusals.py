"""``check-history`` gives no verdict on a file that it would read only in part, or misread."""

import bz2
import gzip
import json
from collections.abc import Callable
from pathlib import Path
from random import Random
from typing import Any

import pytest

from labkit.consistency.formats import command, main

Check = Callable[..., tuple[int, str]]


@pytest.fixture
def check(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> Check:
    def run(content: str | bytes, model: str = "register", *options: str) -> tuple[int, str]:
        path = tmp_path / "history"
        path.write_bytes(content if isinstance(content, bytes) else content.encode())
        return main([str(path), "--model", model, *options]), "".join(capsys.readouterr())

    return run


def operation(process: int, f: str, value: Any, result: Any, start: Any = None, end: Any = None) -> str:
    events = ({"type": "invoke", "value": value, "time": start}, {"type": "ok", "value": result, "time": end})
    return "".join(json.dumps({"process": process, "f": f, **event}) + "\n" for event in events)


WRITE, LOG = operation(0, "write", 1, 1), "INFO  jepsen.util - "
EDN, HEADER = "{:process 0, :type :invoke, :f :write, :value 1}\n", "process,type,f,value\n"
REFUSED = {
    "no client operations": "INFO  jepsen.core - Running\n\n",
    "contains no client operations": HEADER + "nemesis,info,start,\n",
    "gzip data is damaged": gzip.compress(WRITE.encode())[:-9],
    "save the sheet as CSV": b"PK\x03\x04\x14\x00",
    "If it is an archive, unpack it": bz2.compress(WRITE.encode()),
    "a NUL byte": WRITE + "\0",
    "not UTF-8 text (line 2); save it as UTF-8": (HEADER + "Zoë,invoke,read,\n").encode("cp1252"),
    'line 2: "Dear reader" is in no known format': "\nDear reader\n",
    "ends inside a JSON array": "[" + WRITE,
    "ends before the closing ]": "[" + EDN,
    "line 2: this EDN map is never closed": EDN + EDN[:20],
    "line 2: not EDN": EDN + "{:process 0, :type}",
    "line 2: expected an EDN map": EDN + "oops",
    "numbers must be finite": EDN.replace(":value 1", ":value ##NaN"),
    "nested deeper than 100": EDN.replace(":value 1", ":value " + "[" * 200 + "]" * 200),
    "line 1: the header has no column 'value'": "process;type;f\n",
    "two columns named 'f'": "process,type,f,f,value\n",
    "line 2: the row has 5 cells": HEADER + "0,invoke,cas,[1,2]\n",
    "line 3: the event has no 'value'": HEADER + "0,invoke,read\n0,ok,read",
    "line 2: not CSV": HEADER + '0,invoke,write,"1\n',
    "rounded by a spreadsheet": HEADER + "0,invoke,write,1.23457E+17\n",
    "pass --independent-keys": WRITE + operation(1, "read", [0, None], [0, 1]),
    "try --model counter or set": operation(0, "add", 1, 1),
    "line 2: expected an event such as": "0\t:invoke\t:read\tnil\n0\t:o",
    "line 1: the event has no value": "0\t:invoke\t:read",
    "not logged by jepsen.util": f"{LOG}1 :invoke :read nil\nINFO my.test - 1 :ok :read 2",
    "more than 2,000,000 lines": gzip.compress(b"\n" * 3_000_000),
    "longer than 16000000 bytes": gzip.compress(b"x" * 20_000_000, compresslevel=1),
}


@pytest.mark.parametrize("cause", REFUSED)
def test_a_refusal_names_its_cause(check: Check, cause: str) -> None:
    status, text = check(REFUSED[cause])
    assert status == 3
    assert cause in text.partition("history: ")[2]


STALE_READ = [(0, "invoke", 1), (0, "ok", 1), (0, "invoke", 2), (0, "ok", 2), (1, "invoke", 1), (1, "ok", 1)]
FORMATS = {
    "json": ("register", '{{"process": {0}, "type": "{1}", "f": "{f}", "value": {2}}}', ("write", "read")),
    "porcupine": ("kv", '{{:process {0}, :type :{1}, :f :{f}, :key "x", :value "{2}"}}', ("put", "get")),
    "jepsen": ("register", "INFO  jepsen.core - Running\n" + LOG + "{0} :{1} :{f} {2}", ("write", "read")),
}


@pytest.mark.slow
@pytest.mark.parametrize("name", FORMATS)
def test_joining_lines_never_hides_a_violation(check: Check, name: str) -> None:
    model, template, functions = FORMATS[name]
    lines = "\n".join(template.format(*event, f=functions[event[0]]) for event in STALE_READ).split("\n")
    assert check("\n".join(lines), model)[0] == 1
    chance = Random(name)
    for _ in range(40):
        text = "".join(line + chance.choice(["\n", "\n", "\r\n", " ", "\r"]) for line in lines)
        assert check(text, model)[0] in (1, 3), text
    for separator in (" ", "\r"):
        assert check(separator.join(lines), model)[0] == (3 if (name, separator) == ("jepsen", " ") else 1)


def test_a_porcupine_value_may_contain_an_escaped_quote(check: Check) -> None:
    line = '{{:process 0, :type :{}, :f :put, :key "x", :value "a\\"b"}}\n'
    assert check(line.format("invoke") + line.format("ok"), "kv")[0] == 0


@pytest.mark.parametrize("unit", [1, 0.001])
def test_times_out_of_order_are_rejected_only_if_they_change_the_verdict(check: Check, unit: float) -> None:
    def jittered(value: int, start: int, *options: str) -> tuple[int, str]:
        writes = operation(0, "write", 1, 1, 0, unit) + operation(0, "write", 2, 2, 4 * unit, 7 * unit)
        read = operation(1, "read", None, value, start * unit, (start + 1) * unit)
        return check(writes + read + operation(0, "write", 9, 9, 8 * unit, 9 * unit), "register", *options)

    assert "no by line order, yes by time" in jittered(1, start=2)[1]
    assert "yes by line order, no by time" in jittered(2, start=2)[1]
    assert [jittered(*case)[0] for case in ((1, 2), (2, 2), (2, 5), (3, 5))] == [3, 3, 0, 1]
    assert [jittered(1, 2, "--order", order)[0] for order in ("lines", "time")] == [1, 0]


def test_a_file_beyond_the_size_limit_is_rejected_without_being_read(tmp_path: Path, capsys: Any) -> None:
    with (tmp_path / "huge").open("wb") as file:
        file.truncate(500_000_001)
    assert main([str(tmp_path / "huge"), "--model", "set"]) == 3
    assert "more than 500,000,000 bytes" in capsys.readouterr().err


def test_compressed_data_is_read_only_up_to_the_size_limit(check: Check, monkeypatch: Any) -> None:
    monkeypatch.setattr("labkit.consistency.formats.text.MAX_BYTES", 2_000_000)
    at_limit = WRITE.ljust(2_000_000).encode()
    assert check(gzip.compress(at_limit))[0] == 0
    with_damaged_end = gzip.compress(at_limit * 5)[:-9]
    assert "bytes; check a shorter history" in check(with_damaged_end)[1]


def test_a_title_row_may_start_with_a_number(check: Check) -> None:
    assert check(f"2027,run 3,,\n{HEADER}0,invoke,write,1\n0,ok,write,1\n")[0] == 0


def test_utf_16_needs_no_byte_order_mark(check: Check) -> None:
    assert check(WRITE.encode("utf-16-le"))[0] == 0


def test_a_number_read_as_a_string_gets_a_hint(check: Check) -> None:
    status, text = check(WRITE + operation(1, "read", None, "1"))
    assert status == 1
    assert '1 was written, but "1" was read' in text
    assert "Hint" not in check(WRITE + operation(1, "read", None, 2))[1]


@pytest.mark.parametrize("response", [[], [["r", "y", []]], [["append", "x", 1]], [["r", "x", 0]]])
def test_a_transaction_response_must_repeat_its_call(check: Check, response: Any) -> None:
    status, text = check(operation(0, "txn", [["r", "x", None]], response), "transactions")
    assert (status, "line 2: " in text) == (3, True)


def test_the_budget_applies_to_transactions(check: Check) -> None:
    content = operation(0, "txn", [["r", "x", None]], [["r", "x", []]]) * 3
    assert [check(content, "transactions", "--budget", budget)[0] for budget in "23"] == [2, 0]


@pytest.mark.parametrize("stage", ["read_events", "judge"])
def test_running_out_of_memory_is_unknown(check: Check, monkeypatch: pytest.MonkeyPatch, stage: str) -> None:
    def exhausted(*_: object, **__: object) -> None:
        raise MemoryError

    monkeypatch.setattr(command, stage, exhausted)
    status, text = check(WRITE)
    assert (status, text.startswith("unknown: out of memory")) == (2, True)


def test_elles_examples_need_no_f(check: Check) -> None:
    def history(read: str) -> str:
        steps = [(0, "[:append 1 7]", "[:append 1 7]"), (1, "[:r 1 nil]", f"[:r 1 {read}]")]
        return "".join(
            f"{{:process {p}, :type :invoke, :value [{a}]}}\n{{:process {p}, :type :ok, :value [{b}]}}\n"
            for p, a, b in steps
        )

    assert [check(history(read), "transactions")[0] for read in ("[7]", "[8]")] == [0, 1]
    assert "has no 'f'" in check(history("[7]"))[1]


def test_only_the_fields_that_are_used_must_be_finite(check: Check) -> None:
    written = EDN + EDN.replace(":invoke", ":ok")
    assert check(written.replace("}", ", :rate ##Inf, :stats {:low ##-Inf, :mean ##NaN}}"))[0] == 0
    assert check(EDN.replace("}", ", :time ##Inf}"))[0] == 3
    assert check(EDN.replace(":value 1", ":value [##Inf]"))[0] == 3


def test_an_error_of_several_lines_is_skipped_but_a_damaged_event_is_not(check: Check) -> None:
    failed = "0\t:invoke\t:write\t1\n0\t:fail\t:write\t1\tERROR: could not serialize access\n"
    detail, read = (
        "  Detail: Reason code: Canceled.\nHint: Retry.\n",
        "1\t:invoke\t:read\tnil\n1\t:ok\t:read\t",
    )
    assert [check(failed + detail + read + value)[0] for value in ("nil", "1")] == [0, 1]
    for damaged in ("1\t:o", "1", "c1 :o", "  c1 :invoke", "  Detail: x 1\t:invoke\t:read\tnil"):
        status, output = check(failed + damaged)
        assert (status, "line 3" in output) == (3, True), damaged
    assert check(read + "nil\n" + detail)[0] == 3
