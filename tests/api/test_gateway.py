"""The gateway's own work: HTTP, limits, sessions, shared answers and streams."""

import concurrent.futures
import contextlib
import gzip
import http.client
import itertools
import json
import select
import ssl

from api.case import ApiTest
from api.client import Answer
from api.test_site import serve_https
from classes import elects, long_tier
from harness import dip, document, endpoint, eventually

STALE = {"Cache-Control": "max-stale=60"}


def hear(connection):
    with http.client.HTTPResponse(connection) as response:
        response.begin()
        return Answer(response, response.read())


def until(stream, text):
    """The ordinary events, up to the first whose object has this text."""
    events = []
    for event in itertools.islice(stream, 30):
        if event.event == "message":
            events.append(event.data)
            if text in event.data["object"]:
                return events
    raise AssertionError(f"no event about {text} among {events}")


class GatewayTest(ApiTest):
    def say(self, text, connection=None):
        connection = connection or self.enterContext(self.gateway.connect())
        connection.sendall(text.encode())
        return connection

    def head(self, line, *fields):
        return "\r\n".join([f"{line} HTTP/1.1", "Host: lab", f"Authorization: Bearer {self.operator.token}", *fields, "", ""])

    def put(self, port=80, **more):
        return self.operator.put(f"/v1/vips/{self.vip}", document(self.vip, endpoint(["vm1-1"], port)), **more)

    def put_foreign(self):
        return self.operator.put(f"/v1/vips/{self.vip6}", document(self.vip6, endpoint(["vm1-2"], family=6), tenant="other"))

    def metric(self, name):
        return next(float(line.split()[1]) for line in self.viewer.get("/metrics").text.splitlines() if line.startswith(f"ananta_gateway_{name} "))

    def revocable(self):
        made = self.operator.post("/v1/tokens", {"name": "brief"})
        return self.caller(made["token"]), lambda: self.operator.delete(made.headers["Location"])


