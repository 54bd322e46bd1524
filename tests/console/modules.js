// The console's pure modules, without a browser.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import test from "node:test";

const CONSOLE = new URL("../../manager/clients/console/", import.meta.url);
const load = (path) => import(new URL(path, CONSOLE));
const { diffLines } = await load("base/diff.js");
const { findField, formatJson, scanJson } = await load("base/json.js");
const { bitRate, label, percent, replaceAddresses, sentence, withPort } = await load("base/format.js");
const { merge } = await load("base/merge.js");
const { overWindow, WINDOW_MS } = await load("base/rates.js");
const { objectOf, wordingOf } = await load("views/events/wording.js");
const form = await load("views/vips/document.js");
const { conditionOf, sortRows, vmRows, withRates } = await load("views/backends/rows.js");
const { GAP_MS, KEPT_MS, latest, pointsOf, record, recordRates, setPast } = await load("data/series.js");

let seed = 1;
const random = (n) => (seed = (seed * 48271) % 2147483647) % n;
const DOCUMENT = { name: 'a "b" \\ é', endpoints: [{ port: 80, dips: [{ dip: "::1" }, { weight: -1.5e21 }], allow: [] }], idle: { reset: true }, vm: null };

function commonLength(a, b) {
  let row = Array(b.length + 1).fill(0);
  for (const x of a) row = b.reduce((next, y, j) => [...next, x === y ? row[j] + 1 : Math.max(row[j + 1], next[j])], [0]);
  return row[b.length];
}

test("a diff holds both texts and is as short as possible", () => {
  const text = () => Array.from({ length: random(12) }, () => "abc"[random(3)]);
  for (const [a, b] of [...Array.from({ length: 2000 }, () => [text(), text()]), [Array(1001).fill("a"), ["b"]]]) {
    const lines = diffLines(a, b);
    const without = (sign) => lines.filter((line) => line.sign !== sign).map((line) => line.text);
    assert.deepEqual([without("+"), without("-"), lines.length], [a, b, a.length + b.length - commonLength(a, b)]);
  }
});

test("the scanner and JSON.parse agree on damaged documents", () => {
  const whole = formatJson(DOCUMENT);
  assert.deepEqual(JSON.parse(whole), DOCUMENT);
  const signs = ["", ...'{}[],:"\\\n\r\t 0-+.ex\0\u00a0\ufeff'];
  for (let i = 0; i < 5000; i++) {
    const at = random(whole.length);
    const text = whole.slice(0, at) + signs[random(signs.length)] + (random(9) ? whole.slice(at + random(3)) : "");
    (scanJson(text).error ? assert.throws : assert.doesNotThrow)(() => JSON.parse(text), SyntaxError, text);
  }
  assert.match(scanJson('{"a": 1, "a": 2}').error.message, /twice/);
  assert.match(scanJson("[".repeat(20000)).error.message, /too deeply/);
});

test("a path leads to its value, or to the parent of a missing field", () => {
  const text = formatJson(DOCUMENT);
  const { start, end } = findField(text, "endpoints[0].dips[0].dip");
  assert.equal(text.slice(start, end), '"::1"');
  assert.equal(findField(text, "endpoints[0].dips[1].dip").start, text.indexOf('{"weight"'));
  assert.equal(findField(text, "tenant"), undefined);
});

test("resets, close samples, other sources and pauses make no spikes", () => {
  const samples = [[1000, 500], [3000, 700], [3010, 705], [4000, 5], [5000, 105], [6000, 9000, "b"], [7000, 9100, "b"], [7001 + GAP_MS, 1e6, "b"]];
  for (const [time, n, source] of samples) recordRates("mux", { time, sampledMs: time, source }, { n });
  assert.deepEqual(pointsOf("mux n"), [3000, 5000, 7000].map((time) => ({ time, value: 100 })));
});

test("a rate holds while the gateway repeats an answer", () => {
  for (let time = 30000; time <= 90000; time += 2000) {
    const sampledMs = time - (time % 30000);
    recordRates("host", { time, sampledMs }, { n: sampledMs });
  }
  assert.deepEqual(pointsOf("host n").map(({ value }) => value), Array(16).fill(1000));
});

