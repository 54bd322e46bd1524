// The page that stays open: whether all is well, what to look at first, and where the traffic goes.

import { h } from "../../base/dom.js";
import { bitRate, count, counted, duration, label, packetRate, sentence } from "../../base/format.js";
import { href, hrefWith, route } from "../../base/route.js";
import { watchSite } from "../../data/alarm.js";
import { withNames } from "../../data/names.js";
import { loadPast } from "../../data/past.js";
import { stalePoll } from "../../data/poll.js";
import { latest, pointsOf, record, recordRates } from "../../data/series.js";
import { isTenant, may, seesNodes, seesVips } from "../../data/session.js";
import { chart } from "../../widgets/chart.js";
import { card, empty, feed, loaded, prose, state, tiles, verdict } from "../../widgets/parts.js";
import { table } from "../../widgets/table.js";
import { recentEvents } from "../events/events.js";
import { endpointText } from "../events/wording.js";
import { link, showsTenants } from "../links.js";
import { homeHeading, ownThings } from "./home.js";
import { mapLegend, networkMap } from "./map.js";

/** @typedef {import("../../data/api.js").Shapes["Overview"]} Overview */

const FIRST_FINDINGS = 3;

/** @param {Overview} overview @param {number} time */
function sample({ map }, time) {
  const since = Math.max(
    ...map.muxes.flatMap(({ name, traffic }) => (!traffic ? [] :
      recordRates(`map mux ${name}`, { time, sampledMs: traffic.at_ms }, { packets: traffic.packets_out, bits: traffic.bytes_out * 8 }))),
    ...map.hosts.flatMap(({ name, traffic }) => (!traffic ? [] :
      recordRates(`map host ${name}`, { time, sampledMs: traffic.at_ms }, { packets: traffic.packets_in, bits: traffic.bytes_in * 8 }))));
  // A tenant has counters only at the hosts. Rates are summed, not counters, because nodes come and go.
  const kind = map.muxes.some((mux) => mux.traffic) ? "mux" : "host";
  const nodes = (kind === "mux" ? map.muxes : map.hosts).filter((node) => node.traffic);
  for (const unit of ["packets", "bits"]) {
    const rates = nodes.flatMap(({ name }) => latest(`map ${kind} ${name} ${unit}`) ?? []);
    if (rates.length) record(`map ${unit}`, time, rates.reduce((sum, rate) => sum + rate), since);
  }
}

/** @param {Overview} overview */
function headline({ findings, more_findings: more }) {
  const n = findings.filter((finding) => !finding.caused_by).length + more;
  return n ? `${more ? "At least " : ""}${counted(n, "problem needs", "problems need")} attention` : "All is well";
}

/** @param {Overview["findings"][number]} finding */
function subjectOf({ link: target, object, vip, name, tenant }) {
  const text = object.replace(/^(vip|host|mux|pool) /, "");
  const isNamed = name && vip && text.includes(vip);
  return [
    link(target?.kind ?? "", target?.name, isNamed ? name : text),
    h("span.muted", {}, [isNamed ? endpointText(text) : name, tenant && showsTenants() && `tenant ${tenant}`].filter(Boolean).join(" · ")),
  ];
}

/** @param {Overview} overview @param {boolean} isStale */
function summary(overview, isStale) {
  // An effect is listed under its cause, unless the overview has cut that off.
  const causes = new Set(overview.findings.filter((finding) => !finding.caused_by).map((finding) => finding.object));
  const findings = overview.findings.filter((finding) => !causes.has(finding.caused_by ?? ""));
  const effectsOf = (/** @type {string} */ object) => overview.findings.filter((finding) => finding.caused_by === object);
  if (!findings.length && isStale) {
    return verdict("idle", "The site's state is unknown", "All was well at the last update.");
  }
  if (!findings.length) return verdict(overview.verdict, headline(overview), "Nothing needs your attention.");
  const showsAll = Boolean(route().query.findings);
  return verdict(overview.verdict, headline(overview), findings.length > 1 && "The most serious comes first.",
    feed(findings.slice(0, showsAll ? undefined : FIRST_FINDINGS).map((finding) => ({
      key: `${finding.what} ${finding.object}`,
      tone: finding.severity,
      title: [h("strong", {}, label(finding.what)), subjectOf(finding)],
      text: [h("p", {}, prose(withNames(sentence(finding.text)))),
        finding.what !== "router-down" && effectsOf(finding.object).map((effect) => h("p.muted", {}, prose(withNames(sentence(`${effect.object}: ${effect.text}`))))),
        seesNodes() && finding.repair && h("small", {}, h("strong", {}, "Next: "), prose(finding.repair))],
      time: finding.since,
    }))),
    findings.length > FIRST_FINDINGS && h("footer", {},
      h("a", { href: hrefWith({ findings: !showsAll && "all" }) }, showsAll ? "Show fewer" : `Show ${findings.length - FIRST_FINDINGS} more`)));
}

