"""One client for each database. None of them retries, and each reports what it saw as a Response.

A client library is imported only when its client is used, because it may not be installed.
"""

from __future__ import annotations

import base64
import http.client
import json
from collections.abc import Sequence
from typing import Any, Protocol

from given_b_faults import REQUEST_TIMEOUT_MS, WAIT_TIMEOUT_MS, Response
from servers import HOST, WAIT_LIMIT_S

TIMEOUT_S = REQUEST_TIMEOUT_MS / 1000


class Adapter(Protocol):
    def execute(self, f: str, key: str, value: str | None) -> tuple[Response, str | None]:
        """Send one get or put, and return the response and the value that was read."""

    def close(self) -> None: ...


class EtcdClient:
    """A client of etcd's HTTP gateway. With `serializable`, the member answers reads from its own state."""

    def __init__(self, port: int, serializable: bool = False) -> None:
        self.connection = http.client.HTTPConnection(HOST, port, timeout=TIMEOUT_S)
        self.serializable = serializable

    def post(self, path: str, body: dict[str, Any], is_write: bool = False) -> tuple[Response, Any]:
        try:
            if self.connection.sock is None:
                self.connection.connect()
        except OSError:
            return Response("etcd", is_write, "refused"), {}
        try:
            self.connection.request("POST", path, json.dumps(body))
            reply = self.connection.getresponse()
            content = reply.read()
        except (OSError, http.client.HTTPException) as error:
            self.close()
            return Response("etcd", is_write, "timeout" if isinstance(error, TimeoutError) else "reset"), {}
        if reply.status != http.HTTPStatus.OK:
            return Response("etcd", is_write, code=str(reply.status)), {}
        return Response("etcd", is_write), json.loads(content)

    def execute(self, f: str, key: str, value: str | None) -> tuple[Response, str | None]:
        if f == "put":
            return self.post("/v3/kv/put", {"key": _base64(key), "value": _base64(value or "")}, True)[
                0
            ], None
        response, body = self.post("/v3/kv/range", {"key": _base64(key), "serializable": self.serializable})
        return response, base64.b64decode(body["kvs"][0]["value"]).decode() if body.get("kvs") else None

    def is_leader(self) -> bool:
        _, status = self.post("/v3/maintenance/status", {})
        return "leader" in status and status["leader"] == status["header"]["member_id"]

    def close(self) -> None:
        self.connection.close()


def _base64(text: str) -> str:
    return base64.b64encode(text.encode()).decode()


def connect_to_redis(port: int, password: str, timeout_s: float = WAIT_LIMIT_S) -> Any:
    """Open one dedicated connection, because WAIT covers only the writes of its own connection."""
    import redis
    from redis.backoff import NoBackoff
    from redis.retry import Retry

    return redis.Redis(
        host=HOST,
        port=port,
        password=password,
        protocol=2,
        decode_responses=True,
        single_connection_client=True,
        socket_timeout=timeout_s,
        socket_connect_timeout=timeout_s,
        retry=Retry(NoBackoff(), 0),  # redis-py retries by default
    )


class RedisClient:
    """A client that follows each write with WAIT, if `wait_for` is positive."""

    def __init__(self, port: int, password: str, wait_for: int = 0) -> None:
        self.port, self.password, self.wait_for = port, password, wait_for
        self.connection: Any = None

    def execute(self, f: str, key: str, value: str | None) -> tuple[Response, str | None]:
        import redis

        is_write = f == "put"
        wanted = self.wait_for if is_write else 0
        try:
            self.connection = self.connection or connect_to_redis(self.port, self.password, TIMEOUT_S)
        except redis.ConnectionError, redis.TimeoutError:
            return Response("redis", is_write, "refused", replicas_wanted=wanted), None
        try:
            if not is_write:
                return Response("redis", is_write), self.connection.get(key)
            self.connection.set(key, value)
            acked = self.connection.wait(wanted, WAIT_TIMEOUT_MS) if wanted else 0
        except redis.RedisError as error:
            self.close()
            if isinstance(error, redis.ResponseError) or error.status_code:
                return Response(
                    "redis", is_write, code=error.status_code or "ERR", replicas_wanted=wanted
                ), None
            kind = "timeout" if isinstance(error, redis.TimeoutError) else "reset"
            return Response("redis", is_write, kind, replicas_wanted=wanted), None
        return Response("redis", is_write, replicas_wanted=wanted, replicas_acked=acked), None

    def close(self) -> None:
        if self.connection is not None:
            self.connection.close()
        self.connection = None


class PostgresClient:
    """A client that sends BEGIN and COMMIT itself, so that it knows how far a transaction got."""

    def __init__(self, port: int, password: str) -> None:
        self.port, self.password = port, password
        self.connection: Any = None

    def connect(self) -> None:
        import psycopg

        if self.connection is None:
            self.connection = psycopg.connect(
                host=HOST,
                hostaddr=HOST,  # or PGHOSTADDR in the environment would redirect the connection
                port=self.port,
                user="labkit",
                password=self.password,
                dbname="postgres",
                sslmode="disable",
                gssencmode="disable",
                options="",
                connect_timeout=WAIT_LIMIT_S,
                autocommit=True,
            )

    def send(
        self, statement: str, parameters: Sequence[object] = (), *, is_write: bool
    ) -> tuple[Response, Any]:
        """Send one statement, and return its rows. After an error, the connection is closed."""
        import psycopg

        commit_sent = statement == "COMMIT"
        try:
            self.connect()
        except psycopg.OperationalError:
            return Response("postgresql", is_write, "refused"), []
        try:
            cursor = self.connection.execute(statement, parameters)
        except psycopg.Error as error:
            self.close()
            return Response(
                "postgresql", is_write, None if error.sqlstate else "reset", error.sqlstate, commit_sent
            ), []
        return Response(
            "postgresql", is_write, commit_sent=commit_sent
        ), cursor.fetchall() if cursor.description else []

    def execute(self, f: str, key: str, value: str | None) -> tuple[Response, str | None]:
        upsert = "INSERT INTO orders VALUES (%s, %s) ON CONFLICT (key) DO UPDATE SET value = excluded.value"
        query = (upsert, (key, value)) if f == "put" else ("SELECT value FROM orders WHERE key = %s", (key,))
        result = None
        for statement, parameters in (("BEGIN", ()), query, ("COMMIT", ())):
            response, rows = self.send(statement, parameters, is_write=f == "put")
            if self.connection is None:
                return response, None
            result = rows[0][0] if rows else result
        return response, result

    def close(self) -> None:
        if self.connection is not None:
            self.connection.close()
        self.connection = None
