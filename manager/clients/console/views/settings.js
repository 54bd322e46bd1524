// The site's settings of the VMs' firewall.

import { h } from "../base/dom.js";
import { Poll } from "../data/poll.js";
import { card, facts, heading, loaded, prose } from "../widgets/parts.js";
import { table } from "../widgets/table.js";

/** @import {Shapes} from "../data/api.js" */
/** @typedef {{ protocol?: string | number, ports?: string | number, prefix?: string }} Rule */

const EVERY_MS = 5000;

/** @param {string} name @param {Rule[] | undefined} rules @param {string} none */
function ruleCard(name, rules, none) {
  if (!rules?.length) return card(name, null, h("p.padded.muted", {}, prose(none)));
  return card(name, null, table(name, rules, (rule) => rules.indexOf(rule), [
    ["Service", ({ protocol = "any", ports = "" }) => (protocol === "any" ? "Everything" : `${protocol} ${ports}`.toUpperCase())],
    ["Destination", ({ prefix }) => prefix ?? "Any address", "breakable"],
  ]));
}

/** The meaning of "default" depends on whether the site is finalized. @param {Shapes["Settings"]} settings @param {string} name */
function wallState({ status }, name) {
  const row = status?.fields.find(({ field }) => field === `walls.${name}`);
  return (row?.value ?? row?.default) === "closed" ? "Closed" : "Open";
}

export function settingsView() {
  const settings = new Poll("/v1/settings", () => ({ verbose: true }), { everyMs: EVERY_MS });
  return () => [
    heading("Settings", { text: "These rules limit the connections that VMs may begin. No security group can lift them." }),
    loaded(settings, (data) => h("div.split", {},
      h("div.stack", {},
        ruleCard("Blocked services", data.walls?.blocked, "Nothing is blocked. The setting `walls.blocked` closes a port for all VMs."),
        ruleCard("Exemptions for all VMs", data.walls?.exempt, "There are none. The setting `walls.exempt` lists them, and a tenant's page has its own."),
        ruleCard("Open services of the infrastructure", data.walls?.open, "None is open. The setting `walls.open` lists them.")),
      card("Infrastructure", null, facts([
        ["Managers, muxes, hosts and gateways", wallState(data, "infrastructure")],
        ["Other addresses of muxes and hosts", wallState(data, "other_addresses")],
        ["Link-local addresses", wallState(data, "link_local")],
        ["Further prefixes", data.walls?.prefixes?.join(", ") || "None"],
      ])))),
  ];
}
