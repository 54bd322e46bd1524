"""A mux announces VIPs as their pools say, beside other speakers on its machine. Two further BIRDs log each update that they get."""

import json
import pathlib
import re
import unittest

from classes import long_tier
from harness import Labs, document, endpoint, eventually, lifecycle

MUX = "10.0.0.31"
PLAIN, FIRST, SECOND, VIP6 = "203.0.113.10", "203.0.113.130", "203.0.113.131", "2001:db8:5::130"
OWN = [f"{FIRST}/32", f"{SECOND}/32", f"{VIP6}/128"]
DRAIN, DIVERT, BLACKHOLE = "65535:0", "65001:666", "65535:666"


class Speaker:
    def __init__(self, lab, node: str, address: str, session: str, more: str = "") -> None:
        self.lab, self.node, self.address = lab, node, address
        self.base = f"{lab.directory}/{node}/{address}"
        pathlib.Path(f"{self.base}.conf").write_text(
            f"""router id {address}; log "{self.base}.log" all; protocol device {{ }} {more}
            protocol bgp mux {{ debug {{ routes, states }}; {session} direct; connect delay time 1; connect retry time 1; error wait time 1, 2;
                                ipv4 {{ import all; export none; }}; ipv6 {{ import all; export none; }}; }}""", encoding="ascii")
        self.process = lab.spawn(node, "bird", "-f", "-c", f"{self.base}.conf", "-s", f"{self.base}.ctl")

    def show(self, *words: str) -> str:
        return str(self.lab.exec(self.node, "birdc", "-s", f"{self.base}.ctl", "show", *words).stdout)

    def wait_up(self) -> None:
        eventually(lambda: "Established" in self.show("protocols"), f"{self.address} has its session")

    def routes(self) -> dict[str, set[str]]:
        """The communities of each, and its local preference unless that is 100."""
        found = {}
        for prefix, lines in re.findall(r"^(\S+/\d+) .*\n((?:\t.*\n)*)", self.show("route", "all"), re.M):
            found[prefix] = {re.sub(", ?", ":", community) for community in re.findall(r"\(([\d, ]+)\)", lines)}
            found[prefix] |= set(re.findall(r"local_pref: (\d+)", lines)) - {"100"}
        return found

    def log(self) -> str:
        return pathlib.Path(f"{self.base}.log").read_text(encoding="ascii")

    def withdrawn(self) -> list[str]:
        return re.findall(r"> removed .*?(\S+/\d+)", self.log())


class Case(unittest.TestCase):
    def setUp(self) -> None:
        self.lab = Labs.make("p", managers=1, muxes=2, hosts=1, vms=1).up("--driver", "auto")
        self.addCleanup(self.lab.down)
        self.addCleanup(self.lab.reap)
        self.path = pathlib.Path(self.lab.directory, "mux1/mux.json")
        self.config = json.loads(self.path.read_text(encoding="utf-8"))
        self.lab.apply(document(PLAIN, endpoint(["vm1-1"])))

    def start_peer(self, address: str, local: str, neighbor: str = f"{MUX} as 65001", more: str = "") -> Speaker:
        self.lab.exec("mgr1", "ip", "address", "add", f"{address}/24", "dev", "eth0")
        return Speaker(self.lab, "mgr1", address, f"local {address} {local}; neighbor {neighbor}; strict bind;", more)

    def reload(self) -> None:
        self.path.write_text(json.dumps(self.config), encoding="utf-8")
        self.lab.exec("mux1", "ananta-mux", "--config", str(self.path), "--reload")

    def troubles(self, what: str, mux: str = "mux1") -> str:
        return "\n".join(f"{t['object']}: {t['cause']}" for t in self.lab.ask("mux", "show", mux)["troubles"] if t["what"] == what)

    def expect(self, peer: Speaker, routes: dict) -> None:
        eventually(lambda: self.assertEqual(peer.routes(), {f"{PLAIN}/32": set(), **routes}) is None, f"the routes at {peer.address}")


