import { h } from "../../base/dom.js";
import { capital, count, counted, dateTime, label, localTimes, scaled, UNKNOWN } from "../../base/format.js";
import { href } from "../../base/route.js";
import { loadPast } from "../../data/past.js";
import { Poll } from "../../data/poll.js";
import { pointsOf, record } from "../../data/series.js";
import { isOperator } from "../../data/session.js";
import { chart, meter } from "../../widgets/chart.js";
import { card, facts, heading, loaded, notice, verdict } from "../../widgets/parts.js";
import { recentEvents } from "../events/events.js";
import { dropCard, listArguments, nodeFacts, nodeList, nodeState, packetChart, sampleNode, troubles } from "./common.js";
import { dipsOfHost } from "./dips.js";
import { hostDrainButton } from "./drains.js";

/** @import {Shapes} from "../../data/api.js" */

/** @param {Shapes["Host"]} host @param {number} time */
function sample(host, time) {
  sampleNode("host", host, time);
  record(`host ${host.name} flows`, time, host.flows);
}

export function hostList() {
  const page = new Poll("/v1/hosts", listArguments, { keep: true, onData: ({ items }, time) => items.forEach((host) => sample(host, time)) });
  return () => nodeList("host", page, [
    ["From muxes", (host) => label(host.reach ?? UNKNOWN), "minor"],
    ["DIPs", (host) => count(host.vms), "number"],
    ["Flows", (host) => count(host.flows), "number minor"],
  ], isOperator() && hostDrainButton);
}

/** @param {Shapes["HostDrain"]} drain */
function progress({ end, left, serving, dips }) {
  if (serving.length) return verdict("warn", "The drain cannot finish yet", `These backends still get new connections: ${serving.join(", ")}.`);
  if (end === "empty") return verdict("ok", "The drain is complete", "No connection is left.");
  if (end) return verdict("warn", "The drain time has passed", left !== null && `${counted(left, "connection")} left.`);
  const until = dips.flatMap((dip) => dip.until ?? []).sort().at(-1);
  const done = dips.filter((dip) => dip.end).length;
  return verdict("info", "Draining",
    [left === null ? "The host does not report its connections." : `${counted(left, "connection")} left.`, until && ` The drain ends by ${dateTime(until)}.`],
    h("footer.row", {}, `${done} of ${counted(dips.length, "backend")} done`, meter(done / dips.length)));
}

/** @param {string} name */
export function hostView(name) {
  const host = new Poll("/v1/hosts/{name}", () => ({ name }), { onData: sample });
  const drain = new Poll("/v1/hosts/{name}/drain", () => (host.data?.drain ? { name } : null));
  loadPast(() => ({ host: name }), () => `host ${name}`);
  const dips = dipsOfHost(name);
  const events = recentEvents(5, () => ({ object: name }));
  return () => [
    heading(name, {
      parent: ["Hosts", href(["hosts"])],
      badge: host.data && nodeState(host.data),
      actions: host.data && isOperator() && hostDrainButton(host.data),
    }),
    loaded(host, (data) => [
      data.gone && notice("fail", h("strong", {}, "Its backends get no new connections. "), capital(data.gone.cause)),
      drain.data?.drained && progress(drain.data),
      troubles(data),
      h("div.split", { key: "body" },
        h("div.stack", {},
          h("div.card.charts", {},
            packetChart("host", name),
            chart("Flows", [{ name: "In its table", points: pointsOf(`host ${name} flows`) }], scaled, 2)),
          dips(),
          dropCard(data)),
        h("div.stack", {},
          card("Details", null, facts([
            ...nodeFacts(data),
            ["From muxes", localTimes(capital(data.reach_text))],
            ["Outside", data.outside?.addresses.join(", ")],
            ["Prefixes", data.prefix_usage?.map(({ prefix, used, free }) => `${prefix}: ${count(used)} used, ${scaled(free)} free`).join("; ")],
          ])),
          events())),
    ]),
  ];
}
