"""Attaches tiny programs by tcx, as other software does. Run it inside a network namespace.

    tcx.py attach INTERFACE ingress|egress PROGRAM [first]
    tcx.py attach INTERFACE ingress|egress FILE.o        the one function of an object file, which needs no relocation
    tcx.py list INTERFACE ingress|egress
"""

import ctypes
import os
import socket
import struct
import sys

PROG_LOAD, PROG_ATTACH, PROG_GET_FD_BY_ID, OBJ_GET_INFO_BY_FD, PROG_QUERY = 5, 8, 13, 15, 16
HOOKS = {"ingress": 46, "egress": 47}
BEFORE = 8
EXECUTABLE = 4  # a flag of an ELF section
END_CHAIN = [(0xB7, 0, 0, 0), (0x95, 0, 0, 0)]  # return TC_ACT_OK. An instruction is its code, registers, offset and constant
PROGRAMS = {
    "marks": [(0xB7, 2, 0, 7), (0x63, 0x21, 8, 0), *END_CHAIN],  # skb->mark = 7
    "tags": [(0xB7, 2, 0, socket.htons(0x8100)), (0xB7, 3, 0, 0), (0x85, 0, 0, 18), *END_CHAIN],  # bpf_skb_vlan_push, with VLAN 0
    "passes_on": [(0xB7, 0, 0, -1), (0x95, 0, 0, 0)],
}


def bpf(command, fields):
    attributes = ctypes.create_string_buffer(fields, 128)
    result = ctypes.CDLL(None, use_errno=True).syscall(321, command, attributes, 128)
    if result < 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
    return result


def code_of(name):
    if name in PROGRAMS:
        return b"".join(struct.pack("<BBhi", *instruction) for instruction in PROGRAMS[name])
    with open(name, "rb") as file:
        elf = file.read()
    table, entry_bytes, n_sections = struct.unpack_from("<Q10xHH", elf, 40)
    sections = (struct.unpack_from("<8xQ8xQQ", elf, table + i * entry_bytes) for i in range(n_sections))
    return b"".join(elf[start:start + size] for flags, start, size in sections if flags & EXECUTABLE)


def attach(link, hook, name, place="last"):
    instructions, name = code_of(name), os.path.basename(name)[:15]
    code = ctypes.create_string_buffer(instructions)
    licence = ctypes.create_string_buffer(b"none")
    program = bpf(PROG_LOAD, struct.pack("<IIQQ24x16s", 3, len(instructions) // 8, ctypes.addressof(code), ctypes.addressof(licence), name.encode()))
    bpf(PROG_ATTACH, struct.pack("<IIII", link, program, hook, BEFORE if place == "first" else 0))


def print_names(link, hook):
    ids = (ctypes.c_uint32 * 64)()
    bpf(PROG_QUERY, struct.pack("<II8xQI", link, hook, ctypes.addressof(ids), len(ids)))
    for one in filter(None, ids):
        info = ctypes.create_string_buffer(80)
        bpf(OBJ_GET_INFO_BY_FD, struct.pack("<IIQ", bpf(PROG_GET_FD_BY_ID, struct.pack("<I", one)), len(info), ctypes.addressof(info)))
        print(info.raw[64:].rstrip(b"\0").decode())


if __name__ == "__main__":
    {"attach": attach, "list": print_names}[sys.argv[1]](socket.if_nametoindex(sys.argv[2]), HOOKS[sys.argv[3]], *sys.argv[4:])
