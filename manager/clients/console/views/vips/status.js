// A VIP's first tab: what is wrong, its traffic, and its endpoints.

import { h } from "../../base/dom.js";
import { bitRate, count, counted, dateTime, label, perSecond, scaled, sentence, UNKNOWN } from "../../base/format.js";
import { href } from "../../base/route.js";
import { request } from "../../data/api.js";
import { withNames } from "../../data/names.js";
import { Poll } from "../../data/poll.js";
import { latest, pointsOf } from "../../data/series.js";
import { isOperator, may } from "../../data/session.js";
import { chart } from "../../widgets/chart.js";
import { confirmChange } from "../../widgets/overlay.js";
import { card, empty, facts, loaded, notice, prose, state, tiles } from "../../widgets/parts.js";
import { openPortsText, planPreview } from "../editing/plan.js";
import { recentEvents } from "../events/events.js";
import { link, links } from "../links.js";
import { causeOf, firewallOf } from "../nodes/dips.js";
import { endpoints, isReached, isReduced, reserveText } from "./endpoints.js";
import { kernelCard, pathCard } from "./kernel.js";
import { serversCard } from "./servers.js";

/** @import {Shapes} from "../../data/api.js" */
/** @typedef {Shapes["VipStatus"]} Status */

const CAUSES_SHOWN = 3;
const NAMES_SHOWN = 3;
const NEW_CONNECTIONS = {
  "sent to all": "still go to all of them",
  "refused": "are refused at the muxes, so the figures below do not count them",
  "as before": "go to the same backends as before",
  "unanswered": "get no answer",
};

/** @param {string} vip */
const confirmRestore = (vip) =>
  confirmChange({
    title: `Restore ${vip}?`,
    verb: "Restore",
    preview: () => request("post", "/v1/vips/{vip}/restore", { vip, dry_run: true }).then(() => "The muxes announce it again as usual."),
    apply: () => request("post", "/v1/vips/{vip}/restore", { vip })
      .then(({ data }) => (data.result === "unchanged" ? `${vip} was already restored.` : `Restored ${vip}.`)),
  });

/**
 * Says why an endpoint's backends do not serve, with one line for all that have the same cause.
 * @param {Status["endpoints"][number]} endpoint
 */
function causes({ dips }) {
  /** @type {Map<string, string[]>} */
  const groups = new Map();
  for (const row of dips) {
    const isFaulty = row.health && row.health !== "healthy";
    if (!isFaulty && !row.drained_since) continue;
    const cause = isFaulty ? [label(row.health ?? ""), causeOf(row)].filter(Boolean).join(": ") : "Taken out by a drain";
    groups.set(cause, [...(groups.get(cause) ?? []), `${row.vm ?? row.dip}${row.port ? `:${row.port}` : ""}`]);
  }
  return [...groups].slice(0, CAUSES_SHOWN).map(([cause, names]) =>
    h("p", {}, `${cause} (${names.slice(0, NAMES_SHOWN).join(", ")}`, names.length > NAMES_SHOWN && ", …", ")"));
}

/** @param {Status["endpoints"][number]} endpoint */
function endpointNotice(endpoint) {
  const { name, verdict, n_dips: total } = endpoint;
  if (verdict?.new_connections) {
    const effect = ` New connections ${NEW_CONNECTIONS[verdict.new_connections]}.`;
    return notice("fail", h("p", {}, h("strong", {}, `Endpoint ${name} has no working backend.`), effect), causes(endpoint));
  }
  if (verdict?.backups_serving) {
    return notice("warn", h("p", {}, h("strong", {}, `Endpoint ${name} sends new connections to its backups.`)), causes(endpoint));
  }
  if (!verdict || !isReduced(endpoint)) return null;
  const title = `Endpoint ${name} has only ${count(verdict.fit)} of ${counted(total, "backend")} in service.`;
  return notice("warn", h("p", {}, h("strong", {}, title)), causes(endpoint));
}

/** The findings about clients have notices of their own. @param {NonNullable<Status["health"]>} health */
function verdictNotice({ verdict: { state: name, cause, text, repair }, failing }) {
  if (!text || cause === failing) return null;
  const title = name === "unreachable" ? "Clients cannot reach this VIP. " : "Clients are failing. ";
  return notice("fail", h("p", {}, h("strong", {}, title), prose(withNames(sentence(text)))),
    isOperator() && repair && h("p", {}, prose(sentence(repair))));
}

/** @param {Status} status */
function notices({ vip, away, endpoints, traffic, advice, health, vm, state: name }) {
  const all = [
    health?.observed && notice(name === "down" ? "fail" : "info", h("strong", {}, "The live nodes say: "), withNames(health.observed), "."),
    health && verdictNotice(health),
    vm?.trouble && notice("fail", h("strong", {}, "The VM with this address is down. "), sentence(vm.trouble)),
    ...away.map(({ what, until, cause, only_at: mux }) => notice("warn", h("div.row", {},
      h("strong", {}, `This VIP is ${what}${mux ? ` at ${mux}` : ""}${until ? ` until ${dateTime(until)}` : ""}.`), sentence(cause),
      isOperator() && h("button", { onclick: () => confirmRestore(vip) }, "Restore")))),
    health?.withdrawn && notice("fail", "No mux announces this VIP while all its endpoints are down."),
    ...endpoints.map(endpointNotice),
    ...(traffic?.failing ?? []).map(({ text }) => notice("fail", h("strong", {}, "Clients are failing. "), prose(withNames(text)))),
    ...(traffic?.notes ?? []).map(({ text }) => notice("info", prose(withNames(text)))),
    traffic?.hosts_missing && notice("warn", `The figures lack ${counted(traffic.hosts_missing, "host")} that did not answer.`),
    advice?.length && notice("info", h("strong", {}, "No packet has arrived yet."), advice.map((text) => h("p", {}, prose(sentence(text))))),
  ].filter(Boolean);
  return all.length > 0 && h("div.stack", {}, all);
}

