import { h } from "../../base/dom.js";
import { count, counted, label, UNKNOWN } from "../../base/format.js";
import { href, hrefWith, route } from "../../base/route.js";
import { lacksMuxes } from "../../data/alarm.js";
import { Poll } from "../../data/poll.js";
import { may } from "../../data/session.js";
import { icon } from "../../widgets/icons.js";
import { empty, heading, loaded, state } from "../../widgets/parts.js";
import { choiceFilter, PAGE_ROWS, pager, table, textFilter } from "../../widgets/table.js";
import { link } from "../links.js";

/** @import {Result, Shapes} from "../../data/api.js" */

const TONES = /** @type {const} */ ({ healthy: "ok", reduced: "warn", away: "warn", failing: "fail", down: "fail" });

/** @param {{state?: Shapes["VipState"], health?: Shapes["VipHealth"]}} vip */
export function vipState(vip) {
  if (vip.state === "healthy" && lacksMuxes()) return state("fail", "No mux");
  return vip.state && state(TONES[vip.state], label((vip.state === "away" && vip.health?.away) || vip.state));
}

/** @param {Result<"/v1/vips">} page */
function vipTable({ items, next }) {
  if (!items.length && !next) {
    return Object.keys(route().query).length
      ? empty("search", "No VIP matches", null, h("a.button", { href: href(["vips"]) }, "Clear the filters"))
      : empty("vip", "No VIPs yet", "A VIP is an address whose connections Ananta spreads over your backends.");
  }
  return [
    table("VIPs", /** @type {Shapes["VipBrief"][]} */ (items), (row) => row.vip, [
      ["Address", (row) => link("vip", row.vip)],
      ["Name", (row) => row.name ?? UNKNOWN],
      ["State", vipState],
      ["Tenant", (row) => row.tenant, "minor"],
      ["Ports", (row) => row.ports.replaceAll(",", ", ") || UNKNOWN, "minor"],
      ["DIPs serving", ({ health }) => (health.dips ? `${count(health.dips_fit)} of ${count(health.dips)}` : UNKNOWN), "number minor"],
      ["SNAT DIPs", (row) => count(row.n_snat_dips || null), "number minor"],
    ]),
    pager(counted(items.length, "VIP"), next),
  ];
}

/** A filter that a link has set. @param {string} name */
function linkedFilter(name) {
  const value = route().query[name];
  return value && h("a.chip", { href: hrefWith({ [name]: null, cursor: null }), title: "Remove this filter" }, `${label(name)}: ${value} ×`);
}

export function vipList() {
  const page = new Poll("/v1/vips", () => {
    const { q, show, tenant, pool, dip, selector, cursor } = route().query;
    return { brief: true, limit: PAGE_ROWS, q: q?.trim(), trouble: show === "trouble", tenant, pool, dip, selector, cursor };
  }, { everyMs: 5000, keep: true });
  return () => [
    heading("VIPs", { actions: may("apply") && h("a.button.primary", { href: href(["new-vip"]) }, icon("plus"), "New VIP") }),
    h("div.card", {},
      h("header.row.filters", {},
        textFilter("q", "Address, name or tenant"),
        choiceFilter("show", "State", { "": "All states", trouble: "Not healthy" }),
        ["tenant", "pool", "dip", "selector"].map(linkedFilter)),
      loaded(page, vipTable)),
  ];
}
