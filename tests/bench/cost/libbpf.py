"""Loads a BPF object with libbpf, attaches its programs, and reads its maps."""

import ctypes
import os
import pathlib
import struct

TC_INGRESS = 1
TC_PRIORITY = 100  # behind Ananta's filters
XDP_IN_DRIVER = 4


def checked(result: int, action: str) -> int:
    if result < 0:
        raise OSError(-result, f"cannot {action}: {os.strerror(-result)}")
    return result


def options(layout: str, *values: object) -> ctypes.Array:
    """One of libbpf's structs that begin with their size."""
    packer = struct.Struct(f"N{layout}0N")
    return ctypes.create_string_buffer(packer.pack(packer.size, *values))


class BpfObject:
    """A link is an interface's index in the calling thread's namespace."""

    def __init__(self, path: pathlib.Path) -> None:
        self.lib = ctypes.CDLL("libbpf.so.1")
        self.lib.bpf_object__open.restype = ctypes.c_void_p
        self.lib.bpf_object__find_program_by_name.restype = ctypes.c_void_p
        self.handle = ctypes.c_void_p(self.lib.bpf_object__open(bytes(path)))
        checked(self.lib.bpf_object__load(self.handle), f"load {path}")

    def close(self) -> None:
        self.lib.bpf_object__close(self.handle)

    def _program(self, name: str) -> int:
        program = ctypes.c_void_p(self.lib.bpf_object__find_program_by_name(self.handle, name.encode()))
        return checked(self.lib.bpf_program__fd(program), f"find the program {name}")

    def _map(self, name: str) -> int:
        return checked(self.lib.bpf_object__find_map_fd_by_name(self.handle, name.encode()), f"find the map {name}")

    def write(self, name: str, key: bytes, value: bytes) -> None:
        checked(self.lib.bpf_map_update_elem(self._map(name), key, value, ctypes.c_uint64(0)), f"write to {name}")

    def read(self, name: str, key: bytes, layout: struct.Struct) -> tuple:
        value = ctypes.create_string_buffer(layout.size)
        checked(self.lib.bpf_map_lookup_elem(self._map(name), key, value), f"read {name}")
        return layout.unpack(value.raw)

    def attach_xdp(self, name: str, link: int) -> None:
        checked(self.lib.bpf_xdp_attach(link, self._program(name), XDP_IN_DRIVER, None), f"attach {name}")

    def attach_tc(self, name: str, link: int) -> None:
        """The link must have a clsact qdisc."""
        hook = options("iiI", link, TC_INGRESS, 0)
        checked(self.lib.bpf_tc_attach(hook, options("i12xI", self._program(name), TC_PRIORITY)), f"attach {name}")


def u32(number: int) -> bytes:
    return struct.pack("I", number)
