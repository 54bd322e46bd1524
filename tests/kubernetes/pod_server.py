"""The server of a pod: pod_server.py NAME PORT. It prints "ready" once it listens, and ends when its standard input closes.

It greets each TCP connection with the line "NAME CLIENT-ADDRESS CLIENT-PORT", and then echoes. It answers a datagram with that line and the datagram.
"""

import socket
import sys
import threading


def greeting(peer):
    return f"{sys.argv[1]} {peer[0].removeprefix('::ffff:')} {peer[1]}\n".encode()


def start(function, *arguments):
    threading.Thread(target=function, args=arguments, daemon=True).start()


def echo(connection, peer):
    with connection:
        try:
            connection.sendall(greeting(peer))
            while data := connection.recv(65536):
                connection.sendall(data)
        except OSError:
            pass  # the client reports it


def serve_tcp(listener):
    while True:
        start(echo, *listener.accept())


def serve_udp(server):
    while True:
        data, peer = server.recvfrom(65536)
        server.sendto(greeting(peer) + data, peer)


def main():
    everywhere = ("::", int(sys.argv[2]))
    start(serve_tcp, socket.create_server(everywhere, family=socket.AF_INET6, backlog=1024, dualstack_ipv6=True))
    server = socket.socket(socket.AF_INET6, socket.SOCK_DGRAM)
    server.bind(everywhere)
    start(serve_udp, server)
    print("ready", flush=True)
    sys.stdin.read()


main()
