"""Public checks for exercises 19.1 and 19.3. The grader runs them with other seeds."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import fields, replace
from itertools import product
from random import Random
from typing import Any

from given import TODAY, Certificate, Identity, enroll, flip_bit
from given_a_secure_channels import ClientHello, Handshake, Policy, Request, ServerHello
from given_probes import Party

from labkit import Requirement, checks, expect, expect_equal, seeded_random
from labkit.testing import Program, brief

TLS = "RFC 9846 (TLS 1.3)"
ZERO_TRUST = "NIST SP 800-207, section 2.1"

ACCEPTS_GENUINE = Requirement("a genuine hello is accepted", source=TLS)


# -- 19.1 The handshake ------------------------------------------------------------------------------


class Exchange:
    """An undisturbed handshake, from which a check varies one thing at a time."""

    def __init__(self, program: Program, draw: Random, client: str = "n1", server: str = "n2") -> None:
        self.program, self.draw, self.now = program, draw, draw.randrange(10, 2 * TODAY)
        self.client = Party(enroll(client, expires=self.now + 1), server, draw.randbytes(32), self.now)
        self.server = Party(enroll(server, expires=self.now + 1), client, draw.randbytes(32), self.now)
        self.hello = self.client_hello(self.client)
        accepted = self.server_hello(self.server, self.hello)
        expect(
            accepted is not None,
            f"{server} rejected a genuine ClientHello from {client}",
            look_at="what client_hello sends and signs, and when server_hello returns None",
            rule=ACCEPTS_GENUINE,
        )
        self.reply, self.key = accepted
        expect(
            isinstance(self.key, bytes) and len(self.key) == 32,
            "server_hello returned a session key that is not 32 bytes",
            look_at="derive_session_key, and what server_hello returns",
            rule=Requirement("a session key has 32 bytes"),
        )
        client_key = self.client_finish(self.reply)
        expect(
            client_key is not None,
            f"{client} rejected a genuine ServerHello from {server}",
            look_at="what server_hello sends and signs, and when client_finish returns None",
            rule=ACCEPTS_GENUINE,
        )
        expect(
            client_key == self.key,
            f"{client} and {server} derived different session keys",
            look_at="derive_session_key, and how server_hello and client_finish call it",
            rule=handshake_agrees_on_key,
        )

    def client_hello(self, party: Party) -> Any:
        hello = self.program.call("probe_forged_hello", party)
        expect(
            isinstance(hello, ClientHello),
            f"client_hello returned {brief(hello)}, not a ClientHello",
            rule=Requirement("client_hello returns a ClientHello"),
        )
        return hello

    def server_hello(self, party: Party, hello: ClientHello) -> Any:
        result = self.program.call("probe_handshake", party, "server_hello", hello)
        is_pair = isinstance(result, tuple) and len(result) == 2 and isinstance(result[0], ServerHello)
        expect(
            result is None or is_pair,
            "server_hello must return (ServerHello, session key) or None",
            rule=Requirement("server_hello returns a ServerHello and a key, or None"),
        )
        return result

    def client_finish(self, reply: ServerHello) -> Any:
        return self.program.call("probe_handshake", self.client, "client_finish", reply)

    def derive(self, *arguments: Any) -> Any:
        return self.program.call("probe_handshake", self.server, "derive_session_key", *arguments)

    def secrets(self) -> tuple[bytes, bytes]:
        own = Handshake(self.client.identity, self.client.peer, self.client.seed)
        return own.exchange(self.reply.x25519_key), own.decapsulate(self.reply.mlkem_ciphertext)

    def server_must_reject(self, hello: ClientHello, what: str, server: Party | None = None) -> None:
        server = server or self.server
        expect(
            self.server_hello(server, hello) is None,
            f"{server.identity.id}, expecting {server.peer}, accepted {what}",
            look_at="client_hello and server_hello",
        )

    def client_must_reject(self, reply: ServerHello, what: str) -> None:
        expect(
            self.client_finish(reply) is None,
            f"{self.client.identity.id}, expecting {self.client.peer}, accepted {what}",
            look_at="the signature in server_hello, and client_finish",
        )

    def client_must_reject_reply(self, server: Party, hello: ClientHello, what: str) -> None:
        """Have `server` answer `hello`, and pass its reply to the client."""
        reply = self.program.call("probe_forged_hello", server, hello)
        expect(
            reply is not None,
            f"{server.identity.id} rejected a genuine ClientHello from {server.peer}",
            rule=ACCEPTS_GENUINE,
        )
        self.client_must_reject(reply, what)

    def impostors(self, victim: Identity) -> Iterator[tuple[Identity, str]]:
        own = enroll("mallory", expires=self.now + 9)
        yield replace(own, id=victim.id), "with Mallory's own valid certificate"
        yield replace(victim, signing_key=own.signing_key), "with the right certificate but Mallory's key"
        forged = enroll(victim.id, expires=self.now + 9, ca_key=own.signing_key)
        yield forged, "with a certificate that the CA did not sign"
        yield enroll(victim.id, expires=self.now), "with a certificate that expires today"

    def modified(self, hello: Any) -> Iterator[tuple[Any, str]]:
        for name in (field.name for field in fields(hello)):
            value = getattr(hello, name)
            if isinstance(value, Certificate):
                value = enroll(value.subject, value.serial + 1, value.expires).certificate
            elif isinstance(value, bytes):
                value = flip_bit(value, self.draw.randrange(len(value)))
            else:
                value += "0"
            yield replace(hello, **{name: value}), f"{type(hello).__name__}.{name}"


@checks("19.1", "both parties derive the same key", points=1, source=TLS)
def handshake_agrees_on_key(program: Program) -> None:
    draw = seeded_random()
    for client, server in (("n1", "n2"), ("n2", "n1"), ("billing", "n10")):
        run = Exchange(program, draw, client, server)
        own = Handshake(run.client.identity, server, run.client.seed)
        expect_equal(
            run.hello,
            ClientHello(server, own.certificate, own.x25519_key, own.mlkem_key, run.hello.signature),
            "the ClientHello must contain self.peer, self.certificate, self.x25519_key and self.mlkem_key",
            look_at="client_hello",
            rule=Requirement(
                "a ClientHello has the recipient, the certificate and both key shares", source=TLS
            ),
        )


@checks("19.1", "an impostor is rejected by both sides", points=2, source=TLS)
def handshake_authenticates_peer(program: Program) -> None:
    run = Exchange(program, seeded_random())
    for identity, how in run.impostors(run.client.identity):
        run.server_must_reject(
            run.client_hello(replace(run.client, identity=identity)), f"a ClientHello {how}"
        )
    for identity, how in run.impostors(run.server.identity):
        run.client_must_reject_reply(
            replace(run.server, identity=identity), run.hello, f"a ServerHello {how}"
        )


@checks("19.1", "a hello is valid only for its recipient and its handshake", points=2, source=TLS)
def handshake_rejects_misdirected_hello(program: Program) -> None:
    run = Exchange(program, seeded_random())
    for name, peer in (("n3", "n1"), ("n1", "n1"), ("n1", "n2")):
        server = replace(run.server, identity=enroll(name, expires=run.now + 9), peer=peer)
        run.server_must_reject(run.hello, "a ClientHello that n1 sent to n2", server)
        readdressed = replace(run.hello, server=name)
        run.server_must_reject(readdressed, f"n1's ClientHello for n2, readdressed to {name}", server)
    other = run.client_hello(replace(run.client, seed=run.draw.randbytes(32)))
    run.client_must_reject_reply(run.server, other, "a ServerHello from an earlier handshake")
    for name in ("x25519_key", "mlkem_key"):
        hello = run.client_hello(replace(run.client, overrides=((name, getattr(other, name)),)))
        run.client_must_reject_reply(run.server, hello, f"the reply to a ClientHello with another {name}")
    copied = run.client_hello(replace(run.client, identity=enroll("mallory", expires=run.now + 9)))
    what = "the reply to Mallory's ClientHello, in which she had copied n1's key shares"
    run.client_must_reject_reply(replace(run.server, peer="mallory"), copied, what)


@checks("19.1", "a modified hello is rejected", points=2, source=TLS)
def handshake_rejects_modified_hello(program: Program) -> None:
    run = Exchange(program, seeded_random())
    for hello, field in run.modified(run.hello):
        run.server_must_reject(hello, f"a message in which Mallory had changed {field}")
    for reply, field in run.modified(run.reply):
        run.client_must_reject(reply, f"a message in which Mallory had changed {field}")


def invalid_shares(name: str, genuine: bytes) -> Iterator[tuple[bytes, str]]:
    """Yield values of the field `name` for which the primitives raise ValueError, with descriptions."""
    yield b"", "missing"
    yield b"too short", "malformed"
    yield genuine + b"\0", "one byte too long"
    if name == "x25519_key":
        yield bytes(32), "all zeros, which is not a valid key"
        yield b"\1" + bytes(31), "a point of low order, which is not a valid key"
    elif name == "mlkem_key":
        yield b"\xff" * len(genuine), "of the right length, but not a valid key"


@checks("19.1", "a missing or malformed key share fails the handshake", points=2, source=TLS)
def handshake_refuses_downgrade(program: Program) -> None:
    run = Exchange(program, seeded_random())
    for name in ("x25519_key", "mlkem_key"):
        for value, state in invalid_shares(name, getattr(run.hello, name)):
            what = f"a ClientHello whose {name} is {state}"
            run.server_must_reject(replace(run.hello, **{name: value}), what)  # stripped in transit
            signed = run.client_hello(replace(run.client, overrides=((name, value),)))
            run.server_must_reject(signed, what)
    for name in ("x25519_key", "mlkem_ciphertext"):
        for value, state in invalid_shares(name, getattr(run.reply, name)):
            what = f"a ServerHello whose {name} is {state}"
            run.client_must_reject(replace(run.reply, **{name: value}), what)
            run.client_must_reject_reply(replace(run.server, overrides=((name, value),)), run.hello, what)


@checks(
    "19.1",
    "the key depends on both secrets and on the whole transcript",
    points=2,
    source=TLS,
    not_shown="resistance to timing attacks and other side channels",
)
def key_binds_secrets_and_transcript(program: Program) -> None:
    run = Exchange(program, seeded_random())
    classical, post_quantum = run.secrets()
    key = run.derive(classical, post_quantum, run.hello, run.reply)
    expect(
        run.key in (key, run.derive(post_quantum, classical, run.hello, run.reply)),
        "the session key is not derive_session_key(X25519 secret, ML-KEM secret, hello, reply)",
        look_at="derive_session_key, and how server_hello and client_finish call it",
        rule=Requirement("the session key is the result of derive_session_key", source=TLS),
    )
    changes = [((classical, post_quantum, hello, run.reply), f) for hello, f in run.modified(run.hello)]
    changes += [((classical, post_quantum, run.hello, reply), f) for reply, f in run.modified(run.reply)]
    for byte in (0, 15, 16, 31):
        changes.append(((flip_bit(classical, byte), post_quantum, run.hello, run.reply), "the X25519 secret"))
        changes.append(((classical, flip_bit(post_quantum, byte), run.hello, run.reply), "the ML-KEM secret"))
    for arguments, what in changes:
        equal = sum(a == b for a, b in zip(key, run.derive(*arguments), strict=True))
        expect(
            equal < 16,
            f"after a change to {what}, the session key stayed wholly or partly the same",
            look_at="derive_session_key",
        )


# -- 19.3 Authorization ------------------------------------------------------------------------------

Case = tuple[tuple[Policy, ...], frozenset[int], Request, Certificate, int]


def expect_decisions(program: Program, cases: list[tuple[Case, bool, str]]) -> None:
    """Ask one decision point about each (case, expected decision, description), in order."""
    decisions = program.call("probe_authorize", *(case for case, _, _ in cases))
    for (case, expected, what), decision in zip(cases, decisions, strict=True):
        expect(
            decision is expected,
            f"authorize returned {brief(decision)}, expected {expected}, "
            f"for {case[2]} on day {case[4]}: {what}",
            rule=Requirement(
                "a request is allowed exactly when its certificate is valid and a policy matches",
                source=ZERO_TRUST,
            ),
        )


@checks(
    "19.3",
    "every combination of certificate, policy and origin gets the right decision",
    points=4,
    source=ZERO_TRUST,
)
def authorize_matches_decision_table(program: Program) -> None:
    draw = seeded_random()
    now, serial = draw.randrange(10, 2 * TODAY), draw.randrange(10, 99)
    action, other_action = draw.sample(("read", "write", "delete"), 2)
    match = Policy("n2", action, "ledger", now + 1)
    near_misses = {
        "is for another subject": replace(match, subject="n22"),
        "is for another action": replace(match, action=other_action),
        "is for another resource": replace(match, resource="ledger-archive"),
        "is for a prefix of the resource": replace(match, resource="ledge"),
        "expires today": replace(match, expires=now),
        "has expired": replace(match, expires=now - 1),
    }
    misses = tuple(near_misses.values())
    policies = [
        ((match,), True, "a policy matches"),
        ((*misses, match), True, "the last of several policies matches"),
        ((match, *misses), True, "the first of several policies matches"),
        ((), False, "there is no policy"),
        *(((policy,), False, f"the only policy {what}") for what, policy in near_misses.items()),
        (misses, False, "no single policy matches in every field"),
    ]
    certificates = [
        (enroll("n2", serial, now + 1), True, "is valid"),
        (enroll("n2", serial, now), False, "expires today"),
        (enroll("n2", serial, now + 1, ca_key=bytes(32)), False, "was not signed by the CA"),
        (enroll("n2", serial + 1, now + 1), False, "is revoked"),
        (enroll("n22", serial + 2, now + 1), False, "belongs to n22"),
    ]
    cases = []
    for (who, is_valid, state), (rules, is_allowed, why), origin in product(
        certificates, policies, ("internet", "cluster")
    ):
        request = Request("n2", action, "ledger", origin)
        case = rules, frozenset({1, serial + 1}), request, who.certificate, now
        cases.append((case, is_valid and is_allowed, f"the certificate {state}, and {why}"))
    expect_decisions(program, cases)


@checks("19.3", "each request is decided on the current state", points=2, source=ZERO_TRUST)
def authorize_decides_each_request(program: Program) -> None:
    old, new = enroll("c7", 5, TODAY + 10).certificate, enroll("c7", 6, TODAY + 30).certificate
    policies = (Policy("c7", "write", "orders", TODAY + 20),)
    request, none = Request("c7", "write", "orders", "cluster"), frozenset[int]()
    expect_decisions(
        program,
        [
            (((), none, request, old, TODAY), False, "there is no policy yet"),
            ((policies, none, request, old, TODAY), True, "a policy has been added"),
            ((policies, frozenset({5}), request, old, TODAY), False, "the certificate has just been revoked"),
            ((policies, frozenset({5}), request, new, TODAY), True, "c7 has a new certificate"),
            (((), none, request, new, TODAY), False, "the policy has just been removed"),
            ((policies, none, request, old, TODAY + 10), False, "the certificate has expired since"),
            ((policies, none, request, new, TODAY + 19), True, "this is the policy's last day"),
            ((policies, none, request, new, TODAY + 20), False, "the policy has expired since"),
        ],
    )
