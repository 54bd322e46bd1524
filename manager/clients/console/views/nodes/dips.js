// A DIP's page, and the cells and tables that list VMs.

import { h } from "../../base/dom.js";
import { bitRate, count, counted, duration, label, packetRate, UNKNOWN } from "../../base/format.js";
import { href } from "../../base/route.js";
import { withNames } from "../../data/names.js";
import { Poll } from "../../data/poll.js";
import { may } from "../../data/session.js";
import { card, empty, facts, heading, loaded, state } from "../../widgets/parts.js";
import { PAGE_ROWS, paged, table } from "../../widgets/table.js";
import { conditionOf, vmRows } from "../backends/rows.js";
import { link, namedLink } from "../links.js";
import { closeButton } from "./closing.js";
import { dipDrainButton } from "./drains.js";

/** @import {Shapes} from "../../data/api.js" */
/** @import {Vm} from "../backends/rows.js" */

/** The part of a health text that follows its state and time. @param {{health_text: string}} dip */
export const causeOf = ({ health_text: text }) => withNames(/: (.*)/.exec(text)?.[1] ?? "");

/** @param {{health: string | null, health_text: string, standby?: boolean}} dip @param {false | "draining" | "drained"} drain */
export function dipHealth(dip, drain) {
  const { health } = dip;
  if (dip.standby) return [state("idle", "Standby"), h("small", { title: dip.health_text }, causeOf(dip))];
  if (health && health !== "healthy") {
    return [state("fail", label(health) + (drain ? `, ${drain}` : "")),
      h("small", { title: dip.health_text }, causeOf(dip))];
  }
  if (drain) return state(drain === "draining" ? "info" : "idle", label(drain));
  return health ? state("ok", "Healthy") : h("span.muted", {}, "Not probed");
}

/** @param {Shapes["Address"]} address */
export function addressHealth(address) {
  const { tone, name } = conditionOf(address);
  return [
    state(tone, label(name) + (["fail", "warn"].includes(tone) && address.drains.length ? `, ${address.state === "draining" ? "draining" : "drained"}` : "")),
    tone === "fail" && h("small", { title: address.health_text }, causeOf(address)),
  ];
}

/** The first address is the name's link, so only the others need their own. @param {Vm} row */
export const vmName = ({ all: [first, ...others] }) => [
  link("dip", first.dip, first.vm),
  h("small", {}, first.dip, first.server && " · server"),
  others.map(({ dip }) => h("small", {}, link("dip", dip))),
];

/** It names the worst address if the others are in another condition. @param {Vm} row */
export function vmHealth(row) {
  const worst = row.all.find(({ dip }) => dip === row.dip) ?? row;
  const differs = row.used.some((address) => conditionOf(address).name !== conditionOf(worst).name);
  return [addressHealth(worst), differs && h("small", {}, `at ${worst.dip}`)];
}

/** @param {Vm} row */
export function vmVips({ all }) {
  const lines = all.filter(({ vips }) => vips.length).map(({ dip, vips }) => h("div", {},
    vips.length > 1 ? h("a", { href: href(["vips"], { dip }) }, counted(vips.length, "VIP")) : namedLink("vip", vips[0])));
  return lines.length ? lines : UNKNOWN;
}

/** @param {Vm[]} rows */
export const vmTable = (rows, showsFlows = false) =>
  table("VMs and servers", rows, (row) => row.all[0].dip, [
    ["Name", vmName, "breakable"],
    ["Health", vmHealth],
    ["Serves", vmVips, "minor"],
    showsFlows && ["Connections", (row) => count(row.flows), "number minor"],
  ]);

/** @param {string} host */
export function dipsOfHost(host, isHost = () => true) {
  const list = new Poll("/v1/addresses", () => (isHost() ? { host, limit: 1000 } : null), { everyMs: 5000, itemsMax: 10_000 });
  return () => card("Backends", null, loaded(list, ({ items }) => (items.length
    ? paged(vmRows(items), "backend", (rows) => vmTable(rows, true))
    : empty("vm", "This host has no backends"))));
}

/** @param {Shapes["AddressDetails"]} address */
function vipCard({ dip, vips, unhealthy, standby, drains }) {
  const all = vips.length > PAGE_ROWS && h("a", { href: href(["vips"], { dip }) }, `All ${count(vips.length)}`);
  return card("VIPs", all, !vips.length ? empty("vip", "No VIP uses this address") : table("VIPs", vips.slice(0, PAGE_ROWS), (vip) => vip, [
    ["VIP", (vip) => namedLink("vip", vip)],
    ["New connections", (vip) => (drains.some((drain) => (drain.vip ?? vip) === vip) ? "None, because of a drain" : "Allowed")],
    [standby ? "Answers as a standby" : "Failing probes", (vip) => unhealthy.filter((failure) => failure.vip === vip).map(({ cause }) => cause).join("; ") || "None"],
  ]));
}

/** @param {Shapes["AddressDetails"]} address */
const refusals = ({ refused }) =>
  refused && refused.length > 0 && card("Refused packets", null, table("Refused packets", refused, (row) => refused.indexOf(row), [
    ["Direction", (row) => label(row.direction)],
    ["Remote", (row) => withNames(row.remote)],
    ["Port", (row) => `${row.protocol} ${row.port ?? ""}`],
    ["Reason", (row) => row.reason],
    ["Last", (row) => `${duration(row.age_s * 1000)} ago`, "minor"],
    ["Packets", (row) => count(row.packets), "number minor"],
  ]));

const FIREWALLS = {
  closed: "Closed. It admits only its tenant, and the ports that its VIPs publish or open",
  open: "Open. It admits everybody",
};

/** @param {Shapes["Address"]} address */
export function firewallOf({ firewall, groups, tenant }) {
  if (groups.length) return h("p", {}, "By the rules of ", groups.map((group, i) => [i > 0 && ", ", link("group", `${tenant}/${group}`, group)]));
  return firewall && FIREWALLS[firewall];
}

/** @param {Shapes["AddressDetails"]} address */
const details = (address) =>
  card("Details", null, facts([
    ["State", label(address.state)],
    ["Health", h("div.row", {}, addressHealth(address))],
    ["Connections", count(address.flows)],
    ["Tenant", link("tenant", address.tenant)],
    ["Network", address.network && link("network", `${address.tenant}/${address.network}`, address.network)],
    ["Shared between", address.between?.map((dip) => h("div", {}, namedLink("dip", dip)))],
    ["Interface", address.interface],
    ["MAC", address.mac],
    ["Moving to", address.move?.to],
    ["Firewall", firewallOf(address)],
    ["Egress limit", [address.egress_pps && packetRate(address.egress_pps), address.egress_bps && bitRate(address.egress_bps)].filter(Boolean).join(", ")],
  ]));

/** @param {string} dip */
export function dipView(dip) {
  const address = new Poll("/v1/addresses/{dip}", () => ({ dip }));
  return () => [
    heading(address.data?.vm ?? dip, address.data && {
      text: [h("span", {}, `${address.data.dip} on`), link("host", address.data.host)],
      actions: may("drain") && [dipDrainButton([address.data], address.data.drains), closeButton(address.data)],
    }),
    loaded(address, (data) => h("div.split", {}, h("div.stack", {}, vipCard(data), refusals(data)), h("div.stack", {}, details(data)))),
  ];
}
