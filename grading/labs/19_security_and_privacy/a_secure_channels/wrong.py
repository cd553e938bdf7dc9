"""Wrong answers for lab 19a, each with the check that must reject it."""

from grading.authoring.answers import answer


@answer(
    "19.1",
    misconception="the client and the server swap the two secrets",
    rejected_by="handshake_agrees_on_key",
)
def client_finish(self, hello, reply):
    cert = reply.certificate
    signed = (hello, cert, reply.x25519_key, reply.mlkem_ciphertext)
    if not (
        verify_certificate(cert, self.now)
        and cert.subject == self.peer
        and verify_signature(cert.public_key, reply.signature, "server", *signed)
    ):
        return None
    try:
        classical = self.exchange(reply.x25519_key)
        secret = self.decapsulate(reply.mlkem_ciphertext)
    except ValueError:
        return None
    return self.derive_session_key(secret, classical, hello, reply)


@answer("19.1", misconception="the key depends on the node's own id", rejected_by="handshake_agrees_on_key")
def derive_session_key(self, x25519_secret, mlkem_secret, hello, reply):
    return hkdf(x25519_secret + mlkem_secret, sha256(hello, reply), self.id)


@answer(
    "19.1",
    misconception="the server accepts any valid certificate",
    rejected_by="handshake_authenticates_peer",
)
def server_hello(self, hello):
    cert = hello.certificate
    signed = (hello.server, cert, hello.x25519_key, hello.mlkem_key)
    if not (
        verify_certificate(cert, self.now)
        and (hello.server == self.id)
        and verify_signature(cert.public_key, hello.signature, "client", *signed)
    ):
        return None
    try:
        classical = self.exchange(hello.x25519_key)
        secret, ciphertext = self.encapsulate(hello.mlkem_key)
    except ValueError:
        return None
    body = (self.certificate, self.x25519_key, ciphertext)
    reply = ServerHello(*body, sign(self.signing_key, "server", hello, *body))
    return (reply, self.derive_session_key(classical, secret, hello, reply))


@answer(
    "19.1",
    misconception="the client accepts any valid certificate",
    rejected_by="handshake_authenticates_peer",
)
def client_finish(self, hello, reply):
    cert = reply.certificate
    signed = (hello, cert, reply.x25519_key, reply.mlkem_ciphertext)
    if not (
        verify_certificate(cert, self.now)
        and verify_signature(cert.public_key, reply.signature, "server", *signed)
    ):
        return None
    try:
        classical = self.exchange(reply.x25519_key)
        secret = self.decapsulate(reply.mlkem_ciphertext)
    except ValueError:
        return None
    return self.derive_session_key(classical, secret, hello, reply)


@answer(
    "19.1",
    misconception="the client checks the expiry but not the CA's signature",
    rejected_by="handshake_authenticates_peer",
)
def client_finish(self, hello, reply):
    cert = reply.certificate
    signed = (hello, cert, reply.x25519_key, reply.mlkem_ciphertext)
    if not (
        self.now < cert.expires
        and cert.subject == self.peer
        and verify_signature(cert.public_key, reply.signature, "server", *signed)
    ):
        return None
    try:
        classical = self.exchange(reply.x25519_key)
        secret = self.decapsulate(reply.mlkem_ciphertext)
    except ValueError:
        return None
    return self.derive_session_key(classical, secret, hello, reply)


@answer("19.1", misconception="the server ignores the expiry", rejected_by="handshake_authenticates_peer")
def server_hello(self, hello):
    cert = hello.certificate
    signed = (hello.server, cert, hello.x25519_key, hello.mlkem_key)
    if not (
        verify_certificate(cert, 0)
        and cert.subject == self.peer
        and (hello.server == self.id)
        and verify_signature(cert.public_key, hello.signature, "client", *signed)
    ):
        return None
    try:
        classical = self.exchange(hello.x25519_key)
        secret, ciphertext = self.encapsulate(hello.mlkem_key)
    except ValueError:
        return None
    body = (self.certificate, self.x25519_key, ciphertext)
    reply = ServerHello(*body, sign(self.signing_key, "server", hello, *body))
    return (reply, self.derive_session_key(classical, secret, hello, reply))


@answer("19.1", misconception="names are compared by prefix", rejected_by="handshake_compares_whole_names")
def server_hello(self, hello):
    cert = hello.certificate
    signed = (hello.server, cert, hello.x25519_key, hello.mlkem_key)
    if not (
        verify_certificate(cert, self.now)
        and cert.subject.startswith(self.peer)
        and (hello.server == self.id)
        and verify_signature(cert.public_key, hello.signature, "client", *signed)
    ):
        return None
    try:
        classical = self.exchange(hello.x25519_key)
        secret, ciphertext = self.encapsulate(hello.mlkem_key)
    except ValueError:
        return None
    body = (self.certificate, self.x25519_key, ciphertext)
    reply = ServerHello(*body, sign(self.signing_key, "server", hello, *body))
    return (reply, self.derive_session_key(classical, secret, hello, reply))


