// What the editor shows when somebody else has changed the object since the draft began.

import { h } from "../../base/dom.js";
import { formatJson, scanJson } from "../../base/json.js";
import { merge } from "../../base/merge.js";
import { diffView } from "../../widgets/diff.js";
import { card, notice } from "../../widgets/parts.js";

/** @import {Draft} from "../../data/drafts.js" */

const CONFLICTS_SHOWN = 10;

/**
 * @param {string} noun
 * @param {Draft} draft
 * @param {Draft} current
 * @returns {{advice: import("../../base/dom.js").Child, ways: Record<string, string>}}
 */
function waysOn(noun, draft, current) {
  if (!current.base) return { advice: `Somebody has deleted this ${noun}.`, ways: { "Create it again": draft.text } };
  if (scanJson(draft.text).error) {
    return { advice: `Somebody has changed this ${noun}. Correct your syntax to combine both changes.`, ways: {} };
  }
  const [base, mine, theirs] = [draft.base || "{}", draft.text, current.base].map((text) => JSON.parse(text));
  const { merged, conflicts } = merge(base, mine, theirs);
  if (!conflicts.length) {
    const advice = "Somebody has made the changes below. They do not overlap with yours.";
    return { advice, ways: { "Combine both changes": formatJson(merged) } };
  }
  return {
    advice: [
      "Somebody has made the changes below. You have both changed these fields, so choose whose values they get. ",
      "All other changes are combined.",
      h("ul", {}, conflicts.slice(0, CONFLICTS_SHOWN).map((path) => h("li", {}, h("code", {}, path)))),
      conflicts.length > CONFLICTS_SHOWN && `and ${conflicts.length - CONFLICTS_SHOWN} more`,
    ],
    ways: { "Keep my values": formatJson(merged), "Keep their values": formatJson(merge(base, theirs, mine).merged) },
  };
}

/** @param {string} noun @param {Draft} draft @param {Draft} current @param {(draft: Draft) => void} goOn */
export function conflictCard(noun, draft, current, goOn) {
  const { advice, ways } = waysOn(noun, draft, current);
  return card("Changed since you began", null,
    h("div.padded", { id: "conflict", tabindex: -1 }, notice("warn", advice)),
    diffView(draft.base, current.base),
    h("footer.row", {}, Object.entries(ways).map(([title, text]) =>
      h("button", { onclick: () => goOn({ ...current, text }) }, title))));
}
