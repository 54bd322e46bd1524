// The share of a VIP's packets that the kernel carries on shared uplinks, and the reasons for the rest.

import { h } from "../../base/dom.js";
import { count, percent, sentence } from "../../base/format.js";
import { card, prose } from "../../widgets/parts.js";
import { table } from "../../widgets/table.js";

/** @param {import("../../data/api.js").Shapes["KernelShare"] | undefined} share @param {"muxes" | "hosts"} nodes */
export function kernelCard(share, nodes) {
  if (!share?.packets) return null;
  const where = share.nodes_omitted ? `${share.nodes} of ${share.nodes + share.nodes_omitted} ${nodes}` : `the ${nodes}`;
  return card(`The kernel carried ${percent(share.carried / share.packets)} of the packets at ${where}`, null,
    share.punts.length > 0 && table(`Punts at the ${nodes}`, share.punts, ({ reason }) => reason, [
      ["Why not the rest", ({ reason }) => h("code", {}, reason)],
      ["Cause", ({ text }) => prose(sentence(text)), "minor"],
      ["Packets", ({ packets }) => count(packets), "number"],
      ["Share", ({ packets }) => percent(packets / share.packets), "number"],
    ]));
}

/** @type {Record<string, string>} */
const PATH_TITLES = { mac: "MAC forwarding", tunnel: "Tunnels", mixed: "MAC forwarding and tunnels" };

/** @param {import("../../data/api.js").Shapes["VipPath"] | undefined} path */
export function pathCard(path) {
  if (!path) return null;
  return card(`Path to the backends: ${PATH_TITLES[path.name] ?? path.name}`, null, h("p", {}, prose(sentence(path.reason))));
}
