// The private networks of tenants, and a network's page with its members and VIPs.

import { h } from "../base/dom.js";
import { count, counted, label, UNKNOWN } from "../base/format.js";
import { href, route } from "../base/route.js";
import { Poll } from "../data/poll.js";
import { isTenant, may } from "../data/session.js";
import { icon } from "../widgets/icons.js";
import { card, empty, facts, heading, loaded, prose, state } from "../widgets/parts.js";
import { PAGE_ROWS, pager, table } from "../widgets/table.js";
import { link } from "./links.js";

/** @import {Shapes} from "../data/api.js" */
/** @typedef {NonNullable<Shapes["Network"]["status"]>} Status */
/** @typedef {(kind: string, address: string) => import("../base/dom.js").Child} AddressLink */

const EVERY_MS = 5000;

/** @param {Shapes["NetworkListed"][]} networks @param {boolean} showsTenant */
export const networkTable = (networks, showsTenant) =>
  table("Networks", networks, (row) => `${row.tenant}/${row.network}`, [
    ["Name", (row) => link("network", `${row.tenant}/${row.network}`, row.network), "breakable"],
    showsTenant && ["Tenant", (row) => link("tenant", row.tenant), "breakable"],
    ["Subnets", (row) => row.subnets.join(", ")],
    ["Addresses in use", (row) => count(row.status?.addresses), "number minor"],
  ]);

export function networkList() {
  const page = new Poll("/v1/networks", () => ({ limit: PAGE_ROWS, cursor: route().query.cursor }),
    { everyMs: EVERY_MS, keep: true });
  return () => [
    heading("Networks", { text: "A network's VMs reach each other. Others reach them only through public VIPs." }),
    card("Private networks", null, loaded(page, ({ items, next }) => {
      if (!items.length && !next) {
        return empty("router", "No private networks yet", prose("`anantactl network create` makes one."));
      }
      const showsTenant = !isTenant() || items.some(({ tenant }) => tenant !== items[0].tenant);
      return [networkTable(items, showsTenant), pager(counted(items.length, "network"), next)];
    })),
  ];
}

/** @param {Status["members"]} members @param {AddressLink} addressLink */
function memberTable(members, addressLink) {
  if (!members.length) {
    return empty("vm", "This network has no members", prose("A VM joins it by `anantactl vm start --network`."));
  }
  const cursor = Number(route().query.cursor);
  const first = cursor > 0 && cursor < members.length ? cursor : 0;
  const rows = members.slice(first, first + PAGE_ROWS);
  return [
    table("Members", rows, (row) => row.address, [
      ["Address", (row) => addressLink("dip", row.address), "breakable"],
      ["VM", (row) => row.vm, "breakable"],
      ["Host", (row) => link("host", row.host), "minor"],
      ["State", (row) => state(row.state === "stopped" ? "idle" : "ok", label(row.state))],
    ]),
    pager(counted(rows.length, "address", "addresses"),
      first + PAGE_ROWS < members.length ? String(first + PAGE_ROWS) : null),
  ];
}

/** @param {Status["vips"]} vips @param {AddressLink} addressLink */
function vipTable(vips, addressLink) {
  if (!vips.length) return empty("vip", "No VIP uses this network");
  return table("VIPs", vips, (row) => `${row.private} ${row.address}`, [
    ["Address", (row) => (row.private ? addressLink("vip", row.address) : link("vip", row.address)), "breakable"],
    ["Name", (row) => row.name ?? UNKNOWN, "breakable"],
    ["Clients", (row) => (row.private ? "Members only" : "Public")],
  ]);
}

/** @param {Shapes["Network"]} network */
const details = ({ subnets, dns = [], routes = [], outside }) =>
  facts([
    ["Subnets", subnets.map((subnet) => h("div", {}, subnet))],
    ["Resolvers", dns.join(", ")],
    ["Routes", routes.length > 0 && routes.map(({ prefix, via }) => h("div", {}, `${prefix} via ${via}`))],
    ["Way out", outside ? "SNAT, a floating IP or the host's outside address" : "Only by SNAT or a floating IP"],
  ]);

/** @param {string} tenant */
export function networkView(tenant, name = "") {
  const network = new Poll("/v1/networks/{tenant}/{network}", () => ({ tenant, network: name }), { everyMs: EVERY_MS });
  /** @type {AddressLink} */
  const addressLink = (kind, address) => link(kind, `${address}%${name}@${tenant}`, address);
  return () => [
    heading(name, {
      parent: ["Networks", href(["networks"])],
      text: ["Tenant", link("tenant", tenant)],
      actions: network.data && may("apply") &&
        h("a.button.primary", { href: href(["new-vip"], { tenant, in: name }) }, icon("plus"), "New private VIP"),
    }),
    loaded(network, (data) => h("div.split", {},
      h("div.stack", {},
        card("Members", null, memberTable(data.status?.members ?? [], addressLink)),
        card("VIPs", null, vipTable(data.status?.vips ?? [], addressLink))),
      h("div.stack", {}, card("Details", null, details(data))))),
  ];
}
