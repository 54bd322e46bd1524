"""How quickly a lab's programs take a silent peer for dead."""

from dataclasses import dataclass, field


@dataclass(frozen=True)
class Timers:
    bfd_ms: int
    bfd_multiplier: int
    hold_s: int
    keepalive_s: int
    manager: dict[str, int] = field(default_factory=dict)  # fields of manager.json
    mux: dict[str, int] = field(default_factory=dict)  # fields of mux.json
    settings: dict[str, dict[str, int]] = field(default_factory=dict)  # of the cluster


PRODUCTION = Timers(bfd_ms=100, bfd_multiplier=3, hold_s=9, keepalive_s=3)

# No detector with a setting fires within 10 s. The leader fences a mux that is half a second late, and that time is fixed, so fencing is off.
STEADY = Timers(bfd_ms=1000, bfd_multiplier=10, hold_s=30, keepalive_s=10, manager={"heartbeat_ms": 100, "election_ms": 10000},
                mux={"watchdog_ms": 10000}, settings={"health": {"host_gone_ms": 10000}, "mux": {"withdraw_percent": 0}})

BY_NAME = {"production": PRODUCTION, "steady": STEADY}
