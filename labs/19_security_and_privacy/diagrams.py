"""Diagrams and charts for lab 19."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from given_a_system import LEADER, MALLORY, Ack, Encrypted, Payment
from given_b_secure_aggregation import SERVER

from labkit import Simulation, message, spacetime
from labkit.figures import NODE_COLOURS, enable, finished, tooltip
from labkit.testing import HANDLERS, Event, Trace, scripted

HOP_MS = 5
"""The link delay that `scripted` draws."""
LABELS = {"Ack": "Ack {0.number}\nterm {0.term}"}


def _sketch(name: str, **fields: Any) -> Any:
    """Return a message for drawing, with only the fields that are worth showing."""
    annotations = {field: type(value) for field, value in fields.items()}
    label = "\n".join([name, *(f"{field} = {{0.{field}}}" for field in fields)])
    sketch: Any = message(type(name, (), {"__annotations__": annotations, "__label__": label}))
    return sketch(**fields)


def _shorten(payload: Any) -> Any:
    """Reduce a payment to its amount, so that the label fits on an arrow."""
    return _sketch("Pay", euros=payload.euros) if isinstance(payload, Payment) else payload


def _on_arrival(**notes: str) -> Callable[[Event], str | None]:
    """Return callouts for the deliveries of messages, by the name of their class."""
    return lambda event: notes.get(type(event.data).__name__) if event.kind == "deliver" else None


def handshake() -> Any:
    """Draw a handshake and the first records, without keys and signatures."""
    messages: list[tuple[int, str, str, Any]] = [
        (0, "n1", "n2", _sketch("ClientHello", subject="n1")),
        (5, "n2", "n1", _sketch("ServerHello", subject="n2")),
        (10, "n1", "n2", _sketch("Record", number=0)),
        (15, "n2", "n1", _sketch("Record", number=0)),
    ]
    notes = _on_arrival(
        ClientHello="verifies n1's signature,\nderives the session key",
        ServerHello="verifies n2's signature,\nderives the same key",
    )
    title = "The handshake, and an encrypted record in each direction"
    return spacetime(scripted(("n1", "n2"), messages), title=title, notes=notes)


def follower_view(run: Simulation) -> Any:
    """Draw the messages that n2's replication code received and sent, with their apparent origin."""
    events = [e for e in run.trace if e.node == "n2"]
    audited = [(e, *e.data["audit"]) for e in events if e.kind == "save" and "audit" in e.data]
    seen = [(e, kind == "sent", content) for e, kind, _, content in audited] or [
        (e, e.kind == "send", e.data.payload) for e in events if e.kind in ("send", "deliver")
    ]
    messages = [
        (_ms(e), "n2", LEADER, content) if is_sent else (_ms(e) - HOP_MS, LEADER, "n2", _shorten(content))
        for e, is_sent, content in seen
    ]

    def note(event: Event) -> str | None:
        _, _, content = seen[event.id - 1]
        if event.kind == "deliver" and isinstance(content, Payment):
            return f"payment {content.number}:\n{content.euros} euros to {content.payee}"
        return None

    title = f"What n2 sees: it appears to talk directly to {LEADER}"
    return spacetime(scripted((LEADER, "n2"), messages), title=title, notes=note, labels=LABELS)


def _rejected_records(run: Simulation) -> list[Any]:
    """Return the encrypted packets that reached a replica, but that it did not accept."""
    rejected, is_record = [], False
    for event in run.trace:
        if event.kind in HANDLERS:
            is_record = event.peer == MALLORY and isinstance(event.data.payload, Encrypted)
            rejected += [event.data] * is_record
        elif is_record and event.kind == "save" and "audit" in event.data:
            rejected.pop()
            is_record = False
    return rejected


def packets(run: Simulation) -> Trace:
    """Return every payload on its real path. Altered records are renamed, and rejected ones are dropped."""
    sends, rejected = run.trace.of_kind("send"), _rejected_records(run)
    genuine = [e.data for e in sends if e.node != MALLORY]

    def label(packet: Any) -> Any:
        is_forged = isinstance(packet.payload, Encrypted) and packet not in genuine
        return _sketch("Forged") if is_forged else _shorten(packet.payload)

    trace = scripted((LEADER, MALLORY, "n2"), [(_ms(e), e.node, str(e.peer), label(e.data)) for e in sends])
    for index, event in enumerate(trace):
        if event.kind == "deliver" and event.peer == MALLORY and sends[event.id - 1].data in rejected:
            trace.rows[index] = event._replace(kind="drop")
    return trace


