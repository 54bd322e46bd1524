// Servers. A server is a mux and a host of one name, or one of the two, with the manager at its address.

import { h } from "../../base/dom.js";
import { count, counted, label, UNKNOWN } from "../../base/format.js";
import { href, route } from "../../base/route.js";
import { Problem } from "../../data/api.js";
import { withNames } from "../../data/names.js";
import { Poll } from "../../data/poll.js";
import { isOperator } from "../../data/session.js";
import { card, empty, facts, heading, loaded, notice, prose, state, verdict } from "../../widgets/parts.js";
import { PAGE_ROWS, pager, table } from "../../widgets/table.js";
import { recentEvents } from "../events/events.js";
import { link } from "../links.js";
import { dipsOfHost } from "./dips.js";
import { serverDrainButton } from "./drains.js";

/** @import {Shapes} from "../../data/api.js" */
/** @typedef {Shapes["Server"]} Server */

/** Each request asks all muxes and hosts. */
const OPTIONS = { everyMs: 5000, keep: true };
const HELD_SHOWN = 3;
const TONES = /** @type {const} */ ({ up: "ok", degraded: "warn", down: "fail" });
const DRAINS = { all: "Drained", host: "Host drained", mux: "Mux drained" };
/** @param {Server} server */
const drainText = ({ drained, drain }) => (drained ? DRAINS[drained].replace(/ed$/, drain === "draining" ? "ing" : "ed") : "None");
const WAITS = { manager: "its manager to hand over", host: "its backends' connections to end", mux: "its mux to withdraw its routes" };

/** A server that is cut off cannot tell whether the others are up. @param {Server} server */
function serverState(server, isAnyCutOff = false) {
  const { state: name, drained, drain, cut_off: isCutOff } = server;
  if (isCutOff) return state("fail", "Cut off");
  if (isAnyCutOff) return state("warn", "Unknown");
  if (name === "up" && drained) return state(drain === "draining" ? "info" : "idle", drainText(server));
  return state(TONES[name], label(name) + (drained ? `, ${drainText(server).toLowerCase()}` : ""));
}

/** The agent's page is that of its host. @param {Server} server @param {string} role */
const roleLink = ({ name }, role) => (role === "manager" ? "Manager" : link(role === "agent" ? "host" : role, name, label(role)));

/** @param {Server} server */
const held = ({ holds, n_held: total }) => (!total ? UNKNOWN : [
  holds.slice(0, HELD_SHOWN).map(({ vip, name }, i) => [i > 0 && ", ", link("vip", vip, name ?? vip)]),
  total > HELD_SHOWN && ` and ${count(total - HELD_SHOWN)} more`,
]);

/** @param {Server[]} servers */
function serverTable(servers) {
  const isAnyCutOff = servers.some((row) => row.cut_off);
  return table("Servers", servers, (row) => row.name, [
    ["Name", (row) => [link("server", row.name), h("small", {}, row.address)], "breakable"],
    ["State", (row) => [serverState(row, isAnyCutOff), row.state === "degraded" && h("small", {}, `No answer: ${row.silent.join(", ")}`)]],
    ["Roles", (row) => row.roles.map((role, i) => [i > 0 && ", ", roleLink(row, role)]), "minor"],
    servers.some((row) => row.manager) && ["Manager", (row) => label(row.manager ?? UNKNOWN), "minor"],
    servers.some((row) => row.n_held) && ["Holds", held, "breakable minor"],
    isOperator() && ["Action", serverDrainButton, "number"],
  ]);
}

export function serverList() {
  const page = new Poll("/v1/servers", () => ({ limit: PAGE_ROWS, cursor: route().query.cursor }), OPTIONS);
  return () => [
    heading("Servers", { text: "Each server runs a mux, an agent or both, and may run a manager." }),
    h("div.card", {}, loaded(page, ({ items, next }) => (items.length || next
      ? [serverTable(items), pager(counted(items.length, "server"), next)]
      : empty("server", "No servers yet", prose("`anantactl token create` prints the command that adds a server."))))),
  ];
}

/** @param {Shapes["ServerDrain"]} drain */
function progress({ waits_for: roles, host }) {
  if (roles.length) return verdict("info", "Draining", `It waits for ${new Intl.ListFormat("en").format(roles.map((role) => WAITS[role]))}.`);
  if (!host?.serving.length) return verdict("ok", "The drain is complete", "You can reboot this server.");
  return verdict("warn", "A VIP still depends on this server", withNames(`These backends still get new connections: ${host.serving.join(", ")}.`));
}

/** @param {Server} server */
const roleCard = (server) =>
  card("Roles", null, table("Roles", server.roles, (role) => role, [
    ["Role", (role) => [roleLink(server, role), role === "manager" && h("small", {}, server.manager)]],
    ["State", (role) => (server.silent.includes(role) ? state("fail", "No answer") : state("ok", "Answers"))],
  ]));

/** @param {Server} server */
const heldCard = ({ holds, n_held: total }) =>
  card("Addresses that it holds", holds.length < total && h("small", {}, `The first ${count(holds.length)} of ${count(total)}`), holds.length
    ? h("div.short", {}, table("Addresses that it holds", holds, (row) => row.vip, [
      ["VIP", ({ vip, name }) => link("vip", vip, name ?? vip), "breakable"],
      ["Address", (row) => row.vip, "breakable"],
    ]))
    : h("p.padded.muted", {}, "It answers ARP or ND for no VIP."));

/** @param {string} name */
export function serverView(name) {
  // The API has no path for one server, but a cursor is the name at which a page begins.
  const page = new Poll("/v1/servers", () => ({ cursor: name, limit: 1 }), OPTIONS);
  const found = () => page.data?.items.find((item) => item.name === name);
  const drain = new Poll("/v1/servers/{name}/drain", () => (found()?.drained === "all" ? { name } : null));
  const backends = dipsOfHost(name, () => Boolean(found()?.roles.includes("agent")));
  const events = recentEvents(5, () => ({ object: name }));
  return () => {
    const server = found();
    const problem = page.data ? new Problem(404, `There is no server "${name}".`) : page.problem;
    return [
      heading(name, {
        parent: ["Servers", href(["servers"])],
        badge: server && serverState(server),
        actions: server && isOperator() && serverDrainButton(server),
      }),
      loaded({ data: server, problem }, (data) => [
        data.cut_off && notice("fail", "This server has lost its network, so the others may still be up."),
        drain.data?.drained && progress(drain.data),
        h("div.split", { key: "body" },
          h("div.stack", {}, roleCard(data), data.roles.includes("mux") && heldCard(data), data.roles.includes("agent") && backends()),
          h("div.stack", {},
            card("Details", null, facts([["Address", data.address], ["Drain", drainText(data)]])),
            events())),
      ]),
    ];
  };
}
