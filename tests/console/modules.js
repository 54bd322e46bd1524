// The console's pure modules, without a browser.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import test from "node:test";

// The console has no package.json, so older versions of Node.js would take its files for CommonJS.
const load = (path) => import(`data:text/javascript;base64,${readFileSync(new URL(`../../manager/console/${path}`, import.meta.url), "base64")}`);
const { diffLines } = await load("base/diff.js");
const { findField, formatJson, scanJson } = await load("base/json.js");
const { bitRate, label, percent, withPort } = await load("base/format.js");
const { GAP_MS, KEPT_MS, pointsOf, record, recordRates } = await load("data/series.js");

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

test("a series is bounded", () => {
  for (let time = 0; time < 2 * KEPT_MS; time += 2000) record("flows", time, 1);
  assert.equal(pointsOf("flows").length, KEPT_MS / 2000);
});

test("figures round at the edges of their units, and unknown ones are not zero", () => {
  assert.deepEqual([0, 999.4, 999.6, 12.34e9, null].map(bitRate), ["0 bit/s", "999 bit/s", "1 kbit/s", "12.3 Gbit/s", "–"]);
  assert.deepEqual([0, 0.001, 1, NaN].map(percent), ["0%", "<1%", "100%", "–"]);
  assert.deepEqual([label("dips-down"), withPort("::1", 80)], ["DIPs down", "[::1]:80"]);
});
