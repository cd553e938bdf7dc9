"""Generate a random PBFT cluster of seven replicas, two of them faulty, and the messages of one request.

``pbft`` builds an exam question from them.
"""

from typing import NamedTuple

from grading.questions.drafting import Draw


class PbftVote(NamedTuple):
    """The view, sequence number and request digest in a pre-prepare or a Prepare."""

    view: int
    number: int
    digest: str


class PbftCluster(NamedTuple):
    """The replicas' roles, and the primary's pre-prepare, which `backup` has accepted."""

    replicas: list[str]
    primary: str
    backup: str
    faulty: list[str]
    pre_prepare: PbftVote


Prepares = list[tuple[str, PbftVote]]
"""Prepare messages as (sender, vote), in order of arrival."""


def draw_cluster(draw: Draw) -> PbftCluster:
    """Draw the roles of the replicas n1 to n7. The primary of view v is replica v + 1.

    The view, and so the primary's name, varies between exam versions. Its position in `replicas` does not,
    so that later draws from that list pick the same roles in every version.
    """
    primary_position = draw.between(1, 6)
    number = draw.pick(draw.variant_order(range(2, 10)))
    # With the replicas in order, the view equals the primary's position. A version substitutes its own view.
    (view,) = draw.variant_values([primary_position], range(1, 7))
    primary = f"n{view + 1}"
    replicas = draw.variant_order(f"n{i}" for i in range(1, 8) if i != view + 1)
    replicas.insert(primary_position, primary)

    backup = draw.pick(name for name in replicas if name != primary)
    others = [name for name in replicas if name != backup]
    faulty = sorted(draw.sample(others, 2), key=replicas.index)
    return PbftCluster(replicas, primary, backup, faulty, PbftVote(view, number, digest="d1"))


def draw_prepares(draw: Draw, cluster: PbftCluster) -> Prepares:
    """Draw nine Prepares. Any sender may vote for the previous request, and a faulty one may also lie."""
    senders = [name for name in cluster.replicas if name != cluster.backup]
    if cluster.primary not in cluster.faulty:
        senders.remove(cluster.primary)  # a correct primary sends no Prepare

    matching = cluster.pre_prepare
    previous_request = matching._replace(number=matching.number - 1, digest="d0")
    conflicting = matching._replace(digest="d2")
    old_view = matching._replace(view=matching.view - 1)

    prepares = []
    for _ in range(9):
        sender = draw.pick(senders)
        votes = [matching, matching, previous_request]
        if sender in cluster.faulty:
            votes += [conflicting, conflicting, old_view]
        prepares.append((sender, draw.pick(votes)))
    return prepares


def has_equivocation(prepares: Prepares, expected: PbftVote) -> bool:
    """Whether a sender votes for two digests with the expected view and sequence number."""
    first_digest: dict[str, str] = {}
    for sender, vote in prepares:
        if vote.view == expected.view and vote.number == expected.number:
            first_digest.setdefault(sender, vote.digest)
            if vote.digest != first_digest[sender]:
                return True
    return False


def draw_replies(draw: Draw, cluster: PbftCluster) -> list[tuple[str, int]]:
    """Draw (sender, result) pairs. Faulty replicas reply twice as often, and agree on a wrong result."""
    right, wrong = draw.sample(draw.variant_order(range(10, 100)), 2)
    senders = [draw.pick(cluster.replicas + cluster.faulty) for _ in range(8)]
    return [(sender, wrong if sender in cluster.faulty else right) for sender in senders]