/** @param {number | null | undefined} us */
const millis = (us) => (typeof us === "number" ? `${us < 1e6 ? scaled(us / 1000) : count(Math.round(us / 1000))} ms` : UNKNOWN);

/** @param {Status} status */
const figures = ({ vip, health, totals, traffic, segment }) =>
  tiles([
    health && ["Backends serving", `${count(health.dips_fit)} of ${count(health.dips)}`,
      reserveText(health) || "over all endpoints"],
    ["Open connections", count(totals?.inbound.open), `New: ${perSecond(latest(`${vip} begun`))}`],
    ["Failed connections", perSecond(latest(`${vip} failed`)), `${count(totals?.failed)} at the present backends`],
    ["Median handshake", millis(totals?.inbound.handshake_p50_us), `99th percentile: ${millis(totals?.inbound.handshake_p99_us)}`],
    traffic && ["Dropped at muxes", count(traffic.muxes.over_limits + traffic.muxes.denied), "by limits and access lists"],
    segment && ["Held by", segment.held_by.length ? links("server", segment.held_by) : "no server", "answers ARP or ND"],
  ]);

/** @param {Status} status */
const charts = ({ vip, endpoints }) =>
  h("div.card.charts", {},
    chart("Bandwidth", [{ name: "In", points: pointsOf(`${vip} in`) }, { name: "Out", points: pointsOf(`${vip} out`) }], bitRate, 1000),
    endpoints.length > 0 && chart("Connections",
      [{ name: "New", points: pointsOf(`${vip} begun`) }, { name: "Failed", points: pointsOf(`${vip} failed`), style: "fail" }], perSecond));

/** @param {Status} status @param {string} holder */
function confirmTaking({ vip, name, version }, holder) {
  /** @param {boolean} dry_run */
  const send = (dry_run) =>
    request("delete", "/v1/vips/{vip}/vm", { vip, reserve: true, dry_run }, { headers: { "If-Match": `"${version}"` } });
  confirmChange({
    title: `Take ${name ?? vip} from ${holder}?`,
    verb: "Take away",
    isDangerous: true,
    preview: async () => planPreview((await send(true)).data, "The address stays reserved, so you can give it to another VM."),
    apply: () => send(false).then(({ data }) =>
      (data.result === "unchanged" ? `${holder} no longer had ${name ?? vip}.` : `Took ${name ?? vip} from ${holder}.`)),
  });
}

/** @param {Status} status @param {Shapes["Address"]} [address] of its VM @param {Shapes["VipDocument"]} [document] */
function floatingIp(status, address, document) {
  const { vip, vm, snat, endpoints } = status;
  /** @param {string} title */
  const give = (title) => may("apply") && h("a.button", { href: href(["vips", vip, "edit"]) }, title);
  if (!vm) return !snat && !endpoints.length && card("Floating IP", null, empty("vm", "No VM has this address", null, give("Give it to a VM")));
  const holder = vm.name ?? vm.dip;
  const isClosed = address?.firewall === "closed";
  return card("Floating IP", vm.trouble ? state("fail", "Down") : state(isReached(status) ? "ok" : "idle", "Attached"),
    facts([["VM", link("dip", vm.dip, holder)], ["Address", vm.dip], ["Host", link("host", vm.host)], ["Problem", vm.trouble],
      ["Firewall", address && firewallOf(address)], ["Open ports", isClosed && document && openPortsText(document.vm?.open ?? [])]]),
    may("apply") && h("footer.row", {},
      isClosed && give("Open ports"), give("Give it to another VM"), h("button", { onclick: () => confirmTaking(status, holder) }, "Take it away")));
}

/** @param {string} _vip @param {Poll<"/v1/vips/{vip}/status">} status */
export function statusTab(_vip, status) {
  const events = recentEvents(5, () => (status.data ? { vip: status.data.vip } : null));
  const address = new Poll("/v1/addresses/{dip}", () => (status.data?.vm ? { dip: status.data.vm.dip } : null), { isExtra: true });
  const document = new Poll("/v1/vips/{vip}", () => (status.data?.vm ? { vip: status.data.vip } : null), { isExtra: true });
  return () => loaded(status, (data) =>
    [notices(data), floatingIp(data, address.data, document.data), data.endpoints.length > 0 && figures(data), serversCard(data), charts(data), endpoints(data),
      kernelCard(data.traffic?.kernel?.muxes, "muxes"), kernelCard(data.traffic?.kernel?.hosts, "hosts"),
      pathCard(data.traffic?.kernel?.path), events()]);
}
