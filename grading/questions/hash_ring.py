"""A question on consistent hashing (Karger et al., 1997).

With A's token at 20 and B's at 70, the key at 50 belongs to B. The key at 90 wraps around to A.
"""

from collections.abc import Callable, Mapping
from typing import Any, NamedTuple

from grading.questions import figures
from grading.questions.drafting import Draft, Draw, RuleParagraph, listing, subset, table
from grading.questions.kind import AnswersByPart, Kind, QuestionCase
from labkit.course.study.question_format import Part, Question

_RING_SIZE = 100

_Tokens = dict[int, str]
"""A ring, as {token: server}. A *token* is a position whose server owns the keys since the previous token."""


class _RingScenario(NamedTuple):
    """A ring of three servers, and two alternative changes to it: D joins, or one server leaves."""

    tokens: _Tokens
    keys: dict[str, int]
    """The position of each key."""
    joining: list[int]
    """The tokens of D."""
    asked: str
    """The server whose keys part (a) asks for."""
    leaving: str
    heir: str
    """The server whose keys part (c) asks for, after `leaving` has left."""

    @classmethod
    def from_data(cls, data: Mapping[str, Any]) -> _RingScenario:
        return cls(**data)._replace(tokens=dict(data["tokens"]))

    def data(self) -> dict[str, Any]:
        """Return the fields for JSON, which has no integer keys."""
        return self._asdict() | {"tokens": [list(token) for token in self.tokens.items()]}

    @property
    def grown(self) -> _Tokens:
        return self.tokens | dict.fromkeys(self.joining, "D")

    @property
    def shrunk(self) -> _Tokens:
        return {position: server for position, server in self.tokens.items() if server != self.leaving}


def hash_ring(draw: Draw) -> Draft | None:
    """Ask which keys a server owns, and how that changes when a server joins or leaves."""
    ring = _draw_ring(draw)
    asked_keys = _keys_of(ring.asked, ring.tokens, ring.keys)
    moved_keys = _keys_of("D", ring.grown, ring.keys)
    orphaned_keys = _keys_of(ring.leaving, ring.tokens, ring.keys)
    heir_keys_after = _keys_of(ring.heir, ring.shrunk, ring.keys)
    is_balanced = all(1 <= len(owned) <= 3 for owned in (asked_keys, moved_keys, orphaned_keys))
    if not is_balanced or not heir_keys_after:
        return None

    return Draft(
        body=[
            "A consistent-hashing ring has the positions 0 to 99. Servers A, B and C have two tokens each. "
            "Each part starts from this ring.",
            RuleParagraph(
                "A key belongs to the server with the first token clockwise from it, wrapping around from "
                "99 to 0."
            ),
            figures.ring(ring.tokens, ring.keys),
            table(["token of", *ring.tokens.values()], [["position", *ring.tokens]]),
            table(["key", *ring.keys], [["position", *ring.keys.values()]]),
        ],
        parts=[_ownership_part(ring), _join_part(ring), _leave_part(ring)],
        data=ring.data(),
    )


def _draw_ring(draw: Draw) -> _RingScenario:
    # Six tokens, two joining tokens and six keys, far enough apart for their labels.
    positions = [4 * slot + draw.between(0, 1) for slot in draw.sample(range(1, 25), 14)]
    token_positions = positions[:6]
    joining = sorted(positions[6:8])
    key_positions = sorted(positions[8:])

    servers = draw.variant_order("ABC")
    token_owners = [server for server in servers for _ in range(2)]
    tokens = dict(sorted(zip(token_positions, token_owners, strict=True)))
    keys = {f"k{i}": position for i, position in enumerate(draw.variant_order(key_positions), 1)}
    asked, leaving = draw.sample(servers, 2)
    (heir,) = set(servers) - {asked, leaving}
    return _RingScenario(tokens, keys, joining, asked, leaving, heir)


def _next_token(tokens: _Tokens, position: int) -> int:
    """Return the first token clockwise from a position."""
    return min(tokens, key=lambda token: (token - position) % _RING_SIZE)


def _keys_of(
    server: str,
    tokens: _Tokens,
    keys: dict[str, int],
    find_token: Callable[[_Tokens, int], int] = _next_token,
) -> list[str]:
    """Return the keys that a server owns. `keys` gives the position of each key."""
    return [key for key, position in keys.items() if tokens[find_token(tokens, position)] == server]


