"""Experiments behind the predictions and charts of lab 19. Most run your own code."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from itertools import count
from statistics import median
from time import perf_counter
from typing import Any

from checks_b_rounds import Rounds
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from cryptography.hazmat.primitives.asymmetric.mldsa import MLDSA65PrivateKey
from cryptography.hazmat.primitives.asymmetric.mlkem import MLKEM768PrivateKey
from cryptography.hazmat.primitives.asymmetric.x25519 import X25519PrivateKey
from given import sha256
from given_b_secure_aggregation import HARVESTS, AggregationServer, Grower, Shamir, Vector, pairwise_seed
from given_c_zero_knowledge import GROUP, Schnorr, extract_key

from labkit.testing import LocalProgram, make_node

# -- Part a: nonce reuse, and the cost of a handshake ------------------------------------------------


def eavesdrop(first: bytes, second: bytes, known: bytes) -> bytes:
    """Decrypt `second`, given a ciphertext `first` with the same keystream and the plaintext `known`."""
    return bytes(a ^ b ^ c for a, b, c in zip(first, second, known, strict=False))


def _x25519() -> int:
    client, server = X25519PrivateKey.generate(), X25519PrivateKey.generate()
    client.exchange(server.public_key())
    server.exchange(client.public_key())
    return sum(len(key.public_key().public_bytes_raw()) for key in (client, server))


def _mlkem() -> int:
    client = MLKEM768PrivateKey.generate()
    _, ciphertext = client.public_key().encapsulate()
    client.decapsulate(ciphertext)
    return len(client.public_key().public_bytes_raw()) + len(ciphertext)


def _authentication(key: Ed25519PrivateKey | MLDSA65PrivateKey) -> Callable[[], int]:
    """Each side sends a public key, the CA's signature and its own. The other verifies both signatures."""
    public_key, certified = key.public_key(), key.sign(b"certificate")

    def one_side() -> int:
        signature = key.sign(b"hello")
        public_key.verify(certified, b"certificate")
        public_key.verify(signature, b"hello")
        return len(public_key.public_bytes_raw()) + len(certified) + len(signature)

    return lambda: one_side() + one_side()


def _handshakes() -> dict[str, dict[str, Callable[[], int]]]:
    """Return the steps of each handshake. A step does the work of both sides, and returns the bytes sent."""
    ed25519, mldsa = (
        _authentication(key) for key in (Ed25519PrivateKey.generate(), MLDSA65PrivateKey.generate())
    )
    return {
        "classical": {"key exchange": _x25519, "authentication": ed25519},
        "hybrid": {"key exchange": lambda: _x25519() + _mlkem(), "authentication": ed25519},
        "post-quantum": {"key exchange": _mlkem, "authentication": mldsa},
    }


def handshake_sizes() -> list[dict[str, Any]]:
    """Measure the keys, ciphertexts and signatures that each handshake sends."""
    return [
        {"handshake": name, "part": part, "bytes": step()}
        for name, steps in _handshakes().items()
        for part, step in steps.items()
    ]


def handshake_times() -> dict[str, float]:
    """Measure the median time in milliseconds that both sides compute in each handshake."""
    medians = {}
    for name, steps in _handshakes().items():
        times_ms = []
        for _ in range(21):
            start = perf_counter()
            for step in steps.values():
                step()
            times_ms.append(1_000 * (perf_counter() - start))
        medians[name] = round(median(times_ms), 2)
    return medians


# -- Part b: a curious server ------------------------------------------------------------------------


def masked_round(threshold: int = 3) -> Rounds:
    """Run a round with the five growers, until the server has all masked inputs."""
    rounds = Rounds(
        LocalProgram.of(Grower, AggregationServer), tuple(HARVESTS), "Grower", threshold=threshold
    )
    rounds.begin()
    return rounds


def strip_masks(rounds: Rounds, victim: str, self_seed: int, pairwise_seeds: Mapping[str, int]) -> Vector:
    """Subtract the masks of these seeds from the victim's masked input, with your sign convention."""
    copy: Any = make_node(Grower, victim, (*pairwise_seeds,), system=(), storage={}, seed="")
    copy.on_start()
    copy.modulus, copy.length = rounds.start.modulus, rounds.start.length
    copy.self_seed, copy.pairwise_seeds = self_seed, dict(pairwise_seeds)
    return copy.subtract(rounds.masked[victim].masked, copy.mask_input((0,) * copy.length))


def equivocate(threshold: int) -> Vector | None:
    """Tell two clients that n4 dropped out, and three that it survived. Return its input, if that leaks."""
    rounds = masked_round(threshold)
    others = [id for id in rounds.ids if id != "n4"]
    key_shares = [rounds.request(id, others).get("n4") for id in ("n1", "n2")]
    seed_shares = [rounds.request(id, rounds.ids).get("n4") for id in ("n3", "n4", "n5")]
    held = [[share for share in shares if share] for shares in (key_shares, seed_shares)]
    if min(map(len, held)) < threshold:
        return None
    private_key, self_seed = (Shamir().reconstruct(shares) for shares in held)
    seeds = {id: pairwise_seed(private_key, rounds.masked[id].public_key) for id in others}
    return strip_masks(rounds, "n4", self_seed, seeds)


# -- Part c: guessable secrets -----------------------------------------------------------------------


def attack_card(salt: bytes, digest: bytes, dates: Iterable[str]) -> str | None:
    """Return the date that has this salted hash, if there is one."""
    return next((guess for guess in dates if sha256(salt, guess) == digest), None)


def attack_counter(private_key: int, start: int) -> str:
    """Run your prover twice with nonces from a counter. Return what leaks: "key", "link" or "nothing"."""
    counter = count(start)
    prover = Schnorr(GROUP, lambda limit: next(counter) % limit)
    (first, c1), (second, c2) = (
        (prover.schnorr_prove(private_key, context), prover.last_hash) for context in ("login 1", "login 2")
    )
    if extract_key(GROUP, (c1, first.response), (c2, second.response - 1)) == private_key:
        return "key"
    return "link" if second.commitment == first.commitment * GROUP.g % GROUP.p else "nothing"
