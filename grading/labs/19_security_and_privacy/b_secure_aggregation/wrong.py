"""Wrong answers for lab 19b, each with the check that must reject it."""

from grading.authoring.answers import answer


@answer("19.4", misconception="0 is never drawn as a coefficient", rejected_by="shares_are_perfectly_secret")
def split_secret(self, secret, threshold, num_shares, randbelow):
    p = self.prime
    coefficients = [secret] + [1 + randbelow(p - 1) for _ in range(threshold - 1)]
    return [(x, sum((a * x**i for i, a in enumerate(coefficients))) % p) for x in range(1, num_shares + 1)]


@answer("19.4", misconception="the leading coefficient is never 0", rejected_by="shares_are_perfectly_secret")
def split_secret(self, secret, threshold, num_shares, randbelow):
    p = self.prime
    coefficients = [secret] + [randbelow(p) for _ in range(threshold - 1)]
    if threshold > 1:
        coefficients[-1] = coefficients[-1] or 1
    return [(x, sum((a * x**i for i, a in enumerate(coefficients))) % p) for x in range(1, num_shares + 1)]


@answer("19.4", misconception="the first share is at x = 0", rejected_by="shares_reconstruct_secret")
def split_secret(self, secret, threshold, num_shares, randbelow):
    p = self.prime
    coefficients = [secret] + [randbelow(p) for _ in range(threshold - 1)]
    return [(x, sum((a * x**i for i, a in enumerate(coefficients))) % p) for x in range(num_shares)]


@answer("19.4", misconception="the degree is one too high", rejected_by="shares_reconstruct_secret")
def split_secret(self, secret, threshold, num_shares, randbelow):
    p = self.prime
    coefficients = [secret] + [randbelow(p) for _ in range(threshold)]
    return [(x, sum((a * x**i for i, a in enumerate(coefficients))) % p) for x in range(1, num_shares + 1)]


@answer("19.4", misconception="the polynomial is always a line", rejected_by="shares_are_perfectly_secret")
def split_secret(self, secret, threshold, num_shares, randbelow):
    p = self.prime
    coefficients = [secret] + [randbelow(p) for _ in range(min(1, threshold - 1))]
    return [(x, sum((a * x**i for i, a in enumerate(coefficients))) % p) for x in range(1, num_shares + 1)]


@answer("19.4", misconception="all coefficients are equal", rejected_by="shares_are_perfectly_secret")
def split_secret(self, secret, threshold, num_shares, randbelow):
    p = self.prime
    coefficients = [secret] + [randbelow(p)] * (threshold - 1)
    return [(x, sum((a * x**i for i, a in enumerate(coefficients))) % p) for x in range(1, num_shares + 1)]


@answer("19.4", misconception="the coefficients are below 1000", rejected_by="shares_are_perfectly_secret")
def split_secret(self, secret, threshold, num_shares, randbelow):
    p = self.prime
    coefficients = [secret] + [randbelow(min(p, 1000)) for _ in range(threshold - 1)]
    return [(x, sum((a * x**i for i, a in enumerate(coefficients))) % p) for x in range(1, num_shares + 1)]


@answer("19.4", misconception="the shares are not reduced", rejected_by="shares_reconstruct_secret")
def split_secret(self, secret, threshold, num_shares, randbelow):
    p = self.prime
    coefficients = [secret] + [randbelow(p) for _ in range(threshold - 1)]
    return [(x, sum((a * x**i for i, a in enumerate(coefficients)))) for x in range(1, num_shares + 1)]


@answer(
    "19.4",
    misconception="the sign is right only for an odd number of shares",
    rejected_by="shares_reconstruct_secret",
)
def reconstruct(self, shares):
    p, secret = (self.prime, 0)
    for x, y in shares:
        for other, _ in shares:
            if other != x:
                y = y * other * pow(x - other, -1, p) % p
        secret += y
    return secret % p


@answer("19.4", misconception="interpolation uses integer division", rejected_by="shares_reconstruct_secret")
def reconstruct(self, shares):
    p, secret = (self.prime, 0)
    for x, y in shares:
        for other, _ in shares:
            if other != x:
                y = y * other // (other - x) % p
        secret += y
    return secret % p


