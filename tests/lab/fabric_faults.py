"""Every single failure of a leaf-spine, generated from its topology. The border router stands for the outside, so only its links fail."""

import dataclasses
import signal
from collections.abc import Iterator

from harness import lifecycle, namespaces, topology


@dataclasses.dataclass(frozen=True)
class Fault:
    kind: str
    name: str
    node: topology.Node
    ports: list[str] = dataclasses.field(default_factory=list)  # of the cables that break
    is_silent: bool = False
    programs: list[str] = dataclasses.field(default_factory=list)  # that are killed

    def begin(self, lab: lifecycle.Lab) -> None:
        namespaces.cut(lab.topo, self.ports, self.is_silent)
        for program in self.programs:
            lab.kill(self.node, signal.SIGKILL, program)

    def end(self, lab: lifecycle.Lab) -> None:
        programs = self.programs
        if programs == ["zebra"]:  # watchfrr restarts all daemons then
            programs = self.node.programs
            for program in reversed(programs[1:]):
                lab.kill(self.node, signal.SIGTERM, program)
        for program in programs:
            lab.start(self.node, program)
        namespaces.mend(lab.topo, self.ports)


def _cuts(kind: str, name: str, node: topology.Node, ports: list[str]) -> Iterator[Fault]:
    yield Fault(kind, f"{name} loses the carrier", node, ports)
    yield Fault(kind, f"{name} falls silent", node, ports, is_silent=True)


def _of_router(topo: topology.Topology, router: topology.Node) -> Iterator[Fault]:
    cables = {i.name: topo.cable(router, i.name) for i in router.interfaces}
    ports = [port for cable in cables.values() for port in cable]
    yield Fault("router", f"{router.name} loses power", router, ports, programs=router.programs)
    yield Fault("router", f"{router.name} falls silent", router, ports, is_silent=True)
    for program in router.programs:
        yield Fault("daemon", f"{program} of {router.name} dies", router, programs=[program])
    above = [peer.name for peer in router.peers]
    for name in above:
        yield from _cuts("fabric link", f"{router.name}-{name}", router, cables[name])
    if router.kind == "leaf":
        yield from _cuts("way to the spines", f"{router.name}-spines", router, [port for name in above for port in cables[name]])
        for name in sorted(cables.keys() - above):
            yield from _cuts("rack link", f"{router.name}-{name}", router, cables[name])


def all_faults(topo: topology.Topology) -> Iterator[Fault]:
    for router in topo.of_kind("spine") + topo.of_kind("leaf"):
        yield from _of_router(topo, router)
    for node in topo.of_kind("mux") + topo.of_kind("host"):
        yield Fault("daemon", f"bird of {node.name} dies", node, programs=["bird"])
