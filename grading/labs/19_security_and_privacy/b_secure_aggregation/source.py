# %% part=secure_aggregation

# %% [markdown]
# # Lab 19b: Secret sharing, secure aggregation and homomorphic encryption
# > Five growers want to know the region's total harvest. None of them will tell anyone their own.
#
# | | |
# |---|---|
# | Time | about {estimate} |
# | You need | lab 19a: threat models and Diffie-Hellman (but none of its answers); arithmetic modulo a prime |
# | You will be able to | split a secret and verify its secrecy by enumeration; compute a sum of private inputs despite dropouts and a lying server; count encrypted votes |
# | Read first | Shamir 1979, *How to Share a Secret* (2 pages) |

# %% setup
from labkit import check, exercise, hint, predict, replay, reveal, show_source
from labkit import simulate, solution
from labkit import hand_in
from given import *
from given_b_secure_aggregation import *

# %% [markdown]
# ## 1. Masks that cancel
# A secure channel protects data from the network, but not from its recipient.
# In this notebook, the adversary is the server itself.
# **Secure aggregation** lets a server compute the sum of its clients' inputs and learn nothing else.
# Federated learning (lab 18) uses it to add up model updates, so we call each input an *update*, although here it is a harvest.
#
# The idea is simple.
# Every two clients agree on a random **pairwise mask**, which one of them adds and the other subtracts.
# Modulo 2³² (`MODULUS`), each masked input is uniformly random, but the masks cancel in the sum.
# Here are three growers, with 120, 75 and 210 tonnes of tomatoes.
# The input of n3 does not arrive, so n1 and n2 help the server by revealing the masks that they share with n3.

# %% predict
predict("19.4", "n3 was only slow, and its input arrives after all. How many "
                "of the three harvests can the server read?", key="late_input",
        options={"0": "none", "1": "one", "2": "two", "3": "all three"})

# %% run
from random import Random
from labkit import your_code
import demos
import diagrams

rng = Random(19)
m12, m13, m23 = (rng.randrange(MODULUS) for _ in range(3))
sent = [(120 + m12 + m13) % MODULUS, (75 - m12 + m23) % MODULUS,
        (210 - m13 - m23) % MODULUS]
print("masked inputs:", *sent)
print("sum of all three:", sum(sent) % MODULUS)
partial = sum(sent[:2]) % MODULUS
print("sum of the first two:", partial)
stripped = [(value - known) % MODULUS for value, known
            in zip(sent, (m13, m23, -m13 - m23), strict=True)]
reveal("late_input", str(len({120, 75, 210} & set(stripped))),
       f"Without the revealed masks, the inputs are {stripped}.")

# %% [markdown]
# With all three inputs, the server gets the correct total of 405.
# After one **dropout**, the masks that n3 would have cancelled remain in the sum.
# Revealing those masks repairs the sum, but exposes n3's harvest if n3 was only slow; section 3 solves that problem.
# The repair also fails if another client drops out before it has revealed its mask.
# The others need a way to recover a missing client's secrets, without any one of them knowing those secrets in advance.

# %% claim
assert sum(sent) % MODULUS == 405
assert partial > 10**6
assert stripped[2] == 210
assert min(stripped[:2]) > 10**6
assert sum(stripped[:2]) % MODULUS == 195

# %% [markdown]
# ## 2. Shamir secret sharing
# **Shamir secret sharing** splits a secret into *n* shares, so that any *t* of them reconstruct it and fewer reveal nothing.
# The number *t* is the **threshold**.
#
# Two points determine a line, and *t* points determine a polynomial of degree at most *t* − 1.
# The *dealer*, who knows the secret, makes it the constant term, draws the other coefficients at random, and hands out points as shares:
#
# $$f(x) = \text{secret} + a_1 x + \dots + a_{t-1} x^{t-1} \pmod p$$
#
# Lagrange interpolation recovers the secret from the shares $(x_i, y_i)$:
#
# $$f(0) = \sum_i y_i \prod_{j \ne i} \frac{x_j}{x_j - x_i} \pmod p$$
#
# All arithmetic is modulo a prime *p*, where the integers form a *finite field*: every number except 0 has an inverse. To divide by `d`, multiply by its inverse, `pow(d, -1, p)`.
#
# ### Exercise 19.4: split and reconstruct a secret
# > **Teaching only.** A real implementation also needs constant-time arithmetic, secure randomness and an audit.