@long_tier
class Advertisements(Case):
    def setUp(self) -> None:
        super().setUp()
        self.edge, self.core = self.start_peer("10.0.0.221", "as 65100"), self.start_peer("10.0.0.222", "as 65001")
        self.config["bgp"]["peers"] += [{"name": name, "address": peer.address, "as": kind, "ttl_security": False, "bfd": False}
                                        for name, peer, kind in (("edge-1.a", self.edge, "external"), ("core", self.core, "internal"))]
        self.reload()
        self.lab.anantactl("pool", "create", "p", "203.0.113.128/25", "2001:db8:5::100/120", "--announce", "none")
        for vip in FIRST, SECOND, VIP6:
            self.lab.apply({**document(vip, endpoint(["vm1-1"], family=6 if ":" in vip else 4)), "labels": {"first": str(vip == FIRST)}})
        self.expect(self.edge, {})
        self.expect(self.core, {})

    def announce(self, *advertisements: dict) -> None:
        self.lab.anantactl("pool", "set", "p", "--announce", json.dumps([{"by": "bgp", **one} for one in advertisements]))

    def test_each_peer_gets_its_own_routes_and_no_change_leaks_or_flaps(self) -> None:
        for n in range(1, 6):
            self.announce({"peers": ["core"], "communities": [f"1:{n}", "4200000000:1:2"], "local_pref": 50 + n},
                          {"peers": [self.core.address], "selector": "first=True", "communities": ["65535:65281"], "local_pref": 4000000000})
            common = {f"1:{n}", "4200000000:1:2"}
            self.expect(self.core, {**dict.fromkeys(OWN, common | {str(50 + n)}), OWN[0]: common | {"65535:65281", "4000000000"}})
        self.assertNotRegex(self.edge.log(), "113.13|::130")
        self.lab.wait_announced(FIRST, [])
        self.announce({"muxes": ["mux1"]})
        self.expect(self.core, dict.fromkeys(OWN, set()))
        self.lab.wait_announced(FIRST, ["mux1"])
        self.announce({"communities": ["2:1"]}, {"peers": ["edge-1.a"], "communities": ["2:2"], "local_pref": 7})
        self.config["bgp"]["peers"][2]["communities"] = ["3:3"]
        self.reload()
        self.expect(self.edge, dict.fromkeys(OWN, {"2:1", "2:2"}))
        self.expect(self.core, {**dict.fromkeys(OWN, {"2:1", "3:3"}), f"{PLAIN}/32": {"3:3"}})
        self.assertEqual(self.lab.http(FIRST)["errors"], [])
        for peer in self.edge, self.core:
            self.assertEqual((peer.withdrawn(), peer.log().count("mux: State changed to up")), ([], 1))
        self.announce({"peers": ["edge-1.a"]})
        self.expect(self.core, {f"{PLAIN}/32": {"3:3"}})
        self.assertEqual((self.edge.withdrawn(), set(self.core.withdrawn())), ([], set(OWN)))

    def test_an_aggregate_works_with_drains_diversions_and_black_holes(self) -> None:
        aggregates = ["203.0.113.128/25", "2001:db8:5::100/120"]
        self.announce({"peers": ["edge-1.a"]})
        self.expect(self.edge, dict.fromkeys(OWN, set()))
        self.announce({"peers": ["edge-1.a"], "aggregate4": 25, "aggregate6": 120, "communities": ["1:1"]}, {"peers": ["core"], "local_pref": 200})
        self.expect(self.edge, dict.fromkeys(aggregates, {"1:1"}))
        self.lab.anantactl("vip", "divert", VIP6)
        self.lab.anantactl("vip", "blackhole", SECOND)
        marked = {OWN[1]: {"1:1", BLACKHOLE}, OWN[2]: {"1:1", DIVERT}}
        self.expect(self.edge, {aggregates[0]: {"1:1"}, **marked})
        self.expect(self.core, {OWN[0]: {"200"}, OWN[2]: {"200", DIVERT}})
        self.lab.birdc("mux2", "disable", "learn4")  # a mux without traffic ends its drain
        self.lab.spawn("client1", "ping", "-q", "-i0.05", "-w120", PLAIN)
        self.lab.anantactl("mux", "drain", "mux1")
        self.expect(self.edge, {f"{PLAIN}/32": {DRAIN}, aggregates[0]: {"1:1", DRAIN}, **marked})
        self.expect(self.core, {f"{PLAIN}/32": {DRAIN}, OWN[0]: {"0", DRAIN}, OWN[2]: {"200", DIVERT}})

    def test_many_restricted_routes_survive_restarts_and_a_hung_bird_without_a_leak(self) -> None:
        more = [f"203.0.113.{n}" for n in range(140, 240)]  # above one slice
        routes = OWN + [f"{vip}/32" for vip in more]
        self.announce({"peers": ["core"]})
        self.lab.anantactl("apply", "-f", "-", stdin=json.dumps([document(vip, endpoint(["vm1-1"])) for vip in more]))
        self.expect(self.core, dict.fromkeys(routes, set()))
        self.announce({"peers": ["core"], "communities": ["1:1"]})
        self.expect(self.core, dict.fromkeys(routes, {"1:1"}))
        self.assertEqual(self.core.withdrawn(), [])
        self.lab.kill("mux1", "STOP", "bird")
        self.announce({"peers": ["core"], "communities": ["1:2"]})
        eventually(lambda: "filters: " in self.troubles("bgp-policy"), "the mux says that BIRD has not answered")
        for n, program in (3, "bird"), (4, "ananta-mux"):
            self.lab.kill("mux1", program=program)
            self.announce({"peers": ["core"], "communities": [f"1:{n}"]})
            self.lab.start("mux1", program)
            self.expect(self.core, dict.fromkeys(routes, {f"1:{n}"}))
            self.expect(self.edge, {})
            eventually(lambda: self.troubles("bgp-policy") == "", "the trouble is over")
        self.assertNotRegex(self.edge.log(), r"113\.\d\d\d|::130")

    def test_a_mux_says_where_it_cannot_follow_a_pool(self) -> None:
        self.announce({"peers": ["router1", "egde"]})
        eventually(lambda: "peer egde: " in self.troubles("bgp-policy"), "the mux names the unknown peer")
        self.config["bgp"]["peers"][1]["name"] = "egde"
        self.reload()
        self.expect(self.edge, dict.fromkeys(OWN, set()))
        eventually(lambda: self.troubles("bgp-policy") == "", "the trouble is over")
        self.lab.configure("mux2", bgp={"external": True})
        eventually(lambda: "peers: " in self.troubles("bgp-policy", "mux2"), "the mux says that it withholds routes")
        self.assertNotIn(FIRST, self.lab.exec("mux2", "ip", "route", "show", "table", "100").stdout)
        self.announce({"communities": ["1:1"]})
        eventually(lambda: self.troubles("bgp-policy", "mux2").startswith("attributes: "), "the mux says that communities are missing")
        self.lab.wait_announced(FIRST)

    def test_a_vip_is_on_the_segment_and_in_bgp_at_once(self) -> None:
        self.lab.anantactl("pool", "create", "lan", "10.0.0.240/30", "--announce", "both", "--peers", "core")
        self.lab.apply(document("10.0.0.241", endpoint(["vm1-1"])))
        self.expect(self.core, {"10.0.0.241/32": set()})
        eventually(lambda: self.lab.http("10.0.0.241", timeout=2)["errors"] == [], "the router finds the VIP by ARP")


