"""The operator's command line: what it prints, what it refuses, and how it says so."""

import copy
import json
import os
import re
import tempfile

from harness import LabTest, dip, dip6, document, endpoint, eventually


def good(vip):
    return document(vip, endpoint({"vm1-1": 1, "vm2-1": 2}))


def changed(doc, change):
    doc = copy.deepcopy(doc)
    change(doc, doc["endpoints"][0], doc["endpoints"][0]["dips"][0])
    return doc


def put(key, value, level):
    """A change of one field: level 0 is the document, 1 its first endpoint, 2 that one's first DIP."""
    def change(*levels):
        levels[level][key] = value
    return change


def drop(key, level):
    def change(*levels):
        del levels[level][key]
    return change


# What is wrong, how it comes about, and which words the one sentence of the answer must contain.
BAD_DOCUMENTS = [
    ("an endpoint twice", lambda d, e, p: d["endpoints"].append({**e, "name": "again"}), ["endpoint"]),
    ("a name of an endpoint twice", lambda d, e, p: d["endpoints"].append({**e, "port": 81}), ["name"]),
    ("a DIP twice", lambda d, e, p: e["dips"].append(dict(p)), ["dip", dip("vm1-1")]),
    ("port 0", put("port", 0, 1), ["port"]),
    ("a port too large", put("port", 65536, 1), ["port"]),
    ("a negative port", put("port", -1, 1), ["port"]),
    ("a port that is text", put("port", "80", 1), ["port"]),
    ("a broken port", put("port", 80.5, 1), ["port"]),
    ("a DIP's port 0", put("port", 0, 2), ["port"]),
    ("no port", drop("port", 1), ["port"]),
    ("weight 0", put("weight", 0, 2), ["weight"]),
    ("a negative weight", put("weight", -3, 2), ["weight"]),
    ("a huge weight", put("weight", 10**12, 2), ["weight"]),
    ("no list of DIPs", drop("dips", 1), ["dips"]),
    ("no endpoints", put("endpoints", [], 0), ["endpoints"]),
    ("endpoints that are no list", put("endpoints", {}, 0), ["endpoints"]),
    ("a null for an endpoint", put("endpoints", [None], 0), ["endpoints"]),
    ("an unknown field", put("colour", "red", 0), ["colour"]),
    ("an unknown field of an endpoint", put("tls", True, 1), ["tls"]),
    ("an unknown field of a DIP", put("zone", 1, 2), ["zone"]),
    ("a field of a later version", put("probe", {}, 1), ["probe"]),
    ("a VIP that is no address", put("vip", "203.0.113.300", 0), ["vip"]),
    ("a VIP that is a network", put("vip", "203.0.113.0/24", 0), ["vip"]),
    ("no VIP", drop("vip", 0), ["vip"]),
    ("a DIP that is neither an address nor a VM's name", put("dip", "vm9-9", 2), ["dip"]),
    ("an unknown protocol", put("protocol", "sctp", 1), ["protocol"]),
    ("no tenant", drop("tenant", 0), ["tenant"]),
    ("a tenant that is a number", put("tenant", 7, 0), ["tenant"]),
    ("a snat that is a list", put("snat", [], 0), ["snat"]),
    ("a snat with an unknown field", put("snat", {"dips": [dip("vm1-1")], "speed": 1}, 0), ["speed"]),
    ("10,000 DIPs", lambda d, e, p: e.update(dips=[{"dip": f"10.2.{n // 250}.{n % 250 + 1}", "port": 80, "weight": 1} for n in range(10000)]),
     ["dips"]),
]

MALFORMED = [
    ("a comma too many", '{\n  "vip": "203.0.113.10",\n  "tenant": "shop",,\n}', ["line 3", "column"]),
    ("an end too early", '{\n  "vip": "203.0.113.10"\n', ["line"]),
    ("nothing", "", ["is empty"]),
    ("text behind the end", '{"vip": "203.0.113.10"}\n}', ["line 2"]),
    ("a list of no documents", "[7]", ["object"]),
    ("a number for a document", "7", []),
    ("a key twice", '{"vip": "203.0.113.10", "vip": "203.0.113.11"}', ["vip"]),
    ("100,000 brackets", "[" * 100000, ["line 1"]),
]