# %% exercise=19.4
@exercise("19.4", into=Shamir)                  # about 5 lines
def split_secret(self, secret: int, threshold: int, num_shares: int,
                 randbelow: RandBelow) -> list[Share]:
    """Return the shares (x, y) for x = 1, ..., num_shares, in that order.

    - `secret` and every y are integers from 0 to `self.prime` - 1.
    - Any `threshold` shares determine the secret.
    - Fewer shares have exactly the same distribution for every secret.
    - `randbelow(n)` returns an integer from 0 to n - 1. Use no other source of
      randomness, and draw anew in every call. The check enumerates all draws,
      so make at most `threshold` of them, with n at most `self.prime`.

    You may assume 1 <= threshold <= num_shares < self.prime.
    """
    # STUB: draw a polynomial and evaluate it
    # BEGIN SOLUTION
    p = self.prime
    coefficients = [secret] + [randbelow(p) for _ in range(threshold - 1)]
    return [(x, sum(a * x**i for i, a in enumerate(coefficients)) % p)
            for x in range(1, num_shares + 1)]
    # END SOLUTION

@exercise("19.4", into=Shamir)                  # about 7 lines
def reconstruct(self, shares: tuple[Share, ...]) -> int:
    """Return the secret, from 0 to `self.prime` - 1.

    - `shares` holds `threshold` or more distinct shares, in any order.
    - Use only `shares` and `self.prime`: another node did the splitting.
    """
    # STUB: interpolate at x = 0
    # BEGIN SOLUTION
    p, secret = self.prime, 0
    for x, y in shares:
        for other, _ in shares:
            if other != x:
                y = y * other * pow(other - x, -1, p) % p
        secret += y
    return secret % p
    # END SOLUTION

# %% check=19.4
check("19.4")

# %% hints=19.4
# - A polynomial with `threshold` coefficients needs `threshold` points. One coefficient is the secret. Which values must the others be able to take?
# - Draw `threshold - 1` coefficients with `randbelow(self.prime)`, once for all shares. Zero is a valid coefficient, even for the highest power. Never use `/` or `//` for division in the field.
# - For each share `(x, y)`, multiply `y` by `other * pow(other - x, -1, p)` for the x of every other share. Add up the results modulo `p`.

# %% [markdown]
# Shamir's scheme has **perfect secrecy**: too few shares give no information, even to an adversary with unlimited computing power.
# In a field of 11 elements, we can verify this by trying every polynomial.
# Suppose that the threshold is 3, and Mallory holds the shares (1, 4) and (2, 9).
# The next cell counts the splits that give her exactly these shares, for each secret.
# It also tries a careless dealer who never draws 0 as a coefficient.

# %% predict
predict("19.4", "How many of the 11 secrets can Mallory rule out if the "
                "dealer never draws 0?", key="biased_dealer",
        options={"none": "none", "some": "one or two", "most": "more"})

# %% run
def count_splits(secret, lowest):
    def split(randbelow):
        def draw(n):
            return lowest + randbelow(n - lowest)
        return list(map(tuple, Shamir(11).split_secret(secret, 3, 5, draw)))
    return sum(shares[:2] == [(1, 4), (2, 9)]
               for shares, _ in enumerate_outcomes(split))

with your_code():
    fair, biased = ([count_splits(secret, lowest) for secret in range(11)]
                    for lowest in (0, 1))
    for label, row in (("secret", range(11)), ("draws 0 to 10", fair),
                       ("draws 1 to 10", biased)):
        print(f"{label:14}", *(f"{value:2}" for value in row))
    excluded = biased.count(0)
    display(reveal("biased_dealer", "most" if excluded > 2 else
                   "some" if excluded else "none"))

# %% [markdown]
# With a correct dealer, her shares are equally likely for every secret.
# If your solution draws coefficients, the careless dealer lets her rule out two secrets.
# Both dealers pass every test of reconstruction, which is why the check enumerates.

