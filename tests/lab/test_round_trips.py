"""What the product prints, it reads: on a site that `init` has made, with every kind of object and setting in use."""

import json
import pathlib
import re
import shlex
import unittest

from bare_machines import POOL, POOL6, Segment
from classes import long_tier
from harness import REPOSITORY

DOCUMENTS = {
    "groups": [{"group": "web", "tenant": "shop", "rules": [{"direction": "in", "protocol": "tcp", "ports": "80-90", "prefix": "192.0.2.0/24"},
                                                            {"direction": "out", "group": "web"}]}],
    "vips": [{"name": "shop/all", "tenant": "shop", "owner": "terraform", "labels": {"env": "prod", "plain": ""}, "announce": "segment", "drain_s": 60,
              "when_all_down": "refuse", "when_no_endpoint": "refuse", "idle": {"tcp_s": 600, "udp_s": 60, "reset": True}, "weight": 2, "fastpath": False,
              "on_overload": "blackhole", "limits": {"pps": 100000, "bps": 1000000000}, "snat": {"dips": ["10.1.1.11"]},
              "endpoints": [{"name": "web", "protocol": "tcp", "port": 80, "affinity": "client", "slow_start_s": 10, "allow": ["192.0.2.0/24"],
                             "deny": ["192.0.2.66/32"], "probe": {"type": "http", "path": "/healthz?a=1,b"},
                             "dips": [{"dip": "10.1.1.11", "port": 8080, "weight": 3}]},
                            {"name": "media", "protocol": "udp", "ports": "5000-5999", "dips": [{"dip": "10.1.1.11"}]}]},
             {"vip": "192.0.2.200", "tenant": "shop", "vm": {"dip": "10.1.1.12", "allow": ["198.51.100.0/24"]}},
             {"vip": "2001:db8:f:50::/64", "tenant": "shop", "announce": "bgp", "vm": {"dip": "2001:db8:1:1::13", "as_is": True}}],
}
SET_UP = f"""
anantactl init --pool {POOL} --pool {POOL6}
anantactl pool set default --tenants default --tenants shop --rest 90s
anantactl host set host1 --address 10.0.0.21 --prefixes 10.1.0.0/16 --tenants shop
anantactl host attach host1 --name vm1 --dip 10.1.1.11 --interface vm1 --tenant shop
anantactl settings set walls.prefixes=10.0.0.0/16 keys.rotate_s=0 snat.never= 'walls.open={{"prefix":"10.0.0.53/32","protocol":"udp","ports":53}}'
anantactl settings set networks.prefixes=198.18.0.0/15,fd00:a::/40
anantactl network create prod --tenant shop --subnet 10.0.0.0/24,fd00:1::/64 --dns 198.51.100.53
anantactl apply -f documents.json
anantactl dip set 10.1.1.11 --groups web --egress-pps 1000
anantactl grant set tenant/shop --prefixes 10.1.0.0/16,10.2.0.0/16 --vip-prefixes 192.0.2.200/32
anantactl tenant set shop --max-vips 10
"""
# For each command, scripts that feed its output to a reader. A plan exits with 0 only if it would change nothing.
ROUND_TRIPS = {
    "vip create": ["anantactl vip create web --port 80 --to server1:8080 -o json | jq -r .vip | xargs anantactl vip show",
                   "anantactl vip create six --port 80 --to [2001:db8::11]:8080 && anantactl vip create six --port 80 --to [2001:db8::11]:8080"],
    "vip show": ["for v in $(anantactl vip list -o json | jq -r '.[].vip'); do anantactl vip show $v -o json | anantactl vip plan -f -; done",
                 "anantactl vip show shop/all --verbose -o json | anantactl vip apply -f - | grep unchanged",
                 "anantactl vip show web --version $(anantactl vip history web -o json | jq '.[0].version') -o json | anantactl vip plan -f -",
                 "anantactl vip list -o json | anantactl apply -f - --prune --dry-run"],
    "group show": ["anantactl group show shop/web -o json | anantactl group plan -f -"],
    "network create": ["anantactl network create test --tenant shop --subnet 10.0.0.0/24 -o json | jq -r .network | xargs anantactl network show"],
    "network show": ["anantactl network show prod -o json | anantactl network plan -f -",
                     "anantactl network show prod --verbose -o json | anantactl apply -f - --dry-run"],
    "settings show": ["anantactl settings show -o json | anantactl settings apply -f - --dry-run",
                      "anantactl settings show -o json | anantactl apply -f - --dry-run",
                      "v=$(anantactl settings history -o json | jq '.[0].version'); anantactl settings show --version $v -o json | "
                      "anantactl settings apply -f - --dry-run",
                      "anantactl settings show -o json | jq 'del(.vips, .walls.link_local)' | anantactl settings apply -f - --dry-run"],
    "export": ["anantactl export | anantactl apply -f - --prune --dry-run",
               "anantactl export --tenant shop | anantactl apply -f - --prune --tenant shop --dry-run",
               "anantactl export out && anantactl apply -f out --prune --dry-run && anantactl settings apply -f out/settings.json --dry-run"],
    "pool show": ["anantactl pool set default $(anantactl pool show default -o json | jq -r '.addresses[]') | grep unchanged"],
    "pool create": ["anantactl pool create $(anantactl pool create other 192.0.2.130-192.0.2.133 -o json | jq -r .pool) 192.0.2.130-192.0.2.133"],
    "access create": ["anantactl access create old > access && anantactl access revoke \"$(cat access)\""],
    "token create": ["anantactl token revoke \"$(anantactl token create)\""],
    "context create": ["anantactl context create alice | HOME=$PWD anantactl context import -f - && HOME=$PWD anantactl vip list"],
    "context show": ["anantactl vip list --managers $(anantactl context show -o json | jq -r '.managers | join(\",\")')"],
    "dip show": ["anantactl dip set 10.1.1.11 --groups $(anantactl dip show 10.1.1.11 -o json | jq -r '.groups | join(\",\")')"],
    "vm show": ["anantactl dip show $(anantactl vm show vm1 -o json | jq -r '.addresses[0].dip')"],
    "mux show": ["anantactl mux set server1 --address $(anantactl mux show server1 -o json | jq -r '.address + \",\" + .address6')"],
    "host show": ["anantactl host set host1 --prefixes $(anantactl host show host1 -o json | jq -r '.grant.prefixes | join(\",\")') | grep unchanged"],
    # No command reads these.
    "snat show": ["anantactl snat show shop/all -o json | jq -e .vip"],
    "fastpath show": ["anantactl fastpath show -o json | jq -e ."],
    "pki show": ["anantactl pki show -o json | jq -e '.[0].subject'"],
}
# What GET returns, PUT accepts without a change.
RESOURCES = ("settings", "settings?verbose", "pools/default", "groups/shop/web", "networks/shop/prod", "vips/web", "vips/shop%2Fall", "vips/192.0.2.200")


