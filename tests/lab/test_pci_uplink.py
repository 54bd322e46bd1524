"""`join --uplink PCI-ADDRESS` on an emulated machine with an IOMMU and an e1000e. Only that NIC leads to the manager."""

import json
import re
import unittest

import other_kernels
from bare_machines import POOL, Segment
from classes import long_tier
from harness import TOOLS, eventually
from machine import run

NIC, ADDRESS = "0000:00:10.0", "192.0.2.31"
HARDWARE = ("-device", "intel-iommu,intremap=on", "-netdev", "tap,id=nic,ifname=nic,script=no,downscript=no", "-device", "e1000e,netdev=nic,romfile=,addr=0x10")
MODULES = ("e1000e", "vfio_iommu_type1", "vfio_pci")
STEP_S = 600
# The machine's systemd gets the emulated kernel's own network, and its devices.
BOOT = f"""
    ip netns attach whole 1
    {TOOLS}/boot_machine --keep --name mux2 /tmp/machine whole /dev/vfio:/dev/vfio /sys/devices:/sys/devices /sys/bus:/sys/bus /sys/kernel:/sys/kernel \
        > /tmp/pid 2> /tmp/boot.log < /dev/null &
    echo $! > /tmp/booted
"""
KERNEL_STATE = f"cd /sys/bus/pci/devices/{NIC}; basename $(readlink driver); cat driver_override /proc/sys/vm/nr_hugepages"
UNTOUCHED, TAKEN = ["e1000e", "(null)", "0"], ["vfio-pci", "vfio-pci", "512"]


@long_tier
class PciUplink(unittest.TestCase):
    def outside(self, *argv, check=True):
        return self.guest.run(other_kernels.inside(*argv), check=check, timeout_s=STEP_S)

    def on_machine(self, *argv, check=True):
        return self.outside("nsenter", "--all", f"--target={self.pid}", *argv, check=check)

    def boot_machine(self):
        self.outside("sh", "-ec", BOOT)
        self.pid = eventually(lambda: self.guest.run("cat /host/tmp/pid").stdout.strip(), "systemd runs", STEP_S)

    def kernel_state(self):
        return self.guest.run(KERNEL_STATE).stdout.split()

    def wait_until_connected(self):
        eventually(lambda: self.segment.client.run("ping", "-c", "1", "-W", "1", ADDRESS), "the mux answers through its NIC", STEP_S)
        eventually(lambda: self.manager.ask("mux", "show", "mux2")["uplinks"][0]["mode"] == "dpdk", "the mux reports its uplink", STEP_S)

    def test_join_takes_the_nic_after_each_boot_and_reset_gives_it_back(self):
        self.segment = self.enterContext(Segment())
        self.manager, template = self.segment.add_server(), self.segment.add_server()
        template.run("sh", "-ec", "rm -rf /etc/hostname /var/log/journal /etc/systemd/system/test.target; : > /etc/machine-id")
        self.manager.anantactl("init", "--pool", POOL, "--yes")
        self.guest = self.enterContext(other_kernels.boot("6.1", template.path(""), MODULES, HARDWARE, processors=2, kernel_options="intel_iommu=on"))
        run(["ip", "-n", self.guest.namespace, "link", "set", "nic", "netns", self.segment.switch.namespace])
        self.segment.switch.ip("link set nic master segment up")
        self.boot_machine()
        join = re.search(r"anantactl join \S+ --token \S+", self.manager.anantactl("token", "create", "--roles", "mux").stdout)[0].split()
        join += ["--roles", "mux", "--address", f"{ADDRESS}/24", "--gateway", "192.0.2.1", "--mtu", "1500", "--timeout", str(STEP_S // 2), "--yes"]

        self.assertIn("there is no PCI device 0000:00:1e.0", self.on_machine(*join, "--uplink", "00:1e.0", check=False).stdout)
        interface = self.guest.run(f"ls /sys/bus/pci/devices/{NIC}/net").stdout.strip()
        self.guest.run(f"ip address add 10.9.9.9/24 dev {interface}")
        self.assertIn(f"{interface} has the address 10.9.9.9", self.on_machine(*join, "--uplink", NIC, check=False).stdout)
        self.guest.run(f"ip address flush dev {interface}")
        self.assertEqual(self.kernel_state(), UNTOUCHED)

        self.on_machine(*join, "--uplink", NIC)
        self.assertEqual(self.kernel_state(), TAKEN)
        self.wait_until_connected()
        config = json.loads(self.on_machine("cat", "/etc/ananta/mux.json").stdout)
        self.assertEqual((config["uplink"], config["eal"][-1]), ({"device": NIC}, "0@0,1@1"))
        self.assertIn("Nothing needs to change", self.on_machine(*join, "--uplink", NIC).stdout)
        self.assertNotIn("busy_poll", self.on_machine("anantactl", "doctor", "--local", check=False).stdout)
        self.on_machine("sed", "-i", 's/"device":/"busy_poll": false, &/', "/etc/ananta/mux.json")
        self.assertIn("set `uplink.busy_poll`", self.on_machine("anantactl", "doctor", "--local", check=False).stdout)

        self.reboot_machine()
        self.wait_until_connected()
        self.assertEqual(self.kernel_state(), TAKEN)

        self.on_machine("anantactl", "reset", "--yes")
        self.assertEqual(self.kernel_state(), UNTOUCHED)
        self.assertEqual(self.on_machine("find", "/etc/systemd/system", "/run", "-name", "ananta-nics*").stdout, "")

    def reboot_machine(self):
        """The emulated kernel runs on, so the test undoes what a boot would."""
        self.guest.run(f"""kill $(cat /host/tmp/booted); rm /host/tmp/pid /host/run/netns/whole; cd /sys/bus/pci; echo > devices/{NIC}/driver_override
                           echo {NIC} > devices/{NIC}/driver/unbind; echo {NIC} > drivers_probe; echo 0 > /proc/sys/vm/nr_hugepages""", timeout_s=STEP_S)
        eventually(lambda: self.kernel_state() == UNTOUCHED, "the kernel has the NIC and the memory again", STEP_S)
        self.boot_machine()
