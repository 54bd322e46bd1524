#!/usr/bin/python3
"""A gRPC server with the health service, by Debian's python3-grpcio. Prints "ready" once it listens, and serves until it is killed.

  grpc_server.py PORT TLS_PORT CERTIFICATE KEY

The server as a whole and the service "up" are SERVING, "down" is NOT_SERVING, and others are unknown.
"""

import concurrent.futures
import pathlib
import sys

import grpc

SERVING, NOT_SERVING = b"\x08\x01", b"\x08\x02"
ANSWERS = {b"": SERVING, b"\x0a\x02up": SERVING, b"\x0a\x04down": NOT_SERVING}


def check(request, context):
    if request not in ANSWERS:
        context.abort(grpc.StatusCode.NOT_FOUND, "unknown service")
    return ANSWERS[request]


port, tls_port, certificate, key = sys.argv[1:]
server = grpc.server(concurrent.futures.ThreadPoolExecutor(2))
server.add_generic_rpc_handlers([grpc.method_handlers_generic_handler("grpc.health.v1.Health", {"Check": grpc.unary_unary_rpc_method_handler(check)})])
server.add_insecure_port(f"[::]:{port}")
server.add_secure_port(f"[::]:{tls_port}", grpc.ssl_server_credentials([(pathlib.Path(key).read_bytes(), pathlib.Path(certificate).read_bytes())]))
server.start()
print("ready", flush=True)
server.wait_for_termination()