@answer(
    "19.4",
    misconception="the shares are assumed to be at x = 1, 2, ...",
    rejected_by="sharing_in_other_fields",
)
def reconstruct(self, shares):
    p, secret = (self.prime, 0)
    shares = list(enumerate((y for _, y in shares), 1))
    for x, y in shares:
        for other, _ in shares:
            if other != x:
                y = y * other * pow(other - x, -1, p) % p
        secret += y
    return secret % p


@answer("19.5", variant="pairwise masks without a self-mask", rejected_by="server_learns_only_sum")
def mask_input(self, update):
    masked = update
    for peer, seed in self.pairwise_seeds.items():
        combine = self.add if self.id < peer else self.subtract
        masked = combine(masked, self.prg(seed))
    return masked


@answer("19.5", variant="pairwise masks without a self-mask")
def unmask(self, total, shares):
    secrets = {c: self.shamir.reconstruct(held) for c, held in shares.items()}
    for survivor in self.survivors:
        for client in self.dropped:
            seed = pairwise_seed(secrets[client], self.public_keys[survivor])
            undo = self.subtract if survivor < client else self.add
            total = undo(total, self.prg(seed))
    return total


@answer("19.5", variant="a self-mask without pairwise masks", rejected_by="input_is_double_masked")
def mask_input(self, update):
    return self.add(update, self.prg(self.self_seed))


@answer("19.5", variant="a self-mask without pairwise masks")
def unmask(self, total, shares):
    secrets = {c: self.shamir.reconstruct(held) for c, held in shares.items()}
    for survivor in self.survivors:
        total = self.subtract(total, self.prg(secrets[survivor]))
        for client in ():
            seed = pairwise_seed(secrets[client], self.public_keys[survivor])
            undo = self.subtract if survivor < client else self.add
            total = undo(total, self.prg(seed))
    return total


@answer(
    "19.5", misconception="the masked input is computed once and reused", rejected_by="input_is_double_masked"
)
def mask_input(self, update):
    masked = self.add(update, self.prg(self.self_seed))
    for peer, seed in self.pairwise_seeds.items():
        combine = self.add if self.id < peer else self.subtract
        masked = combine(masked, self.prg(seed))
    return vars(self).setdefault("masked", masked)


@answer("19.5", misconception="there is no dropout recovery", rejected_by="sum_survives_dropouts")
def unmask(self, total, shares):
    secrets = {c: self.shamir.reconstruct(held) for c, held in shares.items()}
    for survivor in self.survivors:
        total = self.subtract(total, self.prg(secrets[survivor]))
        for client in ():
            seed = pairwise_seed(secrets[client], self.public_keys[survivor])
            undo = self.subtract if survivor < client else self.add
            total = undo(total, self.prg(seed))
    return total


@answer(
    "19.5",
    misconception="the dropped client's sign is undone instead of the survivor's",
    rejected_by="sum_is_exact_under_crashes",
)
def unmask(self, total, shares):
    secrets = {c: self.shamir.reconstruct(held) for c, held in shares.items()}
    for survivor in self.survivors:
        total = self.subtract(total, self.prg(secrets[survivor]))
        for client in self.dropped:
            seed = pairwise_seed(secrets[client], self.public_keys[survivor])
            undo = self.subtract if client < survivor else self.add
            total = undo(total, self.prg(seed))
    return total


@answer("19.5", misconception="only the first dropout is recovered", rejected_by="sum_survives_dropouts")
def unmask(self, total, shares):
    secrets = {c: self.shamir.reconstruct(held) for c, held in shares.items()}
    for survivor in self.survivors:
        total = self.subtract(total, self.prg(secrets[survivor]))
        for client in self.dropped[:1]:
            seed = pairwise_seed(secrets[client], self.public_keys[survivor])
            undo = self.subtract if survivor < client else self.add
            total = undo(total, self.prg(seed))
    return total


@answer("19.5", misconception="both clients add the pairwise mask", rejected_by="sum_survives_dropouts")
def mask_input(self, update):
    masked = self.add(update, self.prg(self.self_seed))
    for seed in self.pairwise_seeds.values():
        masked = self.add(masked, self.prg(seed))
    return masked


