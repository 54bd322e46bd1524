// Signing in and out. The tabs of a browser share the cookie, so they tell each other when it changes.

import { h, redraw } from "../base/dom.js";
import { recall, remember } from "../base/storage.js";
import { asProblem, outage, Problem, request } from "../data/api.js";
import { allowReload, claimDrafts } from "../data/drafts.js";
import { session } from "../data/session.js";
import { Task } from "../data/task.js";
import { toast } from "../widgets/overlay.js";
import { field, loaded, notice, problemNotice, submitted } from "../widgets/parts.js";

const RETRY_MS = 2000;
/** If a session ends this soon after a reload, another reload would not help. */
const RELOAD_PAUSE_MS = 60_000;

const tabs = new BroadcastChannel("ananta.session");
const signingIn = new Task();
/** The first look at the cookie. @type {{data?: true, problem?: Problem}} */
const check = {};
let farewell = "";
/** Why the gateway refuses the person whom a sign-on proxy names. @type {Problem | undefined} */
let refusal;
/** Whether the last caller came through a sign-on proxy, which alone can sign a person on again. */
let hasProxy = false;
let isSigningOut = false;
let signOuts = 0;
let notify = () => {};
let retry = 0;
/** Where a sign-in link leads if it is pasted into this tab's address bar. */
let wanted = "#/";

/** @param {() => void} listener */
export function onSessionChange(listener) {
  notify = listener;
}

/**
 * Under sign-on, a person's token changes every hour.
 * @param {import("../data/api.js").Result<"/v1/session"> | undefined} caller
 */
const identify = (caller) => (caller?.sign_on ? `${caller.person} ${caller.who} ${caller.read_only}` : caller?.id);

/** @param {import("../data/api.js").Result<"/v1/session"> | undefined} caller */
export function setCaller(caller) {
  const isOther = !caller || identify(caller) !== identify(session.caller);
  session.caller = caller;
  if (!caller) outage.token = undefined;
  if (outage.token && !outage.copy) replaceTokenBySession(outage.token);
  check.data = true;
  if (caller) {
    hasProxy = Boolean(caller.sign_on);
    claimDrafts(caller.person ? `person ${caller.person}` : `token ${caller.name} ${caller.who}`);
  }
  if (isOther) notify();
}

/** A leader is back. After a failure, the next look at the session tries again. @param {string} token */
async function replaceTokenBySession(token) {
  const answer = await request("post", "/v1/session", {}, { body: JSON.stringify({ token }) }).catch(asProblem);
  if (!(answer instanceof Problem)) outage.token = undefined;
}

/** @param {string} token */
async function signInWithoutLeader(token) {
  const { data } = await request("get", "/v1/session", {}, { headers: { Authorization: `Bearer ${token}` } });
  outage.token = token;
  setCaller(data);
}

function signOnAgain() {
  remember("sessionStorage", "left", location.hash);
  allowReload();
  location.reload();
}

/** Under sign-on, the visible tab reloads so that the proxy can ask. If that might loop or lose a draft, it waits for a click. */
export function sessionEnded() {
  if (!session.caller || isSigningOut) return;
  farewell = "Your session has ended. Sign in again to continue where you were.";
  setCaller(undefined);
  if (!hasProxy || document.hidden) return;
  const isRepeated = Date.now() - Number(recall("sessionStorage", "reloaded")) < RELOAD_PAUSE_MS;
  const canCount = remember("sessionStorage", "reloaded", String(Date.now()));
  if (canCount && !isRepeated && allowReload()) signOnAgain();
}

async function resume() {
  clearTimeout(retry);
  const before = signOuts;
  const answer = await request("get", "/v1/session", {}).catch(asProblem);
  if (signOuts !== before) return; // The answer may be older than the sign-out.
  if (!(answer instanceof Problem)) return setCaller(answer.data);
  refusal = answer.field === "sign_on" ? answer : undefined;
  if (!answer.isTransient || (answer.field === "token" && !session.caller)) return setCaller(undefined);
  check.problem = answer;
  retry = setTimeout(resume, RETRY_MS);
  redraw();
}

