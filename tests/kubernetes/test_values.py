"""What the real Helm makes of deploy/helm, and the program that its pods run under. test_chart.py runs the pods."""

import json
import os
import pathlib
import re
import signal
import subprocess
import tempfile
import unittest

import yaml
from harness import REPOSITORY, eventually
from machine import BUILD

CHART = f"{REPOSITORY}/deploy/helm"
POOL = "pool=192.0.2.240/28"
# Notes its start and its end, and exits at once if its name says so.
PROGRAM = """
trap 'echo "$0 stops" >> events; exit' TERM
case $0 in broken | removed) trap '' TERM ;; esac
[ -z "$ANANTA_READY_DELAYED" ] || touch "$0.delayed"
echo "$0 starts with $(tr -d ' \\n' < "$1")" >> events
case $0 in broken) exit 7 ;; removed) exit 3 ;; esac
while :; do sleep 0.05; done
"""


def render(values, *more):
    return subprocess.run(["helm", "template", "ananta", CHART, "--namespace", "default", "--set", values, *more], capture_output=True, text=True, check=False)


def field(text, key):
    """The JSON that the rendered chart quotes after a key."""
    line = next(line for line in text.splitlines() if key in line and '"{' in line)
    return json.loads(json.JSONDecoder().raw_decode(line[line.index('"{'):])[0])


