# %% part=secure_channels

# %% [markdown]
# # Lab 19a: Secure channels and zero trust
# > Node n2 receives a message: "Pay c4 900 euros. From your leader, n1." The format, the term and the sequence number are all correct. But n1 never sent it.
#
# | | |
# |---|---|
# | Time | about {estimate} |
# | You need | lab 01: duplicates and stable storage; lab 11: signatures and digests |
# | You will be able to | state a threat model; build a mutually authenticated, hybrid post-quantum key exchange; encrypt messages without reusing a nonce, and reject replays; authorize each request |
# | Read first | RFC 9846, *TLS 1.3*, the protocol overview |

# %% setup
from labkit import check, exercise, hint, predict, replay, reveal, show_source
from labkit import simulate, solution, start_cluster
from labkit import hand_in
from given import *
from given_a_secure_channels import *
from given_a_system import *

# %% [markdown]
# ## 1. The threat model
# The leader n1 replicates three payments, of 20, 35 and 50 euros, to its follower n2, one after the other.
# As in Raft, every message carries a term, and a leader steps down when it sees a higher one.
# Both nodes are correct, but all their packets pass through a router that belongs to Mallory.
# In this run, she relays the packets and alters the second one in each direction: she raises the amount of the payment to 900 euros, and adds 1 to the term of its acknowledgement.

# %% predict
predict("19.1", "How many euros does n2 pay in total?", key="total_paid",
        options={"20": "20", "70": "70", "920": "920", "970": "970"})

# %% run
import demos
import diagrams

run = simulate(Replica, with_adversary("Replica", "Forger"), delay_ms=(5, 5))
for node in ("n1", "n2"):
    print(node, "paid", *run.observe(node)["paid"])
print("n1 is still the leader:", run.observe("n1")["is_leader"])
display(diagrams.follower_view(run), diagrams.adversary_view(run))
paid = run.observe("n2")["paid"]
reveal("total_paid", str(sum(euros for _, euros in paid)))

# %% [markdown]
# From n2's point of view, nothing unusual happened.
# Yet it paid 900 euros to c4, and a forged term in its acknowledgement deposed the leader before the third payment.
# In the lower diagram, Mallory turns the payment of 35 euros into one of 900, and raises the term in its acknowledgement from 1 to 2.
#
# A **threat model** states what the adversary can and cannot do.
# Mallory is a **Dolev-Yao adversary**: she can read, drop, delay, modify and inject any message, but she cannot break a cryptographic primitive.
# She also has a valid identity of her own, and may know the keys of old sessions.
# In a **man-in-the-middle** attack, she relays and alters messages between two parties who believe that they are talking directly.
#
# | attack | what Mallory does |
# |---|---|
# | impersonation | She claims to be another node. |
# | **replay attack** | She sends a genuine message again. |
# | **reflection attack** | She returns a message to its sender, as if the peer had sent it. |
# | **downgrade attack** | She removes the strong option, so that the parties fall back on a weaker one. |
#
# No protocol can stop her from dropping messages.
# The goal of a **secure channel** is to make her no more harmful than an unreliable network, which you already know how to handle.
# Every attack in this lab runs only against the lab's own nodes.

# %% claim
assert run.observe("n2")["paid"] == (("c1", 20), ("c4", 900))
assert output.count("alters it") == 2
assert "900 euros to c4" in output
assert "steps down" in output
assert run.observe("n1")["paid"] == PAYMENTS[:2]
assert not run.observe("n1")["is_leader"]

# %% [markdown]
# ## 2. Authenticated key exchange
# A secure channel starts with a handshake, in which a client and a server agree on a secret **session key**.
# In an **authenticated key exchange**, each party also verifies the identity of the party with whom it shares that key.
# With **mutual authentication**, both sides prove their identity, not just the server.

# %% run
diagrams.handshake()

