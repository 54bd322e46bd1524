// What a dry run says that a change would do.

import { h } from "../../base/dom.js";
import { capital, count, counted, percent } from "../../base/format.js";
import { nameOf } from "../../data/names.js";
import { notice } from "../../widgets/parts.js";

/** @import {Child} from "../../base/dom.js" */
/** @import {Shapes} from "../../data/api.js" */
/** @typedef {[keyof typeof TONES, ...Child[]]} Row */

const TONES = { create: "ok", add: "ok", change: "info", none: "idle", remove: "fail", delete: "fail", "cut off": "fail" };
const ROWS_MAX = 50;
const CHANGES_SHOWN = 3;

/** @param {string} title @param {Row[]} rows @param {Child[]} remarks */
export const planSection = (title, rows, ...remarks) =>
  h("div", {},
    h("h3", {}, title),
    h("ul", {},
      rows.slice(0, ROWS_MAX).map(([action, ...content]) =>
        h("li", { class: TONES[action] }, h("span.chip", {}, capital(action)), h("span", {}, content))),
      rows.length > ROWS_MAX && h("li.muted", {}, `and ${count(rows.length - ROWS_MAX)} more`)),
    remarks);

/** A long plan shows only its first rows, so only those ask for names. @param {string} address */
const named = (address, index = 0, name = index < ROWS_MAX ? nameOf(address) : undefined) =>
  (name ? [name, " ", h("small", {}, address)] : address);

/** @param {unknown} value @returns {string} */
function valueText(value) {
  if (value === null) return "default";
  if (Array.isArray(value)) return value.map(valueText).join(", ") || "none";
  if (typeof value !== "object") return String(value);
  return `(${Object.entries(value).map(([name, inner]) => `${name} ${valueText(inner)}`).join(", ")})`;
}

/** @param {Shapes["FieldChange"]} change */
const fieldText = ({ field, from, to }) => `${field} ${from === null ? "" : `${valueText(from)} → `}${valueText(to)}`;

/** Describes a value that came or went. The path of a list's item contains it. @param {Shapes["FieldChange"]} change */
function presentText({ field, from, to }) {
  const text = valueText(from ?? to);
  return field.endsWith(`[${text}]`) ? `${field.slice(0, -text.length - 2)} ${text}` : `${field} ${text}`;
}

/** @param {{protocol?: string | number, ports?: string | number, prefix?: string}[]} list of `vm.open` */
export const openPortsText = (list) => list.map(({ protocol = "any", ports = "", prefix }) =>
  (protocol === "any" ? "Everything" : `${protocol} ${ports}`.trim().toUpperCase()) + (prefix ? ` from ${prefix}` : "")).join(", ") || "None";

/** Fields whose names alone say too little. @type {Record<string, ((value: any) => Child) | undefined>} */
const MEANINGS = {
  "vm": ({ dip }) => ["the VM ", named(dip)],
  "vm.dip": (dip) => ["the VM ", named(dip)],
  "vm.open": (list) => `open ports: ${openPortsText(list)}`,
  "in": (network) => `its use of the network ${network}`,
  "reserved": () => "the reservation of its address",
  "dns": (list) => `resolvers ${valueText(list)}`,
  "routes": (/** @type {{prefix: string, via: string}[]} */ list) =>
    `routes ${valueText(list.map(({ prefix, via }) => `${prefix} via ${via}`))}`,
  "outside": () => "the way out through the hosts",
};

/** @param {Shapes["FieldChange"]} change @returns {Row} */
function fieldRow(change) {
  const { field, from, to } = change;
  const meaning = MEANINGS[field];
  const show = meaning ?? (() => presentText(change));
  if (to === null) return ["remove", show(from)];
  if (from === null) return ["add", show(to)];
  return ["change", meaning ? [meaning(from), " → ", meaning(to)] : fieldText(change)];
}

/** Summarises what a version has changed. @param {Shapes["FieldChange"][]} changes */
export function changesText(changes) {
  const verbOf = (/** @type {Shapes["FieldChange"]} */ { from }) => (from === null ? "added" : "removed");
  // The path of a list's item names it, and the diff has its fields.
  const briefText = (/** @type {Shapes["FieldChange"]} */ change) => (/\[[^\]]+\]$/.test(change.field) ? change.field : presentText(change));
  const texts = changes.slice(0, CHANGES_SHOWN).map((change) =>
    (change.from === null || change.to === null ? `${verbOf(change)} ${briefText(change)}` : fieldText(change)));
  if (changes.length > CHANGES_SHOWN) texts.push(`and ${count(changes.length - CHANGES_SHOWN)} more`);
  return texts.join("; ");
}

