import { diffLines } from "../base/diff.js";
import { h } from "../base/dom.js";
import { counted } from "../base/format.js";

const CONTEXT_LINES = 5;
const TAGS = { "+": "ins.ok", "-": "del.fail", " ": "span" };

/** Shows the changed lines and their surroundings. @param {string} before @param {string} after */
export function diffView(before, after) {
  const lines = diffLines(before ? before.split("\n") : [], after ? after.split("\n") : []);
  const isShown = lines.map((_, i) => lines.slice(Math.max(0, i - CONTEXT_LINES), i + CONTEXT_LINES + 1).some(({ sign }) => sign !== " "));
  return h("div.diff", {}, lines.flatMap(({ sign, text }, i) => {
    if (isShown[i]) return h(TAGS[sign], {}, `${sign} ${text}`);
    return isShown[i + 1] === false ? [] : h("span.idle", {}, `⋯ ${counted(i - isShown.lastIndexOf(true, i), "unchanged line")}`);
  }));
}
