"""A real kubelet and containerd on a node of the lab.

They get their own namespaces for mounts and processes, and see cgroups and the machine's sysctls read-only. A kubelet would otherwise set kernel.panic
and vm.overcommit_memory for the whole machine. Containers therefore have capabilities, seccomp and mounts as in production, but no cgroups.
"""

import json
import pathlib
import re
import runpy
import shutil
import sys

from guide import commands_of, read
from harness import REPOSITORY
from kubernetes.programs import run

CLUSTER = "edge"  # the harness has taken the guide's name
PAUSE = "localhost/pause:1"
NEEDS = ["kubelet", "kube-scheduler", "containerd", "ctr", "runc", "/usr/lib/cni/bridge"]
BOOT = r"""
set -eu
for place in /run /var/lib /var/log /opt /usr/libexec; do mount -t tmpfs none $place; done
[ ! -d disk ] || mount --bind disk /var/lib
mount --make-rshared /run
mount --make-rshared /var/lib
for place in $(awk '$3 ~ /^cgroup/ { print $2 }' /proc/mounts); do mount -o remount,bind,ro $place; done
for place in /proc/sys/*; do [ $place = /proc/sys/net ] || mount -o bind,ro $place $place; done
for wanted in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1 kernel/keys/root_max{keys=1000000,bytes=25000000}; do
  file=$(mktemp -p /run)
  echo ${wanted#*=} > $file
  mount -o bind,ro $file /proc/sys/${wanted%=*}
done
containerd --config containerd.toml --log-level warn &
until ss -Hxl | grep -q "/containerd.sock "; do kill -0 $!; sleep 0.02; done # ctr gives up on a socket that does not listen yet
ctr --connect-timeout 60s -n k8s.io images import pause.tar
kubelet --config kubelet.json --kubeconfig kubeconfig "$@" &
wait -n
"""
CONTAINERD = """
version = 2
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "{pause}"
disable_cgroup = true
disable_apparmor = true
restrict_oom_score_adj = true
cni = {{ bin_dir = "/usr/lib/cni", conf_dir = "{directory}/cni" }}
[plugins."io.containerd.grpc.v1.cri".containerd.runtimes.runc]
runtime_type = "io.containerd.runc.v2"
options = {{ BinaryName = "{directory}/runc" }}
"""
KUBELET = {"apiVersion": "kubelet.config.k8s.io/v1beta1", "kind": "KubeletConfiguration", "containerRuntimeEndpoint": "unix:///run/containerd/containerd.sock",
           "protectKernelDefaults": True, "cgroupsPerQOS": False, "enforceNodeAllocatable": [], "oomScoreAdj": 0, "failCgroupV1": False, "failSwapOn": False,
           "makeIPTablesUtilChains": False, "resolvConf": "", "evictionHard": {"memory.available": "1Mi"}, "imageGCHighThresholdPercent": 100,
           "authentication": {"anonymous": {"enabled": True}, "webhook": {"enabled": False}}, "authorization": {"mode": "AlwaysAllow"}}
WEB = {"metadata": {"name": "web"}, "spec": {"replicas": 2, "selector": {"matchLabels": {"app": "web"}}, "template": {
    "metadata": {"labels": {"app": "web"}},
    "spec": {"dnsPolicy": "Default",
             "affinity": {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [
                 {"topologyKey": "kubernetes.io/hostname", "labelSelector": {"matchLabels": {"app": "web"}}}]}},
             "volumes": [{"name": "usr", "hostPath": {"path": "/usr"}}],
             "containers": [{"name": "web", "image": PAUSE, "stdin": True, "volumeMounts": [{"name": "usr", "mountPath": "/usr", "readOnly": True}],
                             "command": ["/usr/bin/python3", "-Sc", pathlib.Path(__file__).with_name("pod_server.py").read_text("utf-8"), "$(NODE)", "8080"],
                             "env": [{"name": "NODE", "valueFrom": {"fieldRef": {"fieldPath": "spec.nodeName"}}}],
                             "readinessProbe": {"tcpSocket": {"port": 8080}, "periodSeconds": 1, "timeoutSeconds": 20}}]}}}}


def commands_of_guide(section, page="docs/guides/kubernetes.md"):
    text = read(page).split(f"\n## {section}\n")[1].split("\n## ")[0]
    return list(commands_of(re.sub(r"\bprod\b", CLUSTER, text)))


def missing_programs():
    return [name for name in NEEDS if shutil.which(name) is None]


