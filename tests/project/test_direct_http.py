"""The test helpers reach their local servers directly, even if a proxy is configured."""

from http.server import BaseHTTPRequestHandler, HTTPServer
from threading import Thread
from types import SimpleNamespace

from tests.testkit.students import Student


class EchoTarget(BaseHTTPRequestHandler):
    """Responds with the request target, which is a full URL if the client treats this server as a proxy."""

    def do_GET(self):
        self.send_response(200)
        self.end_headers()
        self.wfile.write(self.path.encode())


def test_a_simulated_student_ignores_a_configured_proxy(monkeypatch):
    with HTTPServer(("127.0.0.1", 0), EchoTarget) as server:
        url = f"http://127.0.0.1:{server.server_port}"
        monkeypatch.setenv("http_proxy", url)
        monkeypatch.setenv("no_proxy", "")
        monkeypatch.setattr("urllib.request._opener", None)  # urlopen caches the proxy settings
        thread = Thread(target=server.handle_request, daemon=True)
        thread.start()
        target = Student._request(SimpleNamespace(_url=url, _token="test"), "/api/status")
        thread.join()
    assert target == b"/api/status"
