"""How the labs of a test run are made."""

import dataclasses
import os


@dataclasses.dataclass(frozen=True)
class Profile:
    timers: str = "production"  # deploy/lab/timers.py
    is_in_memory: bool = False
    disk_ms: int = 0  # the delay of each write of a manager
    big_mib: int = 64
    shared_uplinks: int = 0  # so many muxes and hosts share their uplinks
    modules: tuple[str, ...] = ()  # the profile runs only the tests of these; none: it runs all

    def options(self):
        """For `lab up`."""
        slow = ["--preload", os.path.join(os.path.dirname(os.environ["ANANTA_BIN"]), "lib", "libananta-faults.so")] if self.disk_ms else []
        return ["--timers", self.timers, "--big-mib", self.big_mib, *(["--tmpfs"] if self.is_in_memory else []), *slow,
                *(["--shared-uplinks", self.shared_uplinks] if self.shared_uplinks else [])]


OF_VMS = ("test_addresses", "test_affinity", "test_balancing", "test_capture", "test_changes", "test_connection_log", "test_endpoints", "test_fastpath",
          "test_guests", "test_ipv6", "test_moves", "test_packets", "test_plain_traffic", "test_port_reuse", "test_snat", "test_transfers", "test_udp",
          "test_walls")
PROFILES = {
    "steady": Profile("steady", is_in_memory=True, big_mib=16),
    "shared": Profile("steady", is_in_memory=True, big_mib=16, shared_uplinks=9, modules=OF_VMS),
    "on-disk": Profile("steady", big_mib=16),
    "sharp": Profile(is_in_memory=True),
    "production": Profile(),
    "slow-disks": Profile(disk_ms=int(os.environ.get("ANANTA_DISK_MS", "100"))),
}
