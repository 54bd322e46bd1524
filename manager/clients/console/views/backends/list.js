// All backends in one table. The gateway lists them by address, so the browser loads all pages and sorts them itself.

import { h } from "../../base/dom.js";
import { bitRate, count, counted, perSecond } from "../../base/format.js";
import { href, route } from "../../base/route.js";
import { Poll } from "../../data/poll.js";
import { isTenant, may, seesVips } from "../../data/session.js";
import { empty, heading, loaded, notice, state } from "../../widgets/parts.js";
import { choiceFilter, PAGE_ROWS, pager, table, textFilter } from "../../widgets/table.js";
import { link } from "../links.js";
import { addressHealth, vipsOf } from "../nodes/dips.js";
import { dipDrainButton } from "../nodes/drains.js";
import { conditionOf, sortRows, withRates } from "./rows.js";

/** @import {Row} from "./rows.js" */

const ITEMS_MAX = 10_000;
/** @type {Record<string, ((row: Row) => boolean) | undefined>} */
const FILTERS = {
  trouble: (row) => ["fail", "warn"].includes(conditionOf(row).tone),
  drained: (row) => row.drains.length > 0,
  unused: (row) => !row.vips.length,
};

/** @param {Row} row */
const nameOf = ({ dip, vm, server }) => [link("dip", dip, vm), h("small", {}, dip, server && " · server")];

/** @param {Row} row */
const failuresOf = ({ rates }) => (rates?.failed ? state("fail", perSecond(rates.failed)) : perSecond(rates?.failed));

/** @param {Row} row */
const actionOf = (row) => row.vips.length + row.drains.length > 0 && dipDrainButton(row, row.drains);

/** @param {Row[]} rows */
function backendTable(rows) {
  return table("Backends", rows, (row) => row.dip, [
    ["Name", nameOf, "breakable", "name"],
    ["Host", (row) => link("host", row.host), "minor", "host"],
    !isTenant() && ["Tenant", (row) => link("tenant", row.tenant), "minor", "tenant"],
    ["Health", addressHealth, "", "health"],
    ["Serves", vipsOf, "minor", "vips"],
    ["Open", (row) => count(row.traffic?.open), "number minor", "open"],
    ["New", (row) => perSecond(row.rates?.begun), "number minor", "begun"],
    ["Failed", failuresOf, "number minor", "failed"],
    ["Traffic", (row) => bitRate(row.rates?.bits), "number", "bits"],
    may("drain") && ["Action", actionOf, "number"],
  ], "health");
}

/** @param {string} [tenant] */
export function backendCard(tenant) {
  /** @type {Row[]} */
  let rows = [];
  /** Sorting thousands is too slow for every redraw. @type {{hash: string, rows: Row[]} | undefined} */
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
    const { q, show = "", sort = "health", reverse, cursor } = route().query;
    if (sorted?.hash !== location.hash) {
      const passes = Object.hasOwn(FILTERS, show) && FILTERS[show];
      sorted = { hash: location.hash, rows: sortRows(passes ? rows.filter(passes) : rows, sort, Boolean(reverse)) };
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
    const first = Number(cursor) > 0 && Number(cursor) < total ? Number(cursor) : 0;
    const end = Math.min(first + PAGE_ROWS, total);
    return [
      backendTable(sorted.rows.slice(first, end)),
      pager(total > PAGE_ROWS ? `${count(first + 1)}–${count(end)} of ${count(total)}` : counted(total, "backend"),
        end < total ? String(end) : null),
    ];
  }

  return () => h("div.card", { key: "backends" },
    h("header.row.filters", {},
      textFilter("q", "Name or address"),
      choiceFilter("show", "State",
        { "": "All states", trouble: "Not healthy", drained: "Drained", unused: "In no VIP" })),
    list.data?.next && h("div.padded", {},
      notice("warn", `Only the first ${count(rows.length)} addresses are sorted. Use the filter to find others.`)),
    loaded(list, page));
}

export function backendList() {
  const content = backendCard();
  return () => [
    heading("Backends", { text: "The addresses of VMs and servers (DIPs), with their traffic through all VIPs." }),
    content(),
  ];
}