def _ownership_part(ring: _RingScenario) -> Part:
    return subset(
        f"Which keys does {ring.asked} own?",
        options=ring.keys,
        answer=_keys_of(ring.asked, ring.tokens, ring.keys),
        steps=_explain_lookups(ring.tokens, ring.keys, names=list(ring.keys)),
        points=1,
    )


def _join_part(ring: _RingScenario) -> Part:
    moved_keys = _keys_of("D", ring.grown, ring.keys)
    return subset(
        f"Server D joins with tokens at {listing(ring.joining)}. Which keys move?",
        options=ring.keys,
        answer=moved_keys,
        steps=[
            "A key moves only if its first token is now one of D's.",
            *_explain_lookups(ring.grown, ring.keys, moved_keys),
            "Every other key still reaches its old token first.",
        ],
    )


def _leave_part(ring: _RingScenario) -> Part:
    orphaned_keys = _keys_of(ring.leaving, ring.tokens, ring.keys)
    heir_keys_before = _keys_of(ring.heir, ring.tokens, ring.keys)
    heir_keys_after = _keys_of(ring.heir, ring.shrunk, ring.keys)
    return subset(
        f"Suppose instead that {ring.leaving} leaves. Which keys does {ring.heir} own then?",
        options=ring.keys,
        answer=heir_keys_after,
        steps=[
            f"{ring.heir} keeps its own keys: {listing(heir_keys_before)}. Only the keys of {ring.leaving} "
            "move.",
            *_explain_lookups(ring.shrunk, ring.keys, orphaned_keys),
        ],
        points=1,
    )


def _explain_lookups(tokens: _Tokens, keys: dict[str, int], names: list[str]) -> list[str]:
    notes = []
    for key in names:
        token = _next_token(tokens, keys[key])
        wraps = ", after wrapping around" if token < keys[key] else ""
        notes.append(f"The first token after {key} ({keys[key]}) is {tokens[token]}'s at {token}{wraps}.")
    return notes


# Each misconception returns the answers of a student who holds it, such as {"b": 7} for part (b).


def _nearest_token(tokens: _Tokens, position: int) -> int:
    def distance(token: int) -> int:
        clockwise = (token - position) % _RING_SIZE
        return min(clockwise, _RING_SIZE - clockwise)

    return min(tokens, key=distance)


def _nearest_token_owns(question: Question) -> AnswersByPart:
    ring = _RingScenario.from_data(question.data)
    return {
        "a": _keys_of(ring.asked, ring.tokens, ring.keys, _nearest_token),
        "b": _keys_of("D", ring.grown, ring.keys, _nearest_token),
        "c": _keys_of(ring.heir, ring.shrunk, ring.keys, _nearest_token),
    }


def _one_server_inherits(question: Question) -> AnswersByPart:
    """Give all keys of the leaving server to the server that follows its first token."""
    ring = _RingScenario.from_data(question.data)
    vacated = [position for position, server in ring.tokens.items() if server == ring.leaving]
    successor = ring.shrunk[_next_token(ring.shrunk, vacated[0])]
    tokens = ring.tokens | dict.fromkeys(vacated, successor)
    return {"c": _keys_of(ring.heir, tokens, ring.keys)}


HASH_RING = Kind(
    lab="12",
    sample=hash_ring,
    title="Consistent hashing",
    minutes=4,
    points=4,
    weight=1,
    misconceptions={
        "a key belongs to the nearest token": _nearest_token_owns,
        "one server inherits all keys of a server that leaves": _one_server_inherits,
    },
    # To fit a case, a question must make each misconception cost exactly the points in `points_lost_by`.
    cases=(
        QuestionCase(
            "the keys of a leaving server depend on both of its tokens",
            points_lost_by={_nearest_token_owns: 3, _one_server_inherits: 0.5},
            hard=True,
        ),
        QuestionCase(
            "the nearest token misleads in every part, and both tokens of a leaving server matter",
            points_lost_by={_nearest_token_owns: 4, _one_server_inherits: 0.5},
            hard=True,
        ),
        QuestionCase(
            "all keys of a leaving server go to the same server",
            points_lost_by={_nearest_token_owns: 3, _one_server_inherits: 0},
        ),
    ),
)
