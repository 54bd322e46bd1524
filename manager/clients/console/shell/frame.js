// The bar above every view, with the warnings about an outage and about stale data. The tab's title repeats them.

import { h, redraw } from "../base/dom.js";
import { capital, clock, duration, sentence } from "../base/format.js";
import { route } from "../base/route.js";
import { recall, remember } from "../base/storage.js";
import { alarm, isSiteWell } from "../data/alarm.js";
import { delayText, outage } from "../data/api.js";
import { delayMs, isUnanswered, stalePoll } from "../data/poll.js";
import { session } from "../data/session.js";
import { icon } from "../widgets/icons.js";
import { overlays } from "../widgets/overlay.js";
import { notice, state } from "../widgets/parts.js";
import { openSearch } from "./search.js";
import { isListed, SECTIONS } from "./sections.js";
import { brand, maySignOut, signOut } from "./sign-in.js";

const LIVE_MS = 5000;

const root = document.documentElement.dataset;
const systemTheme = () => (matchMedia("(prefers-color-scheme: dark)").matches ? "dark" : "light");
const otherTheme = () => ((root.theme || systemTheme()) === "dark" ? "light" : "dark");
root.theme = recall("localStorage", "theme") ?? "";

/** After a switch back to the system's theme, the console follows the system again. */
function switchTheme() {
  root.theme = otherTheme() === systemTheme() ? "" : otherTheme();
  remember("localStorage", "theme", root.theme);
  redraw();
}

/** @param {import("../widgets/icons.js").Icon} symbol @param {string} title @param {() => unknown} onclick */
const iconButton = (symbol, title, onclick) => h("button.quiet", { title, "aria-label": title, onclick }, icon(symbol));

/** It is green only while the data are new and nothing is wrong. */
function siteState() {
  if (stalePoll()) return state("warn", "Stale");
  if (isUnanswered()) return state("fail", "No answer");
  if (delayMs() > LIVE_MS) return state("info", `${duration(delayMs())} old`);
  const raised = alarm();
  if (raised) return h("a", { href: "#/" }, state(raised.tone, raised.text));
  return state(isSiteWell() ? "ok" : "idle", "Live");
}

/** @param {NonNullable<typeof session.caller>} caller */
function signedIn({ who, person_name: person, tenant, name, role }) {
  return h("div.who", { title: person ? `${person} as ${who}` : who },
    h("span", {}, person ?? tenant ?? name), h("small", {}, capital(role), person && tenant && ` ${tenant}`));
}

const copyNotice = () =>
  outage.copy && notice("warn", h("strong", {}, "There is no leader, so nothing can be changed. "),
    `This page shows the copy of manager ${outage.copy.manager} (version ${outage.copy.version}) and the live nodes.`);

const navigation = () =>
  h("nav", { "aria-label": "Sections" }, [...SECTIONS].map(([path, section]) => section.icon && isListed(section) &&
    h("a", { href: `#/${path}`, "aria-current": path === (route().path[0] ?? "") && "page" }, icon(section.icon), section.title)));

/** @param {{key: string, title: string}} view @param {import("../base/dom.js").Child} content */
export function frame({ key, title }, content) {
  const stale = stalePoll();
  const { caller } = session;
  const raised = alarm();
  const tabTitle = raised ? `${raised.tone === "fail" ? "✖" : "⚠"} ${raised.text} · ${title}` : title;
  if (document.title !== tabTitle) document.title = tabTitle;
  return [
    h("header.top", {},
      h("button.skip", { onclick: () => document.getElementById("main")?.focus() }, "Skip to content"),
      h("div.bar", {},
        h("a.brand", { href: "#/" }, brand()),
        navigation(),
        h("button.find.push", { "aria-label": "Search", "aria-keyshortcuts": "/ Control+K", onclick: openSearch },
          icon("search"), h("span", {}, "Search"), h("kbd.push", {}, "/")),
        siteState(),
        caller && signedIn(caller),
        iconButton("theme", `Switch to the ${otherTheme()} theme`, switchTheme),
        maySignOut() && iconButton("leave", "Sign out", signOut)),
      h("div", { "aria-live": "assertive" }, !stale && copyNotice(), stale && notice("warn",
        h("strong", {}, `This page is stale. Its last update was at ${clock(stale.answeredAt)}. `),
        sentence(stale.problem?.message ?? delayText())))),
    h("main.stack", { key, id: "main", tabindex: -1, class: stale && "stale" }, content),
    overlays(),
  ];
}