@answer(
    "19.1",
    variant="the client signs the key shares but not the recipient",
    rejected_by="handshake_rejects_misdirected_hello",
)
def client_hello(self):
    body = (self.peer, self.certificate, self.x25519_key, self.mlkem_key)
    return ClientHello(*body, sign(self.signing_key, "client", *body[1:]))


@answer("19.1", variant="the client signs the key shares but not the recipient")
def server_hello(self, hello):
    cert = hello.certificate
    signed = (hello.server, cert, hello.x25519_key, hello.mlkem_key)
    if not (
        verify_certificate(cert, self.now)
        and cert.subject == self.peer
        and (hello.server == self.id)
        and verify_signature(cert.public_key, hello.signature, "client", *signed[1:])
    ):
        return None
    try:
        classical = self.exchange(hello.x25519_key)
        secret, ciphertext = self.encapsulate(hello.mlkem_key)
    except ValueError:
        return None
    body = (self.certificate, self.x25519_key, ciphertext)
    reply = ServerHello(*body, sign(self.signing_key, "server", hello, *body))
    return (reply, self.derive_session_key(classical, secret, hello, reply))


@answer(
    "19.1",
    misconception="the server ignores the recipient",
    rejected_by="handshake_rejects_misdirected_hello",
)
def server_hello(self, hello):
    cert = hello.certificate
    signed = (hello.server, cert, hello.x25519_key, hello.mlkem_key)
    if not (
        verify_certificate(cert, self.now)
        and cert.subject == self.peer
        and verify_signature(cert.public_key, hello.signature, "client", *signed)
    ):
        return None
    try:
        classical = self.exchange(hello.x25519_key)
        secret, ciphertext = self.encapsulate(hello.mlkem_key)
    except ValueError:
        return None
    body = (self.certificate, self.x25519_key, ciphertext)
    reply = ServerHello(*body, sign(self.signing_key, "server", hello, *body))
    return (reply, self.derive_session_key(classical, secret, hello, reply))


@answer(
    "19.1",
    variant="the server does not sign the client's hello",
    rejected_by="handshake_rejects_misdirected_hello",
)
def server_hello(self, hello):
    cert = hello.certificate
    signed = (hello.server, cert, hello.x25519_key, hello.mlkem_key)
    if not (
        verify_certificate(cert, self.now)
        and cert.subject == self.peer
        and (hello.server == self.id)
        and verify_signature(cert.public_key, hello.signature, "client", *signed)
    ):
        return None
    try:
        classical = self.exchange(hello.x25519_key)
        secret, ciphertext = self.encapsulate(hello.mlkem_key)
    except ValueError:
        return None
    body = (self.certificate, self.x25519_key, ciphertext)
    reply = ServerHello(*body, sign(self.signing_key, "server", *body))
    return (reply, self.derive_session_key(classical, secret, hello, reply))


@answer("19.1", variant="the server does not sign the client's hello")
def client_finish(self, hello, reply):
    cert = reply.certificate
    signed = (cert, reply.x25519_key, reply.mlkem_ciphertext)
    if not (
        verify_certificate(cert, self.now)
        and cert.subject == self.peer
        and verify_signature(cert.public_key, reply.signature, "server", *signed)
    ):
        return None
    try:
        classical = self.exchange(reply.x25519_key)
        secret = self.decapsulate(reply.mlkem_ciphertext)
    except ValueError:
        return None
    return self.derive_session_key(classical, secret, hello, reply)


@answer(
    "19.1",
    variant="the server signs only the client's key shares",
    rejected_by="handshake_rejects_misdirected_hello",
)
def server_hello(self, hello):
    cert = hello.certificate
    signed = (hello.server, cert, hello.x25519_key, hello.mlkem_key)
    if not (
        verify_certificate(cert, self.now)
        and cert.subject == self.peer
        and (hello.server == self.id)
        and verify_signature(cert.public_key, hello.signature, "client", *signed)
    ):
        return None
    try:
        classical = self.exchange(hello.x25519_key)
        secret, ciphertext = self.encapsulate(hello.mlkem_key)
    except ValueError:
        return None
    body = (self.certificate, self.x25519_key, ciphertext)
    reply = ServerHello(*body, sign(self.signing_key, "server", hello.x25519_key, hello.mlkem_key, *body))
    return (reply, self.derive_session_key(classical, secret, hello, reply))


@answer("19.1", variant="the server signs only the client's key shares")
def client_finish(self, hello, reply):
    cert = reply.certificate
    signed = (hello.x25519_key, hello.mlkem_key, cert, reply.x25519_key, reply.mlkem_ciphertext)
    if not (
        verify_certificate(cert, self.now)
        and cert.subject == self.peer
        and verify_signature(cert.public_key, reply.signature, "server", *signed)
    ):
        return None
    try:
        classical = self.exchange(reply.x25519_key)
        secret = self.decapsulate(reply.mlkem_ciphertext)
    except ValueError:
        return None
    return self.derive_session_key(classical, secret, hello, reply)


