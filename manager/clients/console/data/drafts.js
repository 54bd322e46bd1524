// Edits that have not been applied. They survive other views, a reload and the end of a session. They belong to the
// person who made them, and go when that person signs out or another one signs in.

import { recall, remember } from "../base/storage.js";

/** @typedef {{text: string, base: string, etag: string}} Draft `base` and `etag` are of the version that the edit began with */

/** @type {{owner: string, drafts: Record<string, Draft | undefined>}} */
let kept = JSON.parse(recall("sessionStorage", "drafts") ?? "null") ?? { owner: "", drafts: {} };
let isStored = true;
let mayUnload = false;

const hasDrafts = () => Object.values(kept.drafts).some(Boolean);

function store() {
  isStored = remember("sessionStorage", "drafts", hasDrafts() ? JSON.stringify(kept) : null);
}

/** @param {string} owner who has signed in, or "" after a sign-out */
export function claimDrafts(owner) {
  if (owner === kept.owner) return;
  kept = { owner, drafts: {} };
  store();
}

/** @param {string} key */
export const draftOf = (key) => kept.drafts[key];

/** @param {string} key @param {Draft | undefined} draft */
export function keepDraft(key, draft) {
  kept.drafts[key] = draft?.text === draft?.base ? undefined : draft;
  store();
}

/** Lets the next reload pass without a question, unless it would lose a draft. Returns whether it may pass. */
export const allowReload = () => (mayUnload = isStored || !hasDrafts());

addEventListener("beforeunload", (event) => {
  if (hasDrafts() && !mayUnload) event.preventDefault();
  mayUnload = false;
});
