"""Send HTTP requests to local test servers."""

from urllib.request import ProxyHandler, Request, build_opener


def fetch(request: Request, timeout_s: float) -> bytes:
    """Return the response's body. Unlike ``urlopen``, never send the request or its token to a proxy."""
    with build_opener(ProxyHandler({})).open(request, timeout=timeout_s) as response:
        return bytes(response.read())