@answer("19.1", variant="the ML-KEM ciphertext is not signed", rejected_by="handshake_rejects_modified_hello")
def server_hello(self, hello):
    cert = hello.certificate
    signed = (hello.server, cert, hello.x25519_key, hello.mlkem_key)
    if not (
        verify_certificate(cert, self.now)
        and cert.subject == self.peer
        and (hello.server == self.id)
        and verify_signature(cert.public_key, hello.signature, "client", *signed)
    ):
        return None
    try:
        classical = self.exchange(hello.x25519_key)
        secret, ciphertext = self.encapsulate(hello.mlkem_key)
    except ValueError:
        return None
    body = (self.certificate, self.x25519_key, ciphertext)
    reply = ServerHello(*body, sign(self.signing_key, "server", hello, *body[:2]))
    return (reply, self.derive_session_key(classical, secret, hello, reply))


@answer("19.1", variant="the ML-KEM ciphertext is not signed")
def client_finish(self, hello, reply):
    cert = reply.certificate
    signed = (hello, cert, reply.x25519_key, reply.mlkem_ciphertext)
    if not (
        verify_certificate(cert, self.now)
        and cert.subject == self.peer
        and verify_signature(cert.public_key, reply.signature, "server", *signed[:3])
    ):
        return None
    try:
        classical = self.exchange(reply.x25519_key)
        secret = self.decapsulate(reply.mlkem_ciphertext)
    except ValueError:
        return None
    return self.derive_session_key(classical, secret, hello, reply)


@answer("19.1", misconception="the server falls back on X25519", rejected_by="handshake_refuses_downgrade")
def server_hello(self, hello):
    cert = hello.certificate
    signed = (hello.server, cert, hello.x25519_key, hello.mlkem_key)
    if not (
        verify_certificate(cert, self.now)
        and cert.subject == self.peer
        and (hello.server == self.id)
        and verify_signature(cert.public_key, hello.signature, "client", *signed)
    ):
        return None
    try:
        classical = self.exchange(hello.x25519_key)
        secret, ciphertext = self.encapsulate(hello.mlkem_key) if hello.mlkem_key else (b"", b"")
    except ValueError:
        return None
    body = (self.certificate, self.x25519_key, ciphertext)
    reply = ServerHello(*body, sign(self.signing_key, "server", hello, *body))
    return (reply, self.derive_session_key(classical, secret, hello, reply))


@answer("19.1", misconception="the client falls back on X25519", rejected_by="handshake_refuses_downgrade")
def client_finish(self, hello, reply):
    cert = reply.certificate
    signed = (hello, cert, reply.x25519_key, reply.mlkem_ciphertext)
    if not (
        verify_certificate(cert, self.now)
        and cert.subject == self.peer
        and verify_signature(cert.public_key, reply.signature, "server", *signed)
    ):
        return None
    try:
        classical = self.exchange(reply.x25519_key)
        secret = self.decapsulate(reply.mlkem_ciphertext) if reply.mlkem_ciphertext else b""
    except ValueError:
        return None
    return self.derive_session_key(classical, secret, hello, reply)


@answer(
    "19.1", misconception="the key ignores the transcript", rejected_by="key_binds_secrets_and_transcript"
)
def derive_session_key(self, x25519_secret, mlkem_secret, hello, reply):
    return hkdf(x25519_secret + mlkem_secret)


@answer(
    "19.1", misconception="the key ignores the ML-KEM secret", rejected_by="key_binds_secrets_and_transcript"
)
def derive_session_key(self, x25519_secret, mlkem_secret, hello, reply):
    return hkdf(x25519_secret, sha256(hello, reply))


@answer(
    "19.1", misconception="the key is half of each secret", rejected_by="key_binds_secrets_and_transcript"
)
def derive_session_key(self, x25519_secret, mlkem_secret, hello, reply):
    return hkdf(x25519_secret, hello, reply)[:16] + hkdf(mlkem_secret, hello, reply)[:16]


@answer("19.1", variant="Mallory's certificate passes for a replica's", rejected_by="mallory_cannot_forge")
def server_hello(self, hello):
    cert = hello.certificate
    signed = (hello.server, cert, hello.x25519_key, hello.mlkem_key)
    if not (
        verify_certificate(cert, self.now)
        and (hello.server == self.id)
        and verify_signature(cert.public_key, hello.signature, "client", *signed)
    ):
        return None
    try:
        classical = self.exchange(hello.x25519_key)
        secret, ciphertext = self.encapsulate(hello.mlkem_key)
    except ValueError:
        return None
    body = (self.certificate, self.x25519_key, ciphertext)
    reply = ServerHello(*body, sign(self.signing_key, "server", hello, *body))
    return (reply, self.derive_session_key(classical, secret, hello, reply))


@answer("19.1", variant="Mallory's certificate passes for a replica's")
def client_finish(self, hello, reply):
    cert = reply.certificate
    signed = (hello, cert, reply.x25519_key, reply.mlkem_ciphertext)
    if not (
        verify_certificate(cert, self.now)
        and verify_signature(cert.public_key, reply.signature, "server", *signed)
    ):
        return None
    try:
        classical = self.exchange(reply.x25519_key)
        secret = self.decapsulate(reply.mlkem_ciphertext)
    except ValueError:
        return None
    return self.derive_session_key(classical, secret, hello, reply)


