"""A history gets the same verdict in every format, and however an editor or a spreadsheet saves it."""

import gzip
import json
from pathlib import Path
from random import Random

import pytest

from labkit.consistency.formats import BadInput, edn, main, read_history
from tests.testkit import brute_force
from tests.testkit.checker_workloads import WORKLOADS
from tests.testkit.history_files import FORMATS, NEMESIS

SAMPLES = Path(__file__).parents[2] / "data" / "histories"
SAVED = {
    "plain": str.encode,
    "Windows": lambda text: text.replace("\n", "\r\n").encode("utf-8-sig"),
    "PowerShell": lambda text: text.replace("\n", "\r\n").encode("utf-16"),
    "classic Mac": lambda text: text.replace("\n", "\r").encode(),
    "no final newline": lambda text: text.rstrip("\n").encode(),
    "gzip": lambda text: gzip.compress(text.encode()),
}


@pytest.fixture
def check(tmp_path, capsys):
    def run(content, model="register", *options):
        (tmp_path / "history").write_bytes(content if isinstance(content, bytes) else content.encode())
        return main([str(tmp_path / "history"), "--model", model, *options]), "".join(capsys.readouterr())

    return run


def events_of(*operations):
    """Two events for each (process, f, value, result, start time, end time)."""
    return [
        {"process": process, "type": kind, "f": f, "value": value, "time": time}
        for process, f, given, result, start, end in operations
        for kind, value, time in (("invoke", given, start), ("ok", result, end))
    ]


def json_lines(*operations):
    return FORMATS["json lines"](events_of(*operations))


@pytest.mark.parametrize("path", sorted(SAMPLES.iterdir()), ids=lambda path: path.name)
def test_each_sample_has_the_verdict_in_its_name_however_it_is_saved(check, path):
    expected = 1 if "_bad" in path.name or "texts" in path.name else 0 if "_ok" in path.name else 3
    text = (gzip.decompress if path.suffix == ".gz" else bytes)(path.read_bytes()).decode()
    model = "kv" if "porcupine" in path.name else "register"
    assert {name: check(save(text), model)[0] for name, save in SAVED.items()} == dict.fromkeys(
        SAVED, expected
    )


@pytest.mark.slow
@pytest.mark.parametrize("name", FORMATS)
def test_random_histories_are_read_back_unchanged(tmp_path, name):
    random, path = Random(name), tmp_path / "history"
    for workload in ["register", "map", "counter", "set", "queue", "log"] * 4:
        model, draw = WORKLOADS[workload]
        keys = ("x", 7) if workload == "register" else (None,)
        history = brute_force.small_history(random, model, draw, length=12, keys=keys, unanswered=0)
        events = [json.loads(line) for line in history.to_lines().splitlines()]
        for event in events:
            event["process"] = int(event["process"][1:])
        events.insert(random.randrange(len(events)), NEMESIS)
        models = "kv" if workload == "map" else workload
        path.write_text(FORMATS["json lines"](events))
        expected, _ = read_history(path, models)
        path.write_bytes(random.choice(list(SAVED.values()))(FORMATS[name](events)))
        assert read_history(path, models)[0].operations == expected.operations
        assert len(expected) == 12


@pytest.mark.slow
@pytest.mark.parametrize("name", FORMATS)
def test_a_damaged_file_gets_a_verdict_or_an_error_but_no_traceback(check, name):
    random = Random(name)
    text = FORMATS[name](events_of((0, "cas", [None, "a"], [None, "a"], 1, 2), (1, "read", None, "a", 3, 4)))
    statuses = set()
    for _ in range(60):
        at = random.randrange(len(text))
        damage = random.choice(["", *'{}[]()"\\#^;:,\n\t', "#_", "1/0", "1e999", "\\u"])
        statuses.add(check(text[:at] + damage + text[at + random.choice([0, 1, 3, 999]) :])[0])
    assert 3 in statuses <= {0, 1, 2, 3}


@pytest.mark.slow
def test_the_edn_shortcut_agrees_with_the_library():
    atoms = ["nil", "true", "-3", "0", "12", ":a", ":b-c?", '""', '"x ]"', "1.5", "007", "2N", ":a/b", "sym"]
    random, simple = Random(3), 0

    def form(depth):
        if depth == 0 or random.random() < 0.4:
            return random.choice(atoms)
        opening, closing = random.choice(["[]", "[]", "{}", "()", ("#{", "}"), "[}"])
        items = dict.fromkeys(form(depth - 1) for _ in range(random.randrange(5)))
        return opening + random.choice([" ", ", ", "\n"]).join(items) + closing

    for text in (form(2) for _ in range(600)):
        if (value := edn.parse_simple(text)) is not edn.NOT_SIMPLE:
            simple += 1
            assert json.dumps(value) == json.dumps(edn.parse_with_library(text)), text
    assert simple > 150


