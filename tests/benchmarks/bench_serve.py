"""Compare the puts per second of ``labkit serve 25``, on Ray, with those of etcd through its JSON gateway.

Both have three servers and no fsync, and take turns under one load generator. With --steady, run 100,000
puts on our store alone. `.ci/databases` unpacks etcd.
"""

import base64
import json
import selectors
import shutil
import socket
import statistics
import subprocess
import sys
import tempfile
import time
from contextlib import ExitStack
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))

from labkit.command.serve.resp import encode
from tests.testkit.served_stores import eventually, serving, solved

CONNECTIONS, KEYS, PUTS, ROUNDS = 16, 100, 3_000, 5


def redis_put(key, value):
    return b"*3\r\n" + b"".join(map(encode, ("SET", key, value)))


def etcd_put(key, value):
    key, value = (base64.b64encode(text.encode()).decode() for text in (key, value))
    body = json.dumps({"key": key, "value": value})
    return (
        f"POST /v3/kv/put HTTP/1.1\r\nHost: localhost\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode()
    )


def rate(family, address, request, puts=PUTS):
    """Keep one put in flight on each connection, and return the puts per second."""
    requests = iter([request(f"k{number % KEYS}", str(time.monotonic_ns())) for number in range(puts)])
    with selectors.DefaultSelector() as selector, ExitStack() as stack:
        started, done = time.perf_counter(), 0
        for _ in range(CONNECTIONS):
            connection = stack.enter_context(socket.socket(family))
            connection.connect(address)
            selector.register(connection, selectors.EVENT_READ)
            connection.sendall(next(requests))
        while done < puts:
            for ready, _ in selector.select():
                reply = ready.fileobj.recv(4096)
                assert reply.startswith((b"+OK", b"HTTP/1.1 200")), reply
                done += 1
                ready.fileobj.sendall(next(requests, b""))
        return puts / (time.perf_counter() - started)


def start_etcd(folder, stack):
    """Start three members, and return the leader's address."""
    with ExitStack() as held:
        addresses = [
            held.enter_context(socket.create_server(("127.0.0.1", 0))).getsockname() for _ in range(6)
        ]
    urls = [f"http://{host}:{port}" for host, port in addresses]
    members = ",".join(f"e{n}={urls[3 + n]}" for n in range(3))
    for n in range(3):
        options = [f"--name=e{n}", f"--initial-cluster={members}", "--unsafe-no-fsync"]
        options += [f"--{kind}-client-urls={urls[n]}" for kind in ("listen", "advertise")]
        options += [f"--{kind}-peer-urls={urls[3 + n]}" for kind in ("listen", "initial-advertise")]
        log = stack.enter_context((folder / f"e{n}.log").open("w"))
        process = stack.enter_context(
            subprocess.Popen(["etcd", *options], cwd=folder, stdout=log, stderr=log)
        )
        stack.callback(process.kill)
    return eventually(
        lambda: [addresses[n] for n in range(3) if "became leader" in (folder / f"e{n}.log").read_text()]
    )[0]


def main():
    with ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        served = stack.enter_context(serving(solved(folder, "25"), "25", launcher="ray"))
        ours = socket.AF_UNIX, served.socket, redis_put
        if "--steady" in sys.argv or not shutil.which("etcd"):
            print("without etcd, puts/s for each 10,000:", [round(rate(*ours, 10_000)) for _ in range(10)])
        else:
            etcd = socket.AF_INET, start_etcd(folder, stack), etcd_put
            _warm_up, *rounds = [(rate(*ours), rate(*etcd)) for _ in range(1 + ROUNDS)]
            for our_rate, etcd_rate in rounds:
                print(f"labkit {our_rate:6,.0f} puts/s   etcd {etcd_rate:6,.0f} puts/s")
            print(f"median ratio: {statistics.median(a / b for a, b in rounds):.2f}")
        return served.finish()


if __name__ == "__main__":
    sys.exit(main())
