// What the pages of hosts and muxes share.

import { h } from "../../base/dom.js";
import { count, counted, label, packetRate, UNKNOWN } from "../../base/format.js";
import { href, route } from "../../base/route.js";
import { latest, pointsOf, recordRates } from "../../data/series.js";
import { chart } from "../../widgets/chart.js";
import { card, empty, heading, loaded, notice, prose, state } from "../../widgets/parts.js";
import { choiceFilter, PAGE_ROWS, pager, table, textFilter } from "../../widgets/table.js";
import { link } from "../links.js";

/** @typedef {import("../../data/api.js").Shapes["Node"]} Node */
/** @typedef {"host" | "mux"} Kind */

/** @type {Record<string, import("../../widgets/parts.js").Tone | undefined>} */
const TONES = { ready: "ok", announcing: "ok", draining: "info", drained: "idle", evacuated: "idle", dormant: "idle", fenced: "warn" };

/** @param {Node & {drain?: string | null, gone?: unknown}} node */
export function nodeState(node) {
  const name = node.state === "ready" ? (node.gone ? "gone" : node.drain) ?? node.state : node.state;
  const tone = TONES[name] ?? "fail";
  return tone === "ok" && node.troubles.length ? state("warn", label(node.troubles[0].what)) : state(tone, label(name));
}

/**
 * @param {Kind} kind @param {Node} node @param {number} time @param {Record<string, number>} [more] further counters
 */
export function sampleNode(kind, { name, packets, drops, sampled_ms: sampledMs }, time, more) {
  if (packets !== null && drops !== null) {
    recordRates(`${kind} ${name}`, { time, sampledMs }, { packets, drops, ...more });
  }
}

export function listArguments() {
  const { q, state, cursor } = route().query;
  return { q: q?.trim(), state, cursor, limit: PAGE_ROWS };
}

/**
 * @template {Node} T
 * @param {Kind} kind
 * @param {{data?: {items: T[], next: string | null}, problem?: import("../../data/api.js").Problem}} page
 * @param {import("../../widgets/table.js").Column<T>[]} columns those of this kind
 * @param {false | ((node: T) => import("../../base/dom.js").Child)} action
 */
export function nodeList(kind, page, columns, action) {
  const plural = kind === "mux" ? "muxes" : "hosts";
  const { query } = route();
  const states = { "": "All states", troubled: "Troubled", draining: "Draining", drained: "Drained", ...(query.state && { [query.state]: label(query.state) }) };
  /** @param {string} series @returns {(node: T) => string} */
  const rate = (series) => (node) => (node.packets === null ? UNKNOWN : packetRate(latest(`${kind} ${node.name} ${series}`)));
  const none = Object.keys(query).length
    ? empty("search", `No ${kind} matches`, null, h("a.button", { href: href([plural]) }, "Clear the filters"))
    : empty(kind, `No ${plural} yet`, prose("`anantactl token create` prints the command that adds a server."));
  return [
    heading(label(plural)),
    h("div.card", {},
      h("header.row.filters", {}, textFilter("q", "Filter by name"), choiceFilter("state", "State", states)),
      loaded(page, ({ items, next }) => (!items.length && !next ? none : [
        table(label(plural), items, (node) => node.name, [
          ["Name", (node) => link(kind, node.name)],
          ["State", nodeState],
          ["Address", (node) => node.address ?? UNKNOWN, "minor"],
          ...columns,
          ["Received", rate("packets"), "number minor"],
          ["Dropped", rate("drops"), "number minor"],
          action && ["Action", action, "number"],
        ]),
        pager(counted(items.length, kind, plural), next),
      ]))),
  ];
}

/** @param {Node} node */
export const troubles = (node) => node.troubles.map(({ what, object, cause }) => notice("warn", h("strong", {}, `${label(what)} ${object}: `), prose(cause)));

/** @param {Kind} kind @param {string} name */
export const packetChart = (kind, name) =>
  chart("Packets", [
    { name: "Received", points: pointsOf(`${kind} ${name} packets`) },
    { name: "Dropped", points: pointsOf(`${kind} ${name} drops`), style: "fail" },
  ], packetRate);

/** @param {Node} node @returns {[string, import("../../base/dom.js").Child][]} */
export const nodeFacts = (node) => [
  ["Server", link("server", node.name)],
  ["Address", node.address],
  ["IPv6 address", node.address6],
  ["Uplink", node.shared && "Shared with the server"],
  ["Program", node.program_version],
  ["Configuration", node.version > 0 && `Version ${node.version}`],
];

/** @param {Node} node */
export function dropCard({ counters = {}, drops }) {
  const rows = Object.entries(counters).filter(([name, n]) => name.startsWith("drop_") && n > 0).sort((a, b) => b[1] - a[1]);
  return drops !== null && card("Drops since its start", null, rows.length
    ? table("Drops", rows, ([name]) => name, [["Reason", ([name]) => h("code", {}, name)], ["Packets", ([, n]) => count(n), "number"]])
    : h("p.padded.muted", {}, "It has dropped no packets."));
}