# %% claim solved
assert fair == [1] * 11
assert biased.count(0) == 2

# %% [markdown]
# ## 3. Double masking
# Each client now generates a Diffie-Hellman key pair for the round.
# Every two clients derive a common seed from their keys, and a pseudorandom generator (PRG) expands that seed into their pairwise mask.
# Each client also splits its private key among all clients.
# If it drops out, the survivors reveal their shares, and the server recomputes its pairwise masks.
#
# The leak from section 1 remains, and a dishonest server can provoke it.
# The server can claim that n4 dropped out although n4's masked input has arrived, then remove its pairwise masks and read its update.
# **Double masking** (Bonawitz et al. 2017) prevents this: each client also adds a **self-mask**, and shares the seed of that mask too.
#
# Each client therefore holds shares of two secrets of every client, and must decide which of them the server may have.
# In the diagram, `ShareKeys` carries a public key and two shares over a secure channel.
# At its deadline, the server lists the survivors in an `UnmaskRequest`.
# The given code ignores a request with fewer survivors than the threshold, and otherwise calls your `reveal_share` for every client, including the node itself.

# %% run
diagrams.aggregation_round()

# %% [markdown]
# ### Exercise 19.5: mask and unmask
# > **Teaching only.** A real implementation also needs authenticated key distribution, constant-time arithmetic, secure randomness and an audit.
#
# Updates and masks are vectors: tuples of integers modulo `self.modulus`.
# Both the clients and the server have `self.prg(seed)`, which returns a mask, and `self.add(a, b)` and `self.subtract(a, b)` for vectors.
# The signs of the masks are your design.

# %% exercise=19.5
@exercise("19.5", into=AggregationClient)       # about 5 lines
def mask_input(self, update: Vector) -> Vector:
    """Return the masked input that this client sends to the server.

    - Privacy: for any modulus, the result reveals nothing about `update` to
      someone who lacks even one of this client's seeds.
    - Correctness: `unmask` can recover the survivors' sum, whoever drops out.

    Change the update only by adding or subtracting masks, `self.prg(seed)`.
    The seeds are `self.self_seed` and the values of `self.pairwise_seeds`,
    which maps each other client's id to the seed that you share with it.
    They change with every round. `self.id` is this client's id, and an id can
    be any string.
    """
    # STUB: which masks can the server remove, and which must cancel?
    # BEGIN SOLUTION
    masked = self.add(update, self.prg(self.self_seed))
    for peer, seed in self.pairwise_seeds.items():
        combine = self.add if self.id < peer else self.subtract
        masked = combine(masked, self.prg(seed))
    return masked
    # END SOLUTION

@exercise("19.5", into=AggregationClient)       # about 3 lines
def reveal_share(self, client: str, dropped: bool) -> Share | None:
    """Answer the server's claim that `client` has or has not dropped out.

    - Progress: an honest server asks once per round about each client, and
      gets the share that it needs to compute the survivors' sum.
    - Privacy: a dishonest server may make any sequence of claims. Even if all
      clients answer them as you do, it cannot get all the seeds of `client`
      from their answers about `client`.

    Return `self.key_shares[client]` (a share of its private key),
    `self.seed_shares[client]` (of its self-mask seed), or None to refuse.
    `self.revealed` is a dict for your use. It is emptied for each round.
    """
    # STUB: what does the server need, and what must it never have?
    # BEGIN SOLUTION
    if self.revealed.setdefault(client, dropped) != dropped:
        return None
    return self.key_shares[client] if dropped else self.seed_shares[client]
    # END SOLUTION

@exercise("19.5", into=AggregationServer)       # about 10 lines
def unmask(self, total: Vector,
           shares: dict[str, tuple[Share, ...]]) -> Vector:
    """Return the sum of the survivors' updates.

    `total` is the sum of the masked inputs of the clients in `self.survivors`.
    The other clients, of which there may be several, are in `self.dropped`.

    `self.shamir.reconstruct(shares[client])` gives the secret of `client`
    whose shares `reveal_share` returned.
    `pairwise_seed(private_key, self.public_keys[survivor])` gives the seed
    that the owner of `private_key` shares with that survivor.
    """
    # STUB: which masks are left in the total?
    # BEGIN SOLUTION
    secrets = {c: self.shamir.reconstruct(held) for c, held in shares.items()}
    for survivor in self.survivors:
        total = self.subtract(total, self.prg(secrets[survivor]))
        for client in self.dropped:
            seed = pairwise_seed(secrets[client], self.public_keys[survivor])
            undo = self.subtract if survivor < client else self.add
            total = undo(total, self.prg(seed))
    return total
    # END SOLUTION

