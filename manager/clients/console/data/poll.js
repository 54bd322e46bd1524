// Keeps the open view's data up to date. In a hidden tab, only polls with `hiddenMs` make requests.

import { redraw } from "../base/dom.js";
import { asProblem, gateway, request, urlOf } from "./api.js";

/** @import {Arguments, Paths, Problem, Result} from "./api.js" */

const EVERY_MS = 2000;
const LATE_MS = 5000;
// The gateway shares most answers for a second, and only costly ones for longer.
const SHARED_S = 60;
const FRESH_AFTER_CHANGE_MS = 5000;

/**
 * @template D
 * @typedef {object} Options
 * @property {number} [everyMs]
 * @property {number} [hiddenMs] the interval in a hidden tab
 * @property {boolean} [once]
 * @property {boolean} [keep] shows the old data while those of new arguments load
 * @property {boolean} [isExtra] the view is complete without these data, so their failure does not make it stale
 * @property {number} [itemsMax] joins the pages of a list until it has so many items. Each page adds an interval to the
 * pause
 * @property {(data: D, time: number) => void} [onData]
 */

/** @type {Set<Poll<any>>} */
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
  #sharedMs = 0;
  #dueAt = Infinity;
  #url = "";
  #dataUrl = "";
  #timer = 0;
  /** @type {{since: number, pages: number} | undefined} */
  #pending;

  /**
   * @param {P} path
   * @param {() => Arguments<P> | null} args is called again when the route or another poll's data change. Null pauses the poll
   * @param {Options<Result<P>>} options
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

  /** How far the data lag behind: the gateway may have shared an old answer, and a hidden tab misses updates. */
  get ageMs() {
    return this.#sharedMs + Math.max(0, Date.now() - this.#dueAt);
  }

  stop() {
    active.delete(this);
  }

  /** Asks if the arguments have changed, or if it is forced to. @param {boolean} force */
  async refresh(force) {
    if (!active.has(this) || (document.hidden && !this.options.hiddenMs)) return;
    const args = this.args();
    const url = args === null ? "" : urlOf(this.path, args);
    if (url === this.#url && !force) return;
    if (url !== this.#url && !this.options.keep) this.data = this.problem = undefined;
    this.#url = url;
    this.#pending = undefined;
    clearTimeout(this.#timer);
    if (args === null) {
      this.#dueAt = Infinity;
      return;
    }

    const began = performance.now();
    const pending = (this.#pending = { since: began, pages: 1 });
    const answer = await this.#load(args, pending).catch(asProblem);
    if (pending !== this.#pending || !active.has(this)) return;
    this.#pending = undefined;
    this.#take(answer);
    const { once, hiddenMs, everyMs = EVERY_MS } = this.options;
    const pauseMs = (document.hidden && hiddenMs) || everyMs * pending.pages;
    this.#dueAt = once ? Infinity : Date.now() + pauseMs + performance.now() - began;
    if (!once || this.problem?.isTransient) this.#timer = setTimeout(() => this.refresh(true), pauseMs);
    refreshPolls();
    redraw();
  }

  /** @param {Arguments<P>} args @param {{since: number, pages: number}} pending */
  async #load(args, pending) {
    const headers = this.options.once ? {} : sharing();
    const answer = await request("get", this.path, args, { headers });
    const list = Object(answer.data);
    const isWanted = () => pending === this.#pending && active.has(this);
    while (list.next && list.items.length < (this.options.itemsMax ?? 0) && isWanted()) {
      pending.since = performance.now();
      pending.pages++;
      const page = await request("get", this.path, { ...Object(args), cursor: list.next }, { headers });
      const { items, next } = Object(page.data);
      Object.assign(list, { items: [...list.items, ...items], next });
    }
    return answer;
  }

  /** @param {Problem | {data: Result<P>, etag: string, ageMs: number}} answer */
  #take(answer) {
    if ("data" in answer) {
      this.data = answer.data;
      this.etag = answer.etag;
      this.#dataUrl = this.#url;
      this.problem = undefined;
      this.#sharedMs = answer.ageMs;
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

const essential = () => [...active].filter((poll) => !poll.options.isExtra);

/** The age of the oldest data. */
export const delayMs = () => Math.max(0, ...essential().map((poll) => poll.ageMs));

/** The first poll whose data cannot be renewed. */
export const stalePoll = () => essential().find((poll) => poll.isStale);

/** Whether the view lacks data because the gateway or the leader does not answer. */
export const isUnanswered = () => essential().some((poll) => poll.problem?.isTransient);

document.addEventListener("visibilitychange", () => refreshPolls(true));
gateway.addEventListener("changed", () => {
  changedAt = performance.now();
  refreshPolls(true);
});