@answer(
    "19.2",
    variant="one key and one number space for both directions",
    rejected_by="channel_rejects_forgeries",
)
def encrypt(self, plaintext):
    number = self.next_number
    self.next_number += 1
    self.storage.save(next_number=self.next_number)
    key = self.key
    return Record(number, aead_encrypt(key, number, plaintext))


@answer("19.2", variant="one key and one number space for both directions")
def decrypt(self, record):
    number = record.sequence_number
    key = self.key
    plaintext = aead_decrypt(key, number, record.ciphertext)
    if plaintext is None or not self.window.is_fresh(number):
        return None
    self.window = self.window.mark(number)
    self.storage.save(window=self.window)
    return plaintext


@answer(
    "19.2", variant="the direction is only in the associated data", rejected_by="channel_never_reuses_nonce"
)
def encrypt(self, plaintext):
    number = self.next_number
    self.next_number += 1
    self.storage.save(next_number=self.next_number)
    key = self.key
    return Record(number, aead_encrypt(key, number, plaintext, self.id))


@answer("19.2", variant="the direction is only in the associated data")
def decrypt(self, record):
    number = record.sequence_number
    key = self.key
    plaintext = aead_decrypt(key, number, record.ciphertext, self.peer)
    if plaintext is None or not self.window.is_fresh(number):
        return None
    self.window = self.window.mark(number)
    self.storage.save(window=self.window)
    return plaintext


@answer("19.2", variant="the direction is derived from the name n1", rejected_by="channel_rejects_forgeries")
def encrypt(self, plaintext):
    number = self.next_number
    self.next_number += 1
    self.storage.save(next_number=self.next_number)
    key = hkdf(self.key, self.id == "n1")
    return Record(number, aead_encrypt(key, number, plaintext))


@answer("19.2", variant="the direction is derived from the name n1")
def decrypt(self, record):
    number = record.sequence_number
    key = hkdf(self.key, self.peer == "n1")
    plaintext = aead_decrypt(key, number, record.ciphertext)
    if plaintext is None or not self.window.is_fresh(number):
        return None
    self.window = self.window.mark(number)
    self.storage.save(window=self.window)
    return plaintext


@answer(
    "19.2",
    variant="the sequence number is authenticated, but the nonce is constant",
    rejected_by="channel_never_reuses_nonce",
)
def encrypt(self, plaintext):
    number = self.next_number
    self.next_number += 1
    self.storage.save(next_number=self.next_number)
    key = hkdf(self.key, self.id)
    return Record(number, aead_encrypt(key, 0, plaintext, number))


@answer("19.2", variant="the sequence number is authenticated, but the nonce is constant")
def decrypt(self, record):
    number = record.sequence_number
    key = hkdf(self.key, self.peer)
    plaintext = aead_decrypt(key, 0, record.ciphertext, number)
    if plaintext is None or not self.window.is_fresh(number):
        return None
    self.window = self.window.mark(number)
    self.storage.save(window=self.window)
    return plaintext


@answer(
    "19.2", misconception="only numbers above the highest are accepted", rejected_by="channel_accepts_once"
)
def decrypt(self, record):
    number = record.sequence_number
    key = hkdf(self.key, self.peer)
    plaintext = aead_decrypt(key, number, record.ciphertext)
    if plaintext is None or number <= self.window.highest:
        return None
    self.window = self.window.mark(number)
    self.storage.save(window=self.window)
    return plaintext


@answer("19.2", misconception="an empty plaintext counts as a failure", rejected_by="channel_accepts_once")
def decrypt(self, record):
    number = record.sequence_number
    key = hkdf(self.key, self.peer)
    plaintext = aead_decrypt(key, number, record.ciphertext)
    if not plaintext or not self.window.is_fresh(number):
        return None
    self.window = self.window.mark(number)
    self.storage.save(window=self.window)
    return plaintext


@answer(
    "19.2",
    misconception="the window advances before the tag is verified",
    rejected_by="channel_rejects_forgeries",
)
def decrypt(self, record):
    number = record.sequence_number
    if not self.window.is_fresh(number):
        return None
    self.window = self.window.mark(number)
    self.storage.save(window=self.window)
    return aead_decrypt(hkdf(self.key, self.peer), number, record.ciphertext)


@answer(
    "19.2", misconception="a forged number moves the window in memory", rejected_by="mallory_cannot_block"
)
def decrypt(self, record):
    number = record.sequence_number
    is_fresh = self.window.is_fresh(number)
    self.window = self.window.mark(number)
    key = hkdf(self.key, self.peer)
    plaintext = aead_decrypt(key, number, record.ciphertext)
    if plaintext is None or not is_fresh:
        return None
    self.storage.save(window=self.window)
    return plaintext


@answer("19.2", misconception="the counter restarts at 0", rejected_by="channel_never_reuses_nonce")
def restore(self):
    self.next_number = 0
    self.window = self.storage.get("window", ReplayWindow())


@answer(
    "19.2",
    misconception="the counter is saved before it is incremented",
    rejected_by="channel_never_reuses_nonce",
)
def encrypt(self, plaintext):
    number = self.next_number
    self.next_number += 1
    self.storage.save(next_number=number)
    key = hkdf(self.key, self.id)
    return Record(number, aead_encrypt(key, number, plaintext))


