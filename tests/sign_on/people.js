// People sign on in Chromium, through the proxies and the provider that test_sign_on.py has started.

import assert from "node:assert/strict";
import { api, browser, button, go, lab, see } from "../console/browser.js";

const VIP = "/v1/vips/203.0.113.10";
const document = { tenant: "shop", name: "shop/web", endpoints: [{ name: "web", protocol: "tcp", port: 80, dips: [{ dip: "10.1.1.11", port: 8080 }] }] };

async function signOn(name, steps) {
  const context = await browser.newContext({ viewport: { width: 1280, height: 800 }, ignoreHTTPSErrors: true });
  const page = await context.newPage();
  try {
    await page.goto(`${lab.url}/`);
    await page.getByRole("button", { name: "Sign in with" }).click();
    await page.getByLabel("Name").fill(name);
    await page.keyboard.press("Enter");
    await steps(page);
  } catch (error) {
    console.log(page.url(), await page.locator("body").innerText());
    throw error;
  } finally {
    await context.close();
  }
}

/** Sends a request from the page, and gives its status and result. */
const ask = (page, method, path, body, headers = {}) => page.evaluate(async ([url, options]) => {
  const response = await fetch(url, options);
  return [response.status, await response.json()];
}, [lab.url + path, { method, body: body && JSON.stringify(body), headers: { "Content-Type": "application/json", ...headers } }]);

await signOn("bob", async (page) => {
  await see(page.getByRole("banner"), "bob@example.org");
  await go(page, "events");
  assert.equal((await ask(page, "PUT", VIP, document))[0], 201);
  await see(page, "203.0.113.10"); // The stream has brought it.
  assert.equal((await api("GET", `${VIP}/versions`)).items[0].author, "tenant/shop (bob@example.org)");

  const [, session] = await ask(page, "GET", "/v1/session", undefined, { "X-Forwarded-User": "alice@example.org", "X-Forwarded-Groups": "network-admins" });
  assert.deepEqual([session.who, session.person], ["tenant/shop", "bob@example.org"]);

  // Another port of the same host gets the proxy's cookie sent along.
  const foreign = await page.context().newPage();
  const foreignUrl = "https://127.0.0.1:4443/";
  await foreign.route(foreignUrl, (route) => route.fulfill({ contentType: "text/html", body: `<form method=post action="${lab.url}${VIP}/rollback"><button>Go` }));
  await foreign.goto(foreignUrl);
  await button(foreign, "Go").click();
  await see(foreign, "a page of another origin");
  await foreign.close();

  await go(page, "new-group");
  await page.getByLabel("Name").fill("draft");
  page.on("dialog", (question) => assert.fail(`The browser asks: ${question.type()}`));
  await page.context().clearCookies(); // The sessions of the proxy and the provider end.
  await page.getByRole("button", { name: "Sign in with" }).click();
  await page.getByLabel("Name").fill("bob");
  await page.keyboard.press("Enter");
  await see(page, "Not applied");
  assert.equal(await page.getByLabel("Name").inputValue(), "draft");
});

await signOn("alice", async (page) => {
  await see(page.getByRole("banner"), "alice@example.org");
  await see(page.getByRole("banner"), "Operator");
  assert.equal((await ask(page, "DELETE", "/v1/vips/shop~web"))[0], 200);
  await button(page, "Sign out").click();
  await button(page, "End the session").click();

  // The provider has forgotten her, so it asks even a person who removes the proxy's demand for that from the URL.
  const asked = page.waitForRequest(/prompt=login/);
  await page.getByRole("button", { name: "Sign in with" }).click();
  const url = (await asked).url();
  await page.getByLabel("Name").waitFor();
  await page.goto(url.replace("prompt=login", ""));
  await page.getByLabel("Name").fill("bob");
  await page.keyboard.press("Enter");
  await see(page.getByRole("banner"), "bob@example.org");
});

await signOn("zoë", (page) => see(page.getByRole("banner"), "zoë@example.org"));
await signOn("dana", (page) => see(page.getByRole("banner"), "dana@example.org"));

await signOn("carol", (page) => see(page, "carol@example.org is in no group that has a role here"));

await browser.close();
