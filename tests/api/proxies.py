"""nginx and HAProxy in front of a lab's gateway, with the files of deploy/examples/proxies. Only addresses and paths differ."""

import contextlib
import json
import os
import pathlib
import signal
import socket
import subprocess
import tempfile
from typing import Any

from harness import REPOSITORY, lifecycle

EXAMPLES = pathlib.Path(REPOSITORY, "deploy/examples/proxies")
PREFIX = "/ananta"
NGINX = """daemon off; user root; pid {home}/pid; events {{}}
http {{ access_log off; {temporary} include {home}/ananta.conf; }}"""


def example(name: str, changes: dict[str, str]) -> str:
    text = (EXAMPLES / name).read_text(encoding="utf-8")
    for old, new in changes.items():
        assert old in text, f"{name} has no {old}"
        text = text.replace(old, new)
    return text


class Server(contextlib.ExitStack):
    """A program that inherits its listening socket as descriptor 3. So its port is known, and open, before it starts."""

    def __init__(self) -> None:
        super().__init__()
        self.home = pathlib.Path(self.enter_context(tempfile.TemporaryDirectory()))
        self.listener = self.enter_context(socket.create_server(("127.0.0.1", 0), backlog=socket.SOMAXCONN))
        self.listener.setblocking(False)
        self.address = f"127.0.0.1:{self.listener.getsockname()[1]}"

    def write(self, name: str, text: str) -> str:
        (self.home / name).write_text(text, encoding="utf-8")
        return str(self.home / name)

    def start(self, *argv: str, **environment: str) -> None:
        with open(self.home / "log", "wb") as log:
            process = subprocess.Popen(["setpriv", "--pdeathsig", "TERM", *lifecycle.loopback.activated(list(argv))], stdin=self.listener.fileno(),
                                       stdout=log, stderr=log, env={**os.environ, **environment})
        self.listener.close()  # if the program ends, its clients fail at once
        self.callback(process.wait)
        self.callback(process.send_signal, signal.SIGTERM)

    def log(self) -> str:
        return (self.home / "log").read_text(encoding="utf-8", errors="replace")


class Proxy(Server):
    def __init__(self, kind: str) -> None:
        super().__init__()
        self.kind = kind
        self.url = f"https://{self.address}{PREFIX}"
        self.certificate, self.key = str(self.home / "proxy.crt"), str(self.home / "proxy.crt.key")  # HAProxy finds a key of this name
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN=proxy",
                        "-addext", "subjectAltName=IP:127.0.0.1", "-keyout", self.key, "-out", self.certificate], capture_output=True, check=True)

    def gateway_fields(self, *names: str, changes: dict[str, str] | None = None) -> dict[str, Any]:
        """Of the example's gateway.json."""
        fields = json.loads(example("gateway.json", {"lb.example.com": self.address, **(changes or {})}))
        return {name: fields[name] for name in ("url", "trusted_proxies", *names)}

    def serve(self, gateway_url: str, sign_on: str = "", changes: dict[str, str] | None = None) -> None:
        """`sign_on` is the address of oauth2-proxy."""
        changes = {**(changes or {}), "127.0.0.1:8443": gateway_url.removeprefix("http://")}
        if sign_on:
            default = "default" if self.kind == "nginx" else "default_backend"
            changes |= {"127.0.0.1:4180": sign_on, f"{default} ananta_gateway": f"{default} ananta_sign_on"}
        if self.kind == "haproxy":
            changes |= {"bind :443": "bind fd@3", "/etc/ssl/private/lb.example.com.pem": self.certificate,
                        "user haproxy": "user root", "group haproxy": "group root"}  # a new user would end the signal of setpriv
            self.start("haproxy", "-db", "-f", self.write("haproxy.cfg", example("haproxy.cfg", changes)))
            return
        changes |= {"listen 443": f"listen {self.address}", "/etc/ssl/certs/lb.example.com.crt": self.certificate,
                    "/etc/ssl/private/lb.example.com.key": self.key}
        self.write("ananta.conf", example("nginx.conf", changes))
        temporary = " ".join(f"{name}_temp_path {self.home}/{name};" for name in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
        self.start("nginx", "-e", "stderr", "-c", self.write("nginx.conf", NGINX.format(home=self.home, temporary=temporary)), NGINX="3;")
