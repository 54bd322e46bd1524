"""One tenant's load is not another's fault."""

import concurrent.futures
import contextlib
import itertools
import json
import threading

from api.test_gateway import GatewayTest, hear
from classes import long_tier
from harness import document, endpoint, eventually


class Transactions(GatewayTest):
    def test_pruning_is_bound_to_what_it_has_read(self):
        owner = self.tenant()
        foreign = [document(self.vip6, endpoint([], port, family=6), tenant="other") for port in (80, 81)]
        stop = threading.Event()

        def change_foreign():
            for body in itertools.takewhile(lambda _: not stop.is_set(), itertools.cycle(foreign)):
                self.operator.put(f"/v1/vips/{self.vip6}", body)

        with concurrent.futures.ThreadPoolExecutor(2) as pool:
            busy = [pool.submit(change_foreign) for _ in range(2)]
            try:
                for port, caller in enumerate([owner, self.operator] * 5, 80):
                    made = caller.post("/v1/transactions", {"vips": [document(self.vip, endpoint(["vm1-1"], port))], "tenant": "test", "prune": True,
                                                            "if_versions": {"vips": {"absent": 0}}})
            finally:
                stop.set()
        self.assertEqual([future.result() for future in busy], [None, None])

        self.put_foreign()
        nothing = {"vips": [], "prune": True}
        self.operator.post("/v1/transactions", nothing | {"tenant": "test"}, if_match=made["version"], expect=412)
        self.put(79)
        owner.post("/v1/transactions", nothing, if_match=made["version"], expect=412)
        version = self.put(78)["version"]
        self.operator.delete(f"/v1/vips/{self.vip6}")
        self.assertEqual(owner.post("/v1/transactions", nothing, if_match=version)["deleted"], [self.vip])


class Shares(GatewayTest):
    def head_of(self, caller, line, *fields):
        return self.head(line, *fields).replace(self.operator.token, caller.token)

    def test_tenants_and_anonymous_callers_leave_connections_to_operators(self):
        tenants, operator = [self.tenant(), self.tenant("other")], self.operator
        self.lab.configure("gateway1", "gateway", limits={"connections": 16})
        streams = [self.say(self.head_of(tenant, "GET /v1/events", "Accept: text/event-stream")).recv(12)[9:] for tenant in tenants for _ in range(8)]
        self.assertEqual(streams, [b"200"] * 12 + [b"429"] * 4)
        for _ in range(20):
            self.say("GET /")
        operator.get("/v1/overview")  # with a token that this gateway has not seen
        self.anonymous.get("/healthz")
        self.assertEqual(self.metric("reserve_refusals_total"), 4)

        self.lab.restart("gateway1")
        for _ in range(16):
            hear(self.say(self.head_of(tenants[0], "GET /v1/session")))
        slow = self.say("GET /healthz HTTP/1.1\r\n")
        hear(self.say(self.head_of(tenants[0], "GET /v1/session")))  # it displaces an idle connection
        self.assertEqual(hear(self.say("Host: lab\r\n\r\n", slow)).status, 200)

    def test_large_bodies_wait_for_room_and_are_all_served(self):
        owner = self.tenant()
        vips = [document(f"2001:db8:5::1:{i:x}", endpoint(["vm1-1"], family=6)) for i in range(3)]
        body = json.dumps({"vips": vips}).ljust(5 << 20)
        line = "POST /v1/transactions?preview=true"
        first = self.say(self.head_of(owner, line, f"Content-Length: {len(body)}", "Expect: 100-continue"))
        self.assertIn(b" 100 ", first.recv(100))
        chunks = "".join(f"1000\r\n{body[i:i + 4096]}\r\n" for i in range(0, len(body), 4096)) + "0\r\n\r\n"
        texts = self.head_of(owner, line, f"Content-Length: {len(body)}") + body, self.head_of(owner, line, "Transfer-Encoding: chunked") + chunks
        with concurrent.futures.ThreadPoolExecutor() as pool:
            later = [pool.submit(lambda text: hear(self.say(text)), text) for text in texts]
            eventually(lambda: self.metric("bodies_waiting") == 2, "both bodies wait")
            small = owner.post("/v1/transactions", {"vips": vips}, preview=True)
            answers = [hear(self.say(body, first)), *(future.result() for future in later)]
        self.assertEqual(len(small["plan"]["vips"]), 3)
        self.assertEqual([answer.json for answer in answers], [small.json] * 3)

    @long_tier
    def test_reads_that_outgrow_their_room_and_streams_that_fall_behind_lose_nothing(self):
        vips = [document(f"2001:db8:5::1:{i:x}", *(endpoint(["vm1-1"], port, family=6) | {"name": f"e{port}"} for port in range(1, 9))) for i in range(900)]
        start = self.operator.get("/v1/events", tail=0)["last_seq"]
        self.operator.post("/v1/transactions", {"vips": vips}, wait=60)
        want = self.operator.get("/v1/vips", limit=1000, brief=True).json

        def has_repeated():
            with concurrent.futures.ThreadPoolExecutor(4) as pool:
                for answer in pool.map(lambda _: self.viewer.get("/v1/vips", limit=1000, brief=True), range(8)):
                    self.assertEqual([vip["vip"] for vip in answer["items"]], [vip["vip"] for vip in want["items"]])
            return self.metric("operations_repeated_total") > 0

        self.assertTrue(any(has_repeated() for _ in range(20)))
        events = self.operator.get("/v1/events", after=start, limit=800)["items"]
        with contextlib.ExitStack() as stack:
            streams = [stack.enter_context(self.viewer.stream("/v1/events", after=start)) for _ in range(100)]
            for stream in streams:
                self.assertEqual(list(itertools.islice((event.data for event in stream if event.event == "message"), len(events))), events)