/** The readings of a counter that rises by 1 each second, as polls with a jitter and shared answers see it. */
function steadyReadings(seconds) {
  const readings = [];
  for (let time = 100_000; time < 100_000 + seconds * 1000; time += 2000 + random(100)) {
    const sampledMs = time - random(1000);
    readings.push({ time, sampledMs, n: Math.floor(sampledMs / 1000) });
  }
  return readings;
}

const assertSteady = (rates) => assert.deepEqual(rates.filter((rate) => !(Math.abs(rate - 1) <= 0.05)), []);

test("one connection a second draws a line at 1, from its first point on", () => {
  const readings = steadyReadings(300);
  for (const { n, ...sample } of readings) recordRates("steady", sample, { n });
  assert.equal(pointsOf("steady n").length, readings.length - 1);
  assertSteady(pointsOf("steady n").map(({ value }) => value));
  assert.deepEqual(overWindow([2, 3, 2, 3, null, 8], 10_000), [2, 2.5, 2.5, 2.5, null, 8]); // The gateway's past.
});

test("a new rate is reached within the window, and leaves earlier points alone", () => {
  for (let time = 2000; time <= 60_000 + WINDOW_MS; time += 2000) recordRates("step", { time, sampledMs: time }, { n: Math.min(time, 60_000) });
  const valueAt = (time) => pointsOf("step n").find((point) => point.time === time).value;
  assert.deepEqual([4000, 60_000, 60_000 + WINDOW_MS / 2, 60_000 + WINDOW_MS].map(valueAt), [1000, 1000, 500, 0]);
});

test("a series is bounded", () => {
  for (let time = 0; time < 2 * KEPT_MS; time += 2000) record("flows", time, 1);
  assert.equal(pointsOf("flows").length, KEPT_MS / 2000);
});

test("figures round at the edges of their units, and unknown ones are not zero", () => {
  assert.deepEqual([0, 999.4, 999.6, 12.34e9, null].map(bitRate), ["0 bit/s", "999 bit/s", "1 kbit/s", "12.3 Gbit/s", "–"]);
  assert.deepEqual([0, 0.001, 1, NaN].map(percent), ["0%", "<1%", "100%", "–"]);
  assert.deepEqual([label("dips-down"), withPort("::1", 80)], ["DIPs down", "[::1]:80"]);
});

test("the gateway's past fills only the times that have no samples, and keeps its gaps", () => {
  for (const time of [19_000, 21_000, 49_000, 51_000]) record("vip in", time, 7);
  setPast("vip in", [1, null, 3, 4, 5, 6], 50_000, 10_000);
  assert.deepEqual(pointsOf("vip in").map(({ time, value }) => [time / 1000, value]), [[0, 1], [19, 7], [21, 7], [30, 4], [40, 5], [49, 7], [51, 7]]);
  setPast("gone in", [1], Date.now(), 10_000);
  assert.equal(latest("gone in"), undefined);
});

const frozen = (value) => (typeof value === "object" ? Object.freeze(Object.values(value).map(frozen) && value) : value);
const WEB = frozen({
  name: "web", protocol: "tcp", port: 80, future: [1], probe: { type: "http", path: "/up", interval_ms: 500, future: 2 },
  dips: [{ dip: "10.0.0.1", port: 8080, weight: 3, future: 3 }, { dip: "10.0.0.2", port: 8080 }],
});
const VIP = frozen({ vip: "203.0.113.1", tenant: "shop", future: { a: 4 }, endpoints: [WEB, { name: "dns", protocol: "udp", port: 53, dips: [] }] });

test("no sequence of the form's edits loses a field that it does not know", () => {
  const oneOf = (...values) => values[random(values.length)];
  const edits = [
    (endpoint) => form.withPorts(endpoint, oneOf("", "443", "44x", "5000-5999", "all")),
    (endpoint) => form.withProtocol(endpoint, oneOf("tcp", "udp", "any")),
    (endpoint) => form.withProbeType(endpoint, oneOf("", ...Object.keys(form.PROBE_FIELDS)), WEB),
    (endpoint) => form.withBackendPort(endpoint, oneOf("", 81)),
    (endpoint) => form.withBackend(endpoint, random(2), { weight: oneOf("", 2) }),
    (endpoint) => form.toggleBackend(endpoint, `10.0.0.${1 + random(3)}`, WEB, ""),
  ];
  let vip = VIP;
  for (let i = 0; i < 5000; i++) {
    vip = frozen(form.parseVip(formatJson(form.withEndpoint(vip, 0, oneOf(...edits)(vip.endpoints[0])))));
    const [{ future, probe, dips, port, ports }, other] = vip.endpoints;
    assert.deepEqual([{ ...vip, endpoints: [] }, other, future], [{ ...VIP, endpoints: [] }, VIP.endpoints[1], [1]]);
    assert.ok(!probe || (probe.future === 2 && probe.interval_ms === 500 && (probe.path === "/up") === probe.type.startsWith("http")));
    assert.ok(dips.every((backend) => (backend.future === 3) === (backend.dip === "10.0.0.1")));
    assert.ok(port === undefined || ports === undefined);
  }
});

