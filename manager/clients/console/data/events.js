// The newest events: a list first, then a stream from its end. Whenever the stream fails, the list is read again, so no gap remains.
// A browser has six connections to a server for all its tabs, so only a visible tab holds a stream, and only one.

import { redraw } from "../base/dom.js";
import { outage, urlOf } from "./api.js";
import { expireName } from "./names.js";
import { Poll } from "./poll.js";

const RETRY_MS = 2000;
const SILENCE_MS = 15_000; // Three heartbeats.
/** After these events, an address may have another name. */
const HANDOVERS = ["vip-applied", "vip-deleted", "dip-attached", "dip-detached"];

/** @type {EventSource | undefined} */
let stream;
let timer = 0;

export function closeStream() {
  stream?.close();
  clearTimeout(timer);
}

/** @param {number} tail how many to keep @param {() => {vip?: string, object?: string} | null} filter */
export function followEvents(tail, filter = () => ({})) {
  const poll = new Poll("/v1/events", () => filter() && { ...filter(), tail, limit: tail }, { once: true, onData: follow });

  /** @param {number} ms */
  function restartIn(ms) {
    clearTimeout(timer);
    timer = setTimeout(() => poll.refresh(true), ms);
  }

  function onFailure() {
    closeStream();
    restartIn(RETRY_MS);
  }

  /** @param {import("./api.js").Shapes["EventPage"]} page */
  function follow(page) {
    closeStream();
    if (document.hidden) return;
    if (outage.copy || outage.token) return restartIn(RETRY_MS); // A stream needs a leader and a session.
    stream = new EventSource(urlOf("/v1/events", { ...filter(), after: page.last_seq }));
    const openedAt = Date.now();
    // Under sign-on, the gateway ends every stream after some seconds. Only a stream that fails at once needs a pause.
    stream.addEventListener("error", () => {
      closeStream();
      restartIn(Math.max(0, openedAt + RETRY_MS - Date.now()));
    });
    stream.addEventListener("gap", onFailure);
    stream.addEventListener("heartbeat", () => {
      poll.answeredAt = Date.now();
      restartIn(SILENCE_MS);
    });
    let frame = 0;
    stream.addEventListener("message", ({ data }) => {
      const event = JSON.parse(data);
      page.items = [...page.items, event].slice(-tail);
      if (HANDOVERS.includes(event.what)) expireName(event.object);
      restartIn(SILENCE_MS);
      cancelAnimationFrame(frame);
      frame = requestAnimationFrame(redraw); // Once for a whole burst.
    });
    restartIn(SILENCE_MS);
  }

  return poll;
}

document.addEventListener("visibilitychange", closeStream);
