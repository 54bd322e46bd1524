// Rates from readings of counters. Counters rise in whole steps, so two neighbouring readings are too close for a rate:
// at one connection a second, two seconds hold one, two or three. A rate therefore spans a window of readings.

/** @typedef {{ms: number, counters: Record<string, number>}} Reading */

/** A rate is off by at most one step in this time. */
export const WINDOW_MS = 20_000;

/**
 * Moves the window on. It begins anew if the clock or a counter has fallen.
 * @param {Reading[]} readings oldest first @param {Reading} reading
 */
export function withReading(readings, reading) {
  const last = readings.at(-1);
  if (last?.ms === reading.ms) return readings;
  const hasFallen = last && Object.entries(reading.counters).some(([name, value]) => value < last.counters[name]);
  if (!last || hasFallen || reading.ms < last.ms) return [reading];
  const all = [...readings, reading];
  return all.filter((_, i) => i + 1 === all.length || reading.ms - all[i + 1].ms < WINDOW_MS);
}

/** @param {Reading[]} readings */
export const spanOf = (readings) => readings[readings.length - 1].ms - readings[0].ms;

/** Each counter's rise a second. A single reading has none. @param {Reading[]} readings */
export function ratesOf(readings) {
  if (readings.length < 2) return undefined;
  return Object.fromEntries(Object.entries(readings[readings.length - 1].counters).map(([name, value]) =>
    [name, ((value - readings[0].counters[name]) * 1000) / spanOf(readings)]));
}

/** Widens rates over single steps to the window. @param {(number | null)[]} rates @param {number} stepMs */
export const overWindow = (rates, stepMs) =>
  rates.map((rate, i) => {
    const known = rates.slice(Math.max(0, i + 1 - Math.ceil(WINDOW_MS / stepMs)), i + 1).flatMap((other) => other ?? []);
    return rate === null ? null : known.reduce((sum, other) => sum + other) / known.length;
  });