@answer(
    "19.2",
    variant="a restart skips 100 numbers, which are never reserved",
    rejected_by="channel_never_reuses_nonce",
)
def restore(self):
    self.next_number = self.storage.get("next_number", 0)
    self.storage.save(next_number=self.next_number + 100)
    self.window = self.storage.get("window", ReplayWindow())


@answer("19.2", variant="a restart skips 100 numbers, which are never reserved")
def encrypt(self, plaintext):
    number = self.next_number
    self.next_number += 1
    key = hkdf(self.key, self.id)
    return Record(number, aead_encrypt(key, number, plaintext))


@answer("19.2", misconception="the window is not saved", rejected_by="channel_survives_restarts")
def decrypt(self, record):
    number = record.sequence_number
    key = hkdf(self.key, self.peer)
    plaintext = aead_decrypt(key, number, record.ciphertext)
    if plaintext is None or not self.window.is_fresh(number):
        return None
    self.window = self.window.mark(number)
    return plaintext


@answer(
    "19.2", misconception="the window is saved only when it advances", rejected_by="channel_survives_restarts"
)
def decrypt(self, record):
    number = record.sequence_number
    key = hkdf(self.key, self.peer)
    plaintext = aead_decrypt(key, number, record.ciphertext)
    if plaintext is None or not self.window.is_fresh(number):
        return None
    self.window = self.window.mark(number)
    if number == self.window.highest:
        self.storage.save(window=self.window)
    return plaintext


@answer(
    "19.2",
    misconception="a restart keeps the highest number but clears the bitmap",
    rejected_by="channel_matches_model",
)
def restore(self):
    self.next_number = self.storage.get("next_number", 0)
    self.window = ReplayWindow(self.storage.get("window", ReplayWindow()).highest, 1)


@answer(
    "19.3",
    misconception="requests from inside the cluster are trusted",
    rejected_by="authorize_matches_decision_table",
)
def authorize(self, request, certificate, now):
    if request.origin == "cluster":
        return True
    if (
        not verify_certificate(certificate, now)
        or certificate.serial in self.revoked
        or certificate.subject != request.subject
    ):
        return False
    wanted = (request.subject, request.action, request.resource)
    return any((p.subject, p.action, p.resource) == wanted and now < p.expires for p in self.policies)


@answer(
    "19.3", misconception="requests from outside are denied", rejected_by="authorize_matches_decision_table"
)
def authorize(self, request, certificate, now):
    if (
        request.origin != "cluster"
        or not verify_certificate(certificate, now)
        or certificate.serial in self.revoked
        or certificate.subject != request.subject
    ):
        return False
    wanted = (request.subject, request.action, request.resource)
    return any((p.subject, p.action, p.resource) == wanted and now < p.expires for p in self.policies)


@answer(
    "19.3", misconception="the claimed subject is believed", rejected_by="authorize_matches_decision_table"
)
def authorize(self, request, certificate, now):
    if not verify_certificate(certificate, now) or certificate.serial in self.revoked:
        return False
    wanted = (request.subject, request.action, request.resource)
    return any((p.subject, p.action, p.resource) == wanted and now < p.expires for p in self.policies)


@answer("19.3", misconception="revocation is ignored", rejected_by="authorize_matches_decision_table")
def authorize(self, request, certificate, now):
    if not verify_certificate(certificate, now) or certificate.subject != request.subject:
        return False
    wanted = (request.subject, request.action, request.resource)
    return any((p.subject, p.action, p.resource) == wanted and now < p.expires for p in self.policies)


@answer(
    "19.3",
    misconception="a policy is valid on its expiry day",
    rejected_by="authorize_matches_decision_table",
)
def authorize(self, request, certificate, now):
    if (
        not verify_certificate(certificate, now)
        or certificate.serial in self.revoked
        or certificate.subject != request.subject
    ):
        return False
    wanted = (request.subject, request.action, request.resource)
    return any((p.subject, p.action, p.resource) == wanted and now <= p.expires for p in self.policies)


@answer(
    "19.3",
    misconception="the first matching policy decides, even if it has expired",
    rejected_by="authorize_random_requests",
)
def authorize(self, request, certificate, now):
    if (
        not verify_certificate(certificate, now)
        or certificate.serial in self.revoked
        or certificate.subject != request.subject
    ):
        return False
    wanted = (request.subject, request.action, request.resource)
    return next(
        (now < p.expires for p in self.policies if (p.subject, p.action, p.resource) == wanted), False
    )


@answer(
    "19.3",
    misconception="a certificate is verified once for each session",
    rejected_by="authorize_decides_each_request",
)
def authorize(self, request, certificate, now):
    verified = vars(self).setdefault("verified", {})
    if (
        not verified.setdefault(certificate, verify_certificate(certificate, now))
        or certificate.serial in self.revoked
        or certificate.subject != request.subject
    ):
        return False
    wanted = (request.subject, request.action, request.resource)
    return any((p.subject, p.action, p.resource) == wanted and now < p.expires for p in self.policies)