test("ports, ranges and protocols leave a document that the gateway accepts", () => {
  const ports = ({ port, ports, dips }) => [port, ports, dips[0].port];
  assert.deepEqual(ports(form.withPorts(form.withPorts(WEB, ""), "443")), [443, undefined, 8080]);
  assert.deepEqual(ports(form.withPorts(WEB, "5000-5999")), [undefined, "5000-5999", undefined]);
  assert.deepEqual(ports(form.withProtocol(WEB, "any")), [undefined, undefined, undefined]);
  assert.deepEqual(["080", "1e3", "0x50", "80.0", "80"].map(form.numberOf), ["080", "1e3", "0x50", "80.0", 80]);
  assert.equal(form.withProtocol({ ...WEB, probe: { type: "tcp" } }, "udp").probe, undefined);
  assert.deepEqual(form.withProbeType(WEB, "none", WEB).probe, { type: "none" });
});

test("a picked backend gets the port of the others, or else the typed one, or else the VIP's", () => {
  const portOf = (endpoint, typed, dip = "10.0.0.9", stored = WEB) => form.toggleBackend(endpoint, dip, stored, typed).dips.at(-1).port;
  const bare = { ...WEB, dips: [] };
  assert.deepEqual([portOf(WEB, 81), portOf(bare, 81), portOf(bare, ""), portOf({ ...bare, as_is: true }, 81)], [8080, 81, 80, undefined]);
  const mixed = form.withBackend(WEB, 0, { port: 9 });
  assert.equal(portOf(form.toggleBackend(mixed, "10.0.0.1", mixed, ""), "", "10.0.0.1", mixed), 9);
});

test("a new VIP takes a pool that has addresses, and new endpoints have ports and names of their own", () => {
  const pool = (pool, free, tenant = "*") => ({ pool, tenants: [tenant], usage: [{ free }] });
  const sites = [[pool("a", 1), pool("default", 1)], [pool("default", 0), pool("b", 1)], [pool("default", 1, "bank"), pool("c", 1, "shop")], []];
  assert.deepEqual(sites.map((pools) => form.preferredPool(pools, "shop")), ["default", "b", "c", undefined]);
  const { endpoints } = [1, 2, 3].reduce(form.addEndpoint, form.newVip("shop", "public"));
  assert.deepEqual(endpoints.map(({ name, port }) => `${name} ${port}`), ["http 80", "https 443", "port8080 8080", "port8081 8081"]);
});

test("the form refuses documents whose shape it cannot show", () => {
  for (const text of ["", "null", "[]", '{"endpoints": 1}', '{"endpoints": [null]}', '{"endpoints": [{"protocol": "tcp", "dips": ["10.0.0.1"]}]}']) {
    assert.equal(form.parseVip(text), undefined, text);
  }
});

test("a merge keeps the changes of both, whatever has moved in the lists", () => {
  const mine = form.withEndpoint(VIP, 0, { ...form.toggleBackend(form.withBackend(WEB, 1, { weight: 2 }), "10.0.0.3", WEB, ""), deny: ["a"] });
  const theirs = { ...VIP, drain_s: 7, endpoints: [VIP.endpoints[1], { ...WEB, dips: [{ ...WEB.dips[1], port: 9 }], deny: ["b"] }] };
  const dips = [{ dip: "10.0.0.2", port: 9, weight: 2 }, { dip: "10.0.0.3", port: 8080 }];
  assert.deepEqual(merge(VIP, mine, theirs), {
    merged: { ...VIP, drain_s: 7, endpoints: [{ ...WEB, dips, deny: ["a", "b"] }, VIP.endpoints[1]] }, conflicts: [],
  });
});