# %% [markdown]
# **Authentication.** Each node has an Ed25519 signing key and a **certificate**, in which a certificate authority (CA) that everyone trusts binds a name to the public key.
# Certificates are public, so showing one proves nothing.
# A node proves its identity by signing its hello with the matching private key.
#
# **Key exchange.** Each hello carries two **key shares**, which are generated for this handshake alone:
#
# | scheme | client sends | server sends | shared secret |
# |---|---|---|---|
# | X25519 (Diffie-Hellman) | a public key | a public key | Each side calls `exchange` with the other's key. |
# | ML-KEM-768 | a public key | a ciphertext | The server calls `encapsulate`, and the client `decapsulate`. |
#
# ML-KEM is a **key encapsulation mechanism (KEM)**: the server creates a random secret together with a ciphertext that only the client can open.
# A large quantum computer would break X25519, even for traffic that was recorded years before.
# ML-KEM is designed to resist quantum computers, but has been studied for much less time.
# A **hybrid post-quantum key exchange** uses both, and stays secure as long as either is unbroken.
#
# **Key derivation.** A **key derivation function**, here HKDF, turns the two secrets into one session key.
# It also takes the **transcript hash**, a hash of both hellos, so two nodes get the same key only if they saw the same handshake.
# This matters because ML-KEM raises no error for a modified ciphertext of the right length: it just returns a different secret.

# %% run
show_source(Certificate, verify_certificate, ClientHello, ServerHello)

# %% [markdown]
# These helpers wrap the `cryptography` package.
# `*values` and `*info` stand for any plain data, including whole messages, which the helpers encode unambiguously.
#
# | function | result |
# |---|---|
# | `sign(signing_key, *values)` | a signature |
# | `verify_signature(public_key, signature, *values)` | `True` or `False` |
# | `sha256(*values)` | a 32-byte hash |
# | `hkdf(secret, *info)` | a 32-byte key derived from the bytes `secret`; each `info` gives an independent key |
#
# ### Exercise 19.1: a hybrid handshake
# > **Production primitives.** The primitives are fit for real systems, but the handshake and the certificates are **for teaching only**: they are simplified, and their keys come from seeds. In a real system, use TLS 1.3.

# %% exercise=19.1
@exercise("19.1", into=Handshake)               # about 2 lines
def client_hello(self) -> ClientHello:
    """Return the hello for a handshake with the server `self.peer`.

    - Send `self.certificate`, `self.x25519_key` and `self.mlkem_key`.
    - Sign all the other fields with `self.signing_key`.
    """
    # STUB: build and sign a ClientHello
    # BEGIN SOLUTION
    body = (self.peer, self.certificate, self.x25519_key, self.mlkem_key)
    return ClientHello(*body, sign(self.signing_key, "client", *body))
    # END SOLUTION

@exercise("19.1", into=Handshake)               # about 1 line
def derive_session_key(self, x25519_secret: bytes, mlkem_secret: bytes,
                       hello: ClientHello, reply: ServerHello) -> bytes:
    """Return the 32-byte session key, which is the same on both sides.

    - A change to either secret, or to any field of either message, must give
      an unrelated key. The order of the inputs is up to you.
    """
    # STUB: use hkdf
    # BEGIN SOLUTION
    return hkdf(x25519_secret + mlkem_secret, sha256(hello, reply))
    # END SOLUTION

@exercise("19.1", into=Handshake)               # about 14 lines
def server_hello(self, hello: ClientHello) -> tuple[ServerHello, bytes] | None:
    """Return (reply, session key), or None to reject the hello.

    - Reject it unless its certificate is valid on day `self.now` and belongs
      to `self.peer`, its signature verifies, and it is addressed to `self.id`.
    - Reject it if a key share is missing (b"") or malformed, even if it is
      correctly signed. Never fall back on one scheme.
    - Reply with `self.certificate`, `self.x25519_key` and the ciphertext. The
      signature must cover these three fields and the whole of `hello`.
    - Get the key from `self.derive_session_key`.

    `self.exchange(x25519_key)` returns the X25519 secret, and
    `self.encapsulate(mlkem_key)` returns (ML-KEM secret, ciphertext).
    Both raise ValueError for a missing or malformed key share.
    """
    # STUB: verify, exchange, sign, derive
    # BEGIN SOLUTION
    cert = hello.certificate
    signed = (hello.server, cert, hello.x25519_key, hello.mlkem_key)
    if not (verify_certificate(cert, self.now) and cert.subject == self.peer
            and hello.server == self.id and verify_signature(
                cert.public_key, hello.signature, "client", *signed)):
        return None
    try:
        classical = self.exchange(hello.x25519_key)
        secret, ciphertext = self.encapsulate(hello.mlkem_key)
    except ValueError:
        return None
    body = (self.certificate, self.x25519_key, ciphertext)
    reply = ServerHello(*body, sign(self.signing_key, "server", hello, *body))
    return reply, self.derive_session_key(classical, secret, hello, reply)
    # END SOLUTION

