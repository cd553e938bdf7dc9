"""Questions for labs 01 and 10: retries, duplicate detection and client sessions."""

from __future__ import annotations

from grading.questions.client_sessions import CLIENT_SESSIONS, client_sessions
from grading.questions.rpc_retries import FATES, RPC_RETRIES, rpc_retries

__all__ = ["FATES", "KINDS", "client_sessions", "rpc_retries"]

KINDS = (RPC_RETRIES, CLIENT_SESSIONS)
