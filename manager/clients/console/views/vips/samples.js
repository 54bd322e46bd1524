// Turns a VIP's counters into series. Their keys begin with "VIP", "VIP/ENDPOINT" or "VIP/ENDPOINT/DIP".

import { latest, record, recordRates } from "../../data/series.js";

/** @typedef {import("../../data/api.js").Shapes["VipStatus"]} Status */

const IDLE = { begun: 0, open: 0, bytes_in: 0, bytes_out: 0, refused: 0, incomplete: 0, denied: 0, limited: 0, unanswered: 0 };

/** Hosts omit what has had no traffic, so absent counters are zero if all hosts have answered. @param {Status} status @param {string} name */
export function endpointCounts({ traffic }, name) {
  const absent = traffic?.hosts_missing === 0 ? IDLE : undefined;
  const counts = traffic?.endpoints.find((endpoint) => endpoint.name === name);
  const dips = new Map(counts?.dips.map((row) => [row.dip, row]));
  return { sum: counts ?? absent, of: (/** @type {string} */ dip) => dips.get(dip) ?? absent };
}

/** UDP without an answer is no failure. @param {typeof IDLE} c @param {string} protocol */
const failures = (c, protocol) => c.refused + c.incomplete + c.denied + c.limited + (protocol === "tcp" ? c.unanswered : 0);

/** @param {{bytes_in: number, bytes_out: number}} counts */
const bits = (counts) => (counts.bytes_in + counts.bytes_out) * 8;

/** @param {Status} status @param {number} time */
export function sampleVip(status, time) {
  const { vip, version, traffic, totals, sampled_ms: sampledMs } = status;
  if (!traffic || !totals) return;
  // The sums jump when a host answers again, or the list of DIPs changes.
  const sample = { time, sampledMs, source: `${version} ${traffic.hosts_missing}` };
  const parts = [totals.inbound, totals.snat, ...traffic.vm];
  recordRates(vip, sample, {
    in: parts.reduce((sum, part) => sum + part.bytes_in * 8, 0),
    out: parts.reduce((sum, part) => sum + part.bytes_out * 8, 0),
    begun: totals.inbound.begun,
    failed: totals.failed,
    outbound: totals.snat.begun,
  });
  for (const endpoint of status.endpoints) {
    const key = `${vip}/${endpoint.name}`;
    const { sum, of } = endpointCounts(status, endpoint.name);
    if (sum) recordRates(key, sample, { bits: bits(sum), begun: sum.begun });
    for (const { dip } of endpoint.dips) {
      const counts = of(dip);
      if (!counts) continue;
      const dipKey = `${key}/${dip}`;
      const since = recordRates(dipKey, sample, { bits: bits(counts), begun: counts.begun, failed: failures(counts, endpoint.protocol) });
      const [part, whole] = [latest(`${dipKey} bits`), latest(`${key} bits`)];
      if (part !== undefined && whole !== undefined) record(`${dipKey} share`, time, whole && Math.min(1, part / whole), since);
    }
  }
}
