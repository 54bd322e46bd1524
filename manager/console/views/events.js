// The page of all events, and the card of recent ones that other views show.

import { h } from "../base/dom.js";
import { capital, counted, dateTime, label, localTimes } from "../base/format.js";
import { href, hrefWith, route } from "../base/route.js";
import { followEvents } from "../data/events.js";
import { card, empty, feed, heading, loaded, state } from "../widgets/parts.js";
import { choiceFilter, PAGE_ROWS, pager, table, textFilter } from "../widgets/table.js";
import { link } from "./links.js";

/** @typedef {import("../data/api.js").Shapes["Event"]} ClusterEvent */

const EVENTS_KEPT = 1000;

/** Events have no severity, so their names decide. The first match wins. @type {[RegExp, import("../widgets/parts.js").Tone][]} */
const TONES = [
  [/(?<!passed)-over$|-(healthy|up|back|open|whole|reached|restored|unfenced)$/, "ok"],
  [/-(down|gone|dead|silent|failing|broken|exhausted|blackholed|withdrawn)$/, "fail"],
  [/-(applied|deleted|set|(at|de)tached|stopped|started|incoming|moved|off|joined|added|turned|elected|state|admitted|begun|created)$/, "info"],
  [/drain|^(settings|access|token|pool|gateway)-|^(host|mux|manager)-removed/, "info"],
];

/** What an event's object is. @type {[RegExp, string][]} */
const KINDS = [
  [/^(vip-(?!conflict)|all-|clients-|snat-pool-|history-|fail-static-endpoint|dip-disowned)/, "vip"],
  [/^(dip|port)-/, "dip"],
  [/^network-applied/, "network"],
  [/^host-/, "host"],
  [/^(mux|paths?|bgp|bfd|bird)-/, "mux"],
];

/** @param {ClusterEvent} event */
const toneOf = ({ what }) => TONES.find(([pattern]) => pattern.test(what))?.[1] ?? "warn";

/** @param {ClusterEvent} event */
const objectLink = ({ what, object }) => link(KINDS.find(([pattern]) => pattern.test(what))?.[1] ?? "", object.split(" ")[0], object);

/** @param {ClusterEvent} event */
const causeOf = ({ cause }) => localTimes(capital(cause));

/** @param {number} tail @param {() => {vip?: string, object?: string} | null} filter */
export function recentEvents(tail, filter = () => ({})) {
  const events = followEvents(tail, filter);
  return () =>
    card("Recent events", h("a", { href: href(["events"], { q: filter()?.vip ?? filter()?.object }) }, "All events"), loaded(events, ({ items }) => {
      if (!items.length) return empty("events", "No recent events");
      return feed([...items].reverse().map((event) =>
        ({ key: event.seq, tone: toneOf(event), title: [h("strong", {}, label(event.what)), objectLink(event)], text: causeOf(event), time: event.time })));
    }));
}

/** @param {ClusterEvent[]} events */
function eventTable(events) {
  const { q = "", show, cursor } = route().query;
  const matching = events
    .filter((event) => !(event.seq > Number(cursor)) && (!show || ["warn", "fail"].includes(toneOf(event))))
    .filter(({ what, object, cause }) => `${what} ${label(what)} ${object} ${cause}`.toLowerCase().includes(q.trim().toLowerCase()))
    .reverse();
  if (!events.length) return empty("events", "No events yet", "Changes and faults appear here as they happen.");
  if (!matching.length) return empty("search", "No event matches", null, h("a.button", { href: href(["events"]) }, "Clear the filters"));
  const rows = matching.slice(0, PAGE_ROWS);
  return [
    table("Events", rows, (event) => event.seq, [
      ["Time", ({ time }) => time && h("time.muted", { datetime: time }, dateTime(time))],
      ["Event", (event) => state(toneOf(event), label(event.what)), "unbroken"],
      ["Object", objectLink, "unbroken"],
      ["Details", causeOf, "wide"],
    ]),
    pager(counted(rows.length, "event"), matching.at(PAGE_ROWS)?.seq.toString() ?? null),
  ];
}

export function eventsView() {
  const events = followEvents(EVENTS_KEPT);
  return () => {
    const isPaused = Boolean(route().query.cursor);
    return [
      heading("Events", { text: "Newest first. The cluster keeps the last 1,000." }),
      h("div.card.log", {},
        h("header.row.filters", {},
          textFilter("q", "Filter events"),
          choiceFilter("show", "Kind", { "": "All events", faults: "Faults only" }),
          h("a.button.push", { href: hrefWith({ cursor: !isPaused && events.data?.items.at(-1)?.seq }) }, isPaused ? "Follow" : "Pause")),
        loaded(events, ({ items }) => eventTable(items))),
    ];
  };
}
