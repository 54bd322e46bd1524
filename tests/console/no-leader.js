// The console with one of three managers. The argument names a directory for pictures.

import assert from "node:assert/strict";
import { browser, button, go, lab, labCommand, rowOf, see, signIn, visit } from "./browser.js";

const BANNER = /copy of manager 3 \(version \d+\)/;
const [pictures] = process.argv.slice(2);

async function look(page, route, text) {
  await go(page, route);
  await see(page, text);
  await see(page, BANNER);
  if (pictures) await page.screenshot({ path: `${pictures}/no-leader-${route.replace("/", "-")}.png`, fullPage: true });
}

await visit("operator", async (page) => {
  for (const manager of ["mgr1", "mgr2"]) labCommand("kill", manager, "KILL");
  await look(page, "", "refuses new connections");
  await page.reload();
  await look(page, "vips", "storefront");
  await see(rowOf(page, "storefront"), "Healthy");
  await see(rowOf(page, "checkout"), "Down");
  await look(page, "vips/checkout", "The live nodes say");
  await look(page, "vips/storefront", "serves it");
  await look(page, "hosts", "host1");
  await look(page, "muxes/mux1", "Announcing");
  await look(page, "backends", "vm1-1");
});

await visit("tenant", async (page) => {
  await see(page, BANNER);
  await see(page, "refuses new connections");
  await button(page, "Sign out").click();
  await signIn(page, lab.tokens.tenant);
  assert.deepEqual(await page.context().cookies(), []);
  const session = page.waitForResponse((response) => response.request().method() === "POST" && response.ok(), { timeout: 90_000 });
  for (const manager of ["mgr1", "mgr2"]) labCommand("start", manager);
  await session;
  await page.reload();
  await page.locator("#main").waitFor();
  assert.equal(await page.getByText(BANNER).count(), 0);
});
await browser.close();