@exercise("19.1", into=Handshake)               # about 12 lines
def client_finish(self, hello: ClientHello,
                  reply: ServerHello) -> bytes | None:
    """Return the session key, or None to reject the reply to our `hello`.

    - Reject it unless its certificate is valid on day `self.now` and belongs
      to `self.peer`, and its signature verifies for this `hello`.
    - Reject it if a key share is missing or malformed.
    - Get the key from `self.derive_session_key`.

    `self.decapsulate(mlkem_ciphertext)` returns the ML-KEM secret. Like
    `self.exchange`, it raises ValueError for a missing or malformed key share.
    """
    # STUB: verify, exchange, derive
    # BEGIN SOLUTION
    cert = reply.certificate
    signed = (hello, cert, reply.x25519_key, reply.mlkem_ciphertext)
    if not (verify_certificate(cert, self.now) and cert.subject == self.peer
            and verify_signature(
                cert.public_key, reply.signature, "server", *signed)):
        return None
    try:
        classical = self.exchange(reply.x25519_key)
        secret = self.decapsulate(reply.mlkem_ciphertext)
    except ValueError:
        return None
    return self.derive_session_key(classical, secret, hello, reply)
    # END SOLUTION

# %% check=19.1
check("19.1")

# %% hints=19.1
# - For each field, ask what Mallory gains if she can change it. Her own certificate is valid, so `verify_certificate` alone does not tell you who is speaking.
# - The verifier must pass `verify_signature` the same values, in the same order, that the signer passed to `sign`. Take the public key from the certificate. Put the calls to `exchange`, `encapsulate` and `decapsulate` in `try: ... except ValueError: return None`.
# - The server builds `body = (self.certificate, self.x25519_key, ciphertext)` and `reply = ServerHello(*body, sign(self.signing_key, hello, *body))`. The key can be `hkdf(x25519_secret + mlkem_secret, sha256(hello, reply))`.

# %% [markdown]
# ## 3. Authenticated encryption
# After the handshake, every message travels as an encrypted **record**.
# Encryption alone would let Mallory flip bits unnoticed, so we use **authenticated encryption with associated data (AEAD)**, which appends an authentication tag to the ciphertext.
#
# | function | result |
# |---|---|
# | `aead_encrypt(key, nonce, plaintext, *associated_data)` | the ciphertext with its tag; the tag also covers the optional associated data, which is not sent |
# | `aead_decrypt(key, nonce, ciphertext, *associated_data)` | the plaintext, or `None` if any argument differs |
#
# The **nonce** ("number used once") is an integer from 0 to 2⁹⁶ − 1.
# Our cipher, ChaCha20-Poly1305, expands the key and the nonce into a keystream, which it XORs with the plaintext.
# Let us break the rule on purpose, and encrypt two entries of a price list with the same nonce.
# Mallory knows the first entry, because it is in the public catalogue.

# %% predict
predict("19.2", "What can Mallory learn about the second entry?",
        key="nonce_reuse",
        options={"length": "only its length",
                 "equal": "only the bytes that match the first entry",
                 "all": "all of it"})

# %% run
key = sha256("a session key")
known, secret = b"list price:  90 euros", b"c4's price:  55 euros"
first, second = aead_encrypt(key, 7, known), aead_encrypt(key, 7, secret)
recovered = demos.eavesdrop(first, second, known)
reveal("nonce_reuse", "all" if recovered == secret else "length",
       f"She computes {recovered}.")

# %% [markdown]
# Mallory XORs the two ciphertexts. The keystream cancels out, which leaves the XOR of the two plaintexts, and she knows one of them.
# A counter makes a good nonce, but beware: both ends have the same key, and a crash resets a counter.
#
# A valid tag does not show that a record is new.
# The receiver must also detect replays, although the network reorders genuine records.
# Like IPsec, it keeps an **anti-replay window**: the highest sequence number that it has accepted, and a bitmap of the 64 numbers up to that one.
# Anything older is rejected.

# %% claim
assert recovered == secret

# %% run
show_source(Record, ReplayWindow)

# %% [markdown]
# ### Exercise 19.2: the record layer
# > **Production primitives.** The cipher is fit for real systems, but this record layer is **for teaching only**. Let `aead_decrypt` compare the tags. A comparison with `==` can stop at the first wrong byte, so its duration can leak how much of a forgery is right. Such a leak is a **side channel**, and the checks in this lab do not test for any.
#
# You get the requirements. The keys, the nonces and the saved state are your design.