def test_edn_with_errors_and_java_objects_as_jepsen_prints_them(tmp_path):
    (tmp_path / "history.edn").write_text(
        '{:type :invoke, :f :add, :value "a\\n}", :process 0, :time 2000}\n'
        '{:type :info, :f :kill, :value #object[Foo 0x1f "x"] :odd, :process :nemesis}\n'
        "{:type :info, :f :add, :process 0, :error [:timeout \\}],\n"
        " :exception #error {:via [{:at (a.b$c 1.5)}]}}\n"
        "{:type :invoke, :f :read, :value nil, :process 1} ; a comment with {\n"
        '{:type :ok, :f :read, :value #{"a\\n}"}, :process 1}\n'
    )
    add, read = read_history(tmp_path / "history.edn", "set")[0]
    assert (add.value, add.outcome, add.invoked_us, read.result) == ("a\n}", "info", 2, ["a\n}"])


def test_a_failed_cas_in_a_maelstrom_log_says_nothing_about_the_register(check):
    text = "0\t:invoke\t:write\t[0 4]\n0\t:ok\t:write\t[0 4]\n1\t:invoke\t:cas\t[0 [4 1]]\n"
    assert check(text + '1\t:fail\t:cas\t[0 [4 1]]\t[:temporarily-unavailable "not a leader"]\n')[0] == 0


def test_cells_as_a_german_spreadsheet_writes_them(tmp_path):
    (tmp_path / "history.csv").write_text(
        '"Time";"Process";"Type";"F";"Value";"Remark"\n'
        "2026-01-02 10:00:00;1;Invoke;Write;1,5;\n2026-01-02T11:00:01+01:00;1;OK;Write;1,5;slow\n"
        '"Time";"Process";"Type";"F";"Value";"Remark"\n;2;invoke;cas;[1.5 2];\n;3;invoke;write;TRUE;\n'
    )
    write, cas, flag = read_history(tmp_path / "history.csv", "register")[0]
    assert (write.value, write.returned_us - write.invoked_us) == (1.5, 1_000_000)
    assert (cas.value, flag.value) == ([1.5, 2], True)


@pytest.mark.parametrize("name", ["json lines", "json array", "csv"])
def test_concatenated_client_logs_have_the_verdict_of_the_merged_log(check, name):
    random, statuses = Random(name), set()
    for _ in range(40):
        history = brute_force.small_history(random, *WORKLOADS["register"], length=8)
        events = [json.loads(line) | {"time": n} for n, line in enumerate(history.to_lines().splitlines())]
        clients = [[event for event in events if event["process"][:2] == c] for c in ("c2", "c0", "c1")]
        expected, _ = check(FORMATS[name](events))
        assert check(b"".join(SAVED["Windows"](FORMATS[name](one) + "\n") for one in clients))[0] == expected
        statuses.add(expected)
    assert statuses == {0, 1}


def test_equal_times_in_concatenated_logs_never_cause_a_false_violation(check):
    writes = (0, "write", 1, 1, 0, 5), (0, "write", 2, 2, 8, 9)
    assert check(json_lines(*writes, (1, "read", None, None, 5, 6)))[0] == 0
    assert check(json_lines(*writes, (1, "read", None, None, 6, 7)))[0] == 1
    status, text = check(json_lines(*writes, (1, "read", None, 1, 5, 5), (1, "read", None, None, 5, 5)))
    assert (status, "equal times" in text) == (2, True)


def test_logs_that_may_be_concatenated_but_have_no_times_are_refused(check):
    writes = [(0, "write", n, n, None, None) for n in (1, 2)]
    reads = [(1, "read", None, n, None, None) for n in (1, 2)]
    assert "these may be separate logs" in check(json_lines(*writes, *reads))[1]
    assert check(json_lines(*writes, *reads), "register", "--order", "lines")[0] == 1
    assert "Note" not in check(json_lines(writes[0], reads[0], writes[1], reads[1]))[1]


def test_a_register_of_pairs_is_split_into_keys_only_on_request(check):
    text = json_lines((0, "write", [0, 1], None, 1, 2), (0, "write", [1, 2], None, 3, 4))
    text += json_lines((1, "read", None, [0, 1], 5, 6))
    status, output = check(text)
    assert (status, "pass --independent-keys" in output) == (1, True)
    assert check(text, "register", "--independent-keys")[0] == 0


def test_the_response_to_a_write_supplies_a_missing_value_and_a_mismatch_is_reported(check):
    read = (1, "read", None, 7, 3, 4)
    assert check(json_lines((0, "write", None, 7, 1, 2), read))[0] == 0
    assert check(json_lines((0, "write", None, "ok", 1, 2), (1, "read", None, None, 3, 4)))[0] == 0
    status, text = check(json_lines((0, "write", 1, 7, 1, 2), read))
    assert (status, "invoked with 1 but completed with 7" in text) == (1, True)


def test_read_history_names_the_line_of_an_error(tmp_path):
    (tmp_path / "history").write_text(
        json.dumps([*events_of((0, "read", None, 1, 1, 2)), {"f": 1}], indent=1)
    )
    with pytest.raises(BadInput, match="line 16: the event has no 'process'"):
        read_history(tmp_path / "history", "register")