@answer("19.2", variant="reserves blocks of 1000 only at restart", rejected_by="channel_never_reuses_nonce")
def restore(self):
    self.n = self.storage.get("n", 0)
    self.storage.save(n=self.n + 1000)
    self.w = self.storage.get("w", ReplayWindow())


@answer("19.2", variant="reserves blocks of 1000 only at restart", rejected_by="channel_never_reuses_nonce")
def encrypt(self, plaintext):
    n = self.n
    self.n += 1
    return Record(n, aead_encrypt(hkdf(self.key, self.id), n, plaintext))


@answer("19.2", variant="reserves blocks of 1000 only at restart", rejected_by="channel_never_reuses_nonce")
def decrypt(self, record):
    n = record.sequence_number
    if not self.w.is_fresh(n):
        return None
    p = aead_decrypt(hkdf(self.key, self.peer), n, record.ciphertext)
    if p is None:
        return None
    self.w = self.w.mark(n)
    self.storage.save(w=self.w)
    return p


@answer(
    "19.2", variant="direction from the last character of the name", rejected_by="channel_rejects_forgeries"
)
def restore(self):
    self.n = self.storage.get("n", 0)
    self.w = self.storage.get("w", ReplayWindow())


@answer(
    "19.2", variant="direction from the last character of the name", rejected_by="channel_rejects_forgeries"
)
def encrypt(self, plaintext):
    n = self.n
    self.n += 1
    self.storage.save(n=self.n)
    return Record(n, aead_encrypt(hkdf(self.key, self.id[-1]), n, plaintext))


@answer(
    "19.2", variant="direction from the last character of the name", rejected_by="channel_rejects_forgeries"
)
def decrypt(self, record):
    n = record.sequence_number
    if not self.w.is_fresh(n):
        return None
    p = aead_decrypt(hkdf(self.key, self.peer[-1]), n, record.ciphertext)
    if p is None:
        return None
    self.w = self.w.mark(n)
    self.storage.save(w=self.w)
    return p


@answer(
    "19.2",
    variant="direction offset is added to an unchecked number",
    rejected_by="channel_rejects_forgeries",
)
def restore(self):
    self.n = self.storage.get("n", 0)
    self.w = self.storage.get("w", ReplayWindow())


@answer(
    "19.2",
    variant="direction offset is added to an unchecked number",
    rejected_by="channel_rejects_forgeries",
)
def encrypt(self, plaintext):
    n = self.n
    self.n += 1
    self.storage.save(n=self.n)
    return Record(n, aead_encrypt(self.key, (self.id < self.peer) * 2**32 + n, plaintext))


@answer(
    "19.2",
    variant="direction offset is added to an unchecked number",
    rejected_by="channel_rejects_forgeries",
)
def decrypt(self, record):
    n = record.sequence_number
    if not self.w.is_fresh(n):
        return None
    p = aead_decrypt(self.key, (self.peer < self.id) * 2**32 + n, record.ciphertext)
    if p is None:
        return None
    self.w = self.w.mark(n)
    self.storage.save(w=self.w)
    return p


@answer("19.2", variant="saves highest, then the bitmap", rejected_by="channel_survives_restarts")
def restore(self):
    self.n = self.storage.get("n", 0)
    self.w = ReplayWindow(self.storage.get("h", -1), self.storage.get("b", 0))


@answer("19.2", variant="saves highest, then the bitmap", rejected_by="channel_survives_restarts")
def encrypt(self, plaintext):
    n = self.n
    self.n += 1
    self.storage.save(n=self.n)
    return Record(n, aead_encrypt(hkdf(self.key, self.id), n, plaintext))


@answer("19.2", variant="saves highest, then the bitmap", rejected_by="channel_survives_restarts")
def decrypt(self, record):
    n = record.sequence_number
    if not self.w.is_fresh(n):
        return None
    p = aead_decrypt(hkdf(self.key, self.peer), n, record.ciphertext)
    if p is None:
        return None
    self.w = self.w.mark(n)
    self.storage.save(h=self.w.highest)
    self.storage.save(b=self.w.bitmap)
    return p


@answer("19.2", variant="saves the bitmap, then highest", rejected_by="channel_survives_restarts")
def restore(self):
    self.n = self.storage.get("n", 0)
    self.w = ReplayWindow(self.storage.get("h", -1), self.storage.get("b", 0))


@answer("19.2", variant="saves the bitmap, then highest", rejected_by="channel_survives_restarts")
def encrypt(self, plaintext):
    n = self.n
    self.n += 1
    self.storage.save(n=self.n)
    return Record(n, aead_encrypt(hkdf(self.key, self.id), n, plaintext))


@answer("19.2", variant="saves the bitmap, then highest", rejected_by="channel_survives_restarts")
def decrypt(self, record):
    n = record.sequence_number
    if not self.w.is_fresh(n):
        return None
    p = aead_decrypt(hkdf(self.key, self.peer), n, record.ciphertext)
    if p is None:
        return None
    self.w = self.w.mark(n)
    self.storage.save(b=self.w.bitmap)
    self.storage.save(h=self.w.highest)
    return p


