"""Renders the chart with generated values, and gives each configuration to its own program's --check-config.

The values are those of values.yaml and of the released configurations, each in the forms that people and other charts write. Either the programs accept the
result, or Helm names the value in a refusal or a warning.
"""

import json
import os
import pathlib
import random
import re
import subprocess
import tempfile
import unittest

import yaml
from classes import long_tier
from harness import REPOSITORY
from machine import BUILD

CHART = pathlib.Path(REPOSITORY, "deploy/helm")
RELEASED = pathlib.Path(REPOSITORY, "tests/released/0.7.0/config")
# For each part of the chart: the released file that stands for the node's own, and the one whose fields serve as values.
FILES = {"mux": ("mux-shared", "mux"), "agent": ("agent-shared", "agent"), "manager": ("manager", "manager"), "console": ("gateway", "gateway"),
         "controller": (None, "kubernetes")}
# These are valid only together with other fields, which the chart leaves to the programs.
DEPENDENT = re.compile(r"config\.(uplink|gateways|address6?|encap_sources|bgp|routes|proxy_arp|context|mss|trusted_proxies|sign_on\.groups\.0\.tenant)\b")
POOL = {"pool": "192.0.2.240/28"}
PEER = {"address": "192.0.2.1", "as": 64501}
FILLED = {"pools": {"inner": {"addresses": ["192.0.2.64/28"], "namespaces": ["shop"]}}, "class": "example.org/lb", "nodeSelector": {"zone": "a"},
          "serverSelector": {"edge": "yes"}, "podAnnotations": {"team": "net"}, "tolerations": [{"key": "edge", "operator": "Exists"}],
          "imagePullSecrets": [{"name": "pull"}], "egress": {"namespaces": ["shop"]}}
SELECTOR = {"matchLabels": {"rack": 7}, "matchExpressions": [{"key": "edge", "operator": "NotIn", "values": [False]}]}
ON_SEGMENT = {"by": "arp", "interfaces": ["eth1"], "nodeSelectors": [SELECTOR], "preferredNodeSelectors": [{"weight": 100, "preference": {}}]}
OPEN_MAPS = ("nodeSelector", "serverSelector", "podAnnotations", "pool_namespaces", "matchLabels")
N_SAMPLED = 12


def released(name):
    return json.loads((RELEASED / f"{name}.json").read_text("utf-8"))


def merged(base, fields):
    if not (isinstance(base, dict) and isinstance(fields, dict)):
        return fields
    return {**base, **{key: merged(base.get(key), value) for key, value in fields.items()}}


def forms_of(value):
    forms = [None, "", [], {}, [value]]
    if isinstance(value, dict):
        return [*forms, {**value, "mistyped": 1}]
    if isinstance(value, list):
        return forms + value[:1]
    return [*forms, 1000000 if isinstance(value, str) else json.dumps(value)]


def variants(value, path):
    """Yields a path, and the value with another form at that path."""
    for form in forms_of(value):
        yield path, form
    if isinstance(value, dict):
        for key, inner in value.items():
            yield from ((at, {**value, key: form}) for at, form in variants(inner, (*path, key)))
    elif isinstance(value, list) and value:
        yield from ((at, [form, *value[1:]]) for at, form in variants(value[0], (*path, "0")))


def generated_cases():
    defaults = yaml.safe_load((CHART / "values.yaml").read_text("utf-8"))
    bgp = {**released("mux")["bgp"], "peers": [{**PEER, "name": "tor", "password": "secret", "multihop": 2, "ttl_security": True}]}
    for key, value in merged(defaults, {**POOL, **FILLED, "bgp": bgp, "announce": [ON_SEGMENT]}).items():
        yield from ((path, {key: form}) for path, form in variants(value, (key,)))
    for part, (_, example) in FILES.items():
        for key, value in released(example).items():
            for path, form in variants(value, (part, "config", key)):
                if not DEPENDENT.search(".".join(path)) or "mistyped" in json.dumps(form):
                    yield path, {part: {"config": {key: form}}}


