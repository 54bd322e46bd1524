// A VIP's page: its heading, and one of its tabs.

import { h } from "../../base/dom.js";
import { href, route } from "../../base/route.js";
import { request } from "../../data/api.js";
import { loadPast } from "../../data/past.js";
import { Poll } from "../../data/poll.js";
import { may } from "../../data/session.js";
import { icon } from "../../widgets/icons.js";
import { confirmChange } from "../../widgets/overlay.js";
import { heading } from "../../widgets/parts.js";
import { explainHref, link } from "../links.js";
import { newVipEditor, vipEditor } from "./editor.js";
import { chosenEndpoint } from "./endpoints.js";
import { vipState } from "./list.js";
import { resumeAddition } from "../backends/membership.js";
import { historyView } from "../editing/history.js";
import { planPreview } from "../editing/plan.js";
import { sampleVip } from "./samples.js";
import { snatTab } from "./snat.js";
import { statusTab } from "./status.js";

/** @typedef {import("../../data/api.js").Shapes["VipStatus"]} Status */

/** @type {[string, string]} */
const PARENT = ["VIPs", href(["vips"])];
const DIPS_LISTED = 200;
const TABS = [
  { path: "", title: "Status", open: statusTab },
  { path: "snat", title: "SNAT", open: snatTab },
  { path: "history", title: "History", open: (/** @type {string} */ vip) =>
    historyView({ path: "/v1/vips/{vip}", args: { vip }, mayChange: may("apply") }) },
  { path: "edit", title: "Edit", open: (/** @type {string} */ vip) => vipEditor(vip, true) },
  { path: "document", title: "Document", open: (/** @type {string} */ vip) => vipEditor(vip, false) },
];

/**
 * @param {string[]} parent @param {{path: string, title: string}[]} all @param {string} current
 * @param {import("../../base/route.js").Query} [query]
 */
const tabLinks = (parent, all, current, query) =>
  h("nav.tabs", { "aria-label": "VIP" }, all.map(({ path, title }) =>
    h("a", { href: href([...parent, path].filter(Boolean), query), "aria-current": path === current && "page" }, title)));

/** @param {Status} status */
function confirmDeletion({ vip, name, version }) {
  /** @param {boolean} dry_run */
  const send = (dry_run) => request("delete", "/v1/vips/{vip}", { vip, dry_run }, { headers: { "If-Match": `"${version}"` } });
  confirmChange({
    title: `Delete ${name ?? vip}?`,
    verb: "Delete",
    isDangerous: true,
    async preview() {
      await request("get", "/v1/vips/{vip}", { vip }); // Only a read tells a tenant that the VIP is gone.
      return planPreview((await send(true)).data, `Clients can no longer reach ${vip}, and its open connections break.`);
    },
    async apply() {
      await send(false);
      location.hash = PARENT[1];
      return `Deleted ${name ?? vip}.`;
    },
  });
}

/** @param {Status} status */
const vipHeading = (status) =>
  heading(status.name ?? status.vip, {
    parent: PARENT,
    badge: vipState(status),
    text: [
      status.name && h("span", {}, `${status.vip} ·`),
      "Tenant", link("tenant", status.tenant),
      status.network && ["· Network", link("network", `${status.tenant}/${status.network}`, status.network)],
      status.pool && ["· Pool", link("pool", status.pool)],
      status.owner && h("span", {}, `· Managed by ${status.owner}`),
      Object.entries(status.labels).map((pair) => h("a.chip", { href: href(["vips"], { selector: pair.join("=") }) }, pair.join("="))),
    ],
    actions: [
      h("a.button", { href: explainHref(status.vip, chosenEndpoint(status) ?? { protocol: "tcp", port: 80 }) }, icon("explain"), "Explain"),
      may("delete") && h("button", { onclick: () => confirmDeletion(status) }, "Delete"),
    ],
  });

/** @param {string} vip an address or a name */
export function vipView(vip, path = "") {
  const tabs = TABS.filter((other) => other.path !== "edit" || may("apply"));
  const tab = tabs.find((other) => other.path === path) ?? tabs[0];
  // All tabs sample the traffic, so the charts show what an edit has changed.
  const status = new Poll("/v1/vips/{vip}/status", () => ({ vip, max_dips: DIPS_LISTED, q: route().query.q?.trim() }), {
    keep: true,
    onData(data, time) {
      sampleVip(data, time);
      resumeAddition(data);
    },
  });
  loadPast(() => (status.data ? { vip: status.data.vip } : null), () => status.data?.vip ?? vip);
  const content = tab.open(vip, status);
  return () => [
    status.data ? vipHeading(status.data) : heading(vip, { parent: PARENT, text: !status.problem && "Loading…" }),
    tabLinks(["vips", vip], tabs, tab.path),
    content(),
  ];
}

export function newVipView(path = "") {
  const content = newVipEditor("VIP", path !== "document");
  return () => [
    heading("New VIP", { parent: PARENT,
      text: "A VIP is an address whose connections Ananta spreads over your backends." }),
    tabLinks(["new-vip"], [{ path: "", title: "Form" }, { path: "document", title: "Document" }], path, route().query),
    content(),
  ];
}

export function newFloatingIpView() {
  const content = newVipEditor("floating IP", true);
  return () => [
    heading("New floating IP", { parent: PARENT,
      text: "A floating IP is a VIP that belongs to one VM as a whole. You can give it to another VM at any time." }),
    content(),
  ];
}