/** @param {Record<string, number>} states */
const byState = (states) => Object.entries(states).filter(([, n]) => n).map(([name, n]) => `${count(n)}\u00a0${name}`).join(", ");

/** @param {NonNullable<Overview["vips"]>} vips */
function vipStates({ configured, announced, healthy, down, failing, unreachable, away, reduced, unknown = 0 }) {
  if (configured > unknown && !announced) return state("fail", "not announced");
  const troubled = byState({ down, unreachable, failing: failing - unreachable, unknown, away, reduced });
  if (!troubled) return byState({ healthy });
  return h("a", { href: href(["vips"], { show: "trouble" }) }, state(down || failing ? "fail" : "warn", troubled));
}

/** @param {Overview} overview @param {boolean} isStale */
function counts({ vips, muxes, hosts, dips, managers }, isStale) {
  const leads = isStale ? "led at the last update" : "leads";
  return tiles([
    vips && ["VIPs", count(vips.configured), vipStates(vips)],
    muxes && ["Muxes", count(muxes.known), byState(muxes.states)],
    hosts && ["Hosts", count(hosts.known), byState(hosts.states)],
    dips !== null && ["DIPs", count(dips), "attached"],
    managers && ["Managers", `${managers.answering} of ${managers.members}`, managers.leader ? `manager ${managers.leader} ${leads}` : state("fail", "no leader")],
    managers?.backups && ["Last backup", `${duration(managers.backups.age_s * 1000)} ago`, `on ${counted(managers.backups.managers, "manager")}`],
    muxes && ["Inbound traffic", bitRate(latest("map bits")), packetRate(latest("map packets"))],
  ]);
}

/** @param {Overview} overview */
function busiest({ busiest: rows, vips }) {
  if (vips?.configured === 0) return empty("vip", "No VIPs yet", null, may("apply") && h("a.button.primary", { href: href(["new-vip"]) }, "Create a VIP"));
  if (!rows.length) return empty("vip", "No traffic in the last second");
  return table("Busiest VIPs", rows, (row) => row.vip, [
    ["VIP", (row) => link("vip", row.vip, row.name ?? row.vip)],
    ["Tenant", (row) => link("tenant", row.tenant), "minor"],
    ["Packets", (row) => packetRate(row.pps), "number"],
    ["Bandwidth", (row) => bitRate(row.bps), "number"],
    ["Dropped", (row) => (row.dropped_pps ? state("warn", packetRate(row.dropped_pps)) : "0"), "number minor"],
  ]);
}

const charts = () =>
  h("div.card.charts", {},
    chart("Inbound bandwidth", [{ name: seesNodes() ? "With tunnel headers" : "To all VIPs", points: pointsOf("map bits") }], bitRate, 1000),
    chart("Inbound packets", [{ name: "To all VIPs", points: pointsOf("map packets") }], packetRate, 10));

export function overview() {
  const poll = watchSite(sample);
  loadPast(() => (seesVips() ? {} : null), () => "map");
  const events = seesVips() ? recentEvents(8) : () => null;
  if (isTenant()) {
    const { served, around } = ownThings();
    return () => [
      homeHeading(),
      loaded(poll, (data) => summary(data, poll.isStale)),
      h("div.split", {}, h("div.stack", {}, served(), charts()), h("div.stack", {}, around(), events())),
    ];
  }
  return () => [
    h("h1.unseen", {}, "Overview"),
    loaded(poll, (data) => [
      summary(data, poll.isStale),
      counts(data, Boolean(stalePoll())),
      // Without a leader or a copy, nothing is known about nodes and traffic.
      data.muxes && h("div.split", {},
        h("div.stack", {},
          card("Network", mapLegend(), networkMap(data.map)),
          charts(),
          seesVips() && card("Busiest VIPs", h("a", { href: href(["vips"]) }, "All VIPs"), busiest(data))),
        h("div.stack", {},
          events(),
          data.notes.length > 0 && card("Notes", null,
            feed(data.notes.map(({ what, text }, key) => ({ key, tone: "info", title: h("strong", {}, label(what)), text: prose(text) })))))),
    ]),
  ];
}
