// What lists of backends show for an address or a VM, and in which order.

import { ratesOf, withReading } from "../../base/rates.js";

/** @typedef {import("../../data/api.js").Shapes["Address"]} Address */
/** @typedef {import("../../base/rates.js").Reading} Reading */
/** @typedef {Address & {readings?: Reading[], rates?: Record<string, number | undefined>, open?: number}} Row */
/** @typedef {Row & {all: Row[], used: Row[]}} Vm `used` has the addresses that are in a VIP or drained */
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
  if (!["attached", "draining", "drained"].includes(state)) return { tone: "fail", name: state };
  if (drains.length) {
    const isEverywhere = drains.some(({ vip }) => vip === null) ||
      vips.every((vip) => drains.some((drain) => drain.vip === vip));
    if (isEverywhere && state === "draining") return { tone: "info", name: state };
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
    return { ...address, readings, rates: ratesOf(readings), open: address.traffic.open };
  });
}

/**
 * Gathers the addresses of each VM or server. A shared address belongs to several VMs, so it stays alone.
 * @template {{vm: string, host: string, state?: string, between?: string[]}} T
 * @param {T[]} addresses
 */
export function groupByVm(addresses) {
  /** @type {Map<string | T, T[]>} */
  const groups = new Map();
  for (const address of addresses) {
    const key = address.between || address.state === "shared" ? address : `${address.host} ${address.vm}`;
    groups.set(key, [...(groups.get(key) ?? []), address]);
  }
  return [...groups.values()];
}

/**
 * Makes one row for each VM or server, with the sums of its figures and the condition of its worst address in use.
 * @param {Row[]} addresses @returns {Vm[]}
 */
export const vmRows = (addresses) => groupByVm(addresses).map((all) => {
  const used = all.filter(({ vips, drains }) => vips.length + drains.length > 0);
  const [worst] = sortRows(used.length ? used : all, "health", false);
  /** @param {(address: Row) => number | null | undefined} figure */
  const sum = (figure) => {
    const known = all.flatMap((address) => figure(address) ?? []);
    return known.length ? known.reduce((a, b) => a + b) : undefined;
  };
  return {
    ...worst, all, used,
    vips: [...new Set(all.flatMap(({ vips }) => vips))],
    flows: sum(({ flows }) => flows) ?? null,
    open: sum(({ open }) => open),
    rates: Object.fromEntries(["bits", "begun", "failed"].map((name) => [name, sum(({ rates }) => rates?.[name])])),
  };
});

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
  open: (row) => row.open,
  begun: (row) => row.rates?.begun,
  failed: (row) => row.rates?.failed,
  bits: (row) => row.rates?.bits,
};

/**
 * Unknown values come last in both directions, and equal ones keep their order.
 * @template {Row} T
 * @param {T[]} rows @param {string} column @param {boolean} isReversed
 */
export function sortRows(rows, column, isReversed) {
  const keyOf = Object.hasOwn(KEYS, column) ? KEYS[column] : KEYS.health;
  return rows.map((row) => ({ row, key: keyOf(row) })).sort(({ key: a }, { key: b }) => {
    if (a === undefined || b === undefined) return Number(a === undefined) - Number(b === undefined);
    const order = typeof a === "number" ? Number(b) - a : NAMES.compare(a, String(b));
    return isReversed ? -order : order;
  }).map(({ row }) => row);
}
