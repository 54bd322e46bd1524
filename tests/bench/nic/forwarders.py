"""What tests/bench/card measures: a real mux with its own manager, and the baseline, which only swaps MAC addresses."""

import json

from nic.machines import ANSWER_S, MANAGER, Failure, Machine, attempts

ANANTACTL = f"./anantactl --managers {MANAGER} --tls pki/operator-bench --timeout 30"
N_VIPS, N_DIPS = 16, 64  # generator.c sends to these VIPs


def start_manager(machine: Machine) -> None:
    machine.run("./anantactl pki init pki && for who in manager/1 mux/bench operator/bench; do ./anantactl pki issue $who --authority pki || exit; done")
    machine.write("manager.json", {"id": 1, "data_dir": f"{machine.directory}/data", "tls": f"{machine.directory}/pki/manager-1",
                                   "cluster": [{"id": 1, "api": MANAGER, "raft": "127.0.0.1:7401"}]})
    manager = machine.start("exec ./ananta-manager --config manager.json")
    machine.write("vips.json", [
        {"vip": f"198.18.1.{1 + vip}", "tenant": "bench", "endpoints": [
            {"name": "bench", "protocol": "udp", "port": 9, "dips": [{"dip": f"198.18.{2 + vip}.{1 + dip}", "port": 9} for dip in range(N_DIPS)]}]}
        for vip in range(N_VIPS)])
    try:
        machine.run(f"{ANANTACTL} apply -f vips.json")
    except Failure:
        if manager.child.poll() is None:
            raise
        raise manager.failure() from None


class Baseline:
    name, added_bytes = "baseline", 0

    def __init__(self, machine: Machine) -> None:
        self.program = machine.start("exec ./card-bench reflect node.json")
        port = self.program.answer()
        self.mac, self.queues = port["mac"], port["queues"]

    def counters(self) -> dict[str, int]:
        return self.program.ask("")

    def stop(self) -> None:
        self.program.close()


class Mux:
    name, added_bytes = "mux", 20

    def __init__(self, machine: Machine) -> None:
        self.machine = machine
        self.program = machine.start("echo $$ > mux.pid; exec ./ananta-mux --config node.json")
        for _ in attempts(ANSWER_S):
            if self.program.child.poll() is not None:
                break
            if any("event=subscribed" in line for line in self.program.said):
                self.mac = machine.run("cat /sys/class/net/bench0/address").strip()
                return
        raise self.program.failure()

    def counters(self) -> dict[str, int]:
        """What an overloaded mux sheds counts as not received."""
        if self.program.child.poll() is not None:
            raise self.program.failure()
        counters = json.loads(self.machine.run(f"{ANANTACTL} -o json mux show bench"))["counters"]
        drops = {name: n for name, n in counters.items() if name.startswith("drop_")}
        received = counters["rx_packets"] - drops.pop("drop_over_fair_share", 0)
        unsent = counters["uplink_refused"] + drops.pop("drop_tx_full", 0)
        return {"received": received, "unsent": unsent, **drops}

    def stop(self) -> None:
        self.machine.run("kill $(cat mux.pid)")
        self.program.close()
