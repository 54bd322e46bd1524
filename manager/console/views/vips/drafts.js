// Edits that have not been applied. They survive other views, a reload and the end of a session, and belong to the caller who made them.

import { recall, remember } from "../../base/storage.js";
import { session } from "../../data/session.js";

/** @typedef {{text: string, base: string, etag: string}} Draft `base` and `etag` are of the version that the edit began with */

/** @type {Map<string, Draft | null>} */
const drafts = new Map();

/** @param {string} vip */
const keyOf = (vip) => ["draft", session.caller?.person, session.caller?.who, vip].filter(Boolean).join(" ");

/** @param {string} vip */
export function draftOf(vip) {
  const key = keyOf(vip);
  if (!drafts.has(key)) drafts.set(key, JSON.parse(recall("sessionStorage", key) ?? "null"));
  return drafts.get(key);
}

/** @param {string} vip @param {Draft | null} draft */
export function keepDraft(vip, draft) {
  if (draft?.text === draft?.base) draft = null;
  drafts.set(keyOf(vip), draft);
  remember("sessionStorage", keyOf(vip), draft && JSON.stringify(draft));
}

addEventListener("beforeunload", (event) => {
  if ([...drafts.values()].some(Boolean)) event.preventDefault();
});
