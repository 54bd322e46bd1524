// A text area with line numbers, which can point at an error.

import { drawAndFind, h } from "../base/dom.js";

/** @param {string} text @param {number} offset */
export const lineAt = (text, offset) => text.slice(0, offset).split("\n").length;

/** @param {number} first @param {number} last */
const numbers = (first, last) => Array.from({ length: last - first + 1 }, (_, i) => `${first + i}\n`).join("");

/** @param {string} text @param {number | undefined} badLine @param {import("../base/dom.js").Props} props of the text area */
export function codeArea(text, badLine, props) {
  const lines = lineAt(text, text.length);
  return h("div.editor", {},
    h("pre", { "aria-hidden": "true" },
      badLine ? [numbers(1, badLine - 1), h("mark", { id: "bad-line" }, badLine), numbers(badLine + 1, lines)] : numbers(1, lines)),
    h("textarea", {
      id: "code", value: text, rows: Math.max(lines + 1, 12), wrap: "off", spellcheck: "false", autocapitalize: "off",
      "aria-invalid": String(Boolean(badLine)), ...props,
    }));
}

/** @param {import("../base/json.js").Span} span */
export function selectCode({ start, end }) {
  const area = drawAndFind("code");
  if (!(area instanceof HTMLTextAreaElement)) return;
  area.focus({ preventScroll: true });
  // Only the first line, so that one key cannot replace a whole list.
  area.setSelectionRange(start, start + area.value.slice(start, end).split("\n")[0].length);
  document.getElementById("bad-line")?.scrollIntoView({ block: "nearest" });
}
