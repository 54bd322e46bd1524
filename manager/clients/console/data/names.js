// The names that tenants have given to addresses. A view asks while it is described, and is redrawn with the answer.

import { redraw } from "../base/dom.js";
import { replaceAddresses } from "../base/format.js";
import { asProblem, gateway, Problem, request } from "./api.js";
import { seesVips } from "./session.js";

const FRESH_MS = 30_000;
/** The gateway takes 100 addresses, in a text of 1,024 bytes. */
const BATCH = { addresses: 100, bytes: 1024 };

/** @typedef {{askedAt: number, found?: import("./api.js").Shapes["AddressName"] | null}} Entry */

/** @type {Map<string, Entry>} */
const known = new Map();
/** @type {Map<string, Entry>} */
const wanted = new Map();
let isAsking = false;

async function askForWanted() {
  while (wanted.size) {
    let bytes = 0;
    const batch = [...wanted].slice(0, BATCH.addresses).filter(([address], i) => (bytes += address.length + 1) <= BATCH.bytes || !i);
    for (const [address] of batch) wanted.delete(address);
    const answer = await request("get", "/v1/names", { q: batch.map(([address]) => address).join() }).catch(asProblem);
    if (!(answer instanceof Problem)) batch.forEach(([, entry], i) => (entry.found = answer.data.names[i]));
    redraw();
  }
  for (const [address, { askedAt }] of known) if (askedAt && Date.now() - askedAt > 2 * FRESH_MS) known.delete(address);
  isAsking = false;
}

/**
 * @param {string} address
 * @param {number} seq of the event that has the address. An address gets new holders, so an old event may have no name
 */
export function nameOf(address, seq = Infinity) {
  const entry = known.get(address) ?? { askedAt: 0 };
  if (Date.now() - entry.askedAt > FRESH_MS && seesVips() && !document.hidden) {
    entry.askedAt = Date.now();
    known.set(address, entry);
    wanted.set(address, entry);
    if (!isAsking) queueMicrotask(askForWanted);
    isAsking = true;
  }
  return entry.found && seq > entry.found.after ? entry.found.name : undefined;
}

/** Replaces the addresses in a sentence. @param {string} text @param {number} [seq] */
export const withNames = (text, seq) => replaceAddresses(text, (address) => nameOf(address, seq) ?? address);

/** The old name stays until the next description has asked again. @param {string} address */
export function expireName(address) {
  const entry = known.get(address);
  if (entry) entry.askedAt = 0;
}

export function forgetNames() {
  known.clear();
  wanted.clear();
}

gateway.addEventListener("changed", () => [...known.keys()].forEach(expireName));
