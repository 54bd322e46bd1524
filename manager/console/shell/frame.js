// The bar above every view, with the warning about stale data.

import { h, redraw } from "../base/dom.js";
import { capital, clock, duration } from "../base/format.js";
import { route } from "../base/route.js";
import { recall, remember } from "../base/storage.js";
import { delayMs, stalePoll } from "../data/poll.js";
import { session } from "../data/session.js";
import { icon } from "../widgets/icons.js";
import { overlays } from "../widgets/overlay.js";
import { notice, state } from "../widgets/parts.js";
import { openSearch } from "./search.js";
import { SECTIONS } from "./sections.js";
import { brand, signOut } from "./sign-in.js";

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

const freshness = () => (delayMs() > LIVE_MS ? state("info", `${duration(delayMs())} old`) : state("ok", "Live"));

const navigation = () =>
  h("nav", { "aria-label": "Sections" }, [...SECTIONS].map(([path, section]) => section.icon && section.isAllowed() &&
    h("a", { href: `#/${path}`, "aria-current": path === (route().path[0] ?? "") && "page" }, icon(section.icon), section.title)));

/** @param {string} key identifies the view @param {import("../base/dom.js").Child} content */
export function frame(key, content) {
  const stale = stalePoll();
  const { caller } = session;
  return [
    h("header.top", {},
      h("button.skip", { onclick: () => document.getElementById("main")?.focus() }, "Skip to content"),
      h("div.bar", {},
        h("a.brand", { href: "#/" }, brand()),
        navigation(),
        h("button.find.push", { "aria-label": "Search", "aria-keyshortcuts": "/ Control+K", onclick: openSearch },
          icon("search"), h("span", {}, "Search"), h("kbd.push", {}, "/")),
        stale ? state("warn", "Stale") : freshness(),
        caller && h("div.who", { title: caller.who }, h("span", {}, caller.tenant ?? caller.name), h("small", {}, capital(caller.role))),
        iconButton("theme", `Switch to the ${otherTheme()} theme`, switchTheme),
        iconButton("leave", "Sign out", signOut)),
      h("div", { "aria-live": "assertive" }, stale && notice("warn",
        h("strong", {}, `This page is stale. Its last update was at ${clock(stale.answeredAt)}. `),
        capital(stale.problem?.message ?? "The gateway is slow to answer.")))),
    h("main.stack", { key, id: "main", tabindex: -1, class: stale && "stale" }, content),
    overlays(),
  ];
}
