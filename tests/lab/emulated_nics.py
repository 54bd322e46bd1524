"""An emulated machine with PCI NICs and an IOMMU, for DPDK's drivers. Import harness first, which finds the lab's modules."""

import glob

import guest_image
import guests

LIBRARIES = "/usr/lib/x86_64-linux-gnu"
DRIVERS = ("bus_pci", "bus_vdev", "mempool_ring", "net_af_packet", "net_af_xdp", "net_e1000", "net_tap", "net_virtio")
MODULES = ("virtio_pci", "virtio_net", "virtio_blk", "qemu_fw_cfg", "e1000e", "vfio_iommu_type1", "vfio_pci", "veth", "tun", "sch_ingress", "cls_bpf")
# When a frame's receive ring is full, QEMU 7.2 stops reading the tap's queue. If its RSS had chosen another queue's ring, it never resumes.
# A ring must therefore have room for all frames that wait in the tap while a program restarts.
RING_FRAMES = 1024
TAP_FRAMES = 256
MODELS = {
    "e1000e": ("", "e1000e"),
    "virtio": (",queues=2", f"virtio-net-pci,mq=on,vectors=6,rss=on,rx_queue_size={RING_FRAMES},disable-legacy=on,iommu_platform=on,ats=on"),
}


def make_guest(directory: str, namespace: str, nics: list[tuple[str, int, str]], programs: dict[str, str], script: str = "") -> guests.Guest:
    """Each NIC is a model, a PCI slot and a MAC address, and ends in the tap cardSLOT. `programs` maps paths in the guest to paths here."""
    patterns = [f"{LIBRARIES}/bpf/x*.o", *(f"{LIBRARIES}/dpdk/pmds-*/librte_{name}.so.*.*" for name in DRIVERS)]
    files = {path: path for pattern in patterns for path in glob.glob(pattern)} | programs
    image = guest_image.make(guest_image.Wish(guest_image.FULL_KERNEL, MODULES, ("socat", "ethtool", "ip", "nginx", "bird", "birdc", "tar"), files))
    more = ["-cpu", "max", "-device", "intel-iommu,intremap=on"]
    for model, slot, mac in nics:
        back_end, device = MODELS[model]
        more += ["-netdev", f"tap,id=card{slot},ifname=card{slot},script=no,downscript=no{back_end}",
                 "-device", f"{device},netdev=card{slot},mac={mac},romfile=,addr={slot:#x}"]
    return guests.Guest("cards", directory, namespace, memory_mib=1536, processors=2, image=image, script=script, kernel_options="intel_iommu=on", more=more)