SAMPLE = re.compile(r"([a-zA-Z_:][a-zA-Z0-9_:]*)(?:{(.*)})? (\S+)")
LABEL = re.compile(r'([a-zA-Z_][a-zA-Z0-9_]*)="((?:[^"\\\n]|\\[\\"n])*)"')


def parse_metrics(text):
    """The text format of Prometheus, by the letter of its rules: types by family, and values by (family, labels)."""
    types, values, helped = {}, {}, None
    assert text.endswith("\n")
    for line in text[:-1].split("\n"):
        if line.startswith("# HELP "):
            _, _, helped, meaning = line.split(" ", 3)
            assert helped not in types, f"in two places: {line}"
            assert " " in meaning and "newer than this anantactl" not in meaning, f"says nothing: {line}"
        elif line.startswith("# TYPE "):
            _, _, family, kind = line.split(" ")
            assert family == helped and kind in (("counter",) if family.endswith("_total") else ("gauge", "histogram")), line
            series = {f"{family}_{part}": "counter" for part in ("bucket", "sum", "count")} if kind == "histogram" else {family: kind}
            types.update({family: kind, **series})
        else:
            name, inside, value = SAMPLE.fullmatch(line).groups()
            labels = LABEL.findall(inside or "")
            assert ",".join(f'{label}="{text}"' for label, text in labels) == (inside or ""), line
            assert name in series and (name, *labels) not in values, line
            values[(name, *labels)] = float(value)
    return types, values


class BadInput(LabTest):
    def assert_refused(self, done, words):
        self.assertIn(done.returncode, (1, 2), done.stderr)
        self.assertEqual(len(done.stderr.splitlines()), 1, f"not one sentence: {done.stderr[:500]}")
        for word in words:
            self.assertIn(word, done.stderr)
        self.assertEqual(done.stdout, "")

    def test_bad_documents_are_refused_with_the_name_of_the_field(self):
        self.apply(*good(self.vip)["endpoints"])
        stands = self.lab.ask("vip", "show", self.vip)
        for what, change, words in BAD_DOCUMENTS:
            with self.subTest(what):
                self.assert_refused(self.lab.apply(changed(good(self.vip), change), check=False), words)
        self.assertEqual(self.lab.ask("vip", "show", self.vip), stands)
        self.assertEqual(sorted(self.lab.http(self.vip, 30)["answers"]), ["vm1-1", "vm2-1"])

    def test_malformed_json_is_refused_with_line_and_column(self):
        for what, text, words in MALFORMED:
            with self.subTest(what):
                done = self.lab.apply(text, check=False)
                self.assert_refused(done, words)
                self.assertEqual(done.returncode, 2)

    def test_a_file_of_100_mb_is_refused_at_once(self):
        with tempfile.NamedTemporaryFile("w") as file:
            file.write('{"vip": "203.0.113.10", "tenant": "')
            for _ in range(100):
                file.write("x" * 1_000_000)
            file.write('"}')
            file.flush()
            done = self.lab.anantactl("vip", "apply", "-f", file.name, check=False, timeout_s=10)
        self.assert_refused(done, ["large"])

    def test_a_vip_of_another_tenant_is_refused(self):
        self.apply(*good(self.vip)["endpoints"])
        stands = self.lab.ask("vip", "show", self.vip)
        done = self.lab.apply({**good(self.vip), "tenant": "other"}, check=False)
        self.assert_refused(done, ["tenant"])
        self.assertEqual(done.returncode, 1)
        self.assertEqual(self.lab.ask("vip", "show", self.vip), stands)

    def test_a_file_that_is_not_there_is_named(self):
        self.assert_refused(self.lab.anantactl("vip", "apply", "-f", "no-such-file.json", check=False), ["no-such-file.json"])

    def test_what_does_not_exist_is_named(self):
        for words in (("vip", "show", "203.0.113.254"), ("vip", "delete", "203.0.113.254"), ("mux", "show", "mux99"), ("host", "show", "host99")):
            with self.subTest(words):
                done = self.lab.anantactl(*words, check=False)
                self.assert_refused(done, [words[-1]])
                self.assertEqual(done.returncode, 1)

    def test_wrong_usage_ends_with_2(self):
        for words in ((), ("vip",), ("vip", "frobnicate"), ("vip", "show"), ("--nonsense",), ("vip", "apply"), ("-o", "xml", "vip", "list")):
            with self.subTest(words):
                self.assertEqual(self.lab.anantactl(*words, check=False).returncode, 2)

    def test_no_manager_ends_with_3(self):
        done = self.lab.anantactl("--managers", "10.0.0.99:7400", "--timeout", 2, "vip", "list", check=False)
        self.assertEqual(done.returncode, 3)
        self.assertEqual(len(done.stderr.splitlines()), 1)


