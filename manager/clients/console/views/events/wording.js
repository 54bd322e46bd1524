// Events in plain English. Their words and causes are released and replicated, so the managers cannot reword them. This
// only changes how they read, and a cause that it does not know stays as it is.

import { capital, counted, duration, label } from "../../base/format.js";

/** @typedef {import("../../widgets/parts.js").Tone} Tone */

/** The tone and the title of each word, by the kind of its object. @type {Record<string, Record<string, [Tone, string]>>} */
const WORDS = {
  vip: {
    "vip-applied": ["info", "VIP applied"],
    "vip-deleted": ["info", "VIP deleted"],
    "dip-disowned": ["warn", "Backend has another owner"],
    "dip-disowned-over": ["ok", "Backend is usable again"],
    "all-down": ["fail", "All backends are down"],
    "all-down-over": ["ok", "A backend is up again"],
    "fail-static-endpoint": ["fail", "All backends have lost their hosts"],
    "fail-static-endpoint-over": ["ok", "A backend has a host again"],
    "all-absent": ["fail", "No backend is running"],
    "all-absent-over": ["ok", "A backend is running again"],
    "backups-serve": ["warn", "Backups get new connections"],
    "backups-serve-over": ["info", "Backups no longer serve"],
    "history-at-limit": ["warn", "Changes may break connections"],
    "vip-blackholed": ["fail", "VIP black-holed"],
    "vip-diverted": ["warn", "VIP diverted"],
    "vip-withdrawn": ["fail", "VIP withdrawn"],
    "vip-withdrawn-over": ["ok", "VIP is announced again"],
    "vip-restored": ["ok", "VIP restored"],
    "clients-failing": ["fail", "Clients are failing"],
    "clients-failing-over": ["ok", "Clients no longer fail"],
    "vip-policed": ["warn", "VIP is held to its share"],
    "vip-still-comes": ["warn", "Routers still send the VIP's traffic"],
    "snat-pool-80-percent": ["warn", "SNAT ports are running out"],
    "snat-pool-exhausted": ["fail", "No SNAT port is left"],
  },
  dip: {
    "dip-policy-set": ["info", "Address settings changed"],
    "dip-attached": ["info", "Backend attached"],
    "dip-detached": ["info", "Backend detached"],
    "dip-stopped": ["info", "VM stopped"],
    "dip-started": ["info", "VM started"],
    "dip-incoming": ["info", "Move prepared"],
    "dip-moved": ["info", "VM moved"],
    "dip-move-called-off": ["info", "Move cancelled"],
    "dip-shared": ["info", "Address shared"],
    "dip-claimed": ["info", "Shared address claimed"],
    "dip-unclaimed": ["warn", "Shared address released"],
    "dip-drained": ["info", "Backend drained"],
    "dip-undrained": ["info", "Drain ended"],
    "dip-unhealthy": ["warn", "Backend is unhealthy"],
    "dip-healthy": ["ok", "Backend is healthy again"],
    "port-closed": ["warn", "VM gets no packets"],
    "port-open": ["ok", "VM gets packets again"],
  },
  group: { "group-applied": ["info", "Security group applied"], "group-deleted": ["info", "Security group deleted"] },
  network: { "network-applied": ["info", "Network applied"], "network-deleted": ["info", "Network deleted"] },
  pool: { "pool-applied": ["info", "Pool applied"], "pool-deleted": ["info", "Pool deleted"] },
  host: {
    "host-joined": ["info", "Host joined"],
    "host-removed": ["info", "Host removed"],
    "host-gone": ["fail", "Host is gone"],
    "host-silent": ["fail", "Host is silent"],
    "host-dead": ["fail", "Host is dead"],
    "host-reached": ["warn", "Muxes reach a host that is gone"],
    "host-drained": ["info", "Host drained"],
    "host-undrained": ["info", "Host is back in service"],
    "host-back": ["ok", "Host is back"],
    "event-storm": ["warn", "Many hosts fail or return"],
    "event-summary": ["info", "More events like this"],
  },
  mux: {
    "mux-joined": ["info", "Mux joined"],
    "mux-removed": ["info", "Mux removed"],
    "mux-draining": ["info", "Mux is draining"],
    "mux-undrained": ["info", "Mux is back in service"],
    "mux-down": ["fail", "Mux is down"],
    "mux-up": ["ok", "Mux is up"],
    "mux-state": ["info", "Mux changed its state"],
    "vip-moved": ["info", "VIP moved to another server"],
    "mux-overloaded": ["warn", "Mux is overloaded"],
    "mux-overload-over": ["ok", "Overload ended"],
    "mux-fenced": ["warn", "Mux fenced"],
    "mux-unfenced": ["ok", "Mux is no longer fenced"],
    "paths-broken": ["fail", "Mux does not reach all hosts"],
    "paths-whole": ["ok", "Mux reaches all hosts again"],
  },
  other: {
    "manager-added": ["info", "Manager added"],
    "manager-removed": ["info", "Manager removed"],
    "leader-elected": ["info", "Leader elected"],
    "cluster-restored": ["info", "Site restored"],
    "keys-turned": ["info", "Keys rotated"],
    "entry-passed-over": ["warn", "Log entry skipped"],
    "nodes-reset": ["warn", "Nodes reset"],
    "protection-removed": ["warn", "Protection removed"],
    "settings-changed": ["info", "Settings changed"],
    "transaction-applied": ["info", "Many objects changed"],
    "history-yielded": ["warn", "Manager gave up its history"],
    "manager-rolled-back": ["warn", "Manager was rolled back"],
    "fail-static": ["warn", "Too many hosts are disconnected"],
    "fail-static-over": ["ok", "Enough hosts are connected again"],
    "certificate-ends": ["warn", "Certificate expires soon"],
    "certificate-revoked": ["warn", "Certificate revoked"],
    "certificate-admitted": ["info", "Certificate admitted"],
    "certificate-not-renewed": ["warn", "Certificate not renewed"],
    "connection-refused": ["warn", "Connection refused"],
    "subscription-elsewhere": ["warn", "Node connected from another address"],
    "subscription-refused": ["warn", "Node refused"],
    "message-refused": ["warn", "Unreadable message"],
    "command-refused": ["warn", "Unreadable command"],
    "update-refused": ["warn", "Unreadable update"],
    "snapshot-refused": ["warn", "Unreadable snapshot"],
    "capture-begun": ["info", "Capture started"],
    "events-dropped": ["warn", "Events dropped"],
  },
};

