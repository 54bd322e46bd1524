// What a dry run says that a change would do.

import { h } from "../../base/dom.js";
import { capital, count, counted, percent } from "../../base/format.js";
import { notice, prose } from "../../widgets/parts.js";

/** @import {Shapes} from "../../data/api.js" */

const TONES = { create: "ok", add: "ok", change: "info", none: "idle", remove: "fail", delete: "fail" };
const ROWS_MAX = 50;

/** @param {keyof TONES} action @param {import("../../base/dom.js").Child[]} content */
const row = (action, ...content) => h("li", { class: TONES[action] }, h("span.chip", {}, capital(action)), h("span", {}, content));

/** @param {ReturnType<row>[]} rows */
const list = (rows) => h("ul", {}, rows.slice(0, ROWS_MAX), rows.length > ROWS_MAX && h("li.muted", {}, `and ${count(rows.length - ROWS_MAX)} more`));

/** @param {unknown} value */
const valueText = (value) => (value === null ? "default" : JSON.stringify(value));

/** @param {Shapes["FieldChange"]} change */
const fieldText = ({ field, from, to }) => `${field} ${from === null ? "" : `${valueText(from)} → `}${valueText(to)}`;

/** @param {Shapes["FieldChange"]} change */
const fieldRow = (change) => row(change.from === null ? "add" : "change", fieldText(change));

/** @param {Shapes["EndpointPlan"]} endpoint */
function endpointPlan({ name, protocol, port, ports, action, fields, dips, moved_percent: moved, connections }) {
  return h("div", {},
    h("h3", {}, `Endpoint ${name} · ${protocol.toUpperCase()} ${ports ?? (port || "")}`),
    list([
      ...(action === "add" || action === "remove" ? [row(action, "the endpoint")] : []),
      ...fields.map(fieldRow),
      ...dips.map((dip) => row(dip.action, dip.reference ?? `DIP ${dip.dip}`, dip.action !== "remove" && dip.fields.length > 0 && `: ${dip.fields.map(fieldText).join(", ")}`)),
    ]),
    h("p.muted", {},
      action === "change" && moved > 0 && `${percent(moved / 100)} of new connections go to another DIP than before. `,
      connections && connections.leaving > 0 && `The DIPs that leave have up to ${counted(connections.leaving, "open connection")}.`));
}

/** @param {Shapes["VipChange"]} change */
export function planView({ plan, schema, warnings = [], blocked_endpoints: blocked = [] }) {
  const vip = plan?.vips.at(0);
  if (!vip) return notice("info", "Nothing would change.");
  const source = vip.pool ? `the pool ${vip.pool}` : "its network";
  const rows = [
    ...(vip.action === "change" ? [] : [row(vip.action, vip.vip ?? `${vip.name}, with an address from ${source}`)]),
    ...vip.fields.map(fieldRow),
    ...vip.snat.add.map((dip) => row("add", `SNAT for ${dip}`)),
    ...vip.snat.remove.map((dip) => row("remove", `SNAT for ${dip}`)),
  ];
  const advice = new Set([...vip.warnings, ...warnings, ...blocked.map(({ text }) => text)]);
  return h("div.plan.stack", {},
    rows.length > 0 && h("div", {}, h("h3", {}, "VIP"), list(rows)),
    vip.endpoints.filter((endpoint) => endpoint.action !== "none" || endpoint.buckets_moved).map(endpointPlan),
    [...advice].map((text) => notice("warn", prose(capital(text)))),
    schema && notice("warn", prose(`${capital(schema.text)}.`)));
}