class Output(LabTest):
    def test_every_list_is_json_for_programs(self):
        self.apply(*good(self.vip)["endpoints"])
        for words, key, value in (
            (("vip", "list"), "vip", self.vip), (("mux", "list"), "name", "mux1"), (("host", "list"), "name", "host1"),
            (("dip", "list"), "dip", dip("vm1-1")),
        ):
            with self.subTest(words):
                self.assertIn(value, [row[key] for row in self.lab.ask(*words)])
        for words, name in ((("mux", "show", "mux1"), "mux1"), (("host", "show", "host1"), "host1")):
            with self.subTest(words):
                shown = self.lab.ask(*words)
                self.assertEqual(shown["name"], name)
                self.assertTrue(all(isinstance(value, int) for value in shown["counters"].values()))
        self.assertEqual(sorted(row["role"] for row in self.lab.replicas()), ["follower", "follower", "leader"])

    def test_every_list_is_a_table_for_people(self):
        self.apply(*good(self.vip)["endpoints"])
        for words, cells in (
            (("vip", "list"), ["VIP", self.vip]), (("vip", "show", self.vip), [self.vip, dip("vm2-1")]),
            (("mux", "list"), ["NAME", "ADDRESS", "STATE", "mux2", "10.0.0.32", "announcing"]),
            (("host", "list"), ["NAME", "ADDRESS", "STATE", "host3", "ready"]),
            (("dip", "list"), ["DIP", "HOST", "VM", dip("vm3-2"), "attached", self.vip]), (("cluster", "status"), ["ROLE", "leader", "follower"]),
        ):
            with self.subTest(words):
                said = eventually(lambda words=words: self.lab.anantactl(*words).stdout, "an answer")
                for cell in cells:
                    self.assertIn(cell, said)

    def test_metrics_are_the_counters_of_the_other_views(self):
        self.apply(*good(self.vip)["endpoints"])
        self.lab.http(self.vip, 30)
        _, first = parse_metrics(self.lab.anantactl("metrics").stdout)
        shown = {kind: self.lab.counters(kind, name) for kind, name in (("mux", "mux1"), ("host", "host1"))}
        self.lab.anantactl("vip", "delete", self.vip)
        with tempfile.TemporaryDirectory() as directory:
            self.lab.anantactl("metrics", f"{directory}/ananta.prom")
            self.assertEqual(os.listdir(directory), ["ananta.prom"])
            with open(f"{directory}/ananta.prom", encoding="ascii") as file:
                types, last = parse_metrics(file.read())
        for kind, name, counter, metric, labels in (
            ("mux", "mux1", "rx_packets", "rx_packets_total", ()), ("mux", "mux1", "drop_not_a_vip", "drops_total", (("reason", "not_a_vip"),)),
            ("host", "host1", "flows_created", "flows_created_total", ()),
            ("host", "host1", "vm_vm1_rx_packets", "interface_rx_packets_total", (("interface", "vm1"),)),
        ):
            with self.subTest(counter):
                key = (f"ananta_{kind}_{metric}", (kind, name), *labels)
                self.assertTrue(first[key] <= shown[kind][counter] <= last[key], f"{first[key]}, {shown[kind][counter]}, {last[key]}")
        sent = sum(first[("ananta_mux_vip_packets_total", ("mux", mux), ("vip", self.vip))] for mux in ("mux1", "mux2"))
        self.assertGreater(sent, 30)
        self.assertGreaterEqual(sum(n for key, n in first.items() if key[0] == "ananta_dip_handshake_seconds_count" and ("vip", self.vip) in key), 30)
        self.assertEqual(first[("ananta_vip_endpoints_down", ("vip", self.vip))], 0)
        self.assertEqual([key for key in last if types[key[0]] == "counter" and last[key] < first.get(key, 0)], [])

    def test_prometheus_is_served_the_metrics(self):
        server = self.lab.spawn("mgr1", "anantactl", "metrics", "--listen", "127.0.0.1")
        self.addCleanup(server.kill)
        text = eventually(lambda: self.lab.exec("mgr1", "curl", "--silent", "http://127.0.0.1:7410/metrics").stdout, "it answers")
        _, values = parse_metrics(text)
        self.assertEqual(values[("ananta_up",)], 1)
        self.assertEqual(values[("ananta_mux_up", ("mux", "mux1"))], 1)

    def test_vips_with_the_longest_addresses_have_metrics_of_their_own(self):
        vips = ["2001:db8:1111:2222:3333:4444:5555:6666", "2001:1db8:1111:2222:3333:4444:5555:6666", "2001:1db8:1111:2222:3333:4444:5555:6667"]
        for vip in vips:
            self.addCleanup(lambda vip=vip: self.lab.anantactl("vip", "delete", vip, check=False))
            wanted = {**document(vip, endpoint(["vm1-1"], family=6)), "snat": {"dips": [dip6("vm1-1")]}}
            self.lab.anantactl("vip", "apply", "-f", "-", "--wait", stdin=json.dumps(wanted))
        _, values = parse_metrics(self.lab.anantactl("metrics").stdout)
        for mux in ("mux1", "mux2"):
            shown = self.lab.counters("mux", mux)
            for vip in vips:
                for what in ("packets", "bytes", "icmp_errors_steered", "snat_packets", "snat_bytes"):
                    with self.subTest(mux=mux, vip=vip, what=what):
                        self.assertEqual(values[(f"ananta_mux_vip_{what}_total", ("mux", mux), ("vip", vip))], 0)
                        self.assertEqual(shown[f"vip_{vip}_{what}"], 0)

    def test_a_shown_vip_can_be_applied(self):
        self.apply(endpoint({"vm1-1": 1, "vm2-1": 2}), endpoint(["vm3-1"], port=53, protocol="udp", name="dns"))
        shown = self.lab.anantactl("-o", "json", "vip", "show", self.vip).stdout
        self.lab.anantactl("vip", "delete", self.vip)
        self.lab.apply(shown)
        self.assertEqual(self.lab.ask("vip", "show", self.vip), json.loads(shown))

    def test_the_same_document_may_be_applied_again(self):
        for _ in range(3):
            self.apply(*good(self.vip)["endpoints"])
        self.assert_answers(self.lab.http(self.vip, 30), ["vm1-1", "vm2-1"], 30)

    def test_help_is_there_at_every_level(self):
        for words in ((), ("vip",), ("vip", "apply"), ("mux",), ("host",), ("host", "attach"), ("dip",), ("cluster",)):
            with self.subTest(words):
                done = self.lab.anantactl(*words, "--help")
                self.assertIn("anantactl", done.stdout)
        self.assertIn("vip apply", self.lab.anantactl("help").stdout)
