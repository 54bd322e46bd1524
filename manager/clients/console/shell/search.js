// The search dialog, which "/" or Ctrl+K opens.

import { drawAndFind, h, redraw } from "../base/dom.js";
import { counted, label } from "../base/format.js";
import { href } from "../base/route.js";
import { asProblem, Problem, request } from "../data/api.js";
import { session } from "../data/session.js";
import { hrefOf } from "../views/links.js";
import { icon } from "../widgets/icons.js";
import { closeDialog, openDialog } from "../widgets/overlay.js";
import { isListed, SECTIONS } from "./sections.js";

/** @typedef {{symbol: import("../widgets/icons.js").Icon, title: string, detail?: string, kind: string, target: string}} Match */

const TYPING_MS = 120;
const ICONS = /** @type {const} */ ({
  vip: "vip", dip: "vm", vm: "vm", host: "host", mux: "mux", tenant: "client", group: "shield", network: "router", pool: "pool", token: "key",
});

/** @param {string} text @returns {Match[]} */
const pages = (text) =>
  [...SECTIONS]
    .filter(([, section]) => section.index && isListed(section) && section.title.toLowerCase().includes(text.toLowerCase()))
    .map(([path, section]) => ({ symbol: section.icon ?? "plus", title: section.title, kind: "page", target: href([path]) }));

/** @param {string} q @returns {Promise<{matches: Match[], summary: string}>} */
async function find(q) {
  if (!q) return { matches: pages(q), summary: "" };
  const answer = await request("get", "/v1/search", { q }).catch(asProblem);
  if (answer instanceof Problem) return { matches: pages(q), summary: answer.message };
  const objects = answer.data.items.flatMap((item) => {
    const target = hrefOf(item.kind, item.id);
    return target ? { ...item, symbol: ICONS[item.kind], target } : [];
  });
  /** @param {Match & {exact?: boolean}} match */
  const rank = ({ exact, title }) => (exact ? 2 : Number(title.toLowerCase().startsWith(q.toLowerCase())));
  const matches = [...objects, ...pages(q)].sort((a, b) => rank(b) - rank(a));
  return { matches, summary: counted(matches.length, "match", "matches") + (answer.data.complete ? "" : ". Type more to find others") };
}

class Search {
  matches = pages("");
  summary = "";
  chosen = 0;
  text = "";
  pending = Promise.resolve();

  /** @param {string} text */
  async update(text) {
    this.text = text;
    this.summary = "Searching…";
    redraw();
    await new Promise((resolve) => setTimeout(resolve, TYPING_MS));
    const found = text === this.text && (await find(text));
    if (text === this.text) Object.assign(this, found, { chosen: 0 });
    redraw();
  }

  /** @param {Match | undefined} match */
  go(match) {
    if (!match) return;
    closeDialog();
    location.hash = match.target;
  }

  /** @param {KeyboardEvent} event */
  onKey(event) {
    const step = { ArrowDown: 1, ArrowUp: -1, Enter: 0 }[event.key];
    if (step === undefined || event.isComposing) return;
    event.preventDefault();
    // Enter waits for the matches of all that was typed.
    if (step === 0) this.pending.then(() => this.go(this.matches[this.chosen]));
    this.chosen = (this.chosen + step + this.matches.length) % this.matches.length || 0;
    drawAndFind(`match${this.chosen}`)?.scrollIntoView({ block: "nearest" });
  }

  describe() {
    const hasMatches = this.matches.length > 0;
    return [
      h("input", {
        role: "combobox", "aria-label": "Search", placeholder: "Search by name or address", spellcheck: "false", autofocus: true,
        "aria-controls": "matches", "aria-expanded": String(hasMatches), "aria-activedescendant": hasMatches && `match${this.chosen}`,
        oninput: ({ target }) => (this.pending = this.update(target.value.trim())),
        onkeydown: (event) => this.onKey(event),
      }),
      h("ul", { id: "matches", role: "listbox", "aria-label": "Matches", hidden: !hasMatches }, this.matches.map((match, i) =>
        h("li", { id: `match${i}`, role: "option", "aria-selected": String(i === this.chosen), onclick: () => this.go(match) },
          icon(match.symbol),
          h("span.row", {}, h("strong", {}, match.title), h("span.muted", {}, match.detail)),
          h("small.push", {}, match.kind === "group" ? "Security group" : label(match.kind))))),
      h("div.row", {},
        h("small.minor", {}, h("kbd", {}, "↑↓"), " choose ", h("kbd", {}, "Enter"), " open"),
        h("small.push", { role: "status" }, this.summary),
        h("button.quiet", { onclick: closeDialog }, "Close")),
    ];
  }
}

export function openSearch() {
  const search = new Search();
  openDialog("Search", () => search.describe());
}

addEventListener("keydown", (event) => {
  const isTyping = document.activeElement?.matches("input, textarea, select");
  const isShortcut = event.ctrlKey || event.metaKey ? event.key === "k" : event.key === "/" && !isTyping;
  if (!isShortcut || !session.caller || document.querySelector("dialog[open]")) return;
  event.preventDefault();
  openSearch();
});
