// Reports the time and the bytes that each view needs until it is painted. Only the bytes are asserted.

import assert from "node:assert/strict";
import { browser, go, visit } from "./browser.js";

const ROUTES = ["vips", "", "vips?q=site49999", "vips/site7", "vips?show=trouble", "vips/site7/history", "vips/site7/document",
  "vips/site7/edit", "new-vip", "backends", "tenants/shop",
  "explain?destination=site7", "hosts", "hosts/host1", "dips/10.1.1.11", "muxes", "muxes/mux1", "events"];

const measure = (hash) => new Promise((resolve) => {
  const start = performance.now();
  performance.clearResourceTimings();
  const check = () => {
    if (document.querySelector(".loading")) return requestAnimationFrame(check);
    const bytes = performance.getEntriesByType("resource").reduce((sum, entry) => sum + entry.decodedBodySize, 0);
    setTimeout(() => resolve({ ms: Math.round(performance.now() - start), bytes }));
  };
  addEventListener("hashchange", () => requestAnimationFrame(check), { once: true });
  location.hash = hash;
});

await visit("operator", async (page) => {
  await go(page, "");
  const tooLarge = [];
  for (const route of ROUTES) {
    const { ms, bytes } = await page.evaluate(measure, `#/${route}`);
    console.log(`#/${route}: ${ms} ms, ${bytes} bytes`);
    assert.equal(await page.locator('[role="alert"] .empty').count(), 0);
    if (bytes > 1e6) tooLarge.push(route);
  }
  assert.deepEqual(tooLarge, []);
});
await browser.close();
