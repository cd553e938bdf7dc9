"""Named streams of random numbers, which make a run repeatable from its seed.

>>> Stream(seed=1, name="n1>n2").below(1000) == Stream(seed=1, name="n1>n2").below(1000)
True

Each user of randomness has its own stream, so an extra draw in one never affects another. Draws use only
integer arithmetic on ``getrandbits``, so they are the same in every Python version.
"""

import random
from collections.abc import Sequence

DRAW_BITS = 53
DRAW_RANGE = 1 << DRAW_BITS
"""A *draw* is a random integer below this. ``draw * n >> DRAW_BITS`` scales it to an integer below n."""


class Stream:
    """A pseudorandom number generator (one random *stream*), determined only by a seed and a name."""

    __slots__ = ("bits",)

    def __init__(self, seed: object, name: str) -> None:
        self.bits = random.Random(f"{seed}/{name}").getrandbits

    def below(self, limit: int) -> int:
        """Return a random integer from 0 to `limit` - 1."""
        return self.bits(DRAW_BITS) * limit >> DRAW_BITS

    def between(self, least: int, most: int) -> int:
        """Return a random integer from `least` to `most`, inclusive."""
        return least + (self.bits(DRAW_BITS) * (most - least + 1) >> DRAW_BITS)

    def chance(self, probability: float) -> bool:
        """Return True with the given probability. A probability of 0 does not consume a random number."""
        return probability > 0 and self.bits(DRAW_BITS) < int(probability * DRAW_RANGE)

    def choice[T](self, options: Sequence[T]) -> T:
        """Return a random element of `options`."""
        return options[self.bits(DRAW_BITS) * len(options) >> DRAW_BITS]

    def some[T](self, options: Sequence[T]) -> list[T]:
        """Return a random non-empty subset of `options`, in random order."""
        remaining = list(options)
        size = self.between(1, len(remaining))
        return [remaining.pop(self.below(len(remaining))) for _ in range(size)]
