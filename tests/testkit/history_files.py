"""Write the events of a history in each format that ``check-history`` reads."""

import csv
import io
import json

COLUMNS = ("process", "type", "f", "key", "value", "time")
NEMESIS = {"process": "nemesis", "type": "info", "f": "start", "value": None}


def edn(value):
    if isinstance(value, dict):
        return "{" + ", ".join(f":{name} {edn(part)}" for name, part in value.items()) + "}"
    if isinstance(value, list):
        return "[" + " ".join(map(edn, value)) + "]"
    return "nil" if value is None else json.dumps(value)


def paired(event):
    """Return the event's value as Jepsen records it: [key, value] if the event has a key."""
    return event["value"] if event.get("key") is None else [event["key"], event["value"]]


def edn_map(event):
    process = ":nemesis" if event["process"] == "nemesis" else edn(event["process"])
    return f"{{:type :{event['type']}, :f :{event['f']}, :value {edn(paired(event))}, :process {process}}}"


def text_line(event):
    process = ":nemesis" if event["process"] == "nemesis" else event["process"]
    error = "\tconnection refused [" if event["type"] in ("fail", "info") else ""
    return f"{process}\t:{event['type']}\t:{event['f']}\t{edn(paired(event))}{error}"


def table(events, delimiter):
    out = io.StringIO()
    writer = csv.writer(out, delimiter=delimiter, lineterminator="\n")
    writer.writerow(COLUMNS)
    for event in events:
        value = "" if event["value"] is None else json.dumps(event["value"])
        writer.writerow([value if name == "value" else event.get(name) for name in COLUMNS])
    return out.getvalue()


def log(events, prefix):
    before = "INFO [2026-01-02 10:06:45,000] jepsen test runner - jepsen.core Relative time begins now\n"
    after = "\tat clojure.lang.AFn.run(AFn.java:22)\n{:last-op {:process 3, :type :ok, :f :write}}\n"
    return before + "".join(f"{prefix}{text_line(event)}\n" for event in events) + after


FORMATS = {
    "json lines": lambda events: "".join(json.dumps(event) + "\n" for event in events),
    "json array": json.dumps,
    "indented json": lambda events: json.dumps(events, indent=2),
    "csv": lambda events: table(events, ","),
    "csv with semicolons": lambda events: "sep=;\nMy test;;;\n" + table(events, ";") + ";;;;;\n",
    "tab-separated": lambda events: table(events, "\t"),
    "edn": lambda events: "".join(edn_map(event) + "\n" for event in events),
    "edn vector": lambda events: (
        "; a test\n[" + "\n ".join(map(edn_map, events)).replace(", ", ",\n  ") + "]"
    ),
    "edn records": lambda events: "".join(f"#jepsen.history.Op{edn_map(event)}\n" for event in events),
    "history.txt": lambda events: "".join(text_line(event) + "\n" for event in events),
    "jepsen log": lambda events: log(events, "2026-01-02 10:06:45,000{GMT}\tINFO\t[worker 0] jepsen.util: "),
    "maelstrom log": lambda events: log(events, "INFO [2026-01-02 10:06:45,000] worker 0 - jepsen.print "),
}