@long_tier
class Sessions(Case):
    def share_uplink(self) -> None:
        self.lab.kill("mux1", "TERM")
        self.lab.kill("mux1", program="bird")
        self.lab.exec("mux1", "ananta-mux", "--config", str(self.path), "--clean-up")
        self.lab.exec("mux1", "nft", "flush", "ruleset")  # the lab keeps the kernel off a dedicated uplink
        self.lab.exec("mux1", "ip", "link", "set", "eth0", "arp", "on")
        for address in self.config["address"], self.config["address6"], "10.0.0.231/24":
            self.lab.exec("mux1", "ip", "address", "add", address, "dev", "eth0")
        self.config["uplink"] = {"interface": "eth0", "shared": True}

    def start_mux(self) -> None:
        self.path.write_text(json.dumps(self.config), encoding="utf-8")
        self.lab.start("mux1")
        self.lab.start("mux1", "bird")

    def test_another_speaker_keeps_port_179_whichever_starts_first(self) -> None:
        self.share_uplink()
        session = f"local {MUX} as 64512; neighbor 10.0.0.221 as 64512; passive;"
        self.start_peer("10.0.0.221", "as 64512", f"{MUX} as 64512")
        mesh = Speaker(self.lab, "mux1", MUX, session)
        mesh.wait_up()
        self.start_mux()
        eventually(lambda: "bgp.listen_port" in self.troubles("bgp-down"), "the mux names the field")
        self.lab.configure("mux1", bgp={**self.config["bgp"], "listen_port": 7409})
        self.lab.wait_announced(PLAIN)
        self.assertEqual(re.findall(r"\S+:[34]784\b", self.lab.exec("mux1", "ss", "-Hlun").stdout), ["0.0.0.0:3784"])
        self.assertEqual(self.troubles("bfd-port-shared"), "")
        mesh.process.terminate()
        mesh.process.wait()
        Speaker(self.lab, "mux1", MUX, session, "protocol bfd { }").wait_up()
        eventually(lambda: "3784" in self.troubles("bfd-port-shared"), "the mux says that BFD's port cannot be shared")
        self.lab.configure("mux1", bgp=self.config["bgp"])
        eventually(lambda: "bgp.listen_port" in self.troubles("bgp-down"), "the mux has seen its sessions")
        self.assertEqual(self.troubles("bfd-port-shared"), "", "a file without `listen_port` gets no such warning")

    def test_a_peer_has_its_own_settings_and_missing_ttl_security_is_named(self) -> None:
        self.share_uplink()
        peer = self.start_peer("10.0.0.221", "port 1179 as 65100", "10.0.0.231 as 65077; passive; bfd on", "protocol bfd { }")
        own = {"name": "far", "address": peer.address, "as": "external", "port": 1179, "source_address": "10.0.0.231", "local_as": 65077,
               "router_id": "9.9.9.9", "hold_s": 33, "bfd": {"interval_ms": 700, "multiplier": 9}}
        self.config["bgp"]["peers"].append(own)
        self.start_mux()
        eventually(lambda: "ttl_security to false" in self.troubles("bgp-down"), "the mux names the field")
        own["ttl_security"] = False
        self.reload()
        self.expect(peer, {})
        self.assertRegex(peer.show("protocols", "all"), r"(?s)Neighbor ID: +9\.9\.9\.9.*Hold timer: +\S+/33\n")
        self.assertRegex(peer.show("route", "all"), r"as_path: 65077\n.*next_hop: 10\.0\.0\.231")
        eventually(lambda: re.search(r" Up .* 6\.300", peer.show("bfd", "sessions")), "BFD has the peer's timers")
        own["as"] = "internal"
        self.reload()
        eventually(lambda: "AS number" in self.troubles("bgp-down"), "a router of another AS is refused")