const ROWS = new Map(Object.entries(WORDS).flatMap(([kind, rows]) =>
  Object.entries(rows).map(([word, [tone, title]]) => [word, { kind, tone, title }])));

/** A word without a row is a trouble of a mux or an agent. @param {string} word @returns {{kind: string, tone: Tone, title: string}} */
function troubleRow(word) {
  const kind = /^(bgp|bfd|bird|path)-/.test(word) ? "mux" : "other";
  if (word.endsWith("-over")) return { kind, tone: "ok", title: `Resolved: ${label(word.replace(/-over$/, ""))}` };
  return { kind, tone: /-(down|broken|exhausted)$/.test(word) ? "fail" : "warn", title: label(word) };
}

/**
 * The parts of an event's object, which only this function takes apart. The word says what it is, because a name may look like an address.
 * @param {{what: string, object: string}} event
 * @returns {{address: string, name: string}} the address of a VIP, endpoint or DIP, or the name of a group or network without its tenant
 */
export function objectOf({ what, object }) {
  const kind = ROWS.get(what)?.kind;
  const [, name = ""] = object.split("/");
  if (kind === "group" || kind === "network") return { address: "", name };
  const isAddress = kind === "vip" || kind === "dip" || (what === "protection-removed" && /^[^/]*[.:][^/]*$/.test(object));
  return { address: isAddress ? object.split(" ")[0] : "", name: "" };
}

/** @param {string} text "203.0.113.10 tcp 80" becomes "203.0.113.10 (TCP 80)" */
export const endpointText = (text) =>
  text.replace(/^(\S+) (tcp|udp|sctp) (\d+)$/, (_, vip, protocol, port) => `${vip} (${protocol.toUpperCase()} ${port})`);

/** @param {string} text "http 8080 /up: status 500" */
const probeText = (text) =>
  text.replace(/^(\w+) (\d+)(?: (\S+))?: /, (_, type, port, subject) =>
    `the ${type.toUpperCase()} probe of ${subject ? `${subject} on ` : ""}port ${port} failed: `);

const BACKEND_STATES = [["is", "are", "unhealthy"], ["is", "are", "on a host that is gone"], ["is", "are", "drained"],
  ["is", "are", "detached"], ["gets", "get", "no packets"]];

/** @param {number} total @param {number[]} counts in the order of BACKEND_STATES */
function backendsText(total, counts) {
  const parts = BACKEND_STATES.flatMap(([one, many, text], i) =>
    (counts[i] ? { n: counts[i], text: `${counts[i] === 1 ? one : many} ${text}` } : []));
  if (!total) return "it has no backends";
  if (total === 1) return `its only backend ${parts.map(({ text }) => text).join(" and ") || "is in service"}`;
  if (!parts.length) return `${total} of ${total} backends are in service`;
  return new Intl.ListFormat("en").format(parts.map(({ n, text }, i) => `${n}${i ? "" : ` of ${total} backends`} ${text}`));
}

/** @param {string} n @param {string} noun */
const some = (n, noun) => (n === "0" ? `no ${noun}s` : counted(Number(n), noun));

/**
 * The words that a rule is for, a part of the cause, and its new text. All rules that match apply, in this order.
 * @type {[RegExp, RegExp, string | ((...groups: string[]) => string)][]}
 */
