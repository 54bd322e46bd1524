// What lists of backends show for an address, and in which order.

import { ratesOf, withReading } from "../../base/rates.js";

/** @typedef {import("../../data/api.js").Shapes["Address"]} Address */
/** @typedef {Address & {readings?: import("../../base/rates.js").Reading[], rates?: Record<string, number>}} Row */
/** @typedef {{tone: import("../../widgets/parts.js").Tone, name: string}} Condition */

const WORST_FIRST = ["fail", "warn", "idle", "info", "ok"];
const NAMES = new Intl.Collator("en", { numeric: true });

/**
 * A probe's last verdict counts only while the VM is attached and its host answers.
 * @param {Address} address @returns {Condition}
 */
export function conditionOf({ state, health, standby, drains, vips }) {
  if (state === "stopped") return { tone: vips.length ? "warn" : "idle", name: state };
  if (health === "unknown") return { tone: "warn", name: health };
  if (health && health !== "healthy" && !standby) return { tone: "fail", name: health };
  if (state === "pending" || state === "host-unreachable") return { tone: "warn", name: state };
  if (state !== "attached" && state !== "draining") return { tone: "fail", name: state };
  if (drains.length) {
    const isEverywhere = drains.some(({ vip }) => vip === null) ||
      vips.every((vip) => drains.some((drain) => drain.vip === vip));
    return { tone: "idle", name: isEverywhere ? "drained" : "partly drained" };
  }
  if (standby) return { tone: "idle", name: "standby" };
  if (health) return { tone: "ok", name: health };
  return { tone: "idle", name: vips.length ? "not probed" : "unused" };
}

/** @param {Row[]} before @param {Address[]} addresses @returns {Row[]} */
export function withRates(before, addresses) {
  const earlier = new Map(before.map((row) => [row.dip, row.readings]));
  return addresses.map((address) => {
    if (!address.traffic) return address;
    const { sampled_ms: ms, bytes_in, bytes_out, begun, failed } = address.traffic;
    const counters = { bits: (bytes_in + bytes_out) * 8, begun, failed };
    const readings = withReading(earlier.get(address.dip) ?? [], { ms, counters });
    return { ...address, readings, rates: ratesOf(readings) };
  });
}

/**
 * The largest figures and the worst conditions come first.
 * @type {Record<string, (row: Row) => string | number | undefined>}
 */
const KEYS = {
  name: (row) => row.vm,
  host: (row) => row.host,
  tenant: (row) => row.tenant ?? undefined,
  health: (row) => `${WORST_FIRST.indexOf(conditionOf(row).tone)} ${conditionOf(row).name}`,
  vips: (row) => row.vips.length,
  open: (row) => row.traffic?.open,
  begun: (row) => row.rates?.begun,
  failed: (row) => row.rates?.failed,
  bits: (row) => row.rates?.bits,
};

/**
 * Unknown values come last in both directions, and equal ones keep their order.
 * @param {Row[]} rows @param {string} column @param {boolean} isReversed
 */
export function sortRows(rows, column, isReversed) {
  const keyOf = Object.hasOwn(KEYS, column) ? KEYS[column] : KEYS.health;
  return rows.map((row) => ({ row, key: keyOf(row) })).sort(({ key: a }, { key: b }) => {
    if (a === undefined || b === undefined) return Number(a === undefined) - Number(b === undefined);
    const order = typeof a === "number" ? Number(b) - a : NAMES.compare(a, String(b));
    return isReversed ? -order : order;
  }).map(({ row }) => row);
}
