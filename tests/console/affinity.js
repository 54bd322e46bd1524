// An operator gives an endpoint an affinity timeout, and closes the connections of a backend.

import assert from "node:assert/strict";
import { api, axeViolations, browser, button, dialog, go, input, see, visit } from "./browser.js";

/** Saves the form, and returns the stored affinity and its timeout. */
async function save(page) {
  await button(page, "Show plan").click();
  await Promise.all([
    page.waitForResponse((response) => response.request().method() === "PUT" && !response.url().includes("dry_run=true")),
    button(page, "Apply").click(),
  ]);
  const [stored] = (await api("GET", "/v1/vips/wiki")).endpoints;
  return [stored.affinity, stored.affinity_timeout_s];
}

await visit("operator", async (page) => {
  await go(page, "vips/wiki/edit");
  await input(page, "Balance").selectOption("hash");
  await input(page, "Affinity").selectOption("client");
  await input(page, "Keep a client for").fill("600");
  assert.deepEqual(await axeViolations(page), []);
  assert.deepEqual(await save(page), ["client", 600]);

  await go(page, "dips/10.1.1.12");
  await button(page, "Close connections of vm1-2").click();
  await see(dialog(page), "through its VIPs");
  await button(dialog(page), "Close connections").click();
  await see(page, "Closed ");

  await go(page, "vips/wiki/edit");
  await input(page, "Affinity").selectOption("none");
  await input(page, "Connection log").selectOption("all");
  assert.deepEqual(await save(page), [undefined, undefined]);
  assert.equal((await api("GET", "/v1/vips/wiki")).connection_log, "all");
});
await browser.close();