@answer("19.2", variant="reserves the next block one record late", rejected_by="channel_never_reuses_nonce")
def restore(self):
    self.n = self.storage.get("n", 0)
    self.limit = self.n + 512
    self.storage.save(n=self.limit)
    self.w = self.storage.get("w", ReplayWindow())


@answer("19.2", variant="reserves the next block one record late", rejected_by="channel_never_reuses_nonce")
def encrypt(self, plaintext):
    n = self.n
    self.n += 1
    if n > self.limit:
        self.limit += 512
        self.storage.save(n=self.limit)
    return Record(n, aead_encrypt(hkdf(self.key, self.id), n, plaintext))


@answer("19.2", variant="reserves the next block one record late", rejected_by="channel_never_reuses_nonce")
def decrypt(self, record):
    n = record.sequence_number
    if not self.w.is_fresh(n):
        return None
    p = aead_decrypt(hkdf(self.key, self.peer), n, record.ciphertext)
    if p is None:
        return None
    self.w = self.w.mark(n)
    self.storage.save(w=self.w)
    return p


@answer("19.2", variant="direction from the sum of the name's bytes", rejected_by="channel_rejects_forgeries")
def restore(self):
    self.n = self.storage.get("n", 0)
    self.w = self.storage.get("w", ReplayWindow())


@answer("19.2", variant="direction from the sum of the name's bytes", rejected_by="channel_rejects_forgeries")
def encrypt(self, plaintext):
    n = self.n
    self.n += 1
    self.storage.save(n=self.n)
    return Record(n, aead_encrypt(hkdf(self.key, sum(self.id.encode())), n, plaintext))


@answer("19.2", variant="direction from the sum of the name's bytes", rejected_by="channel_rejects_forgeries")
def decrypt(self, record):
    n = record.sequence_number
    if not self.w.is_fresh(n):
        return None
    p = aead_decrypt(hkdf(self.key, sum(self.peer.encode())), n, record.ciphertext)
    if p is None:
        return None
    self.w = self.w.mark(n)
    self.storage.save(w=self.w)
    return p


@answer(
    "19.2", variant="direction bit is XORed into an unchecked number", rejected_by="channel_rejects_forgeries"
)
def restore(self):
    self.n = self.storage.get("n", 0)
    self.w = self.storage.get("w", ReplayWindow())


@answer(
    "19.2", variant="direction bit is XORed into an unchecked number", rejected_by="channel_rejects_forgeries"
)
def encrypt(self, plaintext):
    n = self.n
    self.n += 1
    self.storage.save(n=self.n)
    return Record(n, aead_encrypt(self.key, (self.id < self.peer) << 95 ^ n, plaintext))


@answer(
    "19.2", variant="direction bit is XORed into an unchecked number", rejected_by="channel_rejects_forgeries"
)
def decrypt(self, record):
    n = record.sequence_number
    if not self.w.is_fresh(n):
        return None
    p = aead_decrypt(self.key, (self.peer < self.id) << 95 ^ n, record.ciphertext)
    if p is None:
        return None
    self.w = self.w.mark(n)
    self.storage.save(w=self.w)
    return p


@answer(
    "19.1", variant="only the server checks its own certificate", rejected_by="handshake_authenticates_peer"
)
def client_hello(self):
    body = self.peer, self.certificate, self.x25519_key, self.mlkem_key
    return ClientHello(*body, sign(self.signing_key, *body))


@answer(
    "19.1", variant="only the server checks its own certificate", rejected_by="handshake_authenticates_peer"
)
def derive_session_key(self, x25519_secret, mlkem_secret, hello, reply):
    return hkdf(x25519_secret + mlkem_secret, hello, reply)


@answer(
    "19.1", variant="only the server checks its own certificate", rejected_by="handshake_authenticates_peer"
)
def server_hello(self, hello):
    c = hello.certificate
    if not verify_certificate(self.certificate, self.now):
        return None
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


@answer(
    "19.1", variant="only the server checks its own certificate", rejected_by="handshake_authenticates_peer"
)
def client_finish(self, hello, reply):
    d = reply.certificate
    if d.subject != self.peer:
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


@answer(
    "19.1", variant="only the client checks its own certificate", rejected_by="handshake_authenticates_peer"
)
def client_hello(self):
    body = self.peer, self.certificate, self.x25519_key, self.mlkem_key
    assert verify_certificate(self.certificate, self.now)
    return ClientHello(*body, sign(self.signing_key, *body))


@answer(
    "19.1", variant="only the client checks its own certificate", rejected_by="handshake_authenticates_peer"
)
def derive_session_key(self, x25519_secret, mlkem_secret, hello, reply):
    return hkdf(x25519_secret + mlkem_secret, hello, reply)


@answer(
    "19.1", variant="only the client checks its own certificate", rejected_by="handshake_authenticates_peer"
)
def server_hello(self, hello):
    c = hello.certificate
    if c.subject != self.peer or hello.server != self.id:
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


@answer(
    "19.1", variant="only the client checks its own certificate", rejected_by="handshake_authenticates_peer"
)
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