def pause_image():
    """It contains only sleep. With the machine's /usr as a volume, it can run any program."""
    sys.path.append(f"{REPOSITORY}/deploy")
    image = runpy.run_path(f"{REPOSITORY}/deploy/image")
    machine, sleep = pathlib.Path("/"), pathlib.Path("/usr/bin/sleep")
    root, archive = image["skeleton"](machine), image["Tree"]()
    for path in (sleep, *sys.modules["bundling"].libraries_of(machine, "amd64", [sleep])):
        root.copy(machine, path)
    archive.add("layer", root.pack())
    archive.add("config", image["encode"]({"architecture": "amd64", "os": "linux", "config": {"Cmd": [str(sleep), "infinity"]},
                                           "rootfs": {"type": "layers", "diff_ids": [image["digest_of"](root.pack())]}}))
    archive.add("manifest.json", image["encode"]([{"Config": "config", "RepoTags": [PAUSE], "Layers": ["layer"]}]))
    return archive.pack()


class Kubelet:
    """`plugin` names the CNI plugin. The directory must lie outside the places that BOOT covers. Its folder `disk`, if any, is /var/lib."""

    def __init__(self, test, node, plugin, directory):
        self.node, self.directory = node, directory
        self.name = getattr(node, "host_name", node.name)
        self._write_files(plugin)
        # `ip netns exec` hides the cgroups, which the kubelet reads. So it starts from this process's mounts.
        mounts = pathlib.Path("/proc/self").resolve() / "ns/mnt"
        self.program = test.start_program(f"kubelet-{node.name}", node, "nsenter", f"--mount={mounts}",
                                          "unshare", "--mount", "--pid", "--ipc", "--uts", "--fork", "--kill-child", "--mount-proc", f"--wd={directory}",
                                          "bash", "-c", BOOT, "boot", f"--hostname-override={self.name}", f"--node-ip={node.address},{node.address6}")

    def _write_files(self, plugin):
        ipam = {"type": "host-local", "subnet": f"10.244.{self.node.number}.0/24", "routes": [{"dst": "0.0.0.0/0"}]}
        files = {"cni/pods.conflist": json.dumps({"cniVersion": "0.4.0", "name": "pods", "plugins": [{"type": plugin, "isGateway": True, "ipam": ipam}]}),
                 "containerd.toml": CONTAINERD.format(pause=PAUSE, directory=self.directory),
                 "kubelet.json": json.dumps(KUBELET),
                 "kubeconfig": self.node.cluster.kubectl("config", "view", "--flatten").stdout,
                 "runc": '#!/bin/sh\nexec runc --rootless=true "$@"\n'}
        (self.directory / "cni").mkdir(parents=True, exist_ok=True)
        for name, text in files.items():
            (self.directory / name).write_text(text, encoding="utf-8")
        (self.directory / "runc").chmod(0o755)
        (self.directory / "pause.tar").write_bytes(pause_image())

    def wait_ready(self):
        def is_ready():
            return any(one.get("reason") == "KubeletReady" for one in self.node.cluster.api.get("nodes", self.name)["status"]["conditions"])

        self.program.wait_until(is_ready, "is ready")

    def path(self, path):
        """Where this process finds a file of the node."""
        return pathlib.Path(f"/proc/{self.program.pid}/root{path}")

    def shell(self, script):
        spaces = f"/proc/{self.program.pid}/ns"
        return run(self.node.network, "nsenter", f"--mount={spaces}/mnt", f"--pid={spaces}/pid_for_children", "sh", "-ec", script).stdout

    def network_of_pod(self, address):
        return next(path for path in self.path("/run/netns").iterdir() if f" {address}/" in run(path, "ip", "-brief", "address").stdout)

    def traces(self):
        """What Ananta has put on the node."""
        found = self.shell("ip -brief link; ip rule; nft list tables; find /run /var/lib -maxdepth 2 -path '*/ananta*/*'")
        filters = self.shell("tc filter show dev eth0 ingress; tc filter show dev eth0 egress; ip route show table all | grep 'table 7400' || true")
        return [line for line in found.splitlines() if "ananta" in line] + filters.splitlines()

    def pod_logs(self):
        return [f"{self.node.name} {log.parent.name}: {line.split(' ', 3)[-1]}" for log in sorted(self.path("/var/log/pods").glob("*/*/*.log"))
                for line in log.read_text(encoding="utf-8", errors="replace").splitlines()[-15:]]
