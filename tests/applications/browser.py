"""An HTTP client for a program's own web server on loopback. It keeps cookies, and uses no proxy."""

import json
import socket
from http.client import HTTPConnection
from http.cookies import SimpleCookie
from typing import Any

from outcomes import Failed

REQUEST_SECONDS_MAX = 300


class Browser:
    def __init__(self, port: int) -> None:
        self.port = port
        # Sent with every request.
        self.headers: dict[str, str] = {}
        self.cookies = SimpleCookie()

    def is_served(self) -> bool:
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", self.port)) == 0

    def text(self, method: str, path: str, body: object = None) -> str:
        """Sends `body` as JSON. A status from 400 on is a failure, and a redirection is not followed."""
        cookies = "; ".join(f"{name}={cookie.coded_value}" for name, cookie in self.cookies.items())
        headers = {**self.headers, "Cookie": cookies, **({} if body is None else {"Content-Type": "application/json"})}
        connection = HTTPConnection("127.0.0.1", self.port, timeout=REQUEST_SECONDS_MAX)
        try:
            connection.request(method, path, None if body is None else json.dumps(body), headers)
            response = connection.getresponse()
            text = response.read().decode()
        finally:
            connection.close()
        for cookie in response.headers.get_all("Set-Cookie", []):
            self.cookies.load(cookie)
        if response.status >= 400:
            raise Failed(f"{method} {path} answered {response.status}: {text[:1000]}")
        return text

    def get(self, path: str) -> Any:
        return json.loads(self.text("GET", path))

    def post(self, path: str, body: object) -> Any:
        return json.loads(self.text("POST", path, body))