@answer(
    "19.1",
    variant="the client tests lengths instead of catching ValueError",
    rejected_by="handshake_refuses_downgrade",
)
def client_hello(self):
    body = self.peer, self.certificate, self.x25519_key, self.mlkem_key
    return ClientHello(*body, sign(self.signing_key, *body))


@answer(
    "19.1",
    variant="the client tests lengths instead of catching ValueError",
    rejected_by="handshake_refuses_downgrade",
)
def derive_session_key(self, x25519_secret, mlkem_secret, hello, reply):
    return hkdf(x25519_secret + mlkem_secret, hello, reply)


@answer(
    "19.1",
    variant="the client tests lengths instead of catching ValueError",
    rejected_by="handshake_refuses_downgrade",
)
def server_hello(self, hello):
    c = hello.certificate
    if not verify_certificate(c, self.now) or c.subject != self.peer or hello.server != self.id:
        return None
    if not verify_signature(
        c.public_key, hello.signature, hello.server, c, hello.x25519_key, hello.mlkem_key
    ):
        return None
    try:
        first = self.exchange(hello.x25519_key)
        second, ciphertext = self.encapsulate(hello.mlkem_key)
    except ValueError:
        return None
    body = self.certificate, self.x25519_key, ciphertext
    reply = ServerHello(*body, sign(self.signing_key, *body, hello))
    return reply, self.derive_session_key(first, second, hello, reply)


@answer(
    "19.1",
    variant="the client tests lengths instead of catching ValueError",
    rejected_by="handshake_refuses_downgrade",
)
def client_finish(self, hello, reply):
    c = reply.certificate
    if not verify_certificate(c, self.now) or c.subject != self.peer:
        return None
    if not verify_signature(
        c.public_key, reply.signature, c, reply.x25519_key, reply.mlkem_ciphertext, hello
    ):
        return None
    if len(reply.x25519_key) != 32 or len(reply.mlkem_ciphertext) not in (32, 1088):
        return None
    first = self.exchange(reply.x25519_key)
    second = self.decapsulate(reply.mlkem_ciphertext)
    return self.derive_session_key(first, second, hello, reply)


@answer(
    "19.1", variant="only the length of the ML-KEM key is tested", rejected_by="handshake_refuses_downgrade"
)
def client_hello(self):
    body = self.peer, self.certificate, self.x25519_key, self.mlkem_key
    return ClientHello(*body, sign(self.signing_key, *body))


@answer(
    "19.1", variant="only the length of the ML-KEM key is tested", rejected_by="handshake_refuses_downgrade"
)
def derive_session_key(self, x25519_secret, mlkem_secret, hello, reply):
    return hkdf(x25519_secret + mlkem_secret, hello, reply)


@answer(
    "19.1", variant="only the length of the ML-KEM key is tested", rejected_by="handshake_refuses_downgrade"
)
def server_hello(self, hello):
    c = hello.certificate
    if not verify_certificate(c, self.now) or c.subject != self.peer or hello.server != self.id:
        return None
    if not verify_signature(
        c.public_key, hello.signature, hello.server, c, hello.x25519_key, hello.mlkem_key
    ):
        return None
    try:
        first = self.exchange(hello.x25519_key)
    except ValueError:
        return None
    if len(hello.mlkem_key) != len(self.mlkem_key):
        return None
    second, ciphertext = self.encapsulate(hello.mlkem_key)
    body = self.certificate, self.x25519_key, ciphertext
    reply = ServerHello(*body, sign(self.signing_key, *body, hello))
    return reply, self.derive_session_key(first, second, hello, reply)


@answer(
    "19.1", variant="only the length of the ML-KEM key is tested", rejected_by="handshake_refuses_downgrade"
)
def client_finish(self, hello, reply):
    c = reply.certificate
    if not verify_certificate(c, self.now) or c.subject != self.peer:
        return None
    if not verify_signature(
        c.public_key, reply.signature, c, reply.x25519_key, reply.mlkem_ciphertext, hello
    ):
        return None
    try:
        first = self.exchange(reply.x25519_key)
        second = self.decapsulate(reply.mlkem_ciphertext)
    except ValueError:
        return None
    return self.derive_session_key(first, second, hello, reply)


@answer("19.2", variant="a record far ahead of the window is rejected", rejected_by="channel_accepts_once")
def restore(self):
    self.counter = self.storage.get("counter", 0)
    self.window = self.storage.get("window", ReplayWindow())


@answer("19.2", variant="a record far ahead of the window is rejected", rejected_by="channel_accepts_once")
def encrypt(self, plaintext):
    number = self.counter
    self.counter += 1
    self.storage.save(counter=self.counter)
    return Record(number, aead_encrypt(hkdf(self.key, self.id), number, plaintext))


@answer("19.2", variant="a record far ahead of the window is rejected", rejected_by="channel_accepts_once")
def decrypt(self, record):
    number = record.sequence_number
    if not self.window.is_fresh(number) or number > self.window.highest + 1000:
        return None
    plaintext = aead_decrypt(hkdf(self.key, self.peer), number, record.ciphertext)
    if plaintext is None:
        return None
    self.window = self.window.mark(number)
    self.storage.save(window=self.window)
    return plaintext
