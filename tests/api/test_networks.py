"""Networks, their members and their VIPs over HTTP, in a small lab whose hosts can run members."""

import unittest

from api.case import Caller, caller_of, gateway_of
from harness import Labs

PROD, TRANSACTIONS = "/v1/networks/shop/prod", "/v1/transactions"
SUBNETS = ["10.0.0.0/24", "fd12::/64"]


def vip(network, dip="10.0.0.2", **fields):
    return {"tenant": "shop", "in": network, **fields,
            "endpoints": [{"name": "sql", "protocol": "tcp", "probe": "none", "port": 5432, "dips": [{"dip": dip, "port": 5432}]}]}


class Networks(unittest.TestCase):
    maxDiff = None

    def setUp(self):
        self.lab = Labs.make("w", has_gateway=True, managers=1, muxes=1, hosts=2, vms=0).up("--networks", "proxy_arp")
        self.addCleanup(self.lab.down)
        self.operator, self.viewer, self.placer = (caller_of(self.lab, role) for role in ("operator", "viewer", "placer"))
        self.bank = caller_of(self.lab, "tenant", "bank")
        self.lab.anantactl("grant", "set", "tenant/shop", "--verbs", "read,apply,delete,networks")
        self.shop = Caller(gateway_of(self.lab), self.lab.ask("access", "create", "shop", "--role", "tenant", "--tenant", "shop")["token"], "shop")

    def test_a_network_is_changed_only_with_the_verb_and_its_members_only_by_placers(self):
        document = {"subnets": SUBNETS}
        for caller, path in ((self.viewer, PROD), (self.placer, PROD), (self.bank, PROD), (self.bank, "/v1/networks/bank/prod")):
            caller.put(path, document, expect=403)
        self.assertEqual(self.shop.put(PROD, document, dry_run=True)["plan"]["networks"][0]["action"], "create")
        self.assertEqual(self.shop.put(PROD, {"subnets": [*SUBNETS, "10.0.0.0/25"]}, expect=422)["field"], "subnets[2]")
        self.assertEqual(self.shop.put(PROD, {**document, "network": "test"}, expect=422)["field"], "network")
        made = self.shop.put(PROD, document, expect=201)
        shown = self.shop.get(PROD)
        self.assertEqual((shown.json, shown.etag), (self.lab.ask("network", "show", "prod"), made.etag))
        same = self.shop.put(PROD, shown.json, if_match=made.etag)
        self.assertEqual((same["result"], same.etag), ("unchanged", made.etag))
        self.shop.put(PROD, {**document, "outside": True}, expect=412, if_match=1)
        self.bank.get(PROD, expect=404)
        self.assertEqual(self.bank.pages("/v1/networks"), [])

        member, port = f"{PROD}/members/db1", {"host": "host1", "interface": "vnet0", "mac": "02:00:00:00:00:50"}
        self.shop.put(member, port, expect=403)
        self.assertEqual(self.placer.put(member, port, dry_run=True)["addresses"], [])
        self.assertEqual(self.placer.put(member, port)["addresses"], ["10.0.0.2", "fd12::2"])
        self.assertEqual(self.placer.put("/v1/networks/shop/none/members/db1", port, expect=404)["field"], "network")
        self.assertEqual(self.placer.put(f"{member}/move", {**port, "host": "host2"})["result"], "prepared")
        for host in ("host2", "host1"):
            self.placer.delete(member, host=host)
        self.assertEqual([row["state"] for row in self.shop.get(PROD)["status"]["members"]], ["stopped", "stopped"])
        self.assertEqual(self.viewer.pages("/v1/networks", limit=1), self.lab.ask("network", "list"))

        path = "/v1/vips/10.0.0.3%25prod"
        self.assertEqual(self.shop.post("/v1/vips", vip("prod", name="db", private="auto"), expect=201)["vip"], "10.0.0.3%prod")
        for again in (self.shop.get(path).json, vip("prod", name="db", private="auto")):
            for where in (path, "/v1/vips/db"):
                self.assertEqual(self.shop.put(where, again)["result"], "unchanged")
        self.assertEqual(self.shop.put(path, vip("prod", private="10.0.0.4"), expect=422)["field"], "vip")
        self.assertEqual(self.shop.post("/v1/vips", vip("prod", "10.0.1.2", private="10.0.0.4"), expect=422)["field"], "endpoints")
        self.assertEqual(self.shop.delete(PROD, expect=409)["field"], "network")
        self.shop.delete(path)
        for address in ("10.0.0.2", "fd12::2"):
            self.placer.delete(f"/v1/addresses/{address}%25prod")
        self.assertEqual(self.shop.delete(PROD, if_match=made.etag)["result"], "deleted")

    def test_a_transaction_makes_a_network_with_its_vips_or_leaves_nothing(self):
        network, private = {"network": "test", "tenant": "shop", "subnets": SUBNETS}, vip("test", private="10.0.0.200")
        body = {"networks": [network], "vips": [private], "if_versions": {"networks": {"test@shop": 0}}}
        for bad, status, field in ((vip("test", vip="203.0.113.10"), 403, "vips[1].vip"), (vip("test", private="10.0.0.1"), 422, "vips[1].private"),
                                   (vip("none", private="10.0.0.9"), 404, "vips[1].in")):
            self.assertEqual(self.shop.post(TRANSACTIONS, {**body, "vips": [private, bad]}, expect=status)["field"], field)
            self.shop.get("/v1/networks/shop/test", expect=404)
        too_large = {**body, "networks": [{**network, "subnets": ["10.0.0.0/16"]}]}
        self.assertEqual(self.shop.post(TRANSACTIONS, too_large, expect=409)["field"], "networks[0].subnets")
        planned = self.viewer.post(TRANSACTIONS, body, preview=True)
        for done in (planned, self.shop.post(TRANSACTIONS, body, dry_run=True), self.shop.post(TRANSACTIONS, body)):
            self.assertEqual((done["created"], done["networks"]), (["10.0.0.200%test"], {"test@shop": "created"}))
        self.shop.post(TRANSACTIONS, {**body, "networks": [{**network, "outside": True}]}, expect=412)
        self.assertEqual(self.operator.post(TRANSACTIONS, self.lab.ask("export"))["result"], "unchanged")
        self.assertEqual(self.shop.post(TRANSACTIONS, {"delete": {"networks": ["test@shop"]}}, expect=409)["field"], "delete.networks[0]")
        gone = self.shop.post(TRANSACTIONS, {"delete": {"vips": ["10.0.0.200%test"], "networks": ["test@shop"]}})
        self.assertEqual((gone["deleted"], gone["networks"]), (["10.0.0.200%test"], {"test@shop": "deleted"}))
