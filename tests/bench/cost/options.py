"""The choices of a run."""

import pathlib
from dataclasses import dataclass


@dataclass(frozen=True)
class Variant:
    """One way to run Ananta."""

    name: str
    programs: pathlib.Path
    has_xdp: bool = False
    has_own_nic: bool = False  # the mux of `join --uplink NIC --xdp`, which only the part `packets` measures
    has_only_tunnels: bool = False  # as across a router


@dataclass(frozen=True)
class Options:
    programs: pathlib.Path  # the bin of a build directory
    variants: list[Variant]
    loads: list[str]
    rounds: int
    scale: float
    profiles: pathlib.Path | None

    def scaled(self, n: int) -> int:
        return max(1, round(n * self.scale))
