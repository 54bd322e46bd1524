"""Proxies through which a test disturbs the controller. They listen on the loopback interface of the control plane's node."""

import contextlib
import http.client
import http.server
import json
import select
import socket
import socketserver
import ssl
import threading

from kubernetes.cluster import ADDRESS
from kubernetes.programs import inside


class Proxy(socketserver.ThreadingTCPServer):
    daemon_threads = True
    request_queue_size = 128

    def __init__(self, test, handler):
        self.sockets = set()
        with inside(test.cluster.network):
            super().__init__(("127.0.0.1", 0), handler)
            threading.Thread(target=self.serve_forever, args=(0.02,), daemon=True).start()
        self.endpoint = f"127.0.0.1:{self.server_address[1]}"
        for step in (self.cut, self.server_close, self.shutdown):
            test.addCleanup(step)

    def finish_request(self, request, client_address):
        request.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        with contextlib.suppress(OSError, http.client.HTTPException):
            super().finish_request(request, client_address)

    def cut(self):
        """Breaks all connections to the server."""
        while self.sockets:
            with contextlib.suppress(OSError):
                socket.socket.shutdown(self.sockets.pop(), socket.SHUT_RDWR)


class ManagerProxy(Proxy):
    """Calls `before_send` before it passes the controller's bytes on."""

    def __init__(self, test):
        self.before_send = lambda: None
        super().__init__(test, self.relay)

    def relay(self, client, *_):
        with socket.create_connection((ADDRESS, 7400)) as manager:
            self.sockets.add(manager)
            while data := (source := select.select([client, manager], [], [])[0][0]).recv(65536):
                if source is client:
                    self.before_send()
                (manager if source is client else client).sendall(data)


class ApiProxy(Proxy):
    """Stands before the API server of `cluster`. `fault(method, path)` returns None, a status to answer with, or one of these:

    drop    the connection breaks before the server has the request
    lose    it breaks after the server has carried the request out
    cut     it breaks in the middle of the answer
    stall   the answer begins, but no data follows
    hang    likewise, and it never ends
    """

    def __init__(self, test):
        self.cluster = test.cluster
        self.fault = lambda method, path: None
        self.tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        self.tls.load_cert_chain(f"{self.cluster.directory}/apiserver.crt", f"{self.cluster.directory}/apiserver.key")
        super().__init__(test, self.relay)
        self.kubeconfig = self.cluster.write_kubeconfig("proxy", server=f"https://{self.endpoint}", token="replaced")

    def relay(self, client, *more):
        with self.tls.wrap_socket(client, server_side=True) as secured:
            ApiHandler(secured, *more)


class ApiHandler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def handle(self):
        self.cluster = self.server.cluster
        self.upstream = http.client.HTTPSConnection(self.cluster.api.endpoint, context=self.cluster.api.trust)
        with contextlib.closing(self.upstream):
            self.upstream.connect()
            self.server.sockets.add(self.upstream.sock)
            super().handle()

    def log_message(self, *_):
        pass

    def answer(self, status, pieces, fault=None):
        self.wfile.write(b"HTTP/1.1 %d -\r\nContent-Type: application/json\r\nTransfer-Encoding: chunked\r\n\r\n" % status)
        if fault == "hang":
            self.rfile.read()
            return
        for piece in pieces:
            chunk = b"%x\r\n%s\r\n" % (len(piece), piece)
            if fault == "cut":
                self.wfile.write(chunk[:len(chunk) // 2])
                return
            if fault != "stall":
                self.wfile.write(chunk)
        self.wfile.write(b"0\r\n\r\n")

    def forward(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        fault = self.server.fault(self.command, self.path)
        self.close_connection = isinstance(fault, str)
        if isinstance(fault, int):
            self.answer(fault, [json.dumps({"kind": "Status", "status": "Failure", "code": fault, "message": "an injected fault"}).encode()])
        elif fault != "drop":
            headers = {"Authorization": f"Bearer {self.cluster.controller_token}", "Content-Type": self.headers.get("Content-Type", "application/json")}
            self.upstream.request(self.command, self.path, body or None, headers)
            with self.upstream.getresponse() as answer:
                if fault != "lose":
                    self.answer(answer.status, iter(lambda: answer.read1(65536), b""), fault)

    do_GET = do_POST = do_PUT = do_PATCH = forward