# %% check=19.5
check("19.5")

# %% hints=19.5
# - Write down the total for two survivors and one dropout. Which masks can cancel, and which secret does the server need for each of the others? What could it do with both secrets of one client?
# - The two clients of a pair can choose opposite signs by comparing their ids. The server then needs the self-mask seed of each survivor and the private key of each dropout. A client must never reveal both shares for one client, so it has to remember its first answer.
# - Add the self-mask. Add each pairwise mask if your id is the smaller one, and subtract it otherwise. Record the first claim about each client, and refuse any claim that contradicts it. In `unmask`, subtract each survivor's self-mask, and undo its pairwise mask with each dropout, using the same comparison of ids.

# %% [markdown]
# Here is a round with five growers, who each report tomatoes and cucumbers. Grower n4 crashes after sharing its keys.

# %% run
run = simulate(Grower, aggregation_nodes(5, "Grower"), delay_ms=(5, 5),
               script=lambda run: run.at(8, run.crash, "n4"))
for event in run.trace.of_kind("send"):
    if isinstance(event.data, MaskedInput):
        print(event.node, "has", HARVESTS[event.node],
              "and sends", event.data.masked)
for survivors, total in run.observe(SERVER).get("results", {}).values():
    print("sum over", *survivors, "=", total)

# %% [markdown]
# A correct solution gives (500, 200), the exact sum of the four survivors.
# The server obtains only one secret of each client: a survivor stays hidden by its pairwise masks, and a dropout by its self-mask.
#
# The next check tests privacy by enumeration.
# It takes three clients and a modulus of 3, and replaces the PRG by all 729 combinations of the six masks.
# Everything that the server sees or can compute must have the same distribution for different inputs with the same sum.
# The check then simulates rounds in which clients crash.

# %% claim solved
assert run.observe(SERVER)["results"] == {1: (("n1", "n2", "n3", "n5"), (500, 200))}

# %% check=19.S
check("19.S")

# %% [markdown]
# ## 4. Break it
# **Publish one pairwise seed.** Suppose that n4 and n5 drop out, so the server learns their seeds with n1, as well as n1's self-mask seed.
# Grower n3 colludes with the server and hands over its seeds.
# One secret still protects n1: the seed that it shares with its neighbour n2.

# %% run
with your_code():
    rounds = demos.masked_round()
    self_seed = rounds.state("n1", "self_seed")
    seeds = dict(rounds.state("n1", "pairwise_seeds"))
    known = {peer: seeds[peer] for peer in ("n3", "n4", "n5")}
    before = demos.strip_masks(rounds, "n1", self_seed, known)
    after = demos.strip_masks(rounds, "n1", self_seed, seeds)
    print("without n2's seed:", before)
    print("with n2's seed:   ", after)

# %% [markdown]
# One unknown mask hides the update completely. Once it is published, the server reads n1's harvest of (120, 40).
#
# **Equivocate.** Each client reveals only one of its shares for n4, but the server can equivocate.
# It tells some of the five clients that n4 dropped out, and the others that n4 survived.

# %% claim solved
assert after == HARVESTS["n1"] == (120, 40)
assert min(before) > 10**4

# %% predict
predict("19.5", "What is the lowest threshold that keeps n4's update secret?",
        key="safe_threshold", options={"2": "2", "3": "3", "4": "4", "5": "5"})

# %% run
with your_code():
    leaked = {t: demos.equivocate(t) for t in (2, 3, 4, 5)}
    for threshold, update in leaked.items():
        print(f"{threshold} of 5: the server learns {update or 'nothing'}")
    safe = [threshold for threshold in leaked if not leaked[threshold]]
    display(reveal("safe_threshold", str(min(safe, default=0))))