test("a merge names what both have changed, and gives it the first one's value", () => {
  const [changed, other, removed] = [{ ...WEB, port: 81 }, { ...WEB, port: 82 }, undefined].map((endpoint) => form.withEndpoint(VIP, 0, endpoint));
  assert.deepEqual(merge(VIP, changed, other), { merged: changed, conflicts: ["endpoints[web].port"] });
  assert.deepEqual(merge(VIP, removed, changed), { merged: removed, conflicts: ["endpoints[web]"] });
  assert.deepEqual(merge(VIP, changed, changed), { merged: changed, conflicts: [] });
  assert.deepEqual(merge(VIP, { ...VIP, endpoints: [WEB, WEB] }, changed).conflicts, ["endpoints"]);
});

test("a merge keeps two new ports of one name, and follows an endpoint that was renamed", () => {
  const adding = (port) => ({ ...VIP, endpoints: [...VIP.endpoints, { name: "https", protocol: "tcp", port, dips: [] }] });
  const { merged, conflicts } = merge(VIP, adding(443), adding(8443));
  assert.deepEqual([merged.endpoints.slice(2).map(({ name, port }) => `${name} ${port}`), conflicts], [["https 443", "https-2 8443"], []]);

  const weighted = form.withBackend(WEB, 1, { weight: 2 });
  const [renamed, changed, both] = [{ ...WEB, name: "www" }, weighted, { ...weighted, name: "www" }].map((web) => form.withEndpoint(VIP, 0, web));
  for (const edits of [[renamed, changed], [changed, renamed]]) assert.deepEqual(merge(VIP, ...edits), { merged: both, conflicts: [] });
});

test("a new endpoint's name and backends follow its port, unless the user has chosen others", () => {
  const added = form.addEndpoint({ endpoints: [WEB] }).endpoints[1];
  const typed = (endpoint, text, others = []) => {
    const { name, dips } = form.withFollowingPorts(endpoint, text, others);
    return [name, dips[0].port];
  };
  assert.deepEqual(typed(added, "8443"), ["port8443", 8443]);
  assert.deepEqual(typed(added, "53", [{ name: "port53" }]), ["port53-2", 53]);
  assert.deepEqual(typed(added, "5000-5999"), ["port5000-5999", undefined]);
  assert.deepEqual(typed(form.withBackendPort({ ...added, name: "admin" }, 9000), "8443"), ["admin", 9000]);
});

test("a sentence keeps the name that it begins with", () => {
  assert.deepEqual(["web exists", "backup is down", "the VIP exists", "must be a port"].map(sentence),
    ["web exists", "backup is down", "The VIP exists", "Must be a port"]);
});

test("a merge never makes one rule out of two", () => {
  const [mine, theirs] = [{ direction: "in", ports: 22 }, { direction: "in", prefix: "192.0.2.0/24" }];
  assert.deepEqual(merge({ rules: [] }, { rules: [mine] }, { rules: [theirs] }), { merged: { rules: [mine, theirs] }, conflicts: [] });
});

test("a floating IP follows its VM's network, keeps the VM's options, and is reserved without a VM", () => {
  const stored = frozen({ vip: "203.0.113.1", in: "prod", vm: { dip: "10.0.0.2", as_is: true } });
  const taken = form.withVm(stored, undefined, stored);
  assert.deepEqual(taken, { vip: "203.0.113.1", reserved: true });
  assert.deepEqual(form.withVm(taken, { dip: "10.1.1.11" }, stored), { vip: "203.0.113.1", vm: { dip: "10.1.1.11", as_is: true } });
  assert.equal(form.withVm({ ...stored, endpoints: [WEB] }, undefined, stored).in, "prod");
});

test("whole addresses in a sentence are replaced, but no prefixes, times or commands", () => {
  const marked = (text) => replaceAddresses(text, (address) => `<${address}>`);
  for (const text of ["<10.0.0.2%prod@shop>: <10.1.1.11>:80, <203.0.113.1>.", "(<2001:db8::1>) <fd12::2%prod>: [<2001:db8::>]:80 <::1>: x",
    "10.0.0.0/24 2001:db8::/64 1.2.3.4.5 at 2026-12-31T12:03:51Z, 02:00:0a:01:01:0b `dip show 10.1.1.11`"]) {
    assert.equal(marked(text.replace(/[<>]/g, "")), text);
  }
});

