"""Correct answers for lab 19a, with other designs than the reference solutions."""

from dataclasses import replace

from grading.authoring.answers import answer


def signed(key, unsigned, *context):
    return replace(unsigned, signature=sign(key, unsigned, *context))


def is_from_peer(self, hello, *context):
    certificate = hello.certificate
    if certificate.subject != self.peer or not verify_certificate(certificate, self.now):
        return False
    return verify_signature(certificate.public_key, hello.signature, replace(hello, signature=b""), *context)


@answer("19.1", variant="signs whole messages, and chains the key derivation")
def client_hello(self):
    self.hello = signed(
        self.signing_key, ClientHello(self.peer, self.certificate, self.x25519_key, self.mlkem_key, b"")
    )
    return self.hello


@answer("19.1", variant="signs whole messages, and chains the key derivation")
def derive_session_key(self, x25519_secret, mlkem_secret, hello, reply):
    return hkdf(hkdf(mlkem_secret, reply), x25519_secret, hello)


@answer("19.1", variant="signs whole messages, and chains the key derivation")
def server_hello(self, hello):
    if hello.server != self.certificate.subject or not is_from_peer(self, hello):
        return None
    try:
        post_quantum, ciphertext = self.encapsulate(hello.mlkem_key)
        classical = self.exchange(hello.x25519_key)
    except ValueError:
        return None
    reply = signed(
        self.signing_key, ServerHello(self.certificate, self.x25519_key, ciphertext, b""), sha256(hello)
    )
    return [reply, self.derive_session_key(classical, post_quantum, hello, reply)]


@answer("19.1", variant="signs whole messages, and chains the key derivation")
def client_finish(self, hello, reply):
    try:
        secrets = self.exchange(reply.x25519_key), self.decapsulate(reply.mlkem_ciphertext)
    except ValueError:
        return None
    if is_from_peer(self, reply, sha256(self.hello)):
        return self.derive_session_key(*secrets, self.hello, reply)
    return None


@answer("19.2", variant="reserves blocks, and puts the direction in the nonce")
def restore(self):
    self.number = self.limit = self.storage.get("limit", 1)
    self.floor = self.highest = self.storage.get("highest", 0)
    self.seen = set()


@answer("19.2", variant="reserves blocks, and puts the direction in the nonce")
def encrypt(self, plaintext):
    if self.number == self.limit:
        self.limit += 100
        self.storage.save(limit=self.limit)
    self.number += 1
    nonce = 2 * (self.number - 1) + (self.id < self.peer)
    return Record(self.number - 1, aead_encrypt(self.key, nonce, plaintext))


@answer("19.2", variant="reserves blocks, and puts the direction in the nonce")
def decrypt(self, record):
    number = record.sequence_number
    if number in self.seen or number <= max(self.floor, self.highest - WINDOW_SIZE):
        return None
    plaintext = aead_decrypt(self.key, 2 * number + (self.peer < self.id), record.ciphertext)
    if plaintext is not None:
        self.seen.add(number)
        self.highest = max(self.highest, number)
        self.storage.save(highest=self.highest)
    return plaintext


@answer("19.2", variant="rekeys after each restart")
def restore(self):
    self.epoch, self.count = self.storage.get("epoch", -1) + 1, 0
    self.storage.save(epoch=self.epoch)


@answer("19.2", variant="rekeys after each restart")
def encrypt(self, plaintext):
    self.count += 1
    key = hkdf(self.key, self.id, self.peer, self.epoch)
    return Record((self.epoch << 32) + self.count, aead_encrypt(key, self.count, plaintext))


@answer("19.2", variant="rekeys after each restart")
def decrypt(self, record):
    window = self.storage.get("window", ReplayWindow())
    epoch, count = divmod(record.sequence_number, 1 << 32)
    plaintext = aead_decrypt(hkdf(self.key, self.peer, self.id, epoch), count, record.ciphertext)
    if plaintext is None or not window.is_fresh(record.sequence_number):
        return None
    self.storage.save(window=window.mark(record.sequence_number))
    return plaintext


@answer("19.3", variant="looks up the policy first")
def authorize(self, request, certificate, now):
    for policy in self.policies:
        if policy.expires <= now or policy != Policy(
            certificate.subject, request.action, request.resource, policy.expires
        ):
            continue
        if request.subject == policy.subject and certificate.serial not in self.revoked:
            return verify_certificate(certificate, now)
    return False


@answer("19.1", variant="chained derivation and asserts own shares")
def client_hello(self):
    body = self.peer, self.certificate, self.x25519_key, self.mlkem_key
    assert self.mlkem_key
    assert self.x25519_key
    return ClientHello(*body, sign(self.signing_key, *body))


@answer("19.1", variant="chained derivation and asserts own shares")
def derive_session_key(self, x25519_secret, mlkem_secret, hello, reply):
    return hkdf(hkdf(mlkem_secret, x25519_secret), sha256(reply, hello))


@answer("19.1", variant="chained derivation and asserts own shares")
def server_hello(self, hello):
    c = hello.certificate
    if not verify_certificate(c, self.now) or c.subject != self.peer or hello.server != self.id:
        return None
    if not verify_signature(
        c.public_key, hello.signature, hello.server, c, hello.x25519_key, hello.mlkem_key
    ):
        return None
    try:
        x = self.exchange(hello.x25519_key)
        m, ct = self.encapsulate(hello.mlkem_key)
    except ValueError:
        return None
    reply = ServerHello(
        self.certificate,
        self.x25519_key,
        ct,
        sign(self.signing_key, hello, self.certificate, self.x25519_key, ct),
    )
    return reply, self.derive_session_key(x, m, hello, reply)


@answer("19.1", variant="chained derivation and asserts own shares")
def client_finish(self, hello, reply):
    d = reply.certificate
    if not verify_certificate(d, self.now) or d.subject != self.peer:
        return None
    if not verify_signature(
        d.public_key, reply.signature, hello, d, reply.x25519_key, reply.mlkem_ciphertext
    ):
        return None
    try:
        x = self.exchange(reply.x25519_key)
        m = self.decapsulate(reply.mlkem_ciphertext)
    except ValueError:
        return None
    return self.derive_session_key(x, m, hello, reply)


@answer("19.2", variant="saves the counter and the window separately on every call")
def restore(self):
    self.n = self.storage.get("n", 0)
    self.w = self.storage.get("w", ReplayWindow())


@answer("19.2", variant="saves the counter and the window separately on every call")
def encrypt(self, plaintext):
    n = self.n
    self.n += 1
    self.storage.save(w=self.w)
    self.storage.save(n=self.n)
    return Record(n, aead_encrypt(hkdf(self.key, self.id), n, plaintext))


@answer("19.2", variant="saves the counter and the window separately on every call")
def decrypt(self, record):
    n = record.sequence_number
    if not self.w.is_fresh(n):
        return None
    p = aead_decrypt(hkdf(self.key, self.peer), n, record.ciphertext)
    if p is None:
        return None
    self.w = self.w.mark(n)
    self.storage.save(w=self.w)
    self.storage.save(n=self.n)
    return p