class Table(unittest.TestCase):
    """This needs no site, so it notices a new command long before a campaign runs."""

    def test_every_show_export_and_create_has_a_round_trip(self):
        reference = pathlib.Path(REPOSITORY, "docs/reference/commands.md").read_text(encoding="utf-8")
        self.assertCountEqual(ROUND_TRIPS, re.findall(r"^## (\w+ show|\w+ create|export)$", reference, re.M))


@long_tier
class RoundTrips(unittest.TestCase):
    def shell(self, server, script):
        return server.run("bash", "-feo", "pipefail", "-c", f"cd /tmp; {script}").stdout

    def test_every_show_export_and_create_is_read_back(self):
        segment = self.enterContext(Segment())
        first, second = segment.add_server(), segment.add_server()
        first.write("/tmp/documents.json", json.dumps(DOCUMENTS))
        self.shell(first, SET_UP)
        for script in (script for scripts in ROUND_TRIPS.values() for script in scripts):
            with self.subTest(script):
                self.shell(first, script)

        token = first.anantactl("access", "create", "test").stdout.strip()
        curl = shlex.join(["curl", "-sS", "--fail-with-body", "--cacert", "/etc/ananta/authority/ca.crt", "-H", f"Authorization: Bearer {token}"])
        for resource in RESOURCES:
            with self.subTest(resource):
                url = f"https://{first.address}:8443/v1/{resource}"
                self.assertEqual(json.loads(self.shell(first, f"{curl} {url} | {curl} -X PUT --json @- {url.partition('?')[0]}"))["result"], "unchanged")

        for options in "2>/dev/null", "2>&1", "-o json":
            second.write("/tmp/token", self.shell(first, f"anantactl token create {options}"))
            self.assertEqual(second.anantactl("join", first.address, "--token-file", "/tmp/token", "--dry-run", check=False).returncode, 4, options)
        second.anantactl("join", first.address, "--token-file", "/tmp/token")