class Http(GatewayTest):
    def test_methods_preconditions_and_bodies_follow_http(self):
        path = f"/v1/vips/{self.vip}"
        self.assertIn("Bearer", self.anonymous.get(path, expect=401).headers["WWW-Authenticate"])
        self.assertEqual(self.operator.post(path, expect=405).headers["Allow"], "GET, HEAD, PUT, PATCH, DELETE")
        self.put(if_match="*", expect=412)
        made = self.operator.post("/v1/vips", document(self.vip, endpoint(["vm1-1"])), expect=201)
        self.assertEqual(made.headers["Location"], path)
        for port in 80, 81:
            self.put(port, headers={"If-None-Match": "*"}, expect=412)
        self.put(81, if_match='"1", "2"', expect=412)
        self.put(81, if_match=f'"1", {made.etag}')
        self.assertTrue(self.put(82, if_match="*", wait=60, headers={"Content-Type": "application/yaml"})["wait"]["done"])
        self.put(headers={"Content-Type": "text/plain"}, expect=415)
        self.assertEqual(self.put(70000, expect=(400, 422))["field"], "endpoints[0].port")
        self.assertEqual(self.put(dry_run="perhaps", expect=400)["field"], "dry_run")

        body = self.operator.get(path).text
        connection = self.say(self.head(f"PUT {path}", "Transfer-Encoding: chunked", "Expect: 100-continue"))
        self.assertIn(b" 100 ", connection.recv(100))
        self.assertEqual(hear(self.say("".join(f"1\r\n{c}\r\n" for c in body) + "0\r\n\r\n", connection))["result"], "unchanged")
        with self.say(self.head(f"HEAD {path}") + self.head(f"GET {path}", "Connection: close"), connection).makefile() as pipelined:
            both = pipelined.read()
        self.assertEqual((both.count(f"Content-Length: {len(body)}\n"), both.count(body)), (2, 1))
        for fields in ("Content-Length: 1", "Transfer-Encoding: chunked"), ("Content-Length: 1", "Content-Length: 2"), ("Authorization: Bearer x",):
            self.assertEqual(hear(self.say(self.head(f"PUT {path}", *fields))).status, 400)
        for text in self.head("GET /", "Long: " + "x" * 33000), self.head("GET /" + "x" * 70000), self.head("GET /v1/vips?" + "a&" * 5000):
            self.assertIn(hear(self.say(text)).status, (414, 431))

    def test_long_requests_without_fields_end_nothing(self):
        """If the gateway adds a field of its own, libmicrohttpd 1.0 crashes on a head that nearly fills half of its buffer, or all of it."""
        witness = self.say(self.head("GET /v1/session"))
        hear(witness)
        for n in *range(14500, 16501, 500), *range(35000, 37001, 500), *range(72000, 74001, 250):
            for line in f"GET /{'a' * n}", f"{'A' * n} /":
                with self.gateway.connect() as connection:  # the library closes it if no answer fits into the buffer
                    self.assertIn(self.say(f"{line} HTTP/1.0\r\n\r\nmore", connection).recv(12)[9:], (b"", b"405", b"414", b"431", b"501"))
        self.assertEqual(hear(self.say(self.head("GET /v1/session"), witness)).status, 200)

    def test_files_cookies_and_metrics_are_guarded(self):
        page = self.anonymous.get("/")
        self.assertIn("default-src 'none'", page.headers["Content-Security-Policy"])
        self.anonymous.get("/", headers={"If-None-Match": page.etag}, expect=304)
        for path in "/../console/index.html", "/%2e%2e/console/index.html", "/./index.html", "/v1/absent":
            self.anonymous.get(path, expect=404)
        for accepted, decode in ("br, gzip", gzip.decompress), ("gzip;q=0", bytes):
            with self.gateway.exchange("GET", "/v1/openapi.json", headers={"Accept-Encoding": accepted}) as response:
                self.assertEqual(json.loads(decode(response.read()))["openapi"], "3.1.0")

        foreign = {"Origin": "http://other.example"}
        self.anonymous.post("/v1/session", {"token": self.viewer.token}, headers=foreign, expect=403)
        session = self.anonymous.post("/v1/session", {"token": self.viewer.token})
        cookie = {"Cookie": session.headers["Set-Cookie"].partition(";")[0]}
        self.assertNotIn(cookie["Cookie"].partition("=")[2], session.text)
        self.anonymous.delete("/v1/session", headers=cookie | foreign, expect=403)
        self.assertIn("Max-Age=0", self.anonymous.delete("/v1/session", headers=cookie | {"Origin": self.gateway.origin}).headers["Set-Cookie"])

        self.anonymous.get("/metrics", expect=401)
        self.assertIn("\nananta_up 1\n", self.viewer.get("/metrics").text)
        self.assertIn("\nananta_mux_rx_packets_total ", self.viewer.get("/metrics", sum_muxes="true").text)
        self.assertGreaterEqual(self.metric('requests_total{code="403"}'), 2)
        self.assertNotIn("ananta_gateway", self.tenant().get("/metrics").text)

    def test_limits_on_size_rate_and_connections_spare_the_others(self):
        self.lab.configure("gateway1", "gateway", limits={"body_bytes": 2000, "requests_per_s": 10, "failures_per_s": 1, "connections": 8})
        path = f"/v1/vips/{self.vip}"
        body = json.dumps(document(self.vip, endpoint(["vm1-1"]))).encode()
        self.operator.put(path, body.ljust(2000))
        self.operator.put(path, body.ljust(2001), expect=413)
        self.assertEqual(hear(self.say(self.head(f"PUT {path}", "Content-Length: 9000000") + " " * 9000000))["status"], 413)
        self.assertEqual(hear(self.say(self.head(f"PUT {path}", "Transfer-Encoding: chunked") + "ffff\r\n" + " " * 3000))["status"], 413)
        self.anonymous.post("/v1/session", {"code": "x" * 1024}, expect=413)
        self.assertEqual(hear(self.say(self.head(f"PUT {path}", "Content-Length: 9").replace("Bearer ", "Bearer x")))["status"], 401)

        for _ in range(4):
            self.enterContext(self.viewer.stream("/v1/events"))
        self.viewer.get(path, expect=429)
        known = self.say(self.head(f"GET {path}"))
        hear(known)
        silent = [self.say("GET /") for _ in range(20)]
        with contextlib.suppress(ConnectionResetError):
            self.assertEqual(silent[0].recv(1), b"")
        self.assertEqual(hear(self.say(self.head(f"GET {path}"), known)).status, 200)
        for greedy, usual in (self.placer, 200), (self.caller("wrong"), 401):
            answers = (greedy.get("/v1/session", expect=(usual, 429)) for _ in range(5000))
            self.assertGreater(int(next(answer for answer in answers if answer.status == 429).headers["Retry-After"]), 0)
        self.operator.get(path)

    def test_a_trickle_gets_408_over_https(self):
        heads = self.head("PUT /v1/settings", "Content-Length: 100000"), "GET / HTTP/1.1\r\nSlow: "
        tls = ssl.create_default_context(cafile=f"{serve_https(self.lab)[1]}/ca.crt")
        self.assertIn("https://", hear(self.say(self.head("GET /")))["detail"])
        self.lab.configure("gateway1", "gateway", limits={"request_ms": 2000})
        slow = [self.say(head, self.enterContext(tls.wrap_socket(self.gateway.connect(), server_hostname="127.0.0.1"))) for head in heads]
        eventually(lambda: all([select.select([self.say("1", connection)], [], [], 0)[0] for connection in slow]), "both are answered")
        self.assertEqual([hear(connection)["status"] for connection in slow], [408, 408])


