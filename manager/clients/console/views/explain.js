// Draws a packet's path, and marks where it ends.

import { h } from "../base/dom.js";
import { clock, label, sentence, withPort } from "../base/format.js";
import { href, route } from "../base/route.js";
import { Poll, refreshPolls } from "../data/poll.js";
import { icon } from "../widgets/icons.js";
import { card, empty, facts, field, heading, loaded, prose, state, submitted, verdict } from "../widgets/parts.js";
import { hrefOf, link } from "./links.js";

/** @import {Shapes} from "../data/api.js" */
/** @typedef {Shapes["Explanation"]} Trace */
/** @typedef {Trace["steps"][number]} Step */

const TONES = /** @type {const} */ ({ passed: "ok", delivered: "ok", answered: "info", held: "warn", dropped: "fail", unknown: "warn" });
const PROTOCOLS = { "": "Automatic", tcp: "TCP", udp: "UDP", icmp: "ICMP" };

/** Returns the address or name in a URL, or in HOST:PORT. @param {string} text */
function hostOf(text) {
  const place = /^\w+:\/\/(?:[^/]*@)?([^/?#]*)/.exec(text)?.[1] ?? text;
  return /^\[(.*)\]/.exec(place)?.[1] ?? place.replace(/^([^:]*):[^:]*$/, "$1");
}

/**
 * Returns a client that the VIP is meant for: a member of a private VIP's network, an address that its lists allow, or else one for
 * documentation (RFC 5737, RFC 3849).
 * @param {Partial<Shapes["VipDocument"]>} vip @param {Shapes["Address"][]} members
 */
function someClient(vip, members) {
  /** @param {string} address */
  const fits = (address) => address.includes(":") === (vip.private ?? vip.vip ?? "").includes(":");
  if (vip.private) return members.find(({ dip, network, state }) => fits(dip) && network === vip.in && state === "attached")?.dip;
  const allowed = [vip.vm, ...vip.endpoints ?? []].flatMap((part) => part?.allow ?? []).filter((prefix) => !prefix.endsWith("/0"));
  return [...allowed, "192.0.2.1", "2001:db8::1"].find(fits)?.replace(/\/.*/, "");
}

/** @param {Step} step */
const toneOf = (step) => (step.warning && step.outcome !== "dropped" ? "warn" : TONES[step.outcome]);

/** @param {Step} step */
const titleOf = (step) => (step.place === "vm" && !step.name ? "Backend" : label(step.place)) + (step.reply ? " (reply)" : "");

/** @param {Step} step @param {number} distance from the step at which the path ends */
function stop(step, distance) {
  const tone = distance > 0 ? "idle" : toneOf(step);
  const outcome = distance > 0 ? "Not reached" : label(step.outcome) + (distance === 0 && !["unknown", "passed"].includes(step.outcome) ? " here" : "");
  return h(distance < 0 ? "li.onward" : "li", { class: tone, "aria-current": distance === 0 && "step" },
    h("span.stop", {}, icon(step.place)),
    h("div", {},
      h("strong", {}, titleOf(step), step.name && [" ", step.place === "vm" ? step.name : link(step.place, step.name)]),
      state(tone, outcome),
      distance <= 0 && h("span.muted", {}, prose(sentence(step.text)))));
}

/** @param {Trace} trace @param {number} end */
function path({ direction, steps, source, source_port: port }, end) {
  const places = /** @type {const} */ (["router", "mux", "host", "vm"]);
  const last = places.findIndex((place) => place === steps.at(-1)?.place);
  const missed = direction === "inbound" && last >= 0 ? places.slice(last + 1) : [];
  return h("ol.path", { "aria-label": "The packet's path" },
    direction === "inbound" && h("li.ok.onward", {},
      h("span.stop", {}, icon("client")),
      h("div", {}, h("strong", {}, "Client"), state("ok", "Sent"), h("span.muted", {}, withPort(source ?? "", port)))),
    steps.map((step, i) => stop(step, i - end)),
    missed.map((place) => stop({ ...steps[end], place, name: null }, 1)));
}

/** @param {Trace} trace @param {number} time */
function result(trace, time) {
  const { steps } = trace;
  const last = steps.find((step) => step.outcome !== "passed") ?? steps.at(-1);
  if (!last) return verdict("warn", "The packet could not be traced", trace.error);
  const warning = last.outcome !== "dropped" && steps.find((step) => step.warning)?.warning;
  const where = last.name ?? `the ${last.place}`;
  const title = {
    passed: "The packet is sent on", delivered: `The packet reaches ${where}`, answered: `The packet is answered by ${where}`,
    held: `The packet waits at ${where}`, dropped: `The ${last.reply ? "reply" : "packet"} is dropped at ${where}`, unknown: `The trace ends at ${where}`,
  }[last.outcome];
  const ends = [withPort(trace.source ?? "", trace.source_port), withPort(trace.destination ?? "", trace.destination_port)];
  return [
    verdict(warning ? "warn" : toneOf(last), title + (warning ? ", but the connection may fail" : ""), prose(warning || trace.error || sentence(last.text)),
      path(trace, steps.indexOf(last)),
      h("footer.row", {},
        h("span.muted", {}, `${trace.protocol.toUpperCase()} from ${ends.join(" to ")}, traced at ${clock(time)}`),
        trace.direction === "inbound" && trace.destination && h("a.button.push", { href: hrefOf("vip", trace.destination) }, "Open the VIP"))),
    card("Details", null, steps.map((step) => step.lines.length > 0 &&
      h("div.detail", {}, h("h3.padded", {}, titleOf(step), " ", step.name), facts(step.lines.map(({ topic, text }) => [label(topic), prose(text)]))))),
  ];
}

export function explainView() {
  const host = () => (route().query.source ? "" : hostOf(route().query.destination ?? ""));
  const vip = new Poll("/v1/vips/{vip}", () => (host() ? { vip: host() } : null), { once: true });
  const members = new Poll("/v1/addresses", () => (vip.data?.private ? { q: `%${vip.data.in}@${vip.data.tenant}` } : null), { once: true });
  const client = () => route().query.source || someClient(vip.data ?? { vip: host() }, members.data?.items ?? []);
  const trace = new Poll("/v1/explain", () => {
    const [source, { destination, protocol }] = [client(), route().query];
    return source && destination && (!host() || vip.data || vip.problem) ? { source, destination, protocol } : null;
  }, { once: true });
  const content = () => (members.data && !client()
    ? h("div.card", {}, empty("vm", "No member of its network is running", "Only members reach a private VIP. Start one, or enter a source."))
    : loaded({ data: trace.data, problem: trace.problem ?? members.problem }, (data) => result(data, trace.answeredAt)));

  const onsubmit = submitted((values) => {
    location.hash = href(["explain"], values);
    refreshPolls(true);
  });

  return () => {
    const { source = "", destination = "", protocol = "" } = route().query;
    const choices = Object.entries(protocol in PROTOCOLS ? PROTOCOLS : { ...PROTOCOLS, [protocol]: protocol });
    return [
      heading("Explain", { text: "Ask a mux and the hosts what they would do with a packet. No packet is sent." }),
      h("form.card.padded.row.form", { onsubmit },
        field("Source", h("input", { name: "source", value: source, placeholder: "A client or a DIP (optional)" })),
        field("Destination", h("input", { name: "destination", value: destination, required: true, placeholder: "address:port, a URL or a VIP's name" })),
        field("Protocol", h("select", { name: "protocol", value: protocol }, choices.map(([value, text]) => h("option", { value }, text)))),
        h("button.primary", {}, "Explain")),
      destination
        ? content()
        : h("div.card", {}, empty("explain", "Follow a packet",
          "Enter a VIP to see the path of a client's packet. For outbound traffic, make a DIP the source.")),
    ];
  };
}
