// The buttons that drain and undrain. Each shows the result of a dry run before it acts.

import { h } from "../../base/dom.js";
import { count } from "../../base/format.js";
import { asProblem, Problem, request } from "../../data/api.js";
import { nameOf } from "../../data/names.js";
import { isOperator, isTenant } from "../../data/session.js";
import { confirmChange } from "../../widgets/overlay.js";

/** @typedef {import("../../data/api.js").Shapes["DrainPlan"] & {result: string, muxes_left?: string[]}} Outcome */

/** The first losses are among the warnings. @param {Outcome} outcome */
const consequences = ({ without_capacity: losses = [], n_without_capacity: total = 0, muxes_left: left = [] }) => [
  left.length > 0 && h("p", {}, `Still announcing: ${left.join(", ")}.`),
  total > losses.length && h("p", {}, `Only the first ${count(losses.length)} of ${count(total)} losses are listed.`),
];

/**
 * @param {string} name
 * @param {boolean} isDrained
 * @param {{Drain: string, Undrain: string}} effects
 * @param {(method: "put" | "delete", dry_run: boolean) => Promise<Outcome[]>} send
 */
function drainAction(name, isDrained, effects, send) {
  const [verb, method] = isDrained ? /** @type {const} */ (["Undrain", "delete"]) : /** @type {const} */ (["Drain", "put"]);
  const open = () => confirmChange({
    title: `${verb} ${name}?`,
    verb,
    async preview() {
      const outcomes = await send(method, true);
      return () => [h("p", {}, effects[verb]), outcomes.map(consequences)];
    },
    async apply() {
      if ((await send(method, false)).every(({ result }) => result === "unchanged")) return `Nothing has changed for ${name}.`;
      return isDrained ? `${name} is back in service.` : `${name} is draining.`;
    },
  });
  return { name, verb, open };
}

/** @param {{name: string, verb: string, open: () => unknown}} action */
const drainButton = ({ name, verb, open }) => h("button", { "aria-label": `${verb} ${name}`, onclick: open }, verb);

/** @param {{name: string, drained_since: string | null}} mux */
export const muxDrainButton = ({ name, drained_since: since }) =>
  drainButton(drainAction(name, Boolean(since), {
    Drain: "Its traffic moves to the other muxes, and then it withdraws its routes. Open connections continue.",
    Undrain: "It announces its routes again, and takes its share of the traffic.",
  }, async (method, dry_run) => [(await request(method, "/v1/muxes/{name}/drain", { name, dry_run })).data]));

/** @param {{name: string, drain: string | null}} host */
const hostDrain = ({ name, drain }, remark = "") =>
  drainAction(name, Boolean(drain), {
    Drain: "Its backends get no new connections. Open ones continue until they close, or their VIP's drain time ends.",
    Undrain: `${remark}Its backends get new connections again, except those that were drained separately.`,
  }, async (method, dry_run) => [(await request(method, "/v1/hosts/{name}/drain", { name, dry_run })).data]);

/** @param {{name: string, drain: string | null}} host */
export const hostDrainButton = (host) => drainButton(hostDrain(host));

/** The dialog shows the risks before it offers the drain, so the drain is forced only past those. @param {{name: string, drained: string | null}} server */
export function serverDrainButton({ name, drained }) {
  let force = false;
  return drainButton(drainAction(name, drained === "all", {
    Drain: "Its backends get no new connections, its mux hands its traffic to the others, and another manager leads.",
    Undrain: "Its mux and its backends get traffic again.",
  }, async (method, dry_run) => {
    const args = { name, dry_run, force };
    const { data } = await request(method, "/v1/servers/{name}/drain", args);
    force = Boolean(data.risks?.length);
    return [data];
  }));
}

/**
 * @param {{dip: string, vm: string | null, host: string | null, drains?: object[]}[]} addresses of one VM or server. Each is a change of its own
 * @param {{vip: string | null, by_operator: boolean}[]} drains
 * @param {string} [vip] the only VIP to act on. A drain of all VIPs cannot end for one of them, so it ends for all
 */
export function dipDrainButton(addresses, drains, vip) {
  const [{ dip: first, vm, host }] = addresses;
  if (isTenant() && drains.some((drain) => drain.by_operator)) return h("small", {}, "Drained by an operator");
  const scope = drains.some((drain) => drain.vip === null) ? undefined : vip;
  const name = vip && (nameOf(vip) ?? vip);
  const action = drainAction(vm ?? first, drains.length > 0, {
    Drain: `It gets no new connections from ${name ?? "any VIP"}. Open ones continue until they close, or the drain time ends.`,
    Undrain: scope === vip
      ? `It gets new connections from ${name ?? "its VIPs"} again.`
      : "It is drained of all its VIPs, not only of this one. They all send it new connections again.",
  }, async (method, dry_run) => {
    const outcomes = [];
    for (const { dip } of addresses.filter((address) => method === "put" || address.drains?.length !== 0)) {
      outcomes.push((await request(method, "/v1/addresses/{dip}/drain", { dip, vip: scope, dry_run })).data);
    }
    return outcomes;
  });
  if (!host || !isOperator() || !drains.some((drain) => drain.vip === null)) return drainButton(action);
  // The backends of a drained host return only with their host.
  const open = async () => {
    const answer = await request("get", "/v1/hosts/{name}", { name: host }).catch(asProblem);
    const isHeld = !(answer instanceof Problem) && Boolean(answer.data.drain) && answer.data.drain !== "evacuated";
    (isHeld ? hostDrain(answer.data, `${action.name} is drained because its host is. This undrains the whole host. `) : action).open();
  };
  return drainButton({ ...action, open });
}