# %% [markdown]
# The server does best with an even split: it gets two shares of one secret and three of the other.
# The threshold of 3 is safe because of quorum intersection.
# If the threshold exceeds half the number of clients, two sets of that size share a client, and an honest client never reveals its second share.
# A client that colludes with the server reveals both shares, so resisting this attack with *c* such clients out of *n* requires 2*t* > *n* + *c*.
#
# A higher threshold costs availability, because a round needs *t* survivors.
# The chart shows the probability that a round of 30 clients completes if each drops out independently.

# %% claim solved
assert leaked == {2: HARVESTS["n4"], 3: None, 4: None, 5: None}

# %% chart
from math import comb
from labkit.figures import charts

def completes(threshold, dropout, n=30):
    return sum(comb(n, k) * (1 - dropout)**k * dropout**(n - k)
               for k in range(threshold, n + 1))

rows = [{"dropout probability (%)": percent,
         "rounds completed (%)": round(100 * completes(t, percent / 100), 1),
         "threshold": f"{t} (tolerates {2 * t - 31} colluding)"}
        for t in (16, 21, 26) for percent in range(0, 61, 5)]
charts.sweep(rows, "dropout probability (%)", "rounds completed (%)",
             by="threshold", title="Privacy versus availability")

# %% [markdown]
# At a dropout probability of 20%, a threshold of 16 completes almost every round, but tolerates only one colluding client.
# A threshold of 26 tolerates 21 of them, but completes only about a quarter of the rounds.

# %% claim
assert completes(16, 0.2) > 0.999
assert 0.23 < completes(26, 0.2) < 0.27

# %% [markdown]
# ## 5. Homomorphic encryption
# Secure aggregation needs the clients to be online at the same time, whereas voters want to cast one ballot and leave.
# With **additively homomorphic encryption**, anyone can combine ciphertexts into an encryption of the sum, without being able to decrypt them.
#
# In the Paillier scheme, the public key is a product *n* of two secret primes.
# A plaintext *m* is encrypted with a fresh random number *r*:
#
# $$E(m) = (1 + n)^m \cdot r^n \pmod{n^2}$$
#
# The plaintext is in the exponent. Which operation on two ciphertexts adds their exponents?
#
# ### Exercise 19.6: count encrypted votes
# > **Teaching only.** This includes the given Paillier functions. A real implementation also needs a key longer than our 1,024 bits, constant-time arithmetic, secure randomness and an audit.

# %% exercise=19.6
@exercise("19.6")                               # about 1 line
def add_ciphertexts(public_key: PaillierPublicKey, a: int, b: int) -> int:
    """Return an encryption of the sum of the plaintexts of `a` and `b`.

    - Like every ciphertext, the result is below n², where n is `public_key.n`.
    - You do not have the private key.
    """
    # STUB: combine a and b
    # BEGIN SOLUTION
    return a * b % public_key.n**2
    # END SOLUTION

@exercise("19.6")                               # about 5 lines
def tally(public_key: PaillierPublicKey,
          ballots: tuple[tuple[int, ...], ...]) -> list[int]:
    """Return an encryption of each candidate's number of votes, in order.

    - A ballot has one ciphertext for each candidate: an encryption of 1 for
      the chosen candidate, and of 0 for the others.
    - There is at least one ballot, and there can be any number of candidates.
    """
    # STUB: add the ballots, candidate by candidate
    # BEGIN SOLUTION
    totals = list(ballots[0])
    for ballot in ballots[1:]:
        totals = [add_ciphertexts(public_key, total, vote)
                  for total, vote in zip(totals, ballot, strict=True)]
    return totals
    # END SOLUTION

# %% check=19.6
check("19.6")

# %% hints=19.6
# - Multiply the formulas for E(m₁) and E(m₂). Does the product have the form of a ciphertext?
# - Multiply modulo n², not modulo n. In `tally`, start from the first ballot or from the ciphertext 1, which encrypts 0.
# - Return `a * b % public_key.n**2`. For each further ballot, combine the pairs in `zip(totals, ballot)` with `add_ciphertexts`.

