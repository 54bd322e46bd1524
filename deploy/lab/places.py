"""What differs between the lab of a checkout (deploy/lab) and an installed one (PREFIX/share/ananta/lab)."""

import os

HERE = os.path.dirname(os.path.realpath(__file__))
_TOP = os.path.dirname(os.path.dirname(HERE))

if os.path.exists(f"{_TOP}/CMakePresets.json"):
    NAME = "lab"
    BINARIES = [f"{_TOP}/build/{preset}/bin" for preset in ("release", "debug")]
    GET_BINARIES = "build them (cmake --preset release && ninja -C build/release)"
    GET_GUEST_TOOLS = "run deploy/install-deps --guests"
else:
    NAME = "ananta-lab"
    BINARIES = [f"{os.path.dirname(_TOP)}/bin"]
    GET_BINARIES = "install their packages"
    GET_GUEST_TOOLS = "run apt install qemu-system-x86 busybox-static iperf3 socat wireguard-tools"


def command() -> str:
    """What the user types to run the lab from the present directory."""
    return os.path.join(os.path.relpath(HERE), NAME) if NAME == "lab" else NAME
