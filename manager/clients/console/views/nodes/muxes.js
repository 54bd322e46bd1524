import { h } from "../../base/dom.js";
import { bitRate, count, counted, label, packetRate, UNKNOWN } from "../../base/format.js";
import { href } from "../../base/route.js";
import { loadPast } from "../../data/past.js";
import { Poll } from "../../data/poll.js";
import { latest, pointsOf } from "../../data/series.js";
import { isOperator } from "../../data/session.js";
import { chart } from "../../widgets/chart.js";
import { ago, card, facts, heading, loaded, state, verdict } from "../../widgets/parts.js";
import { table } from "../../widgets/table.js";
import { recentEvents } from "../events/events.js";
import { link } from "../links.js";
import { dropCard, listArguments, nodeFacts, nodeList, nodeState, packetChart, sampleNode, troubles } from "./common.js";
import { muxDrainButton } from "./drains.js";

/** @typedef {import("../../data/api.js").Shapes["Mux"]} Mux */

/** @param {Mux} mux @param {number} time */
function sample(mux, time) {
  const { counters } = mux;
  const forwarded = counters && { bits: counters.forwarded_bytes * 8, forwarded: counters.forwarded_packets };
  sampleNode("mux", mux, time, forwarded);
}

export function muxList() {
  const page = new Poll("/v1/muxes", listArguments, { keep: true, onData: ({ items }, time) => items.forEach((mux) => sample(mux, time)) });
  return () => nodeList("mux", page, [
    ["BGP sessions", ({ bgp }) => (bgp.length ? `${bgp.filter(({ up }) => up).length} of ${bgp.length} up` : UNKNOWN), "minor"],
    ["Versions behind", (mux) => count(mux.lag), "number minor"],
  ], isOperator() && muxDrainButton);
}

/** @param {Mux} mux */
function progress({ name, state, packets }) {
  if (state === "drained") return verdict("ok", "The drain is complete", "The mux has withdrawn its routes, and you can stop it.");
  const rate = latest(`mux ${name} forwarded`);
  return packets !== null && verdict("info", "Draining",
    [rate ? `It still forwards ${packetRate(rate)}. ` : "", "It withdraws its routes once the routers send it no more traffic."]);
}

/** @param {Mux} mux */
const sessions = ({ bgp }) =>
  bgp.length > 0 && card("BGP sessions", null, table("BGP sessions", bgp, (row) => row.router, [
    ["Router", (row) => row.router],
    ["State", (row) => [state(row.up ? "ok" : "fail", row.state), !row.up && h("small", {}, row.last_error)]],
    ["BFD", (row) => label(row.bfd)],
    ["Changed", (row) => ago(row.since), "minor"],
  ]));

/** @param {Mux} mux */
const badPaths = ({ hosts_not_reached: paths }) =>
  paths.length > 0 && card("Hosts that it does not fully reach", null, table("Paths", paths, (row) => row.host, [
    ["Host", (row) => link("host", row.host)],
    ["IPv4", (row) => label(row.ipv4)],
    ["IPv6", (row) => label(row.ipv6)],
  ]));

/** @param {Mux} mux */
const details = (mux) =>
  card("Details", null, facts([
    ...nodeFacts(mux),
    ["Behind by", mux.lag ? counted(mux.lag, "version") : null],
    ["Announced VIPs", count(mux.counters?.announced_vips)],
    ["Segment VIPs", mux.segment && `Holds ${count(mux.segment.vips_held)} of ${count(mux.segment.vips)}`],
    ["Tunnel sources", mux.encap_sources.join(", ")],
    ["Spreads tunnels", mux.spreading?.text],
  ]));

/** @param {string} name */
export function muxView(name) {
  const mux = new Poll("/v1/muxes/{name}", () => ({ name }), { onData: sample });
  loadPast(() => ({ mux: name }), () => `mux ${name}`);
  const events = recentEvents(5, () => ({ object: name }));
  return () => [
    heading(name, {
      parent: ["Muxes", href(["muxes"])],
      badge: mux.data && nodeState(mux.data),
      actions: mux.data && isOperator() && muxDrainButton(mux.data),
    }),
    loaded(mux, (data) => [
      data.drained_since && progress(data),
      troubles(data),
      h("div.split", { key: "body" },
        h("div.stack", {},
          h("div.card.charts", {},
            packetChart("mux", name),
            chart("Bandwidth", [{ name: "Forwarded", points: pointsOf(`mux ${name} bits`) }], bitRate)),
          sessions(data),
          badPaths(data),
          dropCard(data)),
        h("div.stack", {}, details(data), events())),
    ]),
  ];
}