# %% exercise=19.2
@exercise("19.2", into=SecureChannel)           # about 2 lines
def restore(self) -> None:
    """Initialize your attributes. Called at first and after every restart.

    Both ends have the same `self.key`, which stays the same after a restart.
    `self.id` and `self.peer` are the names of this end and the other end.
    `self.storage.save(name=value)` persists plain data for this session, and
    `self.storage.get(name, default)` reads it. Each save is atomic and can
    take several values, but a crash can occur between two saves.
    """
    # STUB: what must survive a crash?
    # BEGIN SOLUTION
    self.next_number = self.storage.get("next_number", 0)
    self.window = self.storage.get("window", ReplayWindow())
    # END SOLUTION

@exercise("19.2", into=SecureChannel)           # about 4 lines
def encrypt(self, plaintext: bytes) -> Record:
    """Return a record whose ciphertext is the output of `aead_encrypt`.

    - Sequence numbers are not negative, and increase by 1 with each record.
      After a restart, they may jump forward.
    - Never use the same nonce with the same key twice: not in the two
      directions, and not across restarts.
    """
    # STUB: choose a key and a nonce
    # BEGIN SOLUTION
    number = self.next_number
    self.next_number += 1
    self.storage.save(next_number=self.next_number)
    key = hkdf(self.key, self.id)
    return Record(number, aead_encrypt(key, number, plaintext))
    # END SOLUTION

@exercise("19.2", into=SecureChannel)           # about 8 lines
def decrypt(self, record: Record) -> bytes | None:
    """Return the plaintext, which may be empty, or None to reject the record.

    - Accept each of the peer's records at most once, even across restarts.
    - Accept them in any order, but reject a record whose number is
      `WINDOW_SIZE` (64) or more below the highest that you have accepted.
    - You may also reject numbers below the highest that you had accepted
      before your last restart. A record whose decryption was interrupted by a
      crash may count as accepted. Accept every other record of the peer.
    - Reject modified records and your own records, whatever their number.
      They must not affect what you accept later.
    """
    # STUB: window.is_fresh, aead_decrypt, window.mark
    # BEGIN SOLUTION
    number = record.sequence_number
    key = hkdf(self.key, self.peer)
    plaintext = aead_decrypt(key, number, record.ciphertext)
    if plaintext is None or not self.window.is_fresh(number):
        return None
    self.window = self.window.mark(number)
    self.storage.save(window=self.window)
    return plaintext
    # END SOLUTION

# %% check=19.2
check("19.2")

# %% hints=19.2
# - Both ends will send a record number 0. What makes their keystreams differ? And what does each end forget in a crash?
# - Derive one key for each direction, and use the sequence number as the nonce. Save the counter before you return a record, and the window before you return a plaintext. Update the window only after the tag has been verified.
# - Derive each direction's key from the session key and the sender's name. To encrypt, take the next number and save the advanced counter. To decrypt, verify the tag, ask the window whether the number is fresh, mark it, and save the new window. An empty plaintext is not a rejection. `restore` loads both values.

# %% [markdown]
# ## 4. An active adversary
# `SecureReplica` is the replica from section 1, with `send` and `receive` running over your handshake and your channel.
# We repeat the first experiment. Mallory can no longer read the messages, so she flips a bit instead.
#
# ML-KEM draws on the operating system's randomness, which would make a simulation impossible to replay.
# Simulations therefore use `SeededHandshake`, a substitute with the same interface that is not post-quantum.
# The checks of exercise 19.1 and the real processes below use real ML-KEM.

# %% run
nodes = with_adversary("SecureReplica", "Forger")
run = simulate(SecureReplica, nodes, delay_ms=(5, 5))
for node in ("n1", "n2"):
    print(node, "paid", *run.observe(node).get("paid", ()))
print("n1 is still the leader:", run.observe("n1").get("is_leader"))
display(diagrams.follower_view(run), diagrams.adversary_view(run))

# %% [markdown]
# The lower diagram labels the two altered records `Forged`, and says whether their receivers accept them.
# With a correct channel, n2 rejects the altered payment, and n1 rejects the altered acknowledgement and remains the leader.
# The second payment is missing, just as if the network had lost it; a real leader would retry.
# Mallory still sees who talks to whom, when, and how long the messages are.
#
# The next check runs three replicas against a more inventive Mallory, under random schedules and crashes.
# With every packet that she relays, she tries an attack: she replays, reflects, redirects or modifies it, strips its ML-KEM key, or impersonates a node with her own certificate or last year's session key.
# The invariant is that **a node accepts only what its peer sent to it**, and each record only once.