@answer(
    "19.5",
    misconception="the client orders ids by number and the server as strings",
    rejected_by="sum_in_other_configurations",
)
def mask_input(self, update):
    masked = self.add(update, self.prg(self.self_seed))
    for peer, seed in self.pairwise_seeds.items():
        combine = self.add if (len(self.id), self.id) < (len(peer), peer) else self.subtract
        masked = combine(masked, self.prg(seed))
    return masked


@answer("19.5", misconception="every claim is answered", rejected_by="client_reveals_one_share")
def reveal_share(self, client, dropped):
    return self.key_shares[client] if dropped else self.seed_shares[client]


@answer(
    "19.5", misconception="a refused claim replaces the first one", rejected_by="client_reveals_one_share"
)
def reveal_share(self, client, dropped):
    previous = self.revealed.get(client, dropped)
    self.revealed[client] = dropped
    if previous != dropped:
        return None
    return self.key_shares[client] if dropped else self.seed_shares[client]


@answer("19.5", misconception="only a claimed dropout is remembered", rejected_by="client_reveals_one_share")
def reveal_share(self, client, dropped):
    if dropped:
        self.revealed[client] = True
    elif client in self.revealed:
        return None
    return self.key_shares[client] if dropped else self.seed_shares[client]


@answer("19.5", misconception="claims are remembered across rounds", rejected_by="client_reveals_one_share")
def reveal_share(self, client, dropped):
    if vars(self).setdefault("claims", {}).setdefault(client, dropped) != dropped:
        return None
    return self.key_shares[client] if dropped else self.seed_shares[client]


@answer("19.6", misconception="ciphertexts are added", rejected_by="ciphertexts_add")
def add_ciphertexts(public_key, a, b):
    return (a + b) % public_key.n**2


@answer("19.6", misconception="the product is reduced modulo n", rejected_by="ciphertexts_add")
def add_ciphertexts(public_key, a, b):
    return a * b % public_key.n


@answer("19.6", misconception="the product is not reduced", rejected_by="ciphertexts_add")
def add_ciphertexts(public_key, a, b):
    return a * b


@answer("19.6", misconception="the tally starts at 0", rejected_by="tally_counts_votes")
def tally(public_key, ballots):
    totals = [0] * len(ballots[0])
    for ballot in ballots:
        totals = [
            add_ciphertexts(public_key, total, vote) for total, vote in zip(totals, ballot, strict=True)
        ]
    return totals


@answer("19.6", misconception="the first ballot is counted twice", rejected_by="tally_counts_votes")
def tally(public_key, ballots):
    totals = list(ballots[0])
    for ballot in ballots:
        totals = [
            add_ciphertexts(public_key, total, vote) for total, vote in zip(totals, ballot, strict=True)
        ]
    return totals


@answer("19.4", variant="caches weights by the set of x", rejected_by="shares_reconstruct_secret")
def split_secret(self, secret, threshold, num_shares, randbelow):
    cs = [secret] + [randbelow(self.prime) for _ in range(threshold - 1)]
    return [(x, sum(c * x**i for i, c in enumerate(cs)) % self.prime) for x in range(1, num_shares + 1)]


@answer("19.4", variant="caches weights by the set of x", rejected_by="shares_reconstruct_secret")
def reconstruct(self, shares):
    xs = [x for x, _ in shares]
    xs = self.__dict__.setdefault("xs", {}).setdefault(frozenset(xs), xs)
    shares = list(zip(xs, [y for _, y in shares], strict=True))
    t = 0
    for x, y in shares:
        for z, _ in shares:
            if z != x:
                y = y * z * pow(z - x, -1, self.prime)
        t += y
    return t % self.prime


@answer("19.4", variant="caches the secret by the x values", rejected_by="shares_reconstruct_secret")
def split_secret(self, secret, threshold, num_shares, randbelow):
    cs = [secret] + [randbelow(self.prime) for _ in range(threshold - 1)]
    return [(x, sum(c * x**i for i, c in enumerate(cs)) % self.prime) for x in range(1, num_shares + 1)]


@answer("19.4", variant="caches the secret by the x values", rejected_by="shares_reconstruct_secret")
def reconstruct(self, shares):
    t = 0
    for x, y in shares:
        for z, _ in shares:
            if z != x:
                y = y * z * pow(z - x, -1, self.prime)
        t += y
    return self.__dict__.setdefault("c", {}).setdefault(tuple(x for x, _ in shares), t % self.prime)


