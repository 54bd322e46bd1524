"""A manager loses its data, and the site is restored from a backup that nobody has asked for."""

import glob
import os
import shutil
import subprocess

from classes import lengthy
from harness import Labs, eventually
from test_snat import VM, SnatTest


@lengthy
class Backups(SnatTest):
    def setUp(self):
        """Each test has a lab of its own."""
        self.vip = "203.0.113.11"

    def test_backups_leave_the_log_its_room_and_go_on_when_there_is_more(self):
        lab = Labs.make("d", managers=1, muxes=0, hosts=0)
        self.addCleanup(lab.down)
        lab.up()
        lab.kill("mgr1")
        disk = f"{lab.directory}/disk"
        os.mkdir(disk)
        subprocess.run(["mount", "-t", "tmpfs", "-o", "size=100m", "tmpfs", disk], check=True)
        self.addCleanup(subprocess.run, ["umount", "--lazy", disk], check=True)
        shutil.copytree(f"{lab.directory}/mgr1/data", f"{disk}/data")
        lab.start("mgr1")
        lab.configure("mgr1", "manager", data_dir=f"{disk}/data")

        def status():
            return lab.anantactl("status", check=False).stdout
        eventually(lambda: f"cannot write its backups in {disk}/data-backups" in status(), "status warns")
        self.assertEqual(os.listdir(f"{disk}/data-backups"), [])
        lab.apply_settings(snat={"quarantine_s": 77})
        subprocess.run(["mount", "-o", "remount,size=200m", disk], check=True)
        eventually(lambda: "backups       on 1 of 1" in status(), "the manager has a backup")
        self.assertNotIn("cannot write", status())

    def test_a_restore_takes_the_later_leases_and_revocations_from_the_nodes(self):
        lab = Labs.make("b", managers=1, muxes=1, hosts=1)
        self.addCleanup(lab.down)
        lab.up()
        self.client = lab.move_client(11)[0]
        self.serve_peers(lab)
        self.use([VM], lab=lab)
        self.wait_ready(VM, lab=lab)
        home = f"{lab.directory}/mgr1"
        lab.restart("mgr1")  # spares the test the minute until the next backup
        pattern = f"{home}/data-backups/*_1-vips_periodic.ananta"
        eventually(lambda: glob.glob(pattern), "the manager has taken a backup")
        backup = shutil.copy(max(glob.glob(pattern)), f"{home}/early.ananta")

        n_ports = self.leased(VM, lab=lab)
        self.assertEqual(self.tcp(VM, 4 * n_ports, lab=lab)["errors"], {})
        lab.anantactl("pki", "revoke", "placer/stolen")
        lab.wait_saved("host1")
        version = lab.ask("cluster", "status")["version"]
        eventually(lambda: lab.counters("mux", "mux1")["saved_version"] >= version, "the mux has saved its state")
        leases = self.leases(lab=lab)
        self.assertGreater(self.leased(VM, lab=lab), n_ports)

        lab.kill("mgr1")
        shutil.rmtree(f"{home}/data")
        for copy in glob.glob(f"{lab.directory}/**/revocations", recursive=True):
            os.remove(copy)
        lab.start("mgr1")
        said = lab.anantactl("cluster", "restore", backup, "--old-certificates", "keep").stderr
        self.assertRegex(said, r"^[^\n]*taken from the nodes, .* [1-9]\d* SNAT ports, 0 locators, 1 revocation")
        self.assertCountEqual(self.leases(lab=lab), leases)
        eventually(lambda: "placer/stolen" in lab.anantactl("pki", "list").stdout, "the revocation is back")
        eventually(lab.is_well, "the nodes have joined the restored site")
        self.wait_ready(VM, lab=lab)
