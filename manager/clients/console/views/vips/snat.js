// The ports that a VIP leases to its DIPs for outbound connections, and who has held one.

import { h } from "../../base/dom.js";
import { count, counted, dateTime, perSecond, scaled, sentence, UNKNOWN, withPort } from "../../base/format.js";
import { route, setQuery } from "../../base/route.js";
import { Poll } from "../../data/poll.js";
import { pointsOf, record } from "../../data/series.js";
import { chart, fullness } from "../../widgets/chart.js";
import { card, empty, field, loaded, notice, prose, state, submitted, tiles } from "../../widgets/parts.js";
import { table } from "../../widgets/table.js";
import { link } from "../links.js";

/** @import {Shapes} from "../../data/api.js" */

/** @param {Shapes["SnatUsage"]} usage */
const usageView = ({ vip, ports, leased, quarantined, free, dips, n_dips: total, note }) => [
  note && notice("warn", prose(sentence(note))),
  tiles([
    ["Ports", count(ports), `for ${counted(total, "DIP")}`],
    ["Leased", count(leased), fullness(leased, ports)],
    ["Quarantined", count(quarantined), "recently returned"],
    ["Free", count(free)],
  ]),
  h("div.card.charts", {},
    chart("Ports", [{ name: "Leased", points: pointsOf(`${vip} leased`) }], scaled),
    chart("Outbound connections", [{ name: "New", points: pointsOf(`${vip} outbound`) }], perSecond)),
  card("Ports by DIP", dips.length < total && h("small", {}, `The ${dips.length} with the most ports`), table("Ports by DIP", dips, (row) => row.dip, [
    ["DIP", (row) => [link("dip", row.dip, row.vm || row.dip), row.vm && h("small", {}, row.dip)]],
    ["Host", (row) => link("host", row.host), "minor"],
    ["Busiest destination", ({ agent }) => (agent?.busiest[0] ? withPort(agent.busiest[0].address, agent.busiest[0].port) : UNKNOWN), "minor"],
    ["Leased", (row) => count(row.leased), "number"],
    ["Of its limit", (row) => fullness(row.leased, row.limit), "number minor"],
    ["In use", ({ agent }) => count(agent?.used), "number"],
    ["Refused", ({ agent }) => (agent?.refused ? state("warn", count(agent.refused)) : count(agent?.refused)), "number"],
  ])),
];

/** @param {Shapes["SnatHolders"]} holders */
function holdersView({ leases, port, time_uncertain }) {
  if (!leases.length) return empty("search", `The log has no lease of port ${port}`);
  const holders = table("Holders", leases, (row) => row.epoch, [
    ["DIP", (row) => [link("dip", row.dip, row.vm || row.dip), row.vm && h("small", {}, row.dip)]],
    ["Ports", (row) => `${row.first_port}–${row.last_port}`, "minor"],
    ["From", (row) => (row.since ? dateTime(row.since) : UNKNOWN)],
    ["Until", (row) => (row.until ? dateTime(row.until) : "now")],
  ]);
  return [time_uncertain && notice("warn", "These dates are uncertain, because the managers have believed a wrong clock."), holders];
}

/** @param {string} vip @param {Poll<"/v1/vips/{vip}/status">} status */
export function snatTab(vip, status) {
  const port = () => Number(route().query.port);
  const usage = new Poll("/v1/vips/{vip}/snat", () => (status.data?.snat ? { vip, max_dips: 100 } : null),
    { onData: (data, time) => record(`${data.vip} leased`, time, data.leased) });
  const holders = new Poll("/v1/snat/lookup", () => (port() ? { vip, port: port() } : null), { once: true });
  const onsubmit = submitted((values) => {
    setQuery(values);
    holders.refresh(true);
  });
  return () => loaded(status, ({ snat }) => {
    if (!snat) return h("div.card", {}, empty("vip", "This VIP has no SNAT", prose("DIPs that `snat.dips` lists open outbound connections from its address.")));
    return [
      loaded(usage, usageView),
      card("Who has held a port?", null,
        h("form.padded.row.form", { onsubmit },
          field("Port", h("input", { name: "port", type: "number", min: 1, max: 65535, required: true, value: port() || "" })),
          h("button", {}, "Look up")),
        port() > 0 && loaded(holders, holdersView)),
    ];
  });
}
