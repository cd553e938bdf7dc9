"""Questions for labs 01 and 10: retries, duplicate detection and client sessions."""

from grading.questions.client_sessions import CLIENT_SESSIONS
from grading.questions.rpc_retries import RPC_RETRIES

KINDS = (RPC_RETRIES, CLIENT_SESSIONS)