const RULES = [
  [/^(all|fail-static)-/, /^of (\d+) DIPs (\d+) are unhealthy, (\d+) on .*, (\d+) drained(?:, (\d+) detached, (\d+) with their port closed)?/,
    (total, ...counts) => backendsText(Number(total), counts.slice(0, BACKEND_STATES.length).map(Number))],
  [/^(all|fail-static)-/, /: (?:new connections go to all whose host is there|new connections use all DIPs on live hosts)$/,
    ". New connections still go to all backends whose host is up"],
  [/^(all|fail-static)-/, /: n/, ". N"],
  [/^dip-unhealthy$/, /^(\S+ \w+ \d+): (.*)/, (endpoint, failure) => `for ${endpointText(endpoint)}, ${probeText(failure)}`],
  [/^dip-healthy$/, /^(\S+ \w+ \d+): it was unhealthy for (.*?) \((.*)\)$/,
    (endpoint, time, failure) => `it was unhealthy in ${endpointText(endpoint)} for ${time}, because ${probeText(failure)}`],
  [/^dip-drained$/, /all its VIPs$/, "any VIP"],
  [/^dip-drained$/, /^of /, "it gets no new connections from "],
  [/^dip-undrained$/, /^of /, "it is no longer drained from "],
  [/^dip-(attached|started)$/, /^(VM \S+) on/, "$1 runs on"],
  [/^dip-attached$/, /^the own address/, "it is the address"],
  [/^dip-detached$/, /the own address/, "the address"],
  [/^dip-policy-set$/, /^tenant (\S+), groups (\d+), egress_pps (\d+), egress_bps (\d+)$/, (tenant, groups, pps, bps) =>
    `it belongs to ${tenant === "-" ? "no tenant" : `tenant ${tenant}`}, and has ${some(groups, "security group")}` +
      `${pps === "0" ? "" : `. It may send ${pps} packets a second`}${bps === "0" ? "" : `. It may send ${bps} bits a second`}`],
  [/^group-applied$/, /^new: rules (\d+)$/, (n) => `created with ${some(n, "rule")}`],
  [/^group-applied$/, /^rules (\d+); before: (\d+)$/,
    (now, before) => (now === before ? `changed, and still has ${some(now, "rule")}` : `now has ${some(now, "rule")} (it had ${before})`)],
  [/^vip-applied$/, /^new, of tenant (\S+): /, "created for tenant $1 with "],
  [/^vip-applied$/, /^(.*); before: (.*)/, "now has $1 (it had $2)"],
  [/^vip-deleted$/, /^of tenant (\S+); it/, "it belonged to tenant $1, and"],
  [/^vip-(applied|deleted)$/, /endpoints (\d+), their DIPs (\d+), SNAT DIPs (\d+)/g,
    (endpoints, dips, snat) => `${some(endpoints, "endpoint")}, ${some(dips, "DIP")}, ${some(snat, "SNAT DIP")}`],
  [/^vip-(applied|deleted)$/, /\b(\d+|no) DIP/g, "$1 backend"],
  [/^pool-applied$/, /^changed: /, "changed its "],
  [/^(host|mux)-joined$|^manager-added$/, /^(address|at) /, "its address is "],
  [/^(host|mux)-joined$|^dip-attached$|^mux-state$|^keys-turned$/, /[,;] before:? (.*)/, " (it was $1)"],
  [/^mux-state$/, /^/, "its state is "],
  [/^mux-up$/, /^connected from (.*), program (.*), has version/, "it has connected from $1, runs release $2, and has configuration version"],
  [/^mux-(un)?fenced$/, /^has/, "it has"],
  [/^leader-elected$/, /^term (\d+), version/, "it leads in term $1, from configuration version"],
  [/^snat-pool-/, /^(\d+) ports, (\d+) leased, (\d+) in/, "$2 of $1 ports are leased, and $3 are in"],
  [/^settings-changed$/, /^lists of prefixes$/, "a list has changed"],
  [/^settings-changed$/, /(\S+) (\d+) \((\d+)\)/g, "$1 is $2 (it was $3)"],
  [/^certificate-revoked$/, /^no certificate of it is let in$/, "all its certificates are refused"],
  [/-over$/, /\bafter (\d+) (m?s)$/, (n, unit) => `it lasted ${unit === "ms" && n.length < 4 ? `${n} ms` : duration(Number(n) * (unit === "s" ? 1000 : 1))}`],
  [/./, /^\[(.*?)\] /, (part) => (part ? `${part}: ` : "")],
  [/./, /\b1 days are/, "1 day is"],
  [/./, /(?<![\d,.])1 (rule|VIP|event|range)s\b/, "1 $1"],
];

/** @param {{what: string, cause: string}} event @returns {{kind: string, tone: Tone, title: string, text: string}} */
export function wordingOf({ what, cause }) {
  const text = RULES.reduce((text, [words, part, by]) => {
    if (!words.test(what)) return text;
    return typeof by === "string" ? text.replace(part, by) : text.replace(part, (_, ...groups) => by(...groups));
  }, cause);
  // An endpoint can pass from one kind of outage to another.
  const isStillDown = /^(all|fail-static)-.*-over$/.test(what) && cause.includes("new connections");
  const row = isStillDown ? { kind: "vip", tone: /** @type {Tone} */ ("warn"), title: "The outage has another cause" } : ROWS.get(what);
  const standby = what === "dip-unhealthy" && cause.endsWith("; it is a declared standby") &&
    { tone: /** @type {Tone} */ ("info"), title: "Backend is a standby" };
  return { ...(row ?? troubleRow(what)), ...standby, text: capital(text) };
}