class Rendering(unittest.TestCase):
    def setUp(self):
        self.directory = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        (self.directory / "managers").write_text("192.0.2.11:7400", "ascii")
        (self.directory / "cluster").write_text("prod", "ascii")
        self.refusals = {}  # of the checks so far, since most values concern only one program

    def render(self, values):
        """Returns Helm's refusal or warnings, and the objects by kind and name."""
        done = subprocess.run(["helm", "template", "ananta", CHART, "-f", "-"], input=json.dumps({**POOL, **values}),
                              capture_output=True, text=True, check=False)
        if done.returncode != 0:
            self.assertRegex(done.stderr, "execution error|specifications of the schema", "a template has crashed")
            return done.stderr, {}
        objects = {(one["kind"], one["metadata"]["name"]): one for one in yaml.load_all(done.stdout, yaml.CSafeLoader) if one}
        return objects.get(("ConfigMap", "ananta-warnings"), {}).get("data", {}).get("warnings", ""), objects

    def checks_of(self, objects):
        """Yields the words of each check, and its configuration."""
        for (kind, name), one in objects.items():
            if (kind, name) == ("ConfigMap", "ananta-controller"):
                config = one["data"]["kubernetes.json"].replace("/etc/ananta/join", str(self.directory))
                yield ("ananta-kubernetes", "--check-config", "--config", "file"), config
            if (kind, name) == ("ConfigMap", "ananta-site"):
                yield ("ananta-kubernetes", "site", "--check-config", "file"), one["data"]["site.json"]
            for container in one["spec"]["template"]["spec"]["containers"] if kind == "DaemonSet" else ():
                command = [word.replace("$(NODE_NAME)", "node1") for word in container["command"]]
                fields = next((json.loads(entry["value"]) for entry in container["env"] if entry["name"] == "ANANTA_FIELDS"), {})
                if command[1] == "egress":
                    yield (*command, "--check-config", *container.get("args", [])), ""
                if command[1] == "run":
                    yield (*command[3:], "file", "--check-config"), json.dumps(merged(released(FILES[container["name"]][0]), fields))

    def refusals_of(self, objects):
        checks = list(self.checks_of(objects))
        for words, config in set(checks) - set(self.refusals):
            (self.directory / "file").write_text(config, "utf-8")
            done = subprocess.run([f"{BUILD}/bin/{words[0]}", *words[1:]], cwd=self.directory, capture_output=True, text=True, check=False)
            self.refusals[words, config] = f"{done.returncode}: {done.stderr}" if done.returncode != 0 else ""
        return "".join(self.refusals[check] for check in checks)

    def assert_works(self, values):
        said, objects = self.render(values)
        self.assertEqual((said, self.refusals_of(objects)), ("", ""))
        self.assertEqual(len(list(self.checks_of(objects))), 7)
        return objects

    def test_the_values_that_match_metallb_work(self):
        objects = pathlib.Path(REPOSITORY, "tests/fuzz/corpus/metallb/everything.yaml")
        done = subprocess.run([f"{BUILD}/bin/anantactl", "kubernetes", "values", "-f", objects], capture_output=True, text=True, check=True)
        subprocess.run(["helm", "template", "ananta", CHART, "-f", "-"], input=done.stdout, stdout=subprocess.DEVNULL, text=True, check=True)
        self.assert_works({"pool": "", **yaml.safe_load(done.stdout)})

    def try_cases(self, cases):
        for path, values in cases:
            with self.subTest(path=".".join(path), values=values):
                said, objects = self.render(values)
                refusals = self.refusals_of(objects)
                if "mistyped" in json.dumps(values) and path[-1] not in OPEN_MAPS:
                    self.assertIn("mistyped", said)
                elif refusals or not objects:
                    self.assertIn([key for key in path if key != "0"][-1], said, refusals)

    def test_some_generated_values_work_or_are_named(self):
        self.try_cases(random.Random(os.environ.get("ANANTA_TEST_SEED", "1")).sample(list(generated_cases()), N_SAMPLED))

    @long_tier
    def test_all_generated_values_work_or_are_named(self):
        self.try_cases(generated_cases())

    def test_the_values_of_other_charts_work(self):
        self.assert_works({"nodeSelector": {"kubernetes.io/os": "linux"}})
        self.assert_works({**dict.fromkeys(yaml.safe_load((CHART / "values.yaml").read_text("utf-8"))), **POOL})
        objects = self.assert_works({**FILLED, "class": "a.org/lb, b.org/lb", "nodeSelector": {"rack": 20240101, "worker": ""},
                                     "bgp": {"as": 64500, "bfd": "false", "peers": [{**PEER, "name": "tor-1", "multihop": "2"}]},
                                     "mux": {"config": {"workers": "1", "routes": {}}}})
        self.assertEqual(objects["DaemonSet", "ananta-mux"]["spec"]["template"]["spec"]["nodeSelector"]["rack"], "20240101")

    def test_advertisements_reach_the_site_in_its_own_words(self):
        routed = {"by": "bgp", "peers": ["tor-1", PEER["address"]], "communities": ["large:4294967295:1:2"], "localPref": 4294967295,
                  "aggregationLength": 32, "aggregationLengthV6": 128, "serviceSelectors": [SELECTOR]}
        objects = self.assert_works({"announce": "arp", "bgp": {"as": 1, "peers": [{**PEER, "name": "tor-1"}]},
                                     "pools": {"a": {"addresses": "10.0.0.1"}, "b": {"addresses": "10.0.0.2", "announce": [routed]}}})
        texts = {"matchLabels": {"rack": "7"}, "matchExpressions": [{"key": "edge", "operator": "NotIn", "values": ["false"]}]}
        self.assertEqual(json.loads(objects["ConfigMap", "ananta-site"]["data"]["site.json"])["advertisements"], {
            "default": [{"by": "segment"}], "a": [{"by": "segment"}],
            "b": [{"by": "bgp", "peers": ["tor_1"], "communities": ["4294967295:1:2"], "local_pref": 4294967295, "service_selectors": [texts]}]})

    @long_tier
    def test_an_advertisement_that_cannot_work_is_refused(self):
        def by_bgp(**fields):
            return {"bgp": {"as": 1, "peers": [PEER]}, "announce": [{"by": "bgp", **fields}]}

        self.assert_works({"announce": [ON_SEGMENT] * 16})
        self.assert_works(by_bgp(aggregationLength=28, aggregationLengthV6=16))
        for values, words in (({"announce": [ON_SEGMENT] * 16 + [{"by": "none"}]}, "needs 33"), ({"announce": "bgp"}, "bgp.peers"),
                              ({"announce": "l2"}, "segment"), (by_bgp(peers=["tor"]), "address tor"),
                              (by_bgp(preferredNodeSelectors=ON_SEGMENT["preferredNodeSelectors"]), "by: segment"),
                              (by_bgp(communities=["65536:1"]), "16-bit"), (by_bgp(nodeSelectors=[{"rack": "a"}]), "rack"),
                              (by_bgp(nodeSelectors=None), "nodeSelectors"), (by_bgp(aggregationLength=24, serviceSelectors=[{}]), "aggregation"),
                              (by_bgp(aggregationLength=27), "more than its prefix"),
                              ({"bgp": {"as": 1, "peers": [PEER] * 17}}, "16 peers"), ({"pool": "", "outsideSite": True, "announce": "arp"}, "no effect")):
            said, objects = self.render(values)
            self.assertEqual(objects, {}, values)
            self.assertIn(words, said)

    def test_helm_and_the_program_both_name_a_slip(self):
        for values, words in (({"pool": "192.0.2.241/28"}, "192.0.2.241/28"), ({"pool": "192.0.2.240-250"}, "250"), ({"pool": ","}, "addresses"),
                              ({"egress": {"args": ["--nevr=none"]}}, "egress"), ({"controller": {"config": {"pool": "a"}}}, "Secret"),
                              ({"bgp": {"as": 1, "peers": [{**PEER, "password": ""}]}}, "password")):
            said, objects = self.render(values)
            self.assertIn(words, said)
            self.assertIn(words, self.refusals_of(objects))
        self.assertIn("overlaps", self.refusals_of(self.render({"pools": {"b": {"addresses": "192.0.2.241"}}})[1]))

    def test_a_value_without_effect_is_named(self):
        said, _ = self.render({"pool": "", "outsideSite": True, "mux": {"config": {"workers": 2}}, "nodeSelector": {"kubernetes.io/os": "windows"},
                               "egress": {"enabled": False, "namespaces": ["shop"]}})
        self.assertEqual(re.findall(r"(\S+) has no effect", said), ["egress.namespaces", "mux.config", "nodeSelector.kubernetes.io/os"])

    def test_the_chart_knows_each_field_of_the_programs(self):
        said, objects = self.render({part: {"config": released(example)} for part, (_, example) in FILES.items()})
        self.assertTrue(objects)
        self.assertNotRegex(said, "unknown|must|empty")
        readers = ("common/bgp/bgp_config.c", "common/io/node/node_config.c", "hostagent/io/config.c", "mux/io/config.c", "manager/config/config.c",
                   "manager/clients/gateway/config.c", "manager/clients/gateway/request/sign_on.c", "manager/clients/kubernetes/controller/config.c")
        source = "".join(pathlib.Path(REPOSITORY, path).read_text("utf-8") for path in readers)
        known = re.findall(r"(\w+)!?:", (CHART / "templates/_keys.tpl").read_text("utf-8"))
        self.assertEqual(set(re.findall(r'\b(?:json_reader|read)_(?!fail)\w+\(&?\w+, "(\w+)"', source)) - set(known), set())
