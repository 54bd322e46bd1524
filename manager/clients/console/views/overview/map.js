// The map of routers, muxes and hosts. A link's width follows the traffic of the node that it leads to.

import { h } from "../../base/dom.js";
import { counted, label, packetRate } from "../../base/format.js";
import { href } from "../../base/route.js";
import { latest } from "../../data/series.js";
import { seesNodes } from "../../data/session.js";
import { icon } from "../../widgets/icons.js";
import { empty, state } from "../../widgets/parts.js";
import { hrefOf } from "../links.js";

/** @typedef {import("../../data/api.js").Shapes["Overview"]["map"]} Network */
/** @typedef {import("../../data/api.js").Shapes["MapHealth"]} Health */
/** @typedef {{name: string, state: string, health: Health, count?: number, rate?: number, target?: string}} Box */

const BOXES_MAX = 8;
const LINKS_UNCLUTTERED = 16;
const WORST_FIRST = ["fail", "warn", "idle", "ok"];
const PLURALS = { router: "routers", mux: "muxes", host: "hosts" };

/** Keeps the worst boxes, and joins the others into one. @param {Box[]} boxes @param {keyof typeof PLURALS} kind @returns {Box[]} */
function fold(boxes, kind) {
  if (boxes.length <= BOXES_MAX) return boxes;
  const kept = [...boxes].sort((a, b) => WORST_FIRST.indexOf(a.health) - WORST_FIRST.indexOf(b.health));
  const rest = kept.splice(BOXES_MAX - 1);
  return [...kept, {
    name: counted(rest.reduce((sum, box) => sum + (box.count ?? 1), 0), "more", "more"),
    state: rest.every((box) => box.state === rest[0].state) ? rest[0].state : "mixed",
    health: rest[0].health,
    rate: rest.every((box) => box.rate !== undefined) ? rest.reduce((sum, box) => sum + (box.rate ?? 0), 0) : undefined,
    target: kind !== "router" && seesNodes() ? href([PLURALS[kind]]) : undefined,
  }];
}

/** @param {import("../../widgets/icons.js").Icon} symbol @param {Box[]} boxes */
const tier = (symbol, boxes) =>
  h("ul.tier", {}, boxes.map((box) =>
    h("li", { key: box.count ? `group ${box.state} ${box.health}` : box.name },
      h(box.target ? "a.node" : "div.node", { class: box.health, href: box.target, title: box.name },
        h("span", {}, icon(symbol), h("strong", {}, box.name)),
        h("span", {}, state(box.health, label(box.state)), box.rate !== undefined && h("span.muted.number", {}, packetRate(box.rate)))))));

/** @param {Box[]} left @param {Box[]} right @param {(from: Box, to: Box) => Health | undefined} healthOf undefined if they have no link */
function links(left, right, healthOf) {
  const busiest = Math.max(1, ...right.map((box) => box.rate ?? 0));
  return h("div.links", {}, h("svg", { viewBox: "0 0 100 100", preserveAspectRatio: "none", "aria-hidden": "true" },
    left.map((from, i) => right.map((to, j) => {
      const health = healthOf(from, to);
      if (health === "idle" && left.length * right.length > LINKS_UNCLUTTERED) return null;
      const [y1, y2] = [((i + 0.5) * 100) / left.length, ((j + 0.5) * 100) / right.length];
      const width = health === "ok" ? 1 + (1.75 * (to.rate ?? 0)) / busiest : 1.5;
      return health && h("path.link", { class: health, d: `M0 ${y1}C50 ${y1} 50 ${y2} 100 ${y2}`, "stroke-width": width.toFixed(1) });
    }))));
}

/** @param {"mux" | "host"} kind @param {Network["hosts"]} nodes @returns {Box[]} */
const nodeBoxes = (kind, nodes) =>
  nodes.map((node) => ({ ...node, rate: node.traffic ? latest(`map ${kind} ${node.name} packets`) : undefined, target: hrefOf(kind, node.name) }));

/** @param {Box[]} ends @returns {Health} */
const inUse = (...ends) => (ends.some(({ health, rate }) => (health === "idle" || health === "fail") && !rate) ? "idle" : "ok");

/** @param {Network} network */
export function networkMap(network) {
  if (!network.muxes.length && !network.hosts.length && !network.host_groups.length) return empty("mux", "No muxes or hosts to show");
  const hasRouters = network.routers.length > 0;
  /** @type {Box[]} */
  const routers = hasRouters
    ? fold(network.routers.map((router) => ({ ...router, name: router.address, state: `BGP ${router.sessions_up}/${router.sessions} up` })), "router")
    : [{ name: "Clients", state: "network", health: "idle" }];
  const muxes = fold(nodeBoxes("mux", network.muxes), "mux");
  const groups = network.host_groups.map((group) =>
    ({ ...group, name: counted(group.count, "host"), target: seesNodes() ? href(["hosts"], { state: group.health !== "ok" && group.state }) : undefined }));
  const hosts = fold([...nodeBoxes("host", network.hosts), ...groups], "host");
  const byName = new Map(network.muxes.map((mux) => [mux.name, mux]));

  return h("div.map", {},
    [hasRouters ? "Routers" : "Sources", "Muxes", "Hosts"].map((title) => h("h3", {}, title)),
    tier(hasRouters ? "router" : "client", routers),
    links(routers, muxes, (router, mux) => {
      const sessions = byName.get(mux.name)?.routers ?? [];
      const session = sessions.find(({ address }) => address === router.name);
      if (session) return session.up ? inUse(mux) : "fail";
      return sessions.length ? undefined : inUse(mux);
    }),
    tier("mux", muxes),
    links(muxes, hosts, (mux, host) => {
      const fault = byName.get(mux.name)?.bad_paths.find((path) => path.host === host.name)?.state;
      if (fault) return fault === "lossy" || fault === "small-only" ? "warn" : "fail";
      return inUse(mux, host);
    }),
    tier("host", hosts));
}

export const mapLegend = () =>
  h("ul.legend", {}, Object.entries({ ok: "In use", idle: "Unused", warn: "Lossy", fail: "Broken" }).map(([health, text]) =>
    h("li", {}, h("svg", { "aria-hidden": "true" }, h("path.link", { class: health, d: "M1 3h16", "stroke-width": 2 })), text)));
