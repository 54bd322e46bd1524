// Signing in and out. The tabs of a browser share the cookie, so they tell each other when it changes.

import { h, redraw } from "../base/dom.js";
import { asProblem, Problem, request } from "../data/api.js";
import { session } from "../data/session.js";
import { Task } from "../data/task.js";
import { toast } from "../widgets/overlay.js";
import { field, loaded, notice, problemNotice, submitted } from "../widgets/parts.js";

const RETRY_MS = 2000;

const tabs = new BroadcastChannel("ananta.session");
const signingIn = new Task();
/** The first look at the cookie. @type {{data?: true, problem?: Problem}} */
const check = {};
let farewell = "";
/** Why the gateway refuses the person whom a sign-on proxy names. @type {Problem | undefined} */
let refusal;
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
  check.data = true;
  if (isOther) notify();
}

export function sessionEnded() {
  if (!session.caller) return;
  if (session.caller.sign_on) return location.reload(); // Only the proxy can sign the person on again.
  farewell = "Your session has ended. Sign in again to continue where you were.";
  setCaller(undefined);
}

async function resume() {
  clearTimeout(retry);
  const answer = await request("get", "/v1/session", {}).catch(asProblem);
  if (!(answer instanceof Problem)) return setCaller(answer.data);
  refusal = answer.field === "sign_on" ? answer : undefined;
  if (!answer.isTransient) return setCaller(undefined);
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
    await request("post", "/v1/session", {}, { body: JSON.stringify(code === undefined ? { token: secret } : { code }) });
    await resume();
    if (!session.caller) throw new Problem(401, "The browser did not keep the session. Allow cookies for this site.");
    tabs.postMessage("changed");
  });
}

/** Signs in with the URL's code, which it removes from the browser's history, or else with the cookie. */
export async function enter() {
  const { hash } = location;
  if (!hash.startsWith("#code=")) return resume();
  history.replaceState(null, "", wanted);
  await signIn(hash);
  if (!signingIn.problem) return;
  await resume();
  if (!session.caller) return;
  toast(`The link did not work. You are still signed in as ${session.caller.who}.`, "warn");
  signingIn.problem = undefined;
}

export const maySignOut = () => session.caller?.sign_on?.sign_out_url !== null;

export async function signOut() {
  const url = session.caller?.sign_on?.sign_out_url;
  if (url) return location.assign(url);
  const answer = await request("delete", "/v1/session", {}).catch(asProblem);
  if (answer instanceof Problem && answer.status !== 401) return toast(`Signing out failed: ${answer.message}`, "fail");
  farewell = "You have signed out.";
  setCaller(undefined);
  tabs.postMessage("changed");
}

export const brand = () => [h("img", { src: "icon.svg", alt: "" }), "Ananta"];

/** @param {Problem} problem */
const refusalCard = (problem) =>
  h("div.card.stack", {},
    h("h1", {}, "You have no access"),
    notice("fail", problem.message.replace(/^sign_on: /, "")),
    h("p.muted", {}, "Ask the operator of this site for help."));

export const signInPage = () =>
  h("main.entrance", {},
    h("div.brand", {}, brand()),
    loaded(check, () => (refusal && refusalCard(refusal)) ??
      h("form.card.stack", { onsubmit: submitted(({ secret }) => signIn(secret)) },
        h("h1", {}, "Sign in"),
        farewell && notice("info", farewell),
        h("p.muted", {}, "This command prints a link that signs you in once. Open the link, or paste it below."),
        h("code.command", {}, "anantactl console"),
        field("Link or access token", h("input", { name: "secret", type: "password", required: true, autocomplete: "off", autofocus: true })),
        problemNotice(signingIn.problem),
        h("button.primary", { "aria-disabled": String(signingIn.isBusy) }, signingIn.isBusy ? "Signing in…" : "Sign in"))));

tabs.onmessage = resume;
addEventListener("hashchange", ({ oldURL }) => (wanted = new URL(oldURL).hash || "#/"));
