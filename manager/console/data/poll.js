// Keeps the open view's data up to date. A hidden tab makes no requests.

import { redraw } from "../base/dom.js";
import { asProblem, gateway, request, urlOf } from "./api.js";

/** @import {Arguments, Paths, Problem, Result} from "./api.js" */

const EVERY_MS = 2000;
const LATE_MS = 5000;
// The gateway shares most answers for a second, and only costly ones for longer.
const SHARED_S = 60;
const FRESH_AFTER_CHANGE_MS = 5000;

/** @type {Set<{refresh(force: boolean): void, isStale: boolean, answeredAt: number, ageMs: number, problem?: Problem}>} */
const active = new Set();
let changedAt = -Infinity;

/** Consoles share answers, except after a change, which a shared answer might lack. @returns {Record<string, string>} */
const sharing = () => (performance.now() - changedAt > FRESH_AFTER_CHANGE_MS ? { "Cache-Control": `max-stale=${SHARED_S}` } : {});

/** @template {keyof Paths} P */
export class Poll {
  /** @type {Result<P> | undefined} */
  data;
  /** @type {Problem | undefined} */
  problem;
  etag = "";
  answeredAt = 0;
  ageMs = 0;
  #url = "";
  #dataUrl = "";
  #timer = 0;
  /** @type {{since: number} | undefined} */
  #pending;

  /**
   * @param {P} path
   * @param {() => Arguments<P> | null} args is called again when the route or another poll's data change. Null pauses the poll
   * @param {{everyMs?: number, once?: boolean, keep?: boolean, onData?: (data: Result<P>, time: number) => void}} options `keep` shows the old
   *   data while those of new arguments load
   */
  constructor(path, args, options = {}) {
    this.path = path;
    this.args = args;
    this.options = options;
    active.add(this);
    queueMicrotask(() => this.refresh(false));
  }

  get isStale() {
    const isLate = this.#pending && performance.now() - this.#pending.since > LATE_MS;
    return Boolean(this.data && (this.problem || isLate));
  }

  /** Asks if the arguments have changed, or if it is forced to. @param {boolean} force */
  async refresh(force) {
    if (!active.has(this) || document.hidden) return;
    const args = this.args();
    const url = args === null ? "" : urlOf(this.path, args);
    if (url === this.#url && !force) return;
    if (url !== this.#url && !this.options.keep) this.data = this.problem = undefined;
    this.#url = url;
    this.#pending = undefined;
    clearTimeout(this.#timer);
    if (args === null) return;

    const pending = (this.#pending = { since: performance.now() });
    const answer = await request("get", this.path, args, { headers: this.options.once ? {} : sharing() }).catch(asProblem);
    if (pending !== this.#pending || !active.has(this)) return;
    this.#pending = undefined;
    this.#take(answer);
    if (!this.options.once || this.problem?.isTransient) this.#timer = setTimeout(() => this.refresh(true), this.options.everyMs ?? EVERY_MS);
    refreshPolls();
    redraw();
  }

  /** @param {Problem | {data: Result<P>, etag: string, ageMs: number}} answer */
  #take(answer) {
    if ("data" in answer) {
      this.data = answer.data;
      this.etag = answer.etag;
      this.#dataUrl = this.#url;
      this.problem = undefined;
      this.ageMs = answer.ageMs;
      this.answeredAt = Date.now() - answer.ageMs;
      this.options.onData?.(answer.data, Date.now());
    } else {
      this.problem = answer;
      if (!answer.isTransient || this.#dataUrl !== this.#url) this.data = undefined;
    }
  }
}

export const stopPolls = () => active.clear();

export const refreshPolls = (force = false) => active.forEach((poll) => poll.refresh(force));

/** The age of the oldest shared answer. */
export const delayMs = () => Math.max(0, ...[...active].map((poll) => poll.ageMs));

/** The first poll whose data cannot be renewed. */
export const stalePoll = () => [...active].find((poll) => poll.isStale);

document.addEventListener("visibilitychange", () => refreshPolls(true));
gateway.addEventListener("changed", () => {
  changedAt = performance.now();
  refreshPolls(true);
});