# %% [markdown]
# Five growers vote on whether to build a shared cold store. Then a sixth submits a ballot that encrypts 100 instead of 1.

# %% run
public_key = ELECTION_KEY.public_key

def ballot(yes, no):
    return tuple(paillier_encrypt(public_key, votes, rng.randrange)
                 for votes in (yes, no))

def result(ballots):
    return [paillier_decrypt(ELECTION_KEY, total)
            for total in tally(public_key, ballots)]

ballots = (ballot(1, 0), ballot(1, 0), ballot(0, 1), ballot(1, 0),
           ballot(0, 1))
with your_code():
    print("two yes ballots look the same:", ballots[0] == ballots[1])
    print("yes and no:", result(ballots))
    print("with the sixth ballot:", result((*ballots, ballot(0, 100))))

# %% [markdown]
# Equal votes give different ciphertexts, so the published ballots reveal nothing, and a correct tally is 3 to 2.
# But this election has two flaws.
#
# 1. **Nothing prevents a vote of 100.** Each voter must attach a zero-knowledge proof that every entry is 0 or 1 and that the entries add up to 1. Part c introduces such proofs.
# 2. **The key holder can decrypt individual ballots.** The remedy is threshold decryption: the key is shared among trustees, as in exercise 19.4, and they jointly decrypt only the total, without ever reconstructing the key.

# %% claim solved
assert "same: False" in output
assert "[3, 2]" in output
assert "[3, 102]" in output

# %% [markdown]
# ## 6. Summary
# | technique | who learns what | what it relies on |
# |---|---|---|
# | Shamir secret sharing | Any *t* shareholders learn the secret, and fewer learn nothing. | uniformly random coefficients |
# | secure aggregation | The server learns the survivors' sum. | enough honest clients, and fresh masks in every round |
# | homomorphic encryption | The tallier learns nothing, and the key holder can learn everything. | a hard mathematical problem, and an honest key holder |

# %% [markdown]
# ### Questions
# 1. To save time, the clients keep their seeds for a second round. What does the server learn?
# 2. The server gets the sum of five growers in one round. In the next, n4 drops out and the others report the same harvests. What does it learn?
# 3. Why does a client ignore an `UnmaskRequest` that lists fewer survivors than the threshold?
# 4. One client reveals a corrupted share. Does the server notice?
#
# <details><summary>Answers</summary>
#
# 1. It subtracts a client's two masked inputs and gets the difference of its updates, as with a reused nonce. If a client survives one round and drops out of the other, the server also gets both of its secrets.
# 2. The difference of the sums is n4's harvest. Secure aggregation hides the inputs, but not what the result implies about them. Differential privacy addresses that by adding noise.
# 3. Otherwise the server could declare that everyone except n1 dropped out. It would get n1's self-mask seed and everyone else's private key, and the "sum" would be n1's update. The full protocol also has the clients sign the list of survivors, to confirm that they were all given the same one.
# 4. Not with exactly *t* shares, because any *t* points lie on some polynomial. It gets a wrong secret and a meaningless sum. Verifiable secret sharing adds commitments against which each share can be checked.
#
# </details>

# %% [markdown]
# ### In production
# - Google's secure aggregation protocol sends 1.73 times as many bytes as plaintext updates would, for 1,024 users with about a million 16-bit values each (Bonawitz et al. 2017, abstract).
# - Trusted hardware is an alternative to these protocols. In 2017, Signal previewed contact discovery inside an SGX enclave, so that its own servers cannot read users' address books (*Technology preview: Private contact discovery*). That design relies on trust in the chip manufacturer.
#
# ### Going further
# - 15 min: add two sets of shares point by point, and reconstruct the result. What do you get?
# - 1 h: encode the floating-point updates of exercise 18.6 as integers, and average them with this protocol. How large must the modulus be for 1,000 clients?
#
# ### Reading
# - Shamir, *How to Share a Secret* (1979).
# - Bonawitz et al., *Practical Secure Aggregation for Privacy-Preserving Machine Learning* (2017), for double masking.
# - Paillier, *Public-Key Cryptosystems Based on Composite Degree Residuosity Classes* (1999).
