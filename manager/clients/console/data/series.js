// The history behind the charts: this tab's own samples, and the gateway's coarser ones for the times that those do not
// cover.

import { ratesOf, spanOf, WINDOW_MS, withReading } from "../base/rates.js";

/** @typedef {{time: number, value: number}} Point */

export const KEPT_MS = 600_000;
/** Samples that are further apart have no line between them. */
export const GAP_MS = 15_000;
/** Over a shorter time, as between two views, a few packets would look like a spike. */
const INTERVAL_MIN_MS = 1000;

/** @type {Map<string, Point[]>} */
const series = new Map();
/** @type {Map<string, {points: Point[], loadedAt: number}>} */
const pasts = new Map();
/** @type {Map<string, {time: number, readings: import("../base/rates.js").Reading[], source: string, began: number}>} */
const windows = new Map();

/** @param {string} key */
const samplesOf = (key) => series.get(key) ?? [];

/**
 * @param {string} key
 * @param {(number | null)[]} values oldest first
 * @param {number} end the time of the last one
 * @param {number} stepMs
 */
export function setPast(key, values, end, stepMs) {
  const points = values.flatMap((value, i) =>
    (value === null ? [] : { time: end - (values.length - 1 - i) * stepMs, value }));
  pasts.set(key, { points, loadedAt: end });
}

/** @param {string} key */
export function pointsOf(key) {
  const own = samplesOf(key);
  let next = 0;
  const past = (pasts.get(key)?.points ?? []).filter(({ time }) => {
    while (next < own.length && own[next].time < time) next++;
    const isCovered = next > 0 && next < own.length && own[next].time - own[next - 1].time <= GAP_MS;
    return !isCovered && own[next]?.time !== time;
  });
  return [...past, ...own].sort((a, b) => a.time - b.time);
}

/** @param {Point[]} points @param {number} time */
export const valueAt = (points, time) => points.filter((point) => point.time <= time && point.time > time - GAP_MS).at(-1)?.value;

/** @param {string} key */
export function latest(key) {
  const last = samplesOf(key).at(-1);
  return last && last.time > Date.now() - GAP_MS ? last.value : undefined;
}

/**
 * @param {string} key @param {number} time @param {number | null | undefined} value
 * @param {number} since the value also replaces those after this time
 */
export function record(key, time, value, since = time) {
  if (typeof value !== "number" || !Number.isFinite(value)) return;
  const kept = samplesOf(key).filter((point) => point.time > time - KEPT_MS);
  series.set(key, [...kept.map((point) => (point.time > since ? { ...point, value } : point)), { time, value }]);
}

/**
 * Records each counter's rate as "KEY NAME". The first rates of a window are rough, so each replaces the earlier ones
 * until the window is full. A window begins anew when the source changes.
 * @param {string} key
 * @param {{time: number, sampledMs: number | null | undefined, source?: string}} sample `time` is by the browser's clock, and `sampledMs` by
 *   that of the counters. `source` identifies what a sum consists of
 * @param {Record<string, number>} counters
 * @returns {number} the `since` for values that are derived from these rates
 */
export function recordRates(key, { time, sampledMs, source = "" }, counters) {
  const before = windows.get(key);
  if (!sampledMs || (before && time - before.time < INTERVAL_MIN_MS)) return time;
  const earlier = before?.source === source && time - before.time <= GAP_MS ? before.readings : [];
  const readings = withReading(earlier, { ms: sampledMs, counters });
  const began = before && readings.length > 1 ? before.began : time;
  windows.set(key, { time, readings, source, began });
  const since = earlier.length > 1 && spanOf(earlier) < WINDOW_MS ? began : time;
  for (const [name, rate] of Object.entries(ratesOf(readings) ?? {})) record(`${key} ${name}`, time, rate, since);
  return since;
}

/** Forgets the series that have had no sample since a time. @param {number} time */
export function forgetBefore(time) {
  for (const [key, points] of series) if (points[points.length - 1].time < time) series.delete(key);
  for (const [key, past] of pasts) if (past.loadedAt < time) pasts.delete(key);
  for (const [key, last] of windows) if (last.time < time) windows.delete(key);
}
