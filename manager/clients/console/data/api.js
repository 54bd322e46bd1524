// Requests to the gateway. The types of paths, arguments and results come from its OpenAPI description.

import { queryString } from "../base/route.js";

/** @typedef {import("ananta-api").paths} Paths */
/** @typedef {import("ananta-api").components["schemas"]} Shapes */
/** @typedef {"get" | "put" | "post" | "patch" | "delete"} Method */
/**
 * @template {keyof Paths} P
 * @template {Method} [M="get"]
 * @typedef {Paths[P][M] extends {responses: {200: {content: {"application/json": infer R}}}} ? R : never} Result
 */
/** @template T @typedef {[NonNullable<T>] extends [never] ? unknown : T} Given */
/**
 * @template {keyof Paths} P
 * @template {Method} [M="get"]
 * @typedef {Paths[P][M] extends {parameters: {path?: infer A, query?: infer B}} ? Given<A> & Given<B> : never} Arguments
 */

const READ_TIMEOUT_MS = 15000;
const WRITE_TIMEOUT_MS = 60000;
const SLOW_MS = 2000;

/** Emits "changed" after each write, "answered" with the result of each write or dry run, and "unauthorized" when the session has ended. */
export const gateway = new EventTarget();

/**
 * While there is no leader, reads come from one manager's copy, and no session can be created.
 * @type {{copy?: {manager: string, version: string}, token?: string}} The token stands in for a session, in this tab
 */
export const outage = {};

let isGatewayUp = false;

/** The gateway answers this without the managers, which shows whose fault a slow answer is. */
async function checkGateway() {
  isGatewayUp = await fetch("./healthz", { signal: AbortSignal.timeout(SLOW_MS) }).then(({ ok }) => ok, () => false);
}

export const delayText = () => (isGatewayUp ? "The gateway is waiting for the leader of the managers." : "The gateway or the leader is slow to answer.");

/** @param {Response} response */
function noteCopy(response) {
  const match = /manager=(\d+), version=(\d+)/.exec(response.headers.get("Ananta-Copy") ?? "");
  outage.copy = match ? { manager: match[1], version: match[2] } : undefined;
}

const readHeaders = () => ({ Prefer: "copy", ...(outage.token && { Authorization: `Bearer ${outage.token}` }) });

export class Problem extends Error {
  /** @param {number} status 0 without an answer @param {string} detail @param {string} [field] */
  constructor(status, detail, field) {
    super(detail);
    this.status = status;
    this.field = field;
    this.isTransient = [0, 408, 429].includes(status) || status >= 500;
  }
}

/** Any other exception is a defect, and is thrown on. @param {unknown} error */
export function asProblem(error) {
  if (error instanceof Problem) return error;
  throw error;
}

/** The URL is relative, so a proxy may serve the console under a prefix. @param {string} path @param {unknown} args */
export function urlOf(path, args) {
  const rest = { .../** @type {import("../base/route.js").Query} */ (args) };
  const filled = path.replace(/\{(\w+)\}/g, (_, name) => {
    const value = String(rest[name]);
    delete rest[name];
    // Proxies decode %2F and resolve dot segments, so the gateway takes "~" for a slash. No name consists of dots.
    return encodeURIComponent(value.replace(/\/|^(?=\.*$)/g, "~"));
  });
  return `.${filled}${queryString(rest)}`;
}

/**
 * Puts a member's ADDRESS%NETWORK in the place of its DIP. Requests take either, so no view needs to know the DIP.
 * @param {string} _ @param {any} value
 */
const hideDip = (_, value) => (value?.dip && value.reference ? { ...value, dip: value.reference } : value);

/** @param {string} text */
const parseAnswer = (text) => JSON.parse(text, text.includes('"reference"') ? hideDip : undefined);

/**
 * @template {keyof Paths} P
 * @template {Method} M
 * @param {M} method
 * @param {P} path
 * @param {Arguments<P, M>} args
 * @param {{body?: string, headers?: Record<string, string>}} options
 * @returns {Promise<{data: Result<P, M>, etag: string, ageMs: number}>}
 */
export async function request(method, path, args, { body, headers } = {}) {
  const isChange = method !== "get" && !Object(args).dry_run && path !== "/v1/session";
  if (outage.token && method !== "get" && path !== "/v1/session") throw new Problem(503, "Nothing can be changed without a leader.");
  const check = setTimeout(checkGateway, SLOW_MS);
  let isLate = false;
  const response = await fetch(urlOf(path, args), {
    method: method.toUpperCase(), // The browser does not do this for PATCH.
    body,
    redirect: "manual", // The gateway never redirects these, but a sign-on proxy does when its session has ended.
    headers: {
      Accept: "application/json",
      ...(method === "get" && readHeaders()),
      ...(body && { "Content-Type": "application/json" }),
      ...headers,
    },
    signal: AbortSignal.timeout(method === "get" ? READ_TIMEOUT_MS : WRITE_TIMEOUT_MS),
  }).catch((error) => void (isLate = error.name === "TimeoutError"));
  clearTimeout(check);
  const data = await response?.text().then(parseAnswer).catch(() => undefined);
  if (isChange) gateway.dispatchEvent(new Event("changed"));
  if (response?.type === "opaqueredirect") {
    gateway.dispatchEvent(new Event("unauthorized"));
    throw new Problem(401, "A proxy wants you to sign in again. Reload this page.");
  }
  if (!response || (response.ok && !data)) {
    throw new Problem(0, `${isLate ? delayText() : "The gateway does not answer."}${isChange ? " The change may or may not have been made." : ""}`);
  }
  if (response.status === 401 && !(method === "post" && path === "/v1/session")) gateway.dispatchEvent(new Event("unauthorized"));
  if (!response.ok) throw new Problem(response.status, data?.detail ?? `The gateway answered with status ${response.status}.`, data?.field);
  if (method === "get") noteCopy(response);
  else gateway.dispatchEvent(new CustomEvent("answered", { detail: data }));
  return { data, etag: response.headers.get("ETag") ?? "", ageMs: 1000 * Number(response.headers.get("Age")) };
}
