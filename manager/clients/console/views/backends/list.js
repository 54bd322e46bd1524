// All backends in one table. The gateway lists them by address, so the browser loads all pages and sorts them itself.

import { h } from "../../base/dom.js";
import { bitRate, count, perSecond } from "../../base/format.js";
import { href, route } from "../../base/route.js";
import { Poll } from "../../data/poll.js";
import { isTenant, may, seesVips } from "../../data/session.js";
import { empty, heading, loaded, notice, state } from "../../widgets/parts.js";
import { choiceFilter, paged, table, textFilter } from "../../widgets/table.js";
import { link } from "../links.js";
import { vmHealth, vmName, vmVips } from "../nodes/dips.js";
import { dipDrainButton } from "../nodes/drains.js";
import { conditionOf, sortRows, vmRows, withRates } from "./rows.js";

/** @import {Row, Vm} from "./rows.js" */

const ITEMS_MAX = 10_000;
/** @type {Record<string, ((row: Vm) => boolean) | undefined>} */
const FILTERS = {
  trouble: (row) => ["fail", "warn"].includes(conditionOf(row).tone),
  drained: (row) => row.all.some(({ drains }) => drains.length > 0),
  unused: (row) => !row.vips.length,
};

/** @param {Row} row */
const failuresOf = ({ rates }) => (rates?.failed ? state("fail", perSecond(rates.failed)) : perSecond(rates?.failed));

/** @param {Vm} row */
const actionOf = ({ used }) => used.length > 0 && dipDrainButton(used, used.flatMap(({ drains }) => drains));

/** @param {Vm[]} rows */
function backendTable(rows) {
  return table("Backends", rows, (row) => row.all[0].dip, [
    ["Name", vmName, "breakable", "name"],
    ["Host", (row) => link("host", row.host), "minor", "host"],
    !isTenant() && ["Tenant", (row) => link("tenant", row.tenant), "minor", "tenant"],
    ["Health", vmHealth, "", "health"],
    ["Serves", vmVips, "minor", "vips"],
    ["Open", (row) => count(row.open), "number minor", "open"],
    ["New", (row) => perSecond(row.rates?.begun), "number minor", "begun"],
    ["Failed", failuresOf, "number minor", "failed"],
    ["Traffic", (row) => bitRate(row.rates?.bits), "number minor", "bits"],
    may("drain") && ["Action", actionOf, "number"],
  ], "health");
}

/** @param {string} [tenant] */
export function backendCard(tenant) {
  /** @type {Row[]} */
  let rows = [];
  /** Sorting thousands is too slow for every redraw. @type {{hash: string, rows: Vm[]} | undefined} */
  let sorted;
  const args = () => ({ tenant, q: route().query.q?.trim(), traffic: seesVips(), limit: 1000 });
  const list = new Poll("/v1/addresses", args, {
    keep: true,
    itemsMax: ITEMS_MAX,
    onData({ items }) {
      rows = withRates(rows, items);
      sorted = undefined;
    },
  });

  function page() {
    const { q, show = "", sort = "health", reverse } = route().query;
    if (sorted?.hash !== location.hash) {
      const passes = Object.hasOwn(FILTERS, show) && FILTERS[show];
      const vms = vmRows(rows);
      sorted = { hash: location.hash, rows: sortRows(passes ? vms.filter(passes) : vms, sort, Boolean(reverse)) };
    }
    const total = sorted.rows.length;
    if (!total && (q || show)) {
      return empty("search", "No backend matches", null,
        h("a.button", { href: href(route().path) }, "Clear the filters"));
    }
    if (!total) {
      return empty("vm", tenant ? "No VM or server is assigned to this tenant" : "No VMs or servers yet",
        "An operator attaches them to hosts, and assigns them to tenants.");
    }
    return paged(sorted.rows, "backend", backendTable);
  }

  return () => h("div.card", { key: "backends" },
    h("header.row.filters", {},
      textFilter("q", "Name or address"),
      choiceFilter("show", "State",
        { "": "All states", trouble: "Not healthy", drained: "Draining or drained", unused: "In no VIP" })),
    list.data?.next && h("div.padded", {},
      notice("warn", `Only the first ${count(rows.length)} addresses are sorted. Use the filter to find others.`)),
    loaded(list, page));
}

export function backendList() {
  const content = backendCard();
  return () => [
    heading("Backends", { text: "VMs and servers, with their addresses (DIPs) and their traffic through all VIPs." }),
    content(),
  ];
}
