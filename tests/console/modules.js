// The console's pure modules, without a browser.

import assert from "node:assert/strict";
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import test from "node:test";

// The console has no package.json, so older versions of Node.js would take its files for CommonJS.
const copy = mkdtempSync(`${tmpdir()}/ananta-console-`);
process.on("exit", () => rmSync(copy, { recursive: true }));
cpSync(new URL("../../manager/console", import.meta.url), copy, { recursive: true });
writeFileSync(`${copy}/package.json`, '{"type": "module"}');
const load = (path) => import(`${copy}/${path}`);
const { diffLines } = await load("base/diff.js");
const { findField, formatJson, scanJson } = await load("base/json.js");
const { bitRate, label, percent, withPort } = await load("base/format.js");
const { merge } = await load("base/merge.js");
const { overWindow, WINDOW_MS } = await load("base/rates.js");
const form = await load("views/vips/document.js");
const { conditionOf, sortRows, withRates } = await load("views/backends/rows.js");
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
  assert.equal(form.withProtocol(form.newVip("shop", "public").endpoints[0], "udp").probe, undefined);
});

test("a picked backend gets the port of the others, or else the typed one, or else the VIP's", () => {
  const portOf = (endpoint, typed, dip = "10.0.0.9", stored = WEB) => form.toggleBackend(endpoint, dip, stored, typed).dips.at(-1).port;
  const bare = { ...WEB, dips: [] };
  assert.deepEqual([portOf(WEB, 81), portOf(bare, 81), portOf(bare, ""), portOf({ ...bare, as_is: true }, 81)], [8080, 81, 80, undefined]);
  const mixed = form.withBackend(WEB, 0, { port: 9 });
  assert.equal(portOf(form.toggleBackend(mixed, "10.0.0.1", mixed, ""), "", "10.0.0.1", mixed), 9);
});

test("a new VIP takes a pool that has addresses, and new endpoints have ports and names of their own", () => {
  const pool = (pool, free) => ({ pool, usage: [{ free }] });
  assert.deepEqual([[pool("a", 1), pool("default", 1)], [pool("default", 0), pool("b", 1)], []].map(form.preferredPool), ["default", "b", undefined]);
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

const address = (fields) => ({ dip: "10.0.0.1", vm: "vm", state: "attached", health: "healthy", drains: [], vips: ["a", "b"], ...fields });

test("a backend is green only if it is attached, probed, healthy and not drained", () => {
  const others = [{ state: "host-unreachable" }, { state: "pending" }, { state: "stopped" }, { state: "missing-interface" }, { health: null },
    { health: "host-gone" }, { drains: [{ vip: "a" }] }, { state: "draining", drains: [{ vip: null }] }];
  assert.deepEqual([{}, ...others].map((fields) => conditionOf(address(fields)).tone), ["ok", "warn", "warn", "warn", "fail", "idle", "fail", "idle", "idle"]);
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