@long_tier
class OtherNic(Case):
    def setUp(self) -> None:
        self.lab = Labs.make("p", managers=1, muxes=0, hosts=0, servers=1).up()
        self.addCleanup(self.lab.down)
        self.addCleanup(self.lab.reap)

    def test_a_router_on_another_nic_gets_routes_and_replies_there_but_no_arp(self) -> None:
        def fetch(url: str) -> str:
            return str(lab.exec("client1", "curl", "-sSg", "-m2", url).stdout)

        lab, server = self.lab, lifecycle.Lab(self.lab.prefix).node("server1")
        lab.exec("client1", "ip", "link", "add", "dmz", "type", "veth", "peer", "name", "dmz", "netns", server.namespace)
        for node, n in ("client1", 1), ("server1", 2):  # the default route cannot reach this subnet
            lab.exec(node, "ip", "-b", "-", stdin=f"link set dmz up\naddress add 10.9.0.{n}/24 dev dmz\naddress add fd09::{n}/64 dev dmz nodad\n")
        Speaker(lab, "client1", "10.9.0.1", "local 10.9.0.1 as 65100; neighbor 10.9.0.2 as 65001; ttl security on;",
                "protocol kernel { ipv4 { export all; }; } protocol kernel { ipv6 { export all; }; }")
        lab.anantactl("pool", "create", "p", FIRST, VIP6, "--announce", "bgp", "--peers", "edge")
        for vip, dip in (FIRST, server.address), (VIP6, server.address6):
            lab.apply(document(vip, {**endpoint([]), "dips": [{"dip": dip, "port": 8080}]}))
        bgp = json.loads(pathlib.Path(lab.directory, "server1/mux.json").read_text(encoding="utf-8"))["bgp"]
        for more, trouble, field in ({}, "bgp-down", "source_address"), ({"source_address": "auto"}, "bgp-policy", "interfaces"):
            lab.configure("server1", bgp={**bgp, "peers": [{"name": "edge", "address": "10.9.0.1", "as": 65100, "bfd": False, **more}]})
            eventually(lambda what=trouble, word=field: word in self.troubles(what, "server1"), f"the mux names {field}")
        routed = {"by": "bgp", "interfaces": ["dmz"]}
        for advertisements in [routed], [routed, {"by": "segment"}]:
            lab.anantactl("pool", "set", "p", "--announce", json.dumps(advertisements))
            eventually(lambda: "10.9.0.1" in fetch(f"http://{FIRST}/whoami") and "fd09::1" in fetch(f"http://[{VIP6}]/whoami"), "both VIPs answer")
            eventually(lambda: self.troubles("bgp-policy", "server1") == "", "the trouble is over")
        for node, nic, outcome in ("mgr1", "eth0", "lladdr"), ("client1", "dmz", "FAILED"):
            def resolve(node: str = node, nic: str = nic, outcome: str = outcome) -> bool:
                entry = lab.exec(node, "ip", "neighbour", "show", FIRST, "dev", nic).stdout
                if "INCOMPLETE" not in entry:
                    lab.exec(node, "ip", "neighbour", "replace", FIRST, "dev", nic, "use")
                return outcome in entry
            eventually(resolve, f"ARP on {nic} ends with {outcome}")


@long_tier
class Holders(unittest.TestCase):
    def test_the_route_follows_the_backend_and_leaves_a_drained_mux(self) -> None:
        lab = Labs.make("p", managers=1, muxes=1, hosts=1, vms=1, servers=2).up()
        self.addCleanup(lab.down)
        lab.anantactl("pool", "create", "p", FIRST, "--announce", "bgp")
        for server in "server1", "server2":
            lab.anantactl("vip", "create", "web", "--pool", "p", "--port", "80:8080", "--to", server, "--serve", "holder", "--replace")
            lab.wait_announced(FIRST, [server])
            self.assertEqual(lab.http(FIRST)["errors"], [])
        self.assertNotIn("no other mux", lab.anantactl("mux", "drain", "server2", "--wait").stderr)
        lab.wait_announced(FIRST, ["mux1", "server1"])
        self.assertEqual(lab.http(FIRST)["errors"], [])
