// The active server and the standbys of a VIP with "serve": "holder".

import { h } from "../../base/dom.js";
import { capital, sentence } from "../../base/format.js";
import { request } from "../../data/api.js";
import { isOperator } from "../../data/session.js";
import { confirmChange } from "../../widgets/overlay.js";
import { card, notice, state } from "../../widgets/parts.js";
import { table } from "../../widgets/table.js";
import { link } from "../links.js";

/** @typedef {import("../../data/api.js").Shapes["VipStatus"]} Status */

/** @param {Status} status @param {string} to */
const confirmMove = ({ vip, name }, to) =>
  confirmChange({
    title: `Move ${name ?? vip} to ${to}?`,
    verb: "Move",
    preview: () => Promise.resolve(`New connections to all addresses of the service go to ${to}. Open ones may end.`),
    apply: () => request("post", "/v1/vips/{vip}/serve/move", { vip }, { body: JSON.stringify({ to }) })
      .then(() => `${to} is active for ${name ?? vip}.`),
  });

/** @param {Status} status */
export function serversCard(status) {
  const { servers, servers_limit: limit } = status;
  if (!servers) return null;
  return card("Servers", null,
    limit && notice("info", `This VIP has no single, lasting active server: ${limit}.`),
    servers.length > 0 && table("Servers", servers, (row) => row.name, [
      ["Server", (row) => [link("server", row.name), row.preferred && h("small", {}, "preferred")]],
      ["Role", (row) => state(row.role === "active" ? "ok" : "idle", capital(row.role))],
      ["Takeover", (row) => {
        if (row.blocker) return sentence(row.blocker);
        if (row.role === "active") return "";
        return isOperator() && !limit ? h("button", { onclick: () => confirmMove(status, row.name) }, "Move here") : "Ready";
      }],
    ]));
}
