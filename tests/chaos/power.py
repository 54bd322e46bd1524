"""Managers lose their power, and with it all that they have not synced.

A killed process loses nothing that it has written, since the kernel still has it. So each manager moves to an ext4 file system of its own, which is
shut down without a flush and mounted again from what has reached its image.
"""

import fcntl
import json
import os
import pathlib
import shutil
import struct
import subprocess
import tempfile

EXT4_IOC_SHUTDOWN = 0x8004587D
WITHOUT_FLUSH = struct.pack("I", 2)  # EXT4_GOING_FLAGS_NOLOGFLUSH
IMAGE_SIZE = "1G"  # sparse; disks.py has filled the logs


def call(*argv):
    subprocess.run(list(map(str, argv)), check=True)


class Disk:
    def __init__(self, folder):
        self.image = folder.with_suffix(".image")
        self.root = folder
        folder.mkdir()
        self.image.touch()
        call("mkfs.ext4", "-q", self.image, IMAGE_SIZE)
        self.mount()

    def mount(self):
        call("mount", "-o", "loop", self.image, self.root)

    def unmount(self):
        """Lazily, because each process of the lab has a copy of the mount."""
        call("umount", "--lazy", self.root)

    def lose_power(self):
        """Returns whether a file that nobody has synced is lost."""
        witness = self.root / "unsynced"
        witness.write_text("written", encoding="ascii")
        descriptor = os.open(self.root, os.O_RDONLY)
        fcntl.ioctl(descriptor, EXT4_IOC_SHUTDOWN, WITHOUT_FLUSH)
        os.close(descriptor)
        self.unmount()
        copy = self.image.with_suffix(".copy")  # the old loop device may live on, and keeps the old file
        call("cp", "--sparse=always", self.image, copy)
        copy.rename(self.image)
        self.mount()
        is_lost = not witness.exists() or witness.read_bytes() != b"written"
        witness.unlink(missing_ok=True)
        return is_lost


class Power:
    def __init__(self, lab):
        self.lab = lab
        self.folder = None
        self.disks = {}
        self.n_losses = 0  # of unsynced data

    def move(self, node):
        """Of a manager that does not run."""
        self.folder = self.folder or pathlib.Path(tempfile.mkdtemp(prefix="ananta-chaos-"))
        disk = self.disks[node] = Disk(self.folder / node)
        path = pathlib.Path(self.lab.directory, node, "manager.json")
        config = json.loads(path.read_text(encoding="utf-8"))
        call("cp", "-a", "--sparse=always", config["data_dir"], disk.root / "data")
        call("sync", "--file-system", disk.root)
        path.write_text(json.dumps({**config, "data_dir": str(disk.root / "data")}), encoding="utf-8")

    def cut(self, *nodes):
        """Of managers that have been killed."""
        for node in nodes:
            if node in self.disks:
                self.n_losses += self.disks[node].lose_power()
            else:
                self.move(node)

    def end(self):
        for disk in self.disks.values():
            disk.unmount()
        if self.folder:
            shutil.rmtree(self.folder)
