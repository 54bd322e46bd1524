// The button that closes a backend's connections. Its dialog counts them first.

import { h } from "../../base/dom.js";
import { counted } from "../../base/format.js";
import { request } from "../../data/api.js";
import { confirmChange } from "../../widgets/overlay.js";

/** @param {{hosts_missing: number}} outcome */
const omissions = ({ hosts_missing: n }) => (n > 0 ? ` ${counted(n, "host")} did not answer.` : "");

/** @param {{dip: string, vm: string | null}} address */
export function closeButton({ dip, vm }) {
  const name = vm ?? dip;
  const body = JSON.stringify({ dip, direction: "inbound" });
  const send = async (/** @type {boolean} */ dry_run) => (await request("post", "/v1/connections/close", { dry_run }, { body })).data;
  const open = () => confirmChange({
    title: `Close the connections of ${name}?`,
    verb: "Close connections",
    isDangerous: true,
    async preview() {
      const outcome = await send(true);
      return h("p", {}, `It has ${counted(outcome.closed, "connection")} through its VIPs.${omissions(outcome)} `,
        "Both ends of each get a reset. Clients may connect to it again unless it is drained.");
    },
    async apply() {
      const outcome = await send(false);
      return `Closed ${counted(outcome.closed, "connection")}.${omissions(outcome)}`;
    },
  });
  return h("button", { "aria-label": `Close connections of ${name}`, onclick: open }, "Close connections");
}
