"""Hidden checks for lab 19a: other names, longer runs and random policies."""

from __future__ import annotations

from dataclasses import replace

from checks import Exchange, expect_decisions
from checks_a_channel import RandomSession
from given import TODAY, enroll
from given_a_secure_channels import Policy, Request

from labkit import checks, model_based_test, seeded_random
from labkit.testing import Program


@checks("19.1", "a certificate for a similar name is rejected", points=1)
def handshake_compares_whole_names(program: Program) -> None:
    run = Exchange(program, seeded_random(), "n12", "n21")
    for party, names in ((run.client, ("n1", "n123", "n21")), (run.server, ("n2", "n210", "n12"))):
        for name in names:
            impostor = replace(
                party, identity=replace(enroll(name, expires=run.now + 1), id=party.identity.id)
            )
            what = f"a hello with the certificate of {name}"
            if party is run.client:
                run.server_must_reject(run.client_hello(impostor), what)
            else:
                run.client_must_reject_reply(impostor, run.hello, what)


@checks("19.2", "the channel matches its model over long random sessions", points=2)
def channel_matches_model(program: Program) -> None:
    model_based_test(program, RandomSession, nodes=12, longest=100)


@checks("19.3", "random requests get the right decision under changing policies", points=2)
def authorize_random_requests(program: Program) -> None:
    draw, cases = seeded_random(), []
    subjects, actions, resources = ("n1", "n10", "admin"), ("read", "write"), ("a", "b")
    certificates = [enroll(name, serial, TODAY + 4).certificate for serial, name in enumerate(subjects * 2)]
    grants = [(s, a, r) for s in subjects for a in actions for r in resources]
    for _ in range(300):
        now, certificate = TODAY + draw.randrange(5), draw.choice(certificates)
        wanted = draw.choice([g for g in grants if g[0] == certificate.subject or draw.random() < 0.1])
        current, revoked = draw.sample(grants, 7), frozenset(draw.sample(range(6), draw.randrange(3)))
        policies = [Policy(*grant, now + draw.randint(1, 3)) for grant in current]
        policies += [Policy(*grant, now - draw.randrange(3)) for grant in draw.sample(grants, 5)]
        draw.shuffle(policies)
        faults = {
            "no current policy matches": wanted not in current,
            "the certificate has expired": now == TODAY + 4,
            "the certificate is revoked": certificate.serial in revoked,
            f"the certificate belongs to {certificate.subject}": wanted[0] != certificate.subject,
        }
        why = " and ".join(fault for fault, holds in faults.items() if holds)
        request = Request(*wanted, draw.choice(("cluster", "internet")))
        cases.append(((tuple(policies), revoked, request, certificate, now), not why, why or "all is valid"))
    expect_decisions(program, cases)