class Sharing(GatewayTest):
    def test_answers_are_shared_within_a_sight_and_never_with_a_revoked_token(self):
        brief, revoke = self.revocable()
        tenant = self.tenant()
        self.put_foreign()
        self.assertEqual([len(caller.get("/v1/vips", headers=STALE)["items"]) for caller in (brief, tenant, self.operator)], [1, 0, 1])
        self.put()
        self.assertEqual(len(brief.get("/v1/vips")["items"]), 2)
        self.assertEqual(len(self.operator.get("/v1/vips", headers=STALE)["items"]), 2)
        before = self.metric("shared_computations_total")
        with concurrent.futures.ThreadPoolExecutor(20) as pool:
            self.assertTrue(all(pool.map(lambda _: brief.get("/v1/vips", headers=STALE).headers["Age"], range(20))))
        self.assertLess(self.metric("shared_computations_total") - before, 20)
        revoke()
        brief.get("/v1/vips", headers=STALE, expect=401)

    def test_streams_filter_resume_and_end_with_their_token(self):
        brief, revoke = self.revocable()
        with (brief.stream("/v1/events") as revoked, self.tenant().stream("/v1/events") as own,
              self.operator.stream("/v1/events", vip=self.vip) as filtered, self.operator.stream("/v1/events") as whole):
            start = next(whole).id
            revoke()
            self.put_foreign()
            self.put()
            events = until(whole, self.vip)
            self.assertEqual(events, self.operator.get("/v1/events", after=start, limit=len(events))["items"])
            self.assertEqual(until(filtered, self.vip), events[-1:])
            self.assertNotIn(self.vip6, str(until(own, self.vip)))
            self.assertNotIn(self.vip6, str(list(itertools.islice(revoked, 10))))
            self.assertIsNone(next(revoked, None))
        with self.viewer.stream("/v1/events", tail=0, headers={"Last-Event-ID": str(events[0]["seq"])}) as resumed:
            self.assertEqual(until(resumed, self.vip), events[1:])
        with self.viewer.stream("/v1/events", after=10 ** 9) as ahead:
            self.assertEqual(next(ahead).event, "gap")
        eventually(lambda: self.metric("streams") == 0, "the gateway notices that the readers have left")

    def test_a_vms_name_selects_the_events_of_its_address_in_a_stream_and_in_a_list(self):
        with self.operator.stream("/v1/events", object="vm1-1") as stream:
            start = next(stream).id
            self.lab.apply(document(self.vip, endpoint(["vm1-1", "vm1-2", "vm2-1"])))
            for vm in ("vm1-2", "vm1-1"):
                self.lab.anantactl("dip", "drain", dip(vm))
                self.addCleanup(self.lab.anantactl, "dip", "undrain", dip(vm))
            events = until(stream, dip("vm1-1"))
        self.assertEqual([event["what"] for event in events], ["dip-drained"])
        self.assertEqual(self.operator.get("/v1/events", object="vm1-1", after=start, limit=1)["items"], events)


class Faults(GatewayTest):
    def test_changes_that_wait_for_a_mux_are_answered_at_a_stop(self):
        stream = self.enterContext(self.operator.stream("/v1/events"))
        bodies = [json.dumps(document(f"2001:db8:5::1:{i}", endpoint(["vm1-1"], family=6))) for i in range(40)]
        self.lab.partition("mux1")
        waiting = [self.say(self.head("POST /v1/vips?wait=60", f"Content-Length: {len(body)}") + body) for body in bodies]
        eventually(lambda: len(self.operator.pages("/v1/vips")) == len(bodies), "all changes are made")
        self.lab.kill("gateway1", "TERM")
        self.lab.heal("mux1")
        self.assertIn("event=stopped", self.lab.log("gateway1"))
        self.assertEqual(list(stream)[0].event, "heartbeat")
        for connection in waiting:
            self.assertIn("wait", hear(connection).json)

    @long_tier
    @elects
    def test_a_stream_and_the_status_outlast_the_loss_of_the_quorum(self):
        viewer = self.viewer
        with self.operator.stream("/v1/events") as stream:
            start = next(stream).id
            gone = [self.lab.leader()]
            gone.append("mgr2" if gone == ["mgr3"] else "mgr3")
            for manager in gone:
                self.lab.kill(manager)
            eventually(lambda: self.anonymous.get("/readyz", expect=(200, 503)).status == 503, "the gateway is not ready")
            self.anonymous.get("/healthz")
            viewer.get("/v1/vips", expect=(503, 504))
            self.operator.get("/v1/overview", headers=STALE)
            self.assertIn("\nananta_up 0\n", viewer.get("/metrics").text)
            self.caller(viewer.token[:-8] + "a" * 8).get("/metrics", expect=(401, 503))
            for manager in gone:
                self.lab.start(manager)
            eventually(lambda: self.anonymous.get("/readyz", expect=(200, 503)).status == 200, "the gateway is ready")
            self.put()
            events = until(stream, self.vip)
        self.assertEqual(events, viewer.get("/v1/events", after=start, limit=len(events))["items"])