# %% claim solved
assert run.observe("n2")["paid"] == (PAYMENTS[0], PAYMENTS[2])
assert output.count("rejects it") == 2
assert "accepts it" not in output
rejected = diagrams.packets(run).of_kind("drop")
assert [(e.node, type(e.data).__name__) for e in rejected] == [("n2", "Forged"), ("n1", "Forged")]
assert run.observe("n1")["is_leader"]

# %% check=19.A
check("19.A")

# %% [markdown]
# ## 5. On real processes
# Now the two replicas and Mallory run as three processes, and the handshake uses real ML-KEM.
# Again, she alters one record in each direction.

# %% cluster recorded=secure_channel
nodes = with_adversary("PostQuantumReplica", "Forger")
cluster = start_cluster(PostQuantumReplica, nodes, recorded="secure_channel")

def is_done():
    follower = cluster.observe("n2")
    return len(follower.get("paid", ())) == 2 and follower["rejected"] > 0

await cluster.until(lambda: cluster.violation or is_done())
await cluster.run(cluster.now_ms + 200)
cluster.close()
print("n2 paid", *sorted(cluster.observe("n2").get("paid", ())))
print("n1 is still the leader:", cluster.observe("n1").get("is_leader"))

# %% [markdown]
# With your channel in place, n2 makes two of the three genuine payments and no forged one, and the leader keeps its role.

# %% claim solved
assert len(set(cluster.observe("n2")["paid"]) & set(PAYMENTS)) == len(cluster.observe("n2")["paid"]) == 2
assert cluster.observe("n1")["is_leader"]

# %% [markdown]
# ## 6. Zero trust
# Authentication tells a server who is asking. **Authorization** decides whether they may do what they ask.
# A traditional network trusts every request from inside its firewall, so one compromised node exposes everything.
# Under **zero trust**, network location grants nothing, and each request is authorized on its own.
#
# A successful handshake is not enough, because a session can outlive the permission.
# A certificate may expire, or its key may be stolen.
# The remedy for theft is **revocation**: the CA publishes the serial numbers of certificates that must no longer be accepted.

# %% run
show_source(Request, Policy)

# %% [markdown]
# ### Exercise 19.3: authorize each request
# > **Production pattern.** NIST calls this component the policy decision point.

# %% exercise=19.3
@exercise("19.3", into=PolicyDecisionPoint)     # about 7 lines
def authorize(self, request: Request, certificate: Certificate,
              now: int) -> bool:
    """Return True to grant the request, and False to deny it.

    `certificate` is the one that the peer authenticated with when its session
    began. The fields of `request` are only the peer's claims. Grant it if:

    - the certificate is valid on day `now`, its serial number is not in
      `self.revoked`, and it belongs to `request.subject`; and
    - one policy in `self.policies` has exactly the request's subject, action
      and resource, and `now` is before its day `expires`.

    `request.origin` must not affect the decision. The policies and the
    revocation list can change between two requests.
    """
    # STUB: deny unless every condition holds
    # BEGIN SOLUTION
    if (not verify_certificate(certificate, now)
            or certificate.serial in self.revoked
            or certificate.subject != request.subject):
        return False
    wanted = (request.subject, request.action, request.resource)
    return any((p.subject, p.action, p.resource) == wanted and now < p.expires
               for p in self.policies)
    # END SOLUTION

# %% check=19.3
check("19.3")

# %% hints=19.3
# - There are two questions: is this really the subject, and may the subject do this? A no to either denies the request.
# - `verify_certificate` checks only the CA's signature and the expiry. Check the revocation list and the subject yourself, then look for a single policy that matches in all fields.
# - End with `return any((p.subject, p.action, p.resource) == wanted and now < p.expires for p in self.policies)`, where `wanted` holds the same three fields of the request.

# %% [markdown]
# ## 7. The cost of post-quantum security
# We compare three handshakes.
# The classical one uses X25519 and Ed25519, and the hybrid one adds ML-KEM-768, as yours does.
# The fully post-quantum one uses ML-KEM-768 alone, with ML-DSA-65 signatures.
# The sizes count only keys, ciphertexts and signatures, including those in the two certificates.

# %% predict
predict("19.A", "How much larger is the hybrid handshake than the classical?",
        key="hybrid_size",
        options={"double": "at most twice as large", "some": "2 to 20 times",
                 "huge": "more than 20 times"})

# %% chart
costs = demos.handshake_sizes()
size = {name: sum(row["bytes"] for row in costs if row["handshake"] == name)
        for name in ("classical", "hybrid", "post-quantum")}