def adversary_view(run: Simulation) -> Any:
    """Draw the payload of every packet on its real path, and mark the altered and the rejected ones."""
    sends, trace = run.trace.of_kind("send"), packets(run)
    genuine = [send.data for send in sends if send.node != MALLORY]
    rejected = {drop.id for drop in trace.of_kind("drop")}
    delivered = [event.data for event in run.trace.of_kind("deliver")]
    arrivals = [event._replace(kind="deliver") if event.kind == "drop" else event for event in trace]

    def note(event: Event) -> str | None:
        packet = sends[event.id - 1].data
        if event.kind == "deliver" and event.id in rejected:
            return "rejects it"
        if packet in genuine or packet not in delivered:
            return None
        if event.kind == "send":
            return "alters it"
        is_deposed = isinstance(packet.payload, Ack) and not run.observe(event.node)["is_leader"]
        return "a higher term:\nthe leader steps down" if is_deposed else "accepts it"

    title = "What really happens: Mallory relays every packet"
    return spacetime(Trace(trace.nodes, list(arrivals)), title=title, notes=note, labels=LABELS)


def _ms(event: Any) -> int:
    return event.time_us // 1_000


def handshake_chart(rows: list[dict[str, Any]]) -> Any:
    """Chart the size of each handshake."""
    alt = enable()
    colour = alt.Color("part:N", title=None, scale=alt.Scale(range=[NODE_COLOURS[0], NODE_COLOURS[3]]))
    x, y = alt.X("bytes:Q", title="bytes sent by both sides"), alt.Y("handshake:N", title=None)
    bars = alt.Chart(alt.Data(values=rows)).mark_bar().encode(x=x, y=y, color=colour, tooltip=tooltip(rows))
    return finished(bars, rows, "The size of one handshake", height=110)


def aggregation_round() -> Any:
    """Draw a round in which n3 drops out after the key exchange."""
    clients, survivors = ("n1", "n2", "n3"), ("n1", "n2")
    messages: list[tuple[int, str, str, Any]] = [(0, SERVER, c, _sketch("StartRound")) for c in clients]
    messages += [(5, a, b, _sketch("ShareKeys")) for a in clients for b in clients if a != b]
    for client in survivors:
        messages += [
            (16, client, SERVER, _sketch("MaskedInput")),
            (26, SERVER, client, _sketch("UnmaskRequest", survivors=" ".join(survivors))),
            (31, client, SERVER, _sketch("UnmaskResponse")),
        ]
    trace = scripted((SERVER, *clients), messages)
    trace.rows.append((15_000, "crash", "n3", None, None, 0))
    trace.rows.sort(key=lambda row: row[0])

    def note(event: Event) -> str | None:
        if event.kind == "crash":
            return "drops out"
        if event.kind == "send" and type(event.data).__name__ == "MaskedInput":
            return "masks\nits update"
        if event.kind == "send" and hasattr(event.data, "survivors"):
            return "deadline:\nno input from n3"
        return "unmasks the sum" if event == trace.rows[-1] else None

    return spacetime(trace, title="One round, in which n3 drops out after sharing its keys", notes=note)


def schnorr_protocol(commitment: int, challenge: int, response: int) -> Any:
    """Draw one run of the interactive Schnorr protocol."""
    messages: list[tuple[int, str, str, Any]] = [
        (0, "prover", "verifier", _sketch("Commitment", R=commitment)),
        (5, "verifier", "prover", _sketch("Challenge", c=challenge)),
        (10, "prover", "verifier", _sketch("Response", s=response)),
    ]
    notes = _on_arrival(
        Commitment="only now picks c,\nat random",
        Challenge="uses its secret x:\ns = k + c · x mod q",
        Response=f"accepts if\ng^{response} = {commitment} · y^{challenge} mod p",
    )
    return spacetime(scripted(("prover", "verifier"), messages), title="The Schnorr protocol", notes=notes)
