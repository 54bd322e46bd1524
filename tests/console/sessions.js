// Sessions that end under a draft. A stand-in plays the sign-on proxy, and tests/sign_on has the real one.

import assert from "node:assert/strict";
import { api, browser, button, dialog, go, input, lab, see, signIn, visit } from "./browser.js";

const tokenOf = async (name) => (await api("POST", "/v1/tokens", { name, role: "operator" })).token;
const ENDED = "Your session has ended";

/** Counts the browser's questions before it leaves the page, and the loads of the page. */
function watch(page) {
  const seen = { questions: 0, loads: 0 };
  page.on("dialog", () => seen.questions++);
  page.on("request", (request) => (seen.loads += request.isNavigationRequest()));
  return seen;
}

async function withCookies(page) {
  const FORMS = ["new-vip", "new-floating-ip", "new-network", "new-group", "new-token"];
  const seen = watch(page);
  const endSession = async () => {
    await page.context().clearCookies();
    await page.keyboard.press("Control+Enter");
    await see(page, ENDED);
  };
  for (const form of FORMS) {
    await go(page, form);
    await input(page, "Name").fill(`my-${form}`);
  }
  await endSession();
  await signIn(page, lab.tokens.operator);
  for (const form of FORMS.reverse()) {
    await go(page, form);
    assert.equal(await input(page, "Name").inputValue(), `my-${form}`);
  }

  await go(page, "vips/wiki");
  await button(page, "Add a backend").click();
  await page.getByRole("radio", { name: "vm1-1" }).check();
  await input(page, "Backend port").fill("8081");
  await page.context().clearCookies();
  await page.keyboard.press("Enter");
  await see(page, ENDED);
  await signIn(page, lab.tokens.operator);
  await button(dialog(page), "Show plan").click();
  await see(dialog(page), /vm1-1.*port 8081/);
  await button(dialog(page), "Cancel").click();
  assert.deepEqual(seen, { questions: 0, loads: 0 });

  await go(page, "new-vip");
  await input(page, "Name").focus();
  await endSession();
  await signIn(page, await tokenOf("colleague"));
  assert.equal(await input(page, "Name").inputValue(), "web");
  assert.doesNotMatch(await page.evaluate(() => JSON.stringify(sessionStorage)), /my-new/);
}

async function underSignOn(page) {
  /** `person` is null while the proxy has no session. `refuses` ends each session at its first dry run. */
  const proxy = { person: "alice", refuses: false, signOuts: [] };
  await page.context().route(`${lab.url}/**`, async (route) => {
    const request = route.request();
    if (request.url().endsWith("/sign-out")) {
      proxy.signOuts.push("proxy");
      proxy.person = null;
    }
    if (!proxy.person && request.isNavigationRequest()) return route.fulfill({ contentType: "text/html", body: "Who are you?" });
    if (!request.url().includes("/v1/")) return route.continue();
    if (!proxy.person || (proxy.refuses && request.method() === "POST")) return route.fulfill({ status: 401, json: {} });
    if (!request.url().endsWith("/v1/session")) return route.continue();
    if (request.method() === "DELETE") return proxy.signOuts.push("gateway") && route.fulfill({ status: 503, json: {} });
    const caller = await api("GET", "/v1/session");
    return route.fulfill({ json: { ...caller, person: proxy.person, sign_on: { sign_out_url: `${lab.url}/sign-out` } } });
  });
  /** The provider's page leads back without the URL's fragment. */
  const signOn = async (person) => {
    await see(page, "Who are you?");
    proxy.person = person;
    await page.goto(`${lab.url}/`);
  };
  await page.reload();
  await go(page, "new-token");
  await input(page, "Name").fill("draft-of-alice");
  const seen = watch(page);
  proxy.person = null;
  await page.keyboard.press("Enter");
  await signOn("alice");
  assert.equal(await input(page, "Name").inputValue(), "draft-of-alice");
  assert.deepEqual(seen, { questions: 0, loads: 2 });

  // The page's clock says that no time has passed since the reload, however slow this machine is.
  await page.clock.setFixedTime(await page.evaluate(() => Number(sessionStorage["ananta.reloaded"])));
  proxy.refuses = true;
  await button(page, "Show plan").click();
  await see(page, ENDED);
  Object.assign(proxy, { person: null, refuses: false });
  assert.deepEqual(seen, { questions: 0, loads: 2 });
  await button(page, "Sign in again").click();
  await signOn("bob");
  assert.equal(await input(page, "Name").inputValue(), "script");

  await input(page, "Name").fill("draft-of-bob");
  const other = await page.context().newPage();
  await other.goto(`${lab.url}/#/tokens`);
  await button(other, "Sign out").click();
  await see(page, "You have signed out.");
  await see(other, "Who are you?");
  assert.deepEqual([proxy.signOuts, seen.questions], [["gateway", "proxy"], 0]);
  assert.doesNotMatch(await page.evaluate(() => JSON.stringify(sessionStorage)), /draft-of/);
}

await visit("operator", async (page) => {
  await withCookies(page);
  await underSignOn(page);
});
await browser.close();
