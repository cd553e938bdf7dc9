"""Correct answers for lab 19b, with other designs than the reference solutions."""

from functools import reduce
from math import prod

from grading.authoring.answers import answer


def interpolate(points, at, prime):
    total = 0
    for x, y in points:
        others = [other for other, _ in points if other != x]
        denominator = prod(x - other for other in others)
        total += y * prod(at - other for other in others) * pow(denominator, prime - 2, prime)
    return total % prime


@answer("19.4", variant="draws shares instead of coefficients")
def split_secret(self, secret, threshold, num_shares, randbelow):
    points = [(0, secret)] + [(x, randbelow(self.prime)) for x in range(1, threshold)]
    return tuple([x, interpolate(points, x, self.prime)] for x in range(1, num_shares + 1))


@answer("19.4", variant="draws shares instead of coefficients")
def reconstruct(self, shares):
    return interpolate(shares, 0, self.prime)


@answer("19.4", variant="overwrites a coefficient, and uses Horner's rule")
def split_secret(self, secret, threshold, num_shares, randbelow):
    coefficients = [randbelow(self.prime) for _ in range(threshold)]
    coefficients[-1] = secret
    return [
        (x, reduce(lambda y, a: (y * x + a) % self.prime, coefficients)) for x in range(1, num_shares + 1)
    ]


@answer("19.5", variant="opposite signs, and one answer for each client")
def mask_input(self, update):
    terms = [(-1, self.self_seed)]
    terms += [(1 if peer < self.id else -1, seed) for peer, seed in self.pairwise_seeds.items()]
    masks = [[sign * value for value in self.prg(seed)] for sign, seed in terms]
    return [sum(column) % self.modulus for column in zip(update, *masks, strict=True)]


@answer("19.5", variant="opposite signs, and one answer for each client")
def reveal_share(self, client, dropped):
    if client in self.revealed:
        return None
    self.revealed[client] = True
    return (self.key_shares if dropped else self.seed_shares)[client]


@answer("19.5", variant="opposite signs, and one answer for each client")
def unmask(self, total, shares):
    for client in self.dropped:
        private_key = self.shamir.reconstruct(shares[client][: self.threshold])
        for peer, public_key in self.public_keys.items():
            mask = self.prg(pairwise_seed(private_key, public_key))
            total = self.add(total, mask) if peer < client else self.subtract(total, mask)
    masks = (self.prg(self.shamir.reconstruct(shares[client])) for client in self.survivors)
    return reduce(self.add, masks, total)


@answer("19.6", variant="rerandomizes the sum")
def add_ciphertexts(public_key, a, b):
    n = public_key.n
    return a * b * pow(2, n, n * n) % (n * n)


@answer("19.6", variant="rerandomizes the sum")
def tally(public_key, ballots):
    columns = zip(*ballots, strict=True)
    return tuple(reduce(lambda a, b: add_ciphertexts(public_key, a, b), column, 1) for column in columns)


def adds_mask(one, other):
    return (one < other) == (sum(map(ord, one + other)) % 2 == 0)


@answer("19.5", variant="signs vary by pair, and every claim gets the first answer")
def mask_input(self, update):
    for peer, seed in self.pairwise_seeds.items():
        update = (self.add if adds_mask(self.id, peer) else self.subtract)(update, self.prg(seed))
    return self.add(update, self.prg(self.self_seed))


@answer("19.5", variant="signs vary by pair, and every claim gets the first answer")
def reveal_share(self, client, dropped):
    return self.revealed.setdefault(client, (self.key_shares if dropped else self.seed_shares)[client])


@answer("19.5", variant="signs vary by pair, and every claim gets the first answer")
def unmask(self, total, shares):
    for client, held in shares.items():
        secret = self.shamir.reconstruct(held)
        if client in self.survivors:
            total = self.subtract(total, self.prg(secret))
            continue
        for peer in self.survivors:
            mask = self.prg(pairwise_seed(secret, self.public_keys[peer]))
            total = (self.add if adds_mask(client, peer) else self.subtract)(total, mask)
    return total