display(diagrams.handshake_chart(costs))
ratio = size["hybrid"] / size["classical"]
reveal("hybrid_size", "huge" if ratio > 20 else
       "some" if ratio > 2 else "double",
       f"It has {size['hybrid']:,} bytes instead of {size['classical']}.")

# %% [markdown]
# ML-KEM adds 2,272 bytes: 1,184 for its public key and 1,088 for its ciphertext.
# Post-quantum signatures cost far more, and bring the handshake to 19,412 bytes.
# Computation matters less: on one core of an AMD EPYC, the classical and the hybrid handshake each took under 2 ms, and the post-quantum one 3 to 7 ms, depending on the load.
# To measure your own machine, run `demos.handshake_times()` in a new cell.
#
# Post-quantum key exchange is more urgent than post-quantum signatures.
# Recorded traffic can be decrypted once a large quantum computer exists ("harvest now, decrypt later"), but a forged signature is useful only during a live handshake.

# %% claim
assert size == {"classical": 384, "hybrid": 384 + 1184 + 1088, "post-quantum": 19_412}
assert list(demos.handshake_times()) == list(size)
assert len(Handshake(enroll("n1"), "n2", b"").mlkem_key) == 1184

# %% [markdown]
# ## 8. Summary
# The handshake authenticates both nodes and gives them a fresh session key.
# The record layer uses that key to reduce an active adversary to a lossy network.
# Authorization then decides, request by request, what the authenticated peer may do.
#
# | defence | attack that it stops |
# |---|---|
# | a certificate with the expected subject, and a signature | impersonation |
# | signing the recipient's name and the peer's hello | redirecting a hello to another node or handshake |
# | requiring both key shares | downgrade |
# | AEAD with a unique nonce | reading and modifying records |
# | a different key or nonce in each direction | reflection |
# | a persistent anti-replay window | replay |

# %% [markdown]
# ### Questions
# 1. Mallory replays yesterday's `ClientHello`, and the server accepts it. Why does that not let her replay yesterday's records?
# 2. Mallory steals n1's signing key. Can she decrypt the sessions that she recorded last month?
# 3. An operator restores n1 from an hour-old disk snapshot. What goes wrong with the channel?
# 4. Does a secure channel make Raft tolerate a Byzantine node?
#
# <details><summary>Answers</summary>
#
# 1. The server contributes fresh key shares, so the new session has a different key, which Mallory cannot compute. She can still make the server do work and store sessions. With mutual authentication in TLS 1.3, the client signs the server's fresh hello in a third message, so a replay never completes.
# 2. No, provided that the nodes have erased the ephemeral keys and the session keys. The signing key only authenticates. This property is called forward secrecy. Our replicas never erase a session key, so a stolen disk would expose their sessions.
# 3. The counter and the window go back in time, so n1 reuses nonces and accepts replays. That is one reason why TLS keeps session keys only in memory and performs a new handshake after a restart.
# 4. No. It keeps outsiders out, but a compromised member has valid keys and can send authenticated lies. Tolerating that takes a protocol such as PBFT (lab 11).
#
# </details>

# %% [markdown]
# ### In production
# - In late October 2025, Cloudflare reported that most of its human-initiated traffic used post-quantum key exchange (*State of the post-quantum Internet in 2025*). It deploys the same hybrid of X25519 and ML-KEM-768.
# - An Internet-wide scan found 184 HTTPS servers that repeated AES-GCM nonces, which broke the authenticity of their connections (Böck et al., *Nonce-Disrespecting Adversaries*, 2016).
# - The KRACK attack on Wi-Fi replayed a handshake message to make a device reinstall its key and reuse nonces (Vanhoef and Piessens, *Key Reinstallation Attacks*, 2017).
#
# ### Going further
# - 15 min: remove the test of `certificate.subject` from your handshake, run check 19.A, and follow the counterexample.
# - 1 h: saving the counter for every record is slow. Reserve sequence numbers in blocks of 1,000 instead. Why does the same trick make a receiver lose genuine records?
#
# ### Reading
# - Rescorla, RFC 9846, *TLS 1.3* (2026, replacing RFC 8446), for a thoroughly analysed handshake; section 7.1 has its key derivation.
# - Kent, RFC 4303, *IP Encapsulating Security Payload* (2005), section 3.4.3, for the anti-replay window.
# - Rose et al., *Zero Trust Architecture* (NIST SP 800-207, 2020), section 2.