class Values(unittest.TestCase):
    def test_the_manifests_come_from_the_chart(self):
        done = subprocess.run([f"{REPOSITORY}/deploy/render-manifests", "--check"], capture_output=True, text=True, check=False)
        self.assertEqual((done.returncode, done.stdout, done.stderr), (0, "", ""))

    def test_it_renders_the_same_each_time_and_holds_no_keys(self):
        text = render(POOL).stdout
        self.assertEqual(text, render(POOL).stdout)
        secrets = [one for one in text.split("\n---\n") if "\nkind: Secret\n" in one]
        self.assertEqual(len(secrets), 3)
        self.assertNotRegex("".join(secrets), r"(?m)^(data|stringData):")
        self.assertNotIn("ananta-system", render(POOL, "--namespace", "other").stdout)

    def test_overlapping_pods_pause_a_rollout_by_their_probes_and_others_by_min_ready_seconds(self):
        for value, min_ready_s in (("overlapPods=true", 0), ("overlapPods=false", 5)):
            objects = filter(None, yaml.safe_load_all(render(f"{POOL},{value}").stdout))
            specs = {one["metadata"]["name"]: one["spec"] for one in objects if one["kind"] == "DaemonSet"}
            for name in ("ananta-mux", "ananta-agent"):
                [container] = specs[name]["template"]["spec"]["containers"]
                self.assertEqual((specs[name].get("minReadySeconds", 0), "startupProbe" in container), (min_ready_s, True), value)

    def test_the_values_reach_the_programs(self):
        text = render("pools.b.addresses={192.0.2.8/29,2001:db8::1 - 2001:db8::9},pools.a.addresses=192.0.2.1,pools.a.namespaces={shop},defaultClass=true,"
                      "serverSelector.edge=true,bgp.as=4200000000,bgp.peers[0].address=10.0.0.1,bgp.peers[0].as=65000").stdout
        pools = {"a": ["192.0.2.1"], "b": ["192.0.2.8/29", "2001:db8::1-2001:db8::9"]}
        self.assertEqual(field(text, "site.json"),
                         {"apply": {"announce": "bgp", "pools": pools}, "pool": "b", "servers": {"edge": "true"}, "lost_after_s": 300, "follow_nodes": True})
        self.assertLess({("default_class", "True"), ("pool_namespaces", "{'a': ['shop']}")}, {(k, str(v)) for k, v in field(text, "kubernetes.json").items()})
        self.assertEqual(field(text, "peers")["bgp"],
                         {"as": 4200000000, "file": "/run/bird/bird.conf", "peers": [{"name": "router1", "address": "10.0.0.1", "as": 65000}]})

    def test_a_rollout_waits_for_each_mux_whatever_the_images_tag(self):
        self.assertIn("run, --ready", render(f"{POOL},image=ananta:latest").stdout)

    def test_the_site_drains_muxes_unless_the_values_forbid_it(self):
        """After `helm upgrade --reuse-values` from 0.7.0 the key is absent, as if it were null."""
        for values, follows in (("", True), ("followNodes=null", True), ("followNodes=true", True), ("followNodes=false", None)):
            self.assertEqual(field(render(f"{POOL},{values}").stdout, "site.json").get("follow_nodes"), follows, values)
        self.assertNotIn("followNodes", render("outsideSite=true").stdout)
        self.assertIn("followNodes has no effect", render("outsideSite=true,followNodes=false").stdout)

    def test_the_console_gets_port_7408_unless_its_fields_name_8443(self):
        self.assertRegex(render(POOL).stdout, "ANANTA_CONSOLE_PORT.*7408")
        self.assertNotIn("ANANTA_CONSOLE_PORT", render(f"{POOL},console.config.url=https://lb.example:8443").stdout)

    def test_only_the_port_of_bgp_is_redirected(self):
        bgp = f"{POOL},bgp.as=1,bgp.peers[0].address=10.0.0.1,bgp.peers[0].as=2"
        for values, wanted in ((POOL, []), (bgp, ["179:7409"]), (f"{bgp},bgp.listen_port=179", []), (f"{bgp},bgp.passwordSecret=bgp", [])):
            self.assertEqual(re.findall(r'ANANTA_REDIRECTS, value: "(.*)"', render(values).stdout), wanted, values)

    def test_each_retired_key_changes_nothing_and_gets_a_warning_if_it_is_set(self):
        paths = {"CHART": "{}.release", "MANAGER": "manager.config.{}"}
        header = pathlib.Path(REPOSITORY, "common/model/retired_keys.h").read_text("utf-8")
        retired = [paths[place].format(key) for place, key in re.findall(r'X\((CHART|MANAGER), "(\w+)"\)', header)]
        self.assertIn("compatibility.release", retired)
        plain = render(POOL).stdout
        for path in retired:
            self.assertEqual(render(f"{POOL},{path}=").stdout, plain, path)
            text = render(f"{POOL},{path}=0.5.0").stdout
            self.assertIn(f"{path.removesuffix('.release')} is retired", text)
            self.assertEqual([one.strip() for one in text.split("---\n") if "ananta-warnings" not in one], [one.strip() for one in plain.split("---\n")], path)

    def test_spaces_separate_the_addresses_of_a_pool(self):
        self.assertEqual(field(render("pool=192.0.2.240/28 192.0.2.1 - 192.0.2.9").stdout, "site.json")["apply"]["pools"],
                         {"default": ["192.0.2.240/28", "192.0.2.1-192.0.2.9"]})

    def test_only_tools_that_hold_hooks_back_get_them(self):
        argo = ("--api-versions", "argoproj.io/v1alpha1/Application")
        for values, options, has_hooks in (("", (), False), ("", argo, True), (",uninstallHooks=true", (), True), (",uninstallHooks=false", argo, False)):
            text = render(POOL + values, *options).stdout
            self.assertEqual(("ananta-mux" in text, "helm.sh/hook" in text), (True, has_hooks), values)

    def test_the_switch_makes_only_the_containers_of_the_nodes_privileged(self):
        def count(values, template):
            return render(values, "--show-only", f"templates/{template}.yaml").stdout.count("{ privileged: true")

        wanted = {"agent": 1, "mux": 1, "manager": 3, "egress": 1, "controller": 0}
        self.assertEqual({name: count(f"{POOL},privileged=true", name) for name in wanted}, wanted)
        self.assertNotIn("{ privileged: true", render(POOL).stdout)

    def test_the_installation_warns_of_values_that_may_not_do_what_they_seem_to(self):
        def warnings(values):
            done = subprocess.run(["helm", "install", "--dry-run=client", "ananta", CHART, "--set", values], stdout=subprocess.PIPE, text=True, check=True)
            return "".join(line for line in done.stdout.splitlines() if line.startswith("WARNING"))

        pools = "pools.internal.addresses=10.0.0.1,pools.external.addresses=192.0.2.1"
        self.assertIn("the pool external", warnings(pools))
        self.assertIn("does not use BGP", warnings(f"{POOL},bgp.as=1"))
        self.assertIn("unknown key hold", warnings(f"{POOL},image=ananta:9.9.9,bgp.as=1,bgp.hold=3,bgp.peers[0].address=10.0.0.1,bgp.peers[0].as=2"))
        self.assertEqual((warnings(f"{pools},defaultPool=internal"), warnings(f"{pools},{POOL}")), ("", ""))
        self.assertEqual(render(f"{POOL},bgp.neighbors=x", "--is-upgrade").returncode, 0)

    def test_an_as_number_may_have_quotes(self):
        done = render(f"{POOL},bgp.peers[0].address=10.0.0.1", "--set-string", "bgp.as=65001,bgp.peers[0].as=65000")
        self.assertEqual((done.stderr, "WARNING" in done.stdout), ("", False))
        for number in (65001, 65000):
            self.assertIn(f'\\"as\\":{number}', done.stdout)

    def test_a_dotted_as_number_and_a_communitys_name_reach_the_programs(self):
        done = render(f"{POOL},bgp.as=64086.10,bgp.peers[0].address=10.0.0.1,bgp.peers[0].as=1.2,announce[0].by=bgp,announce[0].communities[0]=no-export")
        self.assertEqual((done.stderr, "WARNING" in done.stdout), ("", False))
        for value in ("64086.10", "1.2", "no-export"):
            self.assertIn(f'\\"{value}\\"', done.stdout)

    def test_a_wrong_value_is_named(self):
        for values, words in (("defaultClass=true", "--set pool="), ("pool=public", "/pool"), (f"{POOL},defaultclass=true", "defaultclass"),
                              (f"{POOL},bgp.as=1,bgp.peers[0].address=10.0.0.1,bgp.peers[0].as=2,bgp.peers[0].holdTime=9", "holdTime"),
                              (f"{POOL},mux.config.worker=2", "mux.config has the unknown key worker"),
                              (f"{POOL},bgp.as=1,bgp.neighbors[0].as=2", "neighbors"), (f"{POOL},defaultPool=inner", "no pool inner"),
                              (f"{POOL},outsideSite=true", "pool has no effect"), (f"{POOL},pools.a.namespaces={{shop}}", "pools.a.addresses is missing"),
                              (f"{POOL},bgp.peers[0].address=10.0.0.1,bgp.peers[0].as=1", "bgp.as is missing"), (f"{POOL},agent.enabled=false", "outsideSite")):
            done = render(values)
            self.assertEqual(done.returncode, 1, values)
            self.assertIn(words, done.stderr)


