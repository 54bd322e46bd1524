// The history behind the charts. The cluster stores none, so it begins when a view opens, and lives in this tab's memory.

/** @typedef {{time: number, value: number}} Point */

export const KEPT_MS = 600_000;
/** Samples that are further apart have no line between them. */
export const GAP_MS = 10_000;
/** Over a shorter time, as between two views, a few packets would look like a spike. */
const INTERVAL_MIN_MS = 1000;

/** @type {Map<string, Point[]>} */
const series = new Map();
/** @type {Map<string, {time: number, sampledMs: number, counters: Record<string, number>, source: string}>} */
const baselines = new Map();

/** @param {string} key */
export const pointsOf = (key) => series.get(key) ?? [];

/** @param {Point[]} points @param {number} time */
export const valueAt = (points, time) => points.filter((point) => point.time <= time && point.time > time - GAP_MS).at(-1)?.value;

/** @param {string} key */
export function latest(key) {
  const last = pointsOf(key).at(-1);
  return last && last.time > Date.now() - GAP_MS ? last.value : undefined;
}

/** @param {string} key @param {number} time @param {number | null | undefined} value */
export function record(key, time, value) {
  if (typeof value !== "number" || !Number.isFinite(value)) return;
  series.set(key, [...pointsOf(key).filter((point) => point.time > time - KEPT_MS), { time, value }]);
}

/** The gateway repeats a costly answer, and its rate holds meanwhile. @param {string} key @param {number} since @param {number} time */
function hold(key, since, time) {
  const last = pointsOf(key).at(-1);
  if (last?.time === since) record(key, time, last.value);
}

/**
 * Records each counter's rate as "KEY NAME". If a counter has fallen or the source has changed, the sample only sets a new baseline.
 * @param {string} key
 * @param {{time: number, sampledMs: number | null | undefined, source?: string}} sample `time` is by the browser's clock, and `sampledMs` by
 *   that of the counters. `source` identifies what a sum consists of
 * @param {Record<string, number>} counters
 */
export function recordRates(key, { time, sampledMs, source = "" }, counters) {
  const before = baselines.get(key);
  if (!sampledMs || (before && time - before.time < INTERVAL_MIN_MS)) return;
  baselines.set(key, { time, sampledMs, counters, source });
  if (!before || source !== before.source || sampledMs < before.sampledMs || time - before.time > GAP_MS) return;
  if (sampledMs === before.sampledMs) return Object.keys(counters).forEach((name) => hold(`${key} ${name}`, before.time, time));
  const entries = Object.entries(counters);
  if (entries.some(([name, value]) => value < before.counters[name])) return;
  for (const [name, value] of entries) record(`${key} ${name}`, time, ((value - before.counters[name]) * 1000) / (sampledMs - before.sampledMs));
}

/** Forgets the series that have had no sample since a time. @param {number} time */
export function forgetBefore(time) {
  for (const [key, points] of series) if (points[points.length - 1].time < time) series.delete(key);
  for (const [key, baseline] of baselines) if (baseline.time < time) baselines.delete(key);
}
