#!/usr/bin/env python3
"""refuse.py ERRNO CALL[,CALL...] COMMAND...: runs a command under a seccomp filter that refuses these system calls.

CALL=NUMBER refuses a call only if that is its second argument, such as the length of a mapping."""

import ctypes
import errno
import os
import struct
import sys

LOAD, IF_EQUAL, RETURN = 0x20, 0x15, 0x06  # classic BPF, over a struct seccomp_data
NUMBER, SECOND_ARGUMENT = 0, 24
ALLOW, REFUSE = 0x7fff0000, 0x50000 | getattr(errno, sys.argv[1])
PR_SET_SECCOMP, SECCOMP_MODE_FILTER = 22, 2

steps = []
for call in sys.argv[2].split(","):
    name, _, value = call.partition("=")
    number = ctypes.CDLL("libseccomp.so.2").seccomp_syscall_resolve_name(name.encode())
    condition = [(LOAD, 0, 0, SECOND_ARGUMENT), (IF_EQUAL, 0, 1, int(value))] if value else []
    steps += [(LOAD, 0, 0, NUMBER), (IF_EQUAL, 0, len(condition) + 1, number), *condition, (RETURN, 0, 0, REFUSE)]
steps.append((RETURN, 0, 0, ALLOW))

code = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *step) for step in steps))
assert ctypes.CDLL(None).prctl(PR_SET_SECCOMP, ctypes.c_ulong(SECCOMP_MODE_FILTER), struct.pack("HP", len(steps), ctypes.addressof(code))) == 0
os.execvp(sys.argv[3], sys.argv[3:])