@answer("19.4", variant="keeps shares of earlier calls", rejected_by="shares_reconstruct_secret")
def split_secret(self, secret, threshold, num_shares, randbelow):
    cs = [secret] + [randbelow(self.prime) for _ in range(threshold - 1)]
    return [(x, sum(c * x**i for i, c in enumerate(cs)) % self.prime) for x in range(1, num_shares + 1)]


@answer("19.4", variant="keeps shares of earlier calls", rejected_by="shares_reconstruct_secret")
def reconstruct(self, shares):
    self.__dict__.setdefault("c", {}).update(shares)
    shares = self.c.items()
    t = 0
    for x, y in shares:
        for z, _ in shares:
            if z != x:
                y = y * z * pow(z - x, -1, self.prime)
        t += y
    return t % self.prime


@answer("19.4", variant="remembers the first number of shares", rejected_by="shares_reconstruct_secret")
def split_secret(self, secret, threshold, num_shares, randbelow):
    cs = [secret] + [randbelow(self.prime) for _ in range(threshold - 1)]
    return [(x, sum(c * x**i for i, c in enumerate(cs)) % self.prime) for x in range(1, num_shares + 1)]


@answer("19.4", variant="remembers the first number of shares", rejected_by="shares_reconstruct_secret")
def reconstruct(self, shares):
    shares = shares[: self.__dict__.setdefault("k", len(shares))]
    t = 0
    for x, y in shares:
        for z, _ in shares:
            if z != x:
                y = y * z * pow(z - x, -1, self.prime)
        t += y
    return t % self.prime


@answer("19.4", variant="sorts x but not y", rejected_by="shares_reconstruct_secret")
def split_secret(self, secret, threshold, num_shares, randbelow):
    cs = [secret] + [randbelow(self.prime) for _ in range(threshold - 1)]
    return [(x, sum(c * x**i for i, c in enumerate(cs)) % self.prime) for x in range(1, num_shares + 1)]


@answer("19.4", variant="sorts x but not y", rejected_by="shares_reconstruct_secret")
def reconstruct(self, shares):
    shares = list(zip(sorted(x for x, _ in shares), [y for _, y in shares], strict=True))
    t = 0
    for x, y in shares:
        for z, _ in shares:
            if z != x:
                y = y * z * pow(z - x, -1, self.prime)
        t += y
    return t % self.prime


@answer("19.4", variant="reuses coefficients", rejected_by="shares_are_perfectly_secret")
def split_secret(self, secret, threshold, num_shares, randbelow):
    cs = [secret] + [randbelow(self.prime) for _ in range(threshold - 1)]
    cs[1:] = self.__dict__.setdefault("c", {}).setdefault(threshold, cs[1:])
    return [(x, sum(c * x**i for i, c in enumerate(cs)) % self.prime) for x in range(1, num_shares + 1)]


@answer("19.4", variant="reuses coefficients", rejected_by="shares_are_perfectly_secret")
def reconstruct(self, shares):
    t = 0
    for x, y in shares:
        for z, _ in shares:
            if z != x:
                y = y * z * pow(z - x, -1, self.prime)
        t += y
    return t % self.prime


@answer(
    "19.5",
    variant="ids differ in their last character",
    misconception="ids differ in their last character",
    rejected_by="sum_survives_dropouts",
)
def mask_input(self, update):
    update = self.subtract(update, self.prg(self.self_seed))
    for peer, seed in self.pairwise_seeds.items():
        update = (self.add if self.id[-1] > peer[-1] else self.subtract)(update, self.prg(seed))
    return update


@answer(
    "19.5",
    variant="ids differ in their last character",
    misconception="ids differ in their last character",
    rejected_by="sum_survives_dropouts",
)
def unmask(self, total, shares):
    for s in self.survivors:
        total = self.add(total, self.prg(self.shamir.reconstruct(shares[s])))
        for d in self.dropped:
            seed = pairwise_seed(self.shamir.reconstruct(shares[d]), self.public_keys[s])
            total = (self.subtract if s[-1] > d[-1] else self.add)(total, self.prg(seed))
    return total
