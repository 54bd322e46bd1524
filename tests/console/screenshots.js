// The browser's part of tests/console/screenshots.

import { api, browser, go, lab, labCommand, see, signIn, visit } from "./browser.js";
import { forEachView, setScreen } from "./views.js";

const target = process.argv[2];
const SAMPLES = { overview: 5, vip: 5, "vip-down": 2, host: 2, mux: 2 };

const samples = (page, n) => page.locator(".plot").first().evaluate(async (plot, n) => {
  while ((plot.querySelector(".line")?.getAttribute("d").split("L").length ?? 0) < n) await new Promise((resolve) => setTimeout(resolve, 200));
}, n);

async function shoot(page, name) {
  await page.evaluate(() => scrollTo(0, 0)); // The bar follows the scrolling.
  await page.screenshot({ path: `${target}/${name}.png`, fullPage: true, caret: "initial" });
}

async function forReadme(page) {
  await page.setViewportSize({ width: 1280, height: 845 });
  await samples(page, 15);
  await page.screenshot({ path: target, caret: "initial" });
}

async function everything(page) {
  await forEachView(page, async (name) => {
    if (SAMPLES[name]) await samples(page, SAMPLES[name]);
    if (name === "vip") await page.locator(".plot").first().press("ArrowLeft");
    for (const [width, theme] of [...(SAMPLES[name] > 2 ? [[2560, "dark"]] : []), [360, "dark"], [1280, "light"]]) {
      await setScreen(page, width, theme);
      await shoot(page, `${name}-${width}`);
    }
  });
  await signIn(page, lab.tokens.operator);
  await setScreen(page, 1280, "dark");
  await api("PUT", "/v1/muxes/mux2/drain");
  await api("PUT", "/v1/hosts/host2/drain");
  labCommand("kill", "host3", "KILL");
  labCommand("kill", "mux1", "KILL");
  await visit("tenant", async (tenant) => {
    await samples(tenant, 2);
    await shoot(tenant, "tenant-overview");
  });
  for (const route of ["hosts/host2", "hosts/host3", "hosts", "backends", "muxes", "muxes/mux1", "vips/storefront", ""]) {
    await go(page, route);
    await shoot(page, `faults-${route.replace("/", "-") || "overview"}`);
  }
  labCommand("kill", "gateway1", "KILL");
  await see(page, "This page is stale");
  await shoot(page, "stale");
}

await visit("operator", target.endsWith(".png") ? forReadme : everything);
await browser.close();
