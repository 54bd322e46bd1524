// The small parts that views are made of.

import { h } from "../base/dom.js";
import { dateTime, duration, localTimes, sentence } from "../base/format.js";
import { icon } from "./icons.js";

/** @import {Child} from "../base/dom.js" */
/** @import {Problem} from "../data/api.js" */
/** @typedef {"ok" | "warn" | "fail" | "idle" | "info"} Tone */
/** @typedef {[string, Child, Child?] | false | null | undefined} Entry */

/** @param {Tone} tone @param {Child} text */
export const state = (tone, text) => h("span.state", { class: tone }, icon(tone), text);

/** @param {Tone} tone @param {Child[]} content */
export const notice = (tone, ...content) => h("div.notice", { class: tone, role: tone === "fail" && "alert" }, icon(tone), h("div", {}, content));

/** @param {Problem | undefined} problem */
export const problemNotice = (problem) => problem && notice("fail", sentence(problem.message));

/** @param {string} title @param {Child} aside @param {Child[]} content */
export const card = (title, aside, ...content) =>
  h("section.card", { key: title }, h("header.row", {}, h("h2", {}, title), h("div.row.push", {}, aside)), content);

/** @param {Tone} tone @param {string} title @param {Child} text @param {Child[]} content */
export const verdict = (tone, title, text, ...content) =>
  h("section.card.verdict", { class: tone },
    h("header", {}, icon(tone), h("div", {}, h("h2", { "aria-live": "polite" }, title), h("p.muted", {}, text))), content);

/** @param {string} title @param {{parent?: [string, string], badge?: Child, text?: Child, actions?: Child}} parts */
export const heading = (title, { parent, badge, text, actions } = {}) =>
  h("div.heading", {},
    h("div", {},
      h("div.row", {},
        parent && [h("a.crumb", { href: parent[1] }, parent[0]), h("span.crumb", { "aria-hidden": "true" }, "/")],
        h("h1", {}, title),
        badge),
      text && h("div.row.muted", {}, text)),
    actions && h("div.row", {}, actions));

/** @param {import("./icons.js").Icon} symbol @param {string} title @param {Child} [text] @param {Child} [action] */
export const empty = (symbol, title, text, action) => h("div.empty", {}, icon(symbol), h("strong", {}, title), h("p", {}, text), action);

export const loading = () => h("div.loading.stack.padded", { role: "status", "aria-label": "Loading" }, h("div"), h("div"), h("div"), h("div"));

/**
 * Shows data, or why there are none.
 * @template T
 * @param {{data?: T, problem?: Problem}} source
 * @param {(data: T) => Child} show
 */
export function loaded({ data, problem }, show) {
  if (data) return show(data);
  if (!problem) return loading();
  const title = problem.isTransient ? "No answer yet, still trying" : ({ 403: "Not allowed", 404: "Not found" }[problem.status] ?? "Invalid request");
  const text = problem.status === 404 ? problem.message.replace(/^\w+: /, "") : problem.message;
  return h("div", { role: "alert" }, empty(problem.status === 404 ? "search" : "warn", title, sentence(text)));
}

/** Large figures, each with a name and a remark. @param {Entry[]} entries */
export const tiles = (entries) =>
  h("dl.card.tiles", {}, entries.map((entry) => entry && h("div", {}, h("dt", {}, entry[0]), h("dd", {}, entry[1]), h("dd", {}, entry[2]))));

/** Names and values. It omits absent values. @param {[string, Child][]} entries */
export const facts = (entries) =>
  h("dl.facts.padded", {}, entries.map(([name, value]) => (value || value === 0) && h("div", {}, h("dt", {}, name), h("dd", {}, value))));

/** @param {string | null | undefined} time */
export const ago = (time) => time && h("time", { datetime: time, title: dateTime(time) }, `${duration(Date.now() - Date.parse(time))} ago`);

/** @param {string} name @param {Child} control */
export const field = (name, control) => h("label.field", {}, h("span", {}, name), control);

/** @param {(values: Record<string, string>) => unknown} take @returns {(event: SubmitEvent) => void} */
export const submitted = (take) => (event) => {
  event.preventDefault();
  const values = [...new FormData(/** @type {HTMLFormElement} */ (event.target))];
  take(Object.fromEntries(values.map(([name, value]) => [name, String(value).trim()])));
};

/** @param {{key: string | number, tone: Tone, title: Child, text?: Child, time?: string | null}[]} items */
export const feed = (items) =>
  h("ul.feed", {}, items.map(({ key, tone, title, text, time }) =>
    h("li", { key, class: tone }, icon(tone), h("div", {}, h("div.row", {}, h("div.row", {}, title), ago(time)), h("div.muted", {}, text)))));

/** A sentence of the managers, which puts commands into backticks. @param {string} text */
export const prose = (text) => localTimes(text).split("`").map((part, i) => (i % 2 ? h("code", {}, part) : part));