/** @param {Shapes["EndpointPlan"]} endpoint */
function endpointPlan({ name, protocol, port, ports, action, fields, dips, moved_percent: moved, connections }) {
  /** @type {Row[]} */
  const rows = action === "add" || action === "remove" ? [[action, "the endpoint"]] : [];
  rows.push(...fields.map(fieldRow));
  dips.forEach((dip, i) => rows.push([dip.action, named(dip.dip, i),
    dip.action !== "remove" && dip.fields.length > 0 && `: ${dip.fields.map(fieldText).join(", ")}`]));
  return planSection(`Endpoint ${name} · ${protocol.toUpperCase()} ${ports ?? (port || "")}`, rows,
    h("p.muted", {},
      action === "change" && moved > 0 && `${percent(moved / 100)} of new connections go to another backend than before. `,
      connections && connections.leaving > 0 && `The backends that leave have up to ${counted(connections.leaving, "open connection")}.`));
}

/** @param {Shapes["VipPlan"]} vip */
function vipPlan({ vip, name, pool, action, fields, snat, endpoints, vm }) {
  const source = pool ? `the pool ${pool}` : "its network";
  /** @type {Row[]} */
  const rows = action === "change" ? [] : [[action, vip ? named(vip, 0, name ?? "") : `${name}, with an address from ${source}`]];
  rows.push(...fields.map(fieldRow));
  if (vm && action === "create") rows.push(fieldRow({ field: "vm", from: null, to: vm }));
  for (const verb of /** @type {const} */ (["add", "remove"])) {
    snat[verb].forEach((dip, i) => rows.push([verb, "SNAT for ", named(dip, i)]));
  }
  return [
    rows.length > 0 && planSection(action === "change" ? `VIP ${name ?? vip}` : "VIP", rows),
    endpoints.filter((endpoint) => endpoint.action !== "none" || endpoint.buckets_moved).map(endpointPlan),
  ];
}

/** @param {string} noun @param {string} name @param {Shapes["NetworkPlan" | "PoolPlan"]} plan */
const fieldsPlan = (noun, name, { action, fields }) =>
  planSection(`${capital(noun)} ${name}`,
    [...(action === "change" ? [] : [/** @type {Row} */ ([action, `the ${noun}`])]), ...fields.map(fieldRow)]);

/** @param {Shapes["PoolPlan"]} plan */
const poolPlan = (plan) => [
  fieldsPlan("pool", plan.pool, plan),
  plan.cut_off.length > 0 && planSection("VIPs that clients would no longer reach",
    plan.cut_off.map(({ vip, name = "", tenant }) => ["cut off", named(vip, 0, name), h("small", {}, ` · tenant ${tenant}`)])),
];

/** @param {Shapes["GroupPlan"]} group */
function groupPlan({ group, action, members, add, remove }) {
  /** @type {Row[]} */
  const rows = action === "change" ? [] : [[action, "the security group"]];
  /** @param {string} rule "in tcp 80 from anywhere" */
  const ruleText = (rule) => rule.replace(/^(in|out) (any\b)?/, (_, way, all) => `${all ? "all " : ""}${way}bound ${all ? "connections" : ""}`);
  add.forEach((rule) => rows.push(["add", ruleText(rule)]));
  remove.forEach((rule) => rows.push(["remove", ruleText(rule)]));
  return planSection(`Security group ${group.replace(/.*\//, "")}`, rows,
    members > 0 && h("p.muted", {}, `This affects ${counted(members, "member")}, and their open connections.`));
}

/** @param {{plan?: Shapes["Plan"]}} change */
export function planView(change) {
  const { vips = [], networks = [], groups = [], pools = [] } = change.plan ?? {};
  if (![...vips, ...networks, ...groups, ...pools].length) return notice("info", "Nothing would change.");
  return h("div.plan.stack", {},
    pools.map(poolPlan),
    networks.map((plan) => fieldsPlan("network", plan.network, plan)),
    groups.map(groupPlan),
    vips.map(vipPlan));
}

/** @param {string} group @param {(Shapes["AddressChange"] & {joins: boolean})[]} changes */
export function membersPlan(group, changes) {
  if (!changes.length) return notice("info", "Nothing would change.");
  return h("div.plan.stack", {},
    planSection(`Members of ${group}`, changes.map(({ dip, joins }, i) => [joins ? "add" : "remove", named(dip, i)])));
}

/** The preview of a dialog. @param {Parameters<typeof planView>[0]} change @param {string} [remark] */
export const planPreview = (change, remark) => () => [remark && h("p", {}, remark), planView(change)];
