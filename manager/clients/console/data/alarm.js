// The site's verdict, which the bar and the tab's title show in every view. It is the only thing that a hidden tab asks
// for.

import { Poll } from "./poll.js";

/** @typedef {import("./api.js").Shapes["Overview"]} Overview */

const EVERY_MS = 10_000;
const HIDDEN_MS = 30_000;

/** @type {Poll<"/v1/overview"> | undefined} */
let poll;

/**
 * The overview's own poll serves while that page is open.
 * @param {(overview: Overview, time: number) => void} [onData]
 */
export function watchSite(onData) {
  const before = poll?.data;
  poll?.stop();
  const options = onData ? { onData } : { everyMs: EVERY_MS, isExtra: true };
  poll = new Poll("/v1/overview", () => ({}), { hiddenMs: HIDDEN_MS, keep: true, ...options });
  if (!onData) poll.data = before;
  return poll;
}

export function forgetSite() {
  poll = undefined;
}

export const isSiteWell = () => poll?.data?.verdict === "ok" && !poll.isStale;

/** @returns {{tone: "warn" | "fail", text: string} | undefined} */
export function alarm() {
  if (poll?.problem?.isTransient) return { tone: "fail", text: "No answer" };
  if (poll?.data?.verdict === "fail") return { tone: "fail", text: "Outage" };
  return poll?.data?.verdict === "warn" ? { tone: "warn", text: "Warning" } : undefined;
}