class Run(unittest.TestCase):
    def setUp(self):
        self.directory = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        (self.directory / "events").touch()
        self.events = []

    def start(self, name, **environment):
        pod = subprocess.Popen([f"{BUILD}/bin/ananta-kubernetes", "run", "config", "sh", "-c", PROGRAM, name], cwd=self.directory,
                               env={**os.environ, **environment}, stderr=subprocess.DEVNULL, start_new_session=True)
        self.addCleanup(pod.wait)
        self.addCleanup(lambda: pod.poll() is not None or os.killpg(pod.pid, signal.SIGKILL))
        return pod

    def write(self, config, name="config"):
        (self.directory / "new").write_text(json.dumps(config), encoding="ascii")
        (self.directory / "new").rename(self.directory / name)

    def expect(self, *events):
        self.events += events
        eventually(lambda: self.assertEqual((self.directory / "events").read_text("ascii").splitlines(), self.events) or True, "these things happen")

    def test_the_program_follows_its_file(self):
        pod = self.start("old", ANANTA_FIELDS='{"a": {"y": 2}}')
        self.write({"a": {"x": 1}})
        self.expect('old starts with {"a":{"x":1,"y":2}}')
        self.write({})
        self.expect("old stops", 'old starts with {"a":{"y":2}}')
        (self.directory / "config").unlink()
        self.expect("old stops")
        pod.terminate()
        self.assertEqual(pod.wait(), 0)

    def test_a_new_pod_takes_over_and_the_old_one_returns_if_it_fails(self):
        self.write({})
        old = self.start("old")
        self.expect("old starts with {}")
        self.assertEqual(self.start("broken").wait(), 7)
        self.expect("old stops", "broken starts with {}", "old starts with {}")
        new = self.start("new")
        self.expect("old stops", "new starts with {}")
        self.assertEqual([(self.directory / f"{name}.delayed").exists() for name in ("old", "new")], [False, True])
        for pod in (old, new):
            pod.terminate()
            self.assertEqual(pod.wait(), 0)
        self.expect("new stops")

    def test_a_pod_is_ready_if_it_stands_by_but_not_because_its_program_runs(self):
        variable = {"ANANTA_READY_FILE": str(self.directory / "ready")}

        def probe():
            return subprocess.run([f"{BUILD}/bin/ananta-kubernetes", "run", "--ready"], env={**os.environ, **variable}, check=False).returncode

        pod = self.start("old", **variable)
        eventually(lambda: probe() == 0, "the pod stands by")
        pod.terminate()
        pod.wait()
        self.write({})
        self.start("new", **variable)
        self.expect("new starts with {}")
        self.assertEqual(probe(), 1)

    def test_the_peers_follow_the_labels_of_the_node(self):
        def describe(is_guest, **labels):
            self.write({"metadata": {"labels": labels}, "guest": is_guest}, "node")

        peers = [{"name": rack, "nodeSelectors": [{"matchLabels": {"rack": rack}}]} for rack in "ab"]
        self.write({})
        self.write({}, "bird")
        self.start("mux", ANANTA_FIELDS=json.dumps({"bgp": {"file": "bird", "peers": peers}}), ANANTA_NODE_FILE="node")
        describe(False, rack="a")
        self.expect('mux starts with {"bgp":{"file":"bird","peers":[{"name":"a"}],"warn_unknown_peers":false}}')
        describe(True, rack="b")
        self.expect("mux stops", 'mux starts with {"bgp":{"file":"bird","peers":[{"name":"b"}],"warn_unknown_peers":false,"listen_port":7409}}')
        self.assertTrue((self.directory / "bird").exists())
        describe(True)
        self.expect("mux stops", "mux starts with {}")
        self.assertFalse((self.directory / "bird").exists())

    def test_a_failed_start_can_wait_for_another_configuration(self):
        self.write({"id": 1})
        self.start("broken", ANANTA_AWAIT_REPAIR="1")
        self.expect('broken starts with {"id":1}')
        self.write({"id": 4})
        self.expect('broken starts with {"id":4}')

    def test_a_removed_manager_waits_for_another_configuration(self):
        self.write({"id": 1})
        self.start("removed")
        self.expect('removed starts with {"id":1}')
        self.write({"id": 4})
        self.expect('removed starts with {"id":4}')
