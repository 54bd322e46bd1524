// Shows the sign-in page, or the view that the route names.

import { drawAndFind, mount, redraw } from "./base/dom.js";
import { route } from "./base/route.js";
import { forgetSite, watchSite } from "./data/alarm.js";
import { gateway } from "./data/api.js";
import { closeStream } from "./data/events.js";
import { forgetNames } from "./data/names.js";
import { Poll, refreshPolls, stopPolls } from "./data/poll.js";
import { forgetBefore, KEPT_MS } from "./data/series.js";
import { seesVips, session } from "./data/session.js";
import { frame } from "./shell/frame.js";
import { openView, titleOf } from "./shell/sections.js";
import { enter, onSessionChange, sessionEnded, setCaller, signInPage } from "./shell/sign-in.js";
import { closeDialog, dismissToast } from "./widgets/overlay.js";

const SESSION_POLL_MS = 10_000;

/** @type {{key: string, title: string, describe: () => import("./base/dom.js").Child} | undefined} */
let view;

function lookForNetworks() {
  new Poll("/v1/networks", () => ({ brief: true, limit: 1 }), {
    once: true,
    isExtra: true,
    onData: ({ items }) => (session.hasNetworks = items.length > 0),
  });
}

function reopen() {
  closeDialog();
  stopPolls();
  closeStream();
  if (session.caller) watchSite();
  if (session.caller && seesVips() && !session.hasNetworks) lookForNetworks();
  const { path } = route();
  view = session.caller && { key: path.join("/"), title: titleOf(path), describe: openView(path) };
  // This poll notices a lost gateway or a revoked token in views that poll nothing else.
  if (view) new Poll("/v1/session", () => ({}), { everyMs: SESSION_POLL_MS, onData: setCaller });
  else document.title = "Sign in · Ananta";
  redraw();
  queueMicrotask(() => document.querySelector(".bar [aria-current]")?.scrollIntoView({ block: "nearest" })); // On a phone, the sections scroll.
}

function onRoute() {
  if (location.hash.startsWith("#code=")) {
    enter();
  } else if (view?.key === route().path.join("/")) {
    refreshPolls();
    redraw();
  } else {
    reopen();
    drawAndFind("main")?.focus();
    scrollTo(0, 0);
  }
}

onSessionChange(() => {
  forgetBefore(Infinity);
  forgetSite();
  forgetNames();
  dismissToast();
  session.hasNetworks = false;
  reopen();
});
gateway.addEventListener("unauthorized", sessionEnded);
addEventListener("hashchange", onRoute);
setInterval(() => {
  forgetBefore(Date.now() - KEPT_MS);
  if (!document.hidden) redraw();
}, 1000);
mount(/** @type {Element} */ (document.getElementById("app")), () =>
  (view ? frame(view, view.describe()) : signInPage()));
enter();
