// The console's routes. A view is a function that starts its polls, and returns the function that describes it.

import { h } from "../base/dom.js";
import { isTenant, may, seesNodes, seesVips, session } from "../data/session.js";
import { backendList } from "../views/backends/list.js";
import { documentEditor } from "../views/editing/documents.js";
import { eventsView } from "../views/events/events.js";
import { explainView } from "../views/explain.js";
import { GROUP, groupList, groupView } from "../views/groups.js";
import { NETWORK, networkList, networkView } from "../views/networks.js";
import { dipView } from "../views/nodes/dips.js";
import { hostList, hostView } from "../views/nodes/hosts.js";
import { muxList, muxView } from "../views/nodes/muxes.js";
import { serverList, serverView } from "../views/nodes/servers.js";
import { overview } from "../views/overview/overview.js";
import { POOL, poolList, poolView } from "../views/pools.js";
import { settingsView } from "../views/settings.js";
import { tenantView } from "../views/tenant.js";
import { mayChangeTokens, newTokenView, rotationView, tokenList } from "../views/tokens.js";
import { vipList } from "../views/vips/list.js";
import { newFloatingIpView, newVipView, vipView } from "../views/vips/vip.js";
import { empty, heading } from "../widgets/parts.js";

/**
 * @typedef {object} Section
 * @property {string} title
 * @property {import("../widgets/icons.js").Icon} [icon] puts it into the navigation
 * @property {() => boolean} isAllowed
 * @property {() => boolean} [isUnused] leaves it out of the navigation and the search
 * @property {() => () => import("../base/dom.js").Child} [index]
 * @property {(...path: string[]) => () => import("../base/dom.js").Child} [item]
 */

/** @type {Map<string, Section>} */
export const SECTIONS = new Map([
  ["", { title: "Overview", icon: "overview", isAllowed: () => true, index: overview }],
  ["vips", { title: "VIPs", icon: "vip", isAllowed: seesVips, index: vipList, item: vipView }],
  ["backends", { title: "Backends", icon: "vm", isAllowed: () => true, index: backendList }],
  ["pools", { title: "Pools", icon: "pool", isAllowed: seesVips, index: poolList, item: poolView }],
  ["networks", { title: "Networks", icon: "router", isAllowed: seesVips, isUnused: () => !session.hasNetworks && !may("networks"),
    index: networkList, item: networkView }],
  ["groups", { title: "Security groups", icon: "shield", isAllowed: seesVips, index: groupList, item: groupView }],
  ["tenant", { title: "Tenant", icon: "client", isAllowed: isTenant, index: tenantView }],
  ["servers", { title: "Servers", icon: "server", isAllowed: seesNodes, index: serverList, item: serverView }],
  ["hosts", { title: "Hosts", icon: "host", isAllowed: seesNodes, index: hostList, item: hostView }],
  ["muxes", { title: "Muxes", icon: "mux", isAllowed: seesNodes, index: muxList, item: muxView }],
  ["explain", { title: "Explain", icon: "explain", isAllowed: seesVips, index: explainView }],
  ["events", { title: "Events", icon: "events", isAllowed: seesVips, index: eventsView }],
  ["tokens", { title: "Tokens", icon: "key", isAllowed: seesVips, index: tokenList, item: rotationView }],
  ["settings", { title: "Settings", icon: "shield", isAllowed: seesNodes, index: settingsView }],
  ["tenants", { title: "Tenants", isAllowed: seesVips, item: tenantView }],
  ["dips", { title: "DIPs", isAllowed: () => true, item: dipView }],
  ["new-vip", { title: "New VIP", isAllowed: () => may("apply"), index: newVipView, item: newVipView }],
  ["new-floating-ip", { title: "New floating IP", isAllowed: () => may("apply"), index: newFloatingIpView }],
  ["new-network", { title: "New network", isAllowed: () => may("networks"), index: () => documentEditor(NETWORK) }],
  ["new-group", { title: "New security group", isAllowed: () => may("groups"), index: () => documentEditor(GROUP) }],
  ["new-pool", { title: "New pool", isAllowed: () => may("pools"), index: () => documentEditor(POOL) }],
  ["new-token", { title: "New token", isAllowed: () => seesVips() && mayChangeTokens(), index: newTokenView }],
]);

/** @param {Section} section */
export const isListed = (section) => section.isAllowed() && !section.isUnused?.();

/** @param {string} title @param {string} text */
const deadEnd = (title, text) => () =>
  [heading(title), h("div.card", {}, empty("search", text, null, h("a.button", { href: "#/" }, "Go to the overview")))];

/** @param {string[]} path */
export const titleOf = ([first = "", name, own]) =>
  [["networks", "groups"].includes(first) ? own : name, SECTIONS.get(first)?.title, "Ananta"].filter(Boolean).join(" · ");

/** @param {string[]} path */
export function openView([first = "", ...rest]) {
  const section = SECTIONS.get(first);
  const open = rest.length ? section?.item : section?.index;
  // The browser would resolve "." and ".." in the path of a request.
  if (!section || !open || rest.some((part) => /^\.\.?$/.test(part))) return deadEnd("Not found", "The console has no such page.");
  return section.isAllowed() ? open(...rest) : deadEnd("Not allowed", "Your role does not include this page.");
}
