// A VIP's endpoints, and the backends of the chosen one.

import { h } from "../../base/dom.js";
import { bitRate, count, counted, percent, perSecond, withPort } from "../../base/format.js";
import { hrefWith, route } from "../../base/route.js";
import { latest, pointsOf } from "../../data/series.js";
import { may } from "../../data/session.js";
import { chart, LINES_MAX, meter } from "../../widgets/chart.js";
import { card, empty, state } from "../../widgets/parts.js";
import { table, textFilter } from "../../widgets/table.js";
import { openAddition, removeButton } from "../backends/membership.js";
import { link } from "../links.js";
import { dipHealth } from "../nodes/dips.js";
import { dipDrainButton } from "../nodes/drains.js";
import { endpointCounts } from "./samples.js";

/** @typedef {import("../../data/api.js").Shapes["VipStatus"]} Status */
/** @typedef {Status["endpoints"][number]} Endpoint */

/** The route's endpoint, or else one that is down. @param {Status} status */
export const chosenEndpoint = ({ endpoints }) =>
  endpoints.find(({ name }) => name === route().query.endpoint) ?? endpoints.find(({ verdict }) => verdict?.new_connections) ?? endpoints.at(0);

/** @param {Endpoint} endpoint */
const portsOf = ({ protocol, ports }) => (protocol === "any" ? "Other protocols" : `${protocol.toUpperCase()} ${ports}`);

/** Whether clients get through to the backends that work. @param {Status} status */
export const isReached = ({ away, health }) => !away.length && !health?.withdrawn && !health?.failing && !health?.verdict.cause;

/** Says which backends wait in reserve, or that backups serve. @param {NonNullable<Status["health"]>} health */
export function reserveText({ dips_standby: standby, backups_serving: serving, backups_idle: idle }) {
  if (serving) return "on backups";
  if (idle) return `${count(idle)} as backup`;
  return standby ? `${count(standby)} on standby` : "";
}

/** Whether a fault keeps one of its backends from serving. @param {Endpoint} endpoint */
export const isReduced = ({ verdict, n_dips: total }) =>
  verdict && verdict.fit + verdict.drained + (verdict.standby ?? 0) + (verdict.backups_idle ?? 0) < total;

/** @param {Status} status @param {Endpoint} endpoint */
function endpointState(status, endpoint) {
  const { verdict, n_dips: total } = endpoint;
  if (!verdict) return null;
  const text = `${count(verdict.fit)} of ${count(total)} serving`;
  if (!verdict.fit) return state("fail", text);
  if (isReduced(endpoint)) return state("warn", text);
  if (!isReached(status)) return state("idle", text);
  return state(verdict.drained ? "info" : "ok", text);
}

/**
 * Charts the backends with the largest values. They stay in the table's order, so their colours rarely change.
 * @param {string} title @param {string} key @param {Endpoint} endpoint @param {"share" | "failed"} series
 */
function dipChart(title, key, { dips }, series) {
  const lines = dips.map(({ dip, vm }) => {
    const points = pointsOf(`${key}/${dip} ${series}`);
    return { name: vm ?? dip, points, sum: points.reduce((sum, { value }) => sum + value, 0) };
  });
  const largest = [...lines].sort((a, b) => b.sum - a.sum).slice(0, LINES_MAX);
  return chart(title + (dips.length > LINES_MAX ? `, top ${LINES_MAX}` : ""), lines.filter((line) => largest.includes(line)),
    series === "share" ? percent : perSecond, series === "share" ? 0.1 : 1);
}

/**
 * Returns a function that gives the cells about a backend's load, if the endpoint balances by it. The busiest backend has the
 * full bar.
 * @param {Status} status @param {Endpoint} endpoint
 */
function loadMeters({ traffic }, { name, balance }) {
  if (!balance) return false;
  const rows = traffic?.endpoints.find((endpoint) => endpoint.name === name)?.dips ?? [];
  const byDip = new Map(rows.map((row) => [row.dip, row]));
  const highest = Math.max(0, ...rows.map(({ load }) => load ?? 0));
  return (/** @type {string} */ dip) => {
    const { load, passed_percent: passed, taken } = byDip.get(dip) ?? {};
    return {
      load: meter(load && load / highest, "info", count(load && Math.round(load * 10) / 10)),
      passed: meter(passed && passed / 100),
      taken: count(taken),
    };
  };
}

