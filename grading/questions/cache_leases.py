"""A question on *leases*, which let a client read from its cache for a fixed time (Gray and Cheriton, 1989).

If A gets a lease of 10 s at 3 s, its read at 9 s is a hit. A write that cannot reach A waits until 13 s.
"""

from collections.abc import Iterable
from dataclasses import dataclass, field

from grading.questions.drafting import Draft, Draw, RuleParagraph, integer, numbered, numbers, subset
from grading.questions.kind import AnswersByPart, Kind, QuestionCase
from labkit.course.study.question_format import Question


@dataclass
class _LeaseRun:
    """The numbers of the cache hits, the end of each client's last lease, and the worked answer."""

    hits: list[str] = field(default_factory=list)
    expiry: dict[str, int] = field(default_factory=dict)
    notes: list[str] = field(default_factory=list)
    is_ambiguous: bool = False
    """Whether a read comes at the very moment of an expiry, on which implementations differ."""

    def write_time(self, arrival: int, waits_for: Iterable[str]) -> int:
        """Return when a write completes, if it waits for the leases of these clients."""
        return max(arrival, *(self.expiry[client] for client in waits_for))


def cache_leases(draw: Draw) -> Draft | None:
    """Ask which reads hit a leased cache, and how long a write must wait for unreachable clients."""
    lease_seconds = draw.between(8, 14)
    clients = draw.variant_order("ABC")
    shift = draw.variant_offset(30)
    reads = [(time + shift, draw.pick(clients)) for time in sorted(draw.sample(range(1, 30), 8))]

    run = _serve(reads, lease_seconds)
    if run.is_ambiguous or len(run.expiry) < len(clients) or not 2 <= len(run.hits) <= 4:
        return None

    arrival = max(time for time, _ in reads) + 1
    unreachable = sorted(draw.sample(clients, draw.between(1, 2)))
    completion_time = run.write_time(arrival, waits_for=unreachable)
    write_waits = completion_time > arrival
    write_should_wait = draw.target([False, True, True, True, True])
    if write_waits != write_should_wait:
        return None

    return Draft(
        body=[
            "Clients A, B and C cache one key, and their caches start empty. A client contacts the server "
            f"only when it must, and then gets the value and a new lease of {lease_seconds} s. "
            "Clocks are exact, and messages take no time. "
            "A lease is no longer valid at the moment at which it ends.",
            RuleParagraph(
                "A client with an unexpired lease reads from its cache, without contacting the server."
            ),
            numbered(["read", "time (s)", "client"], reads),
        ],
        parts=[
            subset("Which reads are cache hits?", numbers(len(reads)), run.hits, run.notes),
            integer(
                f"A write reaches the server at {arrival} s. From then on, the server grants no leases and "
                f"cannot reach {' or '.join(unreachable)}. A client that it can reach gives up its lease at "
                "once. What is the earliest time, in seconds, at which the server can complete the write "
                "without risking a stale read?",
                answer=completion_time,
                steps=[
                    "The server must wait until the leases of the unreachable clients have expired.",
                    *(f"{client}'s last lease ends at {run.expiry[client]} s." for client in unreachable),
                    f"The write arrives at {arrival} s, so it can complete at {completion_time} s.",
                ],
            ),
        ],
        data={
            "term": lease_seconds,
            "reads": [list(read) for read in reads],
            "arrival": arrival,
            "unreachable": unreachable,
        },
    )


def _serve(reads: list[tuple[int, str]], lease_seconds: int, *, hits_renew: bool = False) -> _LeaseRun:
    """Serve each (time, client) read. `hits_renew` models the wrong belief that a hit renews a lease."""
    run = _LeaseRun()
    for row, (time, client) in enumerate(reads, 1):
        expiry = run.expiry.get(client, 0)
        if time == expiry:
            run.is_ambiguous = True
        is_hit = time < expiry
        if hits_renew or not is_hit:
            run.expiry[client] = time + lease_seconds

        if is_hit:
            run.hits.append(str(row))
            run.notes.append(f"Read {row} is a hit, because {client}'s lease lasts until {expiry} s.")
        else:
            run.notes.append(f"Read {row} is a miss, and {client} gets a lease until {run.expiry[client]} s.")
    return run


# Each misconception returns the answers of a student who holds it, such as {"b": 7} for part (b).


def _waits_for_all(question: Question) -> AnswersByPart:
    data = question.data
    run = _serve(data["reads"], data["term"])
    return {"b": run.write_time(data["arrival"], waits_for="ABC")}


def _hits_renew(question: Question) -> AnswersByPart:
    data = question.data
    run = _serve(data["reads"], data["term"], hits_renew=True)
    return {"a": run.hits, "b": run.write_time(data["arrival"], waits_for=data["unreachable"])}


def _never_waits(question: Question) -> AnswersByPart:
    return {"b": question.data["arrival"]}


CACHE_LEASES = Kind(
    lab="27",
    sample=cache_leases,
    title="Cache leases",
    minutes=5,
    points=3,
    misconceptions={
        "a write need not wait for a lease": _never_waits,
        "a write waits for every lease": _waits_for_all,
        "a cache hit renews the lease": _hits_renew,
    },
    cases=(
        QuestionCase(
            "the write waits for an unreachable client, but not for a later lease",
            points_lost_by={_never_waits: 1, _waits_for_all: 1, _hits_renew: 1},
            hard=True,
        ),
        QuestionCase(
            "the write waits for the latest lease, and cache hits extend no lease",
            points_lost_by={_never_waits: 1, _waits_for_all: 0, _hits_renew: 2},
            hard=True,
        ),
        QuestionCase(
            "the leases of the unreachable clients have expired",
            points_lost_by={_never_waits: 0, _waits_for_all: 1, _hits_renew: 1},
        ),
    ),
)
