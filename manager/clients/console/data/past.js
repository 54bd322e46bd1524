// Loads the last hour of a view's charts from the gateway. Without it, the charts begin with the view's own samples.

import { overWindow } from "../base/rates.js";
import { Poll } from "./poll.js";
import { setPast } from "./series.js";

const EVERY_MS = 60_000;
/** All other series are rates. */
const GAUGES = ["flows", "leased"];

/**
 * @param {() => {vip?: string, mux?: string, host?: string} | null} subject
 * @param {() => string} prefix of the series' keys
 */
export function loadPast(subject, prefix) {
  return new Poll("/v1/figures", subject, {
    everyMs: EVERY_MS,
    isExtra: true,
    onData({ series, dips, step_ms: stepMs, age_ms: ageMs }, time) {
      /** @param {string} key @param {object} lists */
      const keep = (key, lists) => Object.entries(lists).forEach(([name, values]) =>
        setPast(`${key} ${name}`, GAUGES.includes(name) ? values : overWindow(values, stepMs), time - ageMs, stepMs));
      keep(prefix(), series);
      for (const row of dips) keep(`${prefix()}/${row.endpoint}/${row.dip}`, row.series);
    },
  });
}
