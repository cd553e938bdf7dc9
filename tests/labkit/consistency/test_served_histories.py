"""The fields that ``labkit serve`` records: lengths, servers, faults, and strings of bytes."""

import json

import pytest

from labkit.__main__ import main as labkit
from labkit.consistency.formats import main
from labkit.consistency.formats.byte_strings import ByteString

APPEND = {
    "json": (
        '{{"process": 1, "type": "invoke", "f": "append", "value": "{0}"}}\n'
        '{{"process": 1, "type": "ok", "f": "append", "new_length": {1}}}\n'
    ),
    "edn": (
        '{{:process 1, :type :invoke, :f :append, :value "{0}"}}\n'
        "{{:process 1, :type :ok, :f :append, :new_length {1}}}\n"
    ),
    "edn with an infinite field": (
        '{{:process 1, :type :invoke, :f :append, :value "{0}"}}\n'
        "{{:process 1, :type :ok, :f :append, :new_length {1}, :rate ##Inf}}\n"
    ),
    "csv": "process,type,f,value,new_length\n1,invoke,append,{0},\n1,ok,append,,{1}\n",
    "text": '1 :invoke :append "{0}"\n1 :ok :append "{0}" :new_length {1}\n',
}


@pytest.fixture
def check(tmp_path, capsys):
    def run(text):
        (tmp_path / "history").write_text(text, encoding="utf-8")
        status = main([str(tmp_path / "history"), "--model", "kv"])
        return status, "".join(capsys.readouterr())

    return run


@pytest.mark.parametrize("syntax", APPEND)
@pytest.mark.parametrize(("length", "status"), [(4, 0), (2, 1), (4.0, 0), (2.0, 1)])
def test_lengths_are_checked_in_every_format(syntax, length, status, check):
    assert check(APPEND[syntax].format("ab", 2) + APPEND[syntax].format("cd", length))[0] == status


@pytest.mark.parametrize("syntax", APPEND)
@pytest.mark.parametrize("length", ['"2"', "null", "true", "2.5"])
def test_a_length_must_be_an_integer(syntax, length, check):
    if syntax == "csv":
        length = length.replace('"2"', '"""2"""')
    elif syntax != "json":
        length = length.replace("null", "nil")
    status, output = check(APPEND[syntax].format("ab", length))
    assert status == 3
    assert '"new_length" is' in output
    assert "must be an integer" in output


def test_an_empty_column_has_no_lengths(check):
    assert check(APPEND["csv"].format("ab", ""))[0] == 0


def served(*steps, **declaration):
    """Format operations, as (f, value, response), and faults, as (f, server), as a history's lines."""
    events = []
    for f, value, *response in steps:
        if response:
            events.append({"process": "c1", "type": "invoke", "f": f, "key": "x", "value": value})
            events.append({"process": "c1", "type": "ok", "f": f, **response[0]})
        else:
            events.append({"process": "nemesis", "type": "info", "f": f, "value": value})
    events[0] |= declaration
    return "\n".join(map(json.dumps, events))


def test_a_report_shows_the_servers_and_the_faults_before_the_violation(check):
    history = served(
        ("put", "old", {"server": "n2"}),
        ("isolate", "n2"),
        ("put", "new", {"server": "n3"}),
        ("get", None, {"value": "old", "server": "n2"}),
        ("heal", None),
    )
    assert check(history)[1].splitlines()[-4:] == [
        "lines 1 and 2: put('old') on 'x' by c1, answered by n2",
        "line 3: fault: isolate n2",
        "lines 4 and 5: put('new') on 'x' by c1, answered by n3",
        "lines 6 and 7: get() = 'old' on 'x' by c1, answered by n2",
    ]


def test_faults_that_a_report_omits_are_counted(check):
    _, output = check(served(*[("crash", "n1")] * 15, ("get", None, {"value": "unwritten"})))
    assert output.count("fault: crash n1") == 12
    assert "Not shown: 3 earlier faults." in output


def test_bytes_are_counted_as_bytes_and_shown_as_typed(check):
    word = "café→".encode().decode("latin-1")
    steps = [("put", "a ", {}), ("append", word, {"new_length": 10}), ("append", "!", {"new_length": 5})]
    assert check(served(*steps[:2], strings="bytes"))[0] == 0
    assert "value 'a café→', and then the length would be 11" in check(served(*steps, strings="bytes"))[1]
    assert "café" not in check(served(*steps))[1]


def test_invalid_bytes_and_backslashes_are_escaped():
    assert repr(ByteString("\xff\\udc80\x1b")) == r"'\xff\\udc80\x1b'"


def test_a_picture_shows_bytes_as_typed(tmp_path):
    written, read, key = (word.encode().decode("latin-1") for word in "éñü")
    text = served(("put", written, {}), ("get", None, {"value": read}), strings="bytes")
    (tmp_path / "history").write_text(text.replace('"x"', json.dumps(key)), encoding="utf-8")
    options = ["--model", "kv", "--picture", str(tmp_path / "history.svg")]
    assert labkit(["check-history", str(tmp_path / "history"), *options]) == 1
    picture = (tmp_path / "history.svg").read_text(encoding="utf-8")
    assert "get ü → ñ" in picture
    assert "put ü é" in picture
    assert "Ã" not in picture