/** @param {Status} status @param {Endpoint} endpoint */
function dipTable(status, endpoint) {
  const { vip } = status;
  const counts = endpointCounts(status, endpoint.name);
  /** @param {{dip: string}} row @param {string} series */
  const now = ({ dip }, series) => (counts.of(dip) ? latest(`${vip}/${endpoint.name}/${dip} ${series}`) : undefined);
  /** @param {Endpoint["dips"][number]} row */
  const drainsOf = ({ drain }) => (drain ? [{ ...drain, vip: drain.of === "all" ? null : vip }] : []);
  const loadOf = loadMeters(status, endpoint);
  const most = endpoint.max_connections;
  const repeated = new Set(endpoint.dips.filter(({ dip }, i) => dip === endpoint.dips[i + 1]?.dip).map(({ dip }) => dip));
  /** Whether the endpoint has this address at several ports. @param {{dip: string}} row */
  const isInstance = ({ dip }) => repeated.has(dip);
  return table(`Backends of ${endpoint.name}`, endpoint.dips, (row) => (isInstance(row) ? withPort(row.dip, row.port) : row.dip), [
    ["Backend", (row) => [link("dip", row.dip, row.vm ?? row.dip), h("small", {}, withPort(row.dip, row.port))]],
    ["Host", (row) => link("host", row.host), "minor"],
    ["Health", (row) => [dipHealth(row, Boolean(row.drained_since) && (counts.of(row.dip)?.open ? "draining" : "drained")),
      row.backup && h("small", {}, row.priority === 2 ? "Backup" : `Priority ${row.priority}`),
      row.probe && h("small", {}, `Probe: ${row.probe.text}`)]],
    ["Weight", (row) => [row.weight, row.start_percent < 100 && h("small", {}, `slow start, ${row.start_percent}%`)], "number minor"],
    ["Share", (row) => meter(now(row, "share")), "number minor"],
    ["Open", (row) => [count(counts.of(row.dip)?.open), most && h("small", {}, `of ${count(most)}`)], "number minor"],
    Boolean(most ?? endpoint.max_client_connections) && ["Over a limit", (row) => count(counts.of(row.dip)?.limited), "number"],
    loadOf && ["Load", (row) => loadOf(row.dip).load, "number"],
    loadOf && ["Passed on", (row) => loadOf(row.dip).passed, "number minor"],
    loadOf && ["Taken", (row) => loadOf(row.dip).taken, "number minor"],
    ["New", (row) => perSecond(now(row, "begun")), "number minor"],
    ["Failed", (row) => (now(row, "failed") ? state("fail", perSecond(now(row, "failed"))) : perSecond(now(row, "failed"))), "number minor"],
    (may("drain") || may("apply")) && ["Action", (row) => h("div.actions", {},
      may("drain") && dipDrainButton([row], drainsOf(row), vip),
      may("apply") && removeButton(vip, endpoint.name, row, isInstance(row) || endpoint.dips.length < endpoint.n_dips)), "number"],
  ]);
}

/** @param {Status} status @param {Endpoint} endpoint */
function endpointCard(status, endpoint) {
  const key = `${status.vip}/${endpoint.name}`;
  const { dips, n_dips: total, probe } = endpoint;
  return card(`Endpoint ${endpoint.name} · ${portsOf(endpoint)}`,
    [h("small", {}, probe ? `Probe: ${probe.text}` : "No probe"), endpointState(status, endpoint),
      (total > LINES_MAX || dips.length < total || route().query.q) && textFilter("q", "Filter backends"),
      may("apply") && h("button", { onclick: () => openAddition(status, endpoint) }, "Add a backend")],
    dips.length
      ? [
        dipTable(status, endpoint),
        h("div.charts", {}, dipChart("Share of traffic", key, endpoint, "share"), dipChart("Failed connections", key, endpoint, "failed")),
      ]
      : empty("vm", total ? "No backend to show" : "This endpoint has no backends"),
    dips.length < total && h("footer.muted", {}, `Showing ${count(dips.length)} of ${counted(total, "backend")}. Use the filter to find others.`));
}

/** @param {Status} status */
export function endpoints(status) {
  const chosen = chosenEndpoint(status);
  return [
    status.endpoints.length > 1 && card("Endpoints", null, h("div.short", {}, table("Endpoints", status.endpoints, (row) => row.name, [
      ["Name", (row) => h("a", { href: hrefWith({ endpoint: row.name }), "aria-current": row === chosen && "true" }, row.name)],
      ["Port", portsOf],
      ["Backends", (row) => endpointState(status, row)],
      ["New connections", (row) => perSecond(latest(`${status.vip}/${row.name} begun`)), "number minor"],
      ["Bandwidth", (row) => bitRate(latest(`${status.vip}/${row.name} bits`)), "number minor"],
    ]))),
    chosen && endpointCard(status, chosen),
  ];
}