test("each event has a title of its own", () => {
  const rows = readFileSync(new URL("../../common/model/conditions/events.h", import.meta.url), "utf8").split("#define AUDIT_EVENTS")[0];
  const words = [...rows.matchAll(/^\tX\(\w+, "([\w-]+)"/gm)].map((match) => match[1]);
  const table = readFileSync(new URL("views/events/wording.js", CONSOLE), "utf8");
  assert.ok(words.length > 80);
  assert.deepEqual(words.filter((word) => !table.includes(`"${word}": [`)), []);
  assert.equal(new Set(words.map((what) => wordingOf({ what, cause: "" }).title)).size, words.length);
});

test("an event's word decides whether its object is an address or a name", () => {
  for (const [what, object, address, name] of [
    ["all-down", "203.0.113.10 tcp 80", "203.0.113.10", ""],
    ["dip-attached", "10.0.0.2%prod@shop", "10.0.0.2%prod@shop", ""],
    ["group-applied", "shop/10.1.1.11", "", "10.1.1.11"],
    ["host-gone", "10.1.1.11", "", ""],
    ["protection-removed", "2001:db8::1", "2001:db8::1", ""],
    ["protection-removed", "shop/10.1.1.11", "", ""],
    ["protection-removed", "cluster", "", ""],
  ]) assert.deepEqual(objectOf({ what, object }), { address, name });
});

test("released causes read as plain English", () => {
  const counts = (n, unhealthy, gone, drained) => `of ${n} DIPs ${unhealthy} are unhealthy, ${gone} on hosts that are gone, ${drained} drained`;
  for (const [what, cause, text] of [
    ["all-down-over", counts(2, 1, 0, 0), "1 of 2 backends is unhealthy"],
    ["all-down-over", counts(2, 0, 0, 0), "2 of 2 backends are in service"],
    ["all-down", `${counts(1, 1, 0, 0)}: new connections are refused`, "Its only backend is unhealthy. New connections are refused"],
    ["all-absent", `${counts(4, 0, 1, 0)}, 2 detached, 1 with their port closed: new connections get no answer`,
      "1 of 4 backends is on a host that is gone, 2 are detached, and 1 gets no packets. New connections get no answer"],
    ["dip-unhealthy", "203.0.113.10 tcp 80: tcp 80: connection refused", "For 203.0.113.10 (TCP 80), the TCP probe of port 80 failed: connection refused"],
    ["dip-healthy", "2001:db8::1 tcp 80: it was unhealthy for 3.1 s (http 8080 /up: status 500)",
      "It was unhealthy in 2001:db8::1 (TCP 80) for 3.1 s, because the HTTP probe of /up on port 8080 failed: status 500"],
    ["dip-drained", "of all its VIPs", "It gets no new connections from any VIP"],
    ["dip-undrained", "of VIP 203.0.113.10", "It is no longer drained from VIP 203.0.113.10"],
    ["dip-attached", "VM a on host h1, interface t; before VM b on host h2", "VM a runs on host h1, interface t (it was VM b on host h2)"],
    ["dip-policy-set", "tenant -, groups 0, egress_pps 9, egress_bps 0", "It belongs to no tenant, and has no security groups. It may send 9 packets a second"],
    ["group-applied", "rules 1; before: 2", "Now has 1 rule (it had 2)"],
    ["group-deleted", "it had 1 rules", "It had 1 rule"],
    ["vip-applied", "new, of tenant shop: endpoints 1, their DIPs 2, SNAT DIPs 0", "Created for tenant shop with 1 endpoint, 2 backends, no SNAT DIPs"],
    ["vip-applied", "created for tenant shop with 1 endpoint, 1 DIP, 2 SNAT DIPs", "Created for tenant shop with 1 endpoint, 1 backend, 2 SNAT DIPs"],
    ["mux-state", "announcing, before starting", "Its state is announcing (it was starting)"],
    ["snat-pool-exhausted", "64 ports, 56 leased, 8 in quarantine", "56 of 64 ports are leased, and 8 are in quarantine"],
    ["bgp-down-over", "[router 10.0.0.1] after 125000 ms", "Router 10.0.0.1: it lasted 2 min"],
    ["a-future-event", "of 2 things", "Of 2 things"],
  ]) assert.equal(wordingOf({ what, cause }).text, text);
});

test("an event is green only if its fault has ended", () => {
  const cause = "of 1 DIPs 0 are unhealthy, 0 on hosts that are gone, 0 drained";
  const events = [["all-down-over", cause], ["all-down-over", `${cause}, 1 detached, 0 with their port closed: new connections get no answer`],
    ["host-reached", ""], ["entry-passed-over", ""], ["uplink-down-over", ""]];
  assert.deepEqual(events.map(([what, cause]) => wordingOf({ what, cause }).tone), ["ok", "warn", "warn", "warn", "ok"]);
});

const address = (fields) => ({ dip: "10.0.0.1", vm: "vm", state: "attached", health: "healthy", drains: [], vips: ["a", "b"], ...fields });

test("a backend is green only if it is attached, probed, healthy and not drained", () => {
  const others = [{ state: "host-unreachable" }, { state: "pending" }, { state: "stopped" }, { state: "missing-interface" }, { health: null },
    { health: "host-gone" }, { drains: [{ vip: "a" }] }, { state: "draining", drains: [{ vip: null }] }, { state: "drained", drains: [{ vip: null }] }];
  assert.deepEqual([{}, ...others].map((fields) => conditionOf(address(fields)).tone),
    ["ok", "warn", "warn", "warn", "fail", "idle", "fail", "idle", "info", "idle"]);
  assert.deepEqual(others.slice(-2).map((fields) => conditionOf(address(fields)).name), ["draining", "drained"]);
});

test("a dual-stack VM is one row, with the sums of its figures and its worst address in use", () => {
  const [v4, v6] = [address({ open: 2, rates: { bits: 5 } }), address({ dip: "fd00::1", vips: ["c"], open: 1, rates: { bits: 7 } })];
  const others = [address({ dip: "10.0.0.2", vm: "other" }), address({ dip: "10.0.0.3", between: ["10.0.0.1", "10.0.0.2"] })];
  const rows = vmRows([v4, ...others, { ...v6, health: "unhealthy" }]);
  assert.deepEqual(rows.map(({ all }) => all.map(({ dip }) => dip)), [["10.0.0.1", "fd00::1"], ["10.0.0.2"], ["10.0.0.3"]]);
  const [{ open, rates, vips, health }] = rows;
  assert.deepEqual([open, rates.bits, rates.failed, vips, health], [3, 12, undefined, ["a", "b", "c"], "unhealthy"]);
  assert.equal(conditionOf(vmRows([v4, { ...v6, vips: [], health: null }])[0]).name, "healthy");
});

test("a backend's rates hold while an answer repeats, and a restarted counter has none", () => {
  let rows = [];
  const rates = [[1000, 10], [3000, 30], [3000, 30], [4000, 5], [5000, 6]].map(([ms, n]) => {
    rows = withRates(rows, [address({ traffic: { sampled_ms: ms, bytes_in: n, bytes_out: n, begun: n, failed: 0 } })]);
    return rows[0].rates?.bits;
  });
  assert.deepEqual(rates, [undefined, 160, 160, undefined, 16]);
});

test("a backend with one connection a second has a steady rate", () => {
  let rows = [];
  assertSteady(steadyReadings(100).map(({ sampledMs, n }) => {
    rows = withRates(rows, [address({ traffic: { sampled_ms: sampledMs, bytes_in: 0, bytes_out: 0, begun: n, failed: 0 } })]);
    return rows[0].rates?.begun;
  }).slice(WINDOW_MS / 2000 + 1));
});

test("backends sort by numbers within names, with unknown figures last in both directions", () => {
  const rows = [address({ vm: "vm10", rates: { bits: 1 } }), address({ vm: "vm9", health: "unhealthy" }), address({ vm: "vm2", rates: { bits: 5 } })];
  const order = (column, isReversed) => sortRows(rows, column, isReversed).map(({ vm }) => vm).join(" ");
  assert.deepEqual([order("name"), order("bits"), order("bits", true), order("constructor")], ["vm2 vm9 vm10", "vm2 vm10 vm9", "vm10 vm2 vm9", "vm9 vm10 vm2"]);
});
