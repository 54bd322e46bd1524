// Turns a VIP's counters into series. Their keys begin with "VIP", "VIP/ENDPOINT" or "VIP/ENDPOINT/DIP".

import { latest, record, recordRates } from "../../data/series.js";

/** @typedef {import("../../data/api.js").Shapes["VipStatus"]} Status */

/** UDP without an answer is no failure. @param {import("../../data/api.js").Shapes["VipEndpointCounts"]["dips"][number]} c @param {string} protocol */
export const failures = (c, protocol) => c.refused + c.incomplete + c.denied + c.limited + (protocol === "tcp" ? c.unanswered : 0);

/** @param {{bytes_in: number, bytes_out: number}} counts */
const bits = (counts) => (counts.bytes_in + counts.bytes_out) * 8;

/** @param {Status} status @param {number} time */
export function sampleVip({ vip, version, traffic, totals, sampled_ms: sampledMs }, time) {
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
  for (const endpoint of traffic.endpoints) {
    const key = `${vip}/${endpoint.name}`;
    recordRates(key, sample, { bits: bits(endpoint), begun: endpoint.begun });
    for (const counts of endpoint.dips) {
      const dipKey = `${key}/${counts.dip}`;
      recordRates(dipKey, sample, { bits: bits(counts), begun: counts.begun, failed: failures(counts, endpoint.protocol) });
      const [part, whole] = [latest(`${dipKey} bits`), latest(`${key} bits`)];
      if (part !== undefined && whole !== undefined) record(`${dipKey} share`, time, whole && Math.min(1, part / whole));
    }
  }
}
