// A tenant's usage in one month, by which it is billed.

import { h } from "../base/dom.js";
import { counted, scaled } from "../base/format.js";
import { route } from "../base/route.js";
import { Poll } from "../data/poll.js";
import { card, empty, loaded, notice, tiles } from "../widgets/parts.js";
import { choiceFilter, table } from "../widgets/table.js";

/** @import {Shapes} from "../data/api.js" */
/** @import {Column} from "../widgets/table.js" */

const EVERY_MS = 60_000;
const MONTHS = 13;
const VMS_SHOWN = 100;

const FIGURES = /** @type {const} */ ([
  ["To the Internet", "internet_bytes_out"],
  ["From the Internet", "internet_bytes_in"],
  ["To the site", "site_bytes_out"],
  ["From the site", "site_bytes_in"],
]);

function monthChoices() {
  const now = new Date();
  const month = (/** @type {number} */ back) => new Date(Date.UTC(now.getUTCFullYear(), now.getUTCMonth() - back)).toISOString().slice(0, 7);
  return Object.fromEntries(Array.from({ length: MONTHS }, (_, back) => (back ? [month(back), month(back)] : ["", "This month"])));
}

/** @param {Shapes["Usage"][]} vms */
function usageOf(vms) {
  if (!vms.length) return empty("pool", "No traffic in this month");
  const largest = [...vms].sort((a, b) => b.internet_bytes_out - a.internet_bytes_out).slice(0, VMS_SHOWN);
  return [
    tiles(FIGURES.map(([title, key]) => [title, scaled(vms.reduce((sum, vm) => sum + vm[key], 0), "B")])),
    table("Usage", largest, (vm) => `${vm.vm} ${vm.address}`, [
      ["VM", (vm) => vm.vm],
      ["Address", (vm) => vm.address, "minor"],
      ...FIGURES.map(([title, key]) => /** @type {Column<Shapes["Usage"]>} */ ([title, (vm) => scaled(vm[key], "B"), "number"])),
    ]),
    vms.length > VMS_SHOWN && h("p.padded", {}, `The table has the ${VMS_SHOWN} largest senders. The sums cover all ${counted(vms.length, "VM")}.`),
  ];
}

/** @param {string} tenant */
export function usageCard(tenant) {
  const usage = new Poll("/v1/usage", () => ({ tenant, vms: true, month: route().query.month || "this" }), { everyMs: EVERY_MS });
  return () =>
    card("Traffic", choiceFilter("month", "Month", monthChoices()), loaded(usage, ({ items, hosts_missing: missing, warnings }) => [
      missing > 0 && notice("warn", `The figures lack ${counted(missing, "host")} that did not answer.`),
      warnings.map((text) => notice("warn", text)),
      usageOf(items),
    ]));
}