/** @param {string} typed a token, or a link with a code. A terminal may have wrapped it */
function signIn(typed) {
  const secret = typed.replace(/\s+/g, "");
  const code = /#code=(\S*)/.exec(secret)?.[1];
  farewell = "";
  return signingIn.run(async () => {
    const body = JSON.stringify(code === undefined ? { token: secret } : { code });
    const answer = await request("post", "/v1/session", {}, { body }).catch(asProblem);
    if (answer instanceof Problem && answer.status >= 500 && code === undefined) return signInWithoutLeader(secret);
    if (answer instanceof Problem) throw answer;
    await resume();
    if (!session.caller) throw new Problem(401, "The browser did not keep the session. Allow cookies for this site.");
    tabs.postMessage("changed");
  });
}

/** A provider's sign-in page loses the URL's fragment. Other tabs wait for this one to sign on. */
async function returnFromProxy() {
  const left = recall("sessionStorage", "left");
  remember("sessionStorage", "left", null);
  if (left && !location.hash) history.replaceState(null, "", left);
  await resume();
  if (session.caller?.sign_on) tabs.postMessage("changed");
}

/** Signs in with the URL's code, which it removes from the browser's history, or else with the cookie. */
export async function enter() {
  const { hash } = location;
  if (!hash.startsWith("#code=")) return returnFromProxy();
  history.replaceState(null, "", wanted);
  await signIn(hash);
  if (!signingIn.problem) return;
  await resume();
  if (!session.caller) return;
  toast(`The link did not work. You are still signed in as ${session.caller.who}.`, "warn");
  signingIn.problem = undefined;
}

export const maySignOut = () => session.caller?.sign_on?.sign_out_url !== null;

function forgetCaller() {
  signOuts++;
  farewell = "You have signed out.";
  claimDrafts("");
  setCaller(undefined);
}

/** Under sign-on the request only ends the person's event streams, so the proxy's sign-out follows even if it fails. */
export async function signOut() {
  if (outage.token) return forgetCaller();
  const url = session.caller?.sign_on?.sign_out_url;
  isSigningOut = true;
  const answer = await request("delete", "/v1/session", {}).catch(asProblem);
  isSigningOut = false;
  if (!url && answer instanceof Problem && answer.status !== 401) return toast(`Signing out failed: ${answer.message}`, "fail");
  forgetCaller();
  tabs.postMessage("signed-out");
  if (url) location.assign(url);
}

export const brand = () => [h("img", { src: "icon.svg", alt: "" }), "Ananta"];

/** @param {Problem} problem */
const refusalCard = (problem) =>
  h("div.card.stack", {},
    h("h1", {}, "You have no access"),
    notice("fail", problem.message.replace(/^sign_on: /, "")),
    h("p.muted", {}, "Ask the operator of this site for help."));

const signOnCard = () =>
  h("div.card.stack", {},
    h("h1", {}, "Sign in"),
    farewell && notice("info", farewell),
    h("button.primary", { onclick: signOnAgain, autofocus: true }, "Sign in again"));

export const signInPage = () =>
  h("main.entrance", {},
    h("div.brand", {}, brand()),
    loaded(check, () => (refusal && refusalCard(refusal)) || (hasProxy && signOnCard()) ||
      h("form.card.stack", { onsubmit: submitted(({ secret }) => signIn(secret)) },
        h("h1", {}, "Sign in"),
        farewell && notice("info", farewell),
        h("p.muted", {}, "This command prints a link that signs you in once. Open the link, or paste it below."),
        h("code.command", {}, "anantactl console"),
        field("Link or access token", h("input", { name: "secret", type: "password", required: true, autocomplete: "off", autofocus: true })),
        problemNotice(signingIn.problem),
        h("button.primary", { "aria-disabled": String(signingIn.isBusy) }, signingIn.isBusy ? "Signing in…" : "Sign in"))));

tabs.addEventListener("message", ({ data }) => (data === "signed-out" ? forgetCaller() : resume()));
addEventListener("hashchange", ({ oldURL }) => (wanted = new URL(oldURL).hash || "#/"));
