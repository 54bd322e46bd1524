// What the console shows while parts of the site fail, one after the other.

import assert from "node:assert/strict";
import { api, browser, go, green, labCommand, see, titled, visit } from "./browser.js";

const noGreen = (scope) => green(scope).first().waitFor({ state: "detached" });
const box = (page, name) => page.locator(".node", { hasText: name });

const CASES = {
  async "a chart opens with its past"(page) {
    await go(page, "vips");
    while (((await api("GET", "/v1/figures?vip=storefront")).series.in ?? []).filter(Boolean).length < 2) await page.waitForResponse(/./);
    // With a frozen clock in its answers, a view computes no rates of its own.
    for (const [route, path] of [["vips/storefront", "status"], ["", "overview"], ["muxes/mux1", "muxes/mux1"], ["hosts/host1", "hosts/host1"]]) {
      await page.route(`**/${path}*`, async (request) => {
        const response = await request.fetch();
        await request.fulfill({ response, body: (await response.text()).replace(/"(sampled_ms|at_ms)": ?\d+/g, '"$1":1') });
      });
      await go(page, route);
      await page.locator(".plot").first().locator('.line[d*="L"]').first().waitFor({ state: "attached" });
      await page.unrouteAll({ behavior: "wait" });
    }
  },

  async "a drained host is not ready, and neither are its backends"(page) {
    await api("PUT", "/v1/hosts/host2/drain");
    await go(page, "");
    await see(page.locator(".tiles"), "2 ready, 1 drained");
    for (const route of ["hosts/host2", "dips/10.1.2.12"]) {
      await go(page, route);
      await see(page.locator(".state"), "Drained");
      await noGreen(page.locator("main :is(table, .facts, .heading)"));
    }
    await api("DELETE", "/v1/hosts/host2/drain");
  },

  async "a hidden tab's title shows an outage"(page) {
    const broken = await api("GET", "/v1/vips/checkout");
    await api("DELETE", "/v1/vips/checkout");
    await go(page, "vips");
    await page.waitForFunction(() => document.title === "VIPs · Ananta");
    await page.evaluate(() => {
      Object.defineProperty(document, "hidden", { value: true, configurable: true });
      document.dispatchEvent(new Event("visibilitychange"));
    });
    await api("POST", "/v1/vips", broken);
    await titled(page, "Outage");
    await page.reload();
    await api("DELETE", "/v1/vips/checkout");
  },

  async "a dead mux has no BGP session"(page) {
    labCommand("kill", "mux1", "KILL");
    await go(page, "");
    await see(box(page, "mux1"), "Down");
    await noGreen(box(page, "BGP"));
    await box(page, "mux1").click();
    await see(page.locator(".heading"), "Down");
    await noGreen(page.getByRole("main"));
  },

  async "no VIP is healthy without a mux"(page) {
    labCommand("kill", "mux2", "KILL");
    await go(page, "vips");
    await see(page, "No mux");
    await noGreen(page);
    await go(page, "vips/storefront");
    await see(page.getByRole("alert"), "No mux is announcing VIPs");
    await noGreen(page.locator(".card > header"));
    for (const mux of ["mux1", "mux2"]) labCommand("start", mux);
  },

  async "without a manager, old data are grey and called stale"(page) {
    await go(page, "vips");
    await green(page.getByRole("main")).first().waitFor();
    for (const manager of ["mgr1", "mgr2", "mgr3"]) labCommand("kill", manager, "KILL");
    await see(page, "This page is stale");
    assert.equal(await page.locator("main > .card").evaluate((card) => getComputedStyle(card).filter), "grayscale(1)");
    await titled(page, "✖");
    await page.reload();
    await page.locator(".loading, .empty").first().waitFor();
    assert.equal(await green(page).count(), 0);
    for (const manager of ["mgr1", "mgr2", "mgr3"]) labCommand("start", manager);
  },
};

await visit("operator", async (page) => {
  for (const [name, steps] of Object.entries(CASES)) {
    console.log(name);
    await steps(page);
  }
});
await browser.close();
