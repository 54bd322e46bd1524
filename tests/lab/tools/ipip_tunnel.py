"""ipip_tunnel.py DEVICE PEER: an IP-in-IP device in user space, since not every kernel has one. Prints a line when the device exists."""

import fcntl
import os
import select
import socket
import struct
import sys

TUNSETIFF, IFF_TUN, IFF_NO_PI = 0x400454CA, 0x0001, 0x1000


def main():
    device, peer = sys.argv[1:]
    tun = os.open("/dev/net/tun", os.O_RDWR)
    fcntl.ioctl(tun, TUNSETIFF, struct.pack("16sH22x", device.encode(), IFF_TUN | IFF_NO_PI))
    raw = socket.socket(socket.AF_INET, socket.SOCK_RAW, socket.IPPROTO_IPIP)
    print("ready", flush=True)
    while True:
        readable, _, _ = select.select([tun, raw], [], [])
        if tun in readable and (packet := os.read(tun, 65535))[0] >> 4 == 4:
            raw.sendto(packet, (peer, 0))
        if raw in readable:
            packet = raw.recv(65535)
            os.write(tun, packet[(packet[0] & 15) * 4:])


if __name__ == "__main__":
    main()
