// An operator makes an endpoint balance by load, and gives it backups. The argument names a directory for pictures.

import assert from "node:assert/strict";
import { api, axeViolations, browser, button, dialog, go, input, rowOf, see, visit } from "./browser.js";

async function inspect(page, name) {
  assert.deepEqual(await axeViolations(page), []);
  if (process.argv[2]) await page.screenshot({ path: `${process.argv[2]}/${name}.png`, fullPage: true });
}

await visit("operator", async (page) => {
  await go(page, "vips/wiki/edit");
  await input(page, "Balance").selectOption("load");
  await page.getByRole("switch", { name: "vm3-2" }).click();
  await input(page, "Backups serve below").fill("2");
  await input(page, "Limit of each backend").fill("500");
  await inspect(page, "balancing-form");
  await button(page, "Show plan").click();
  await button(page, "Apply").click();
  await see(page, "1 as backup");
  const [stored] = (await api("GET", "/v1/vips/wiki")).endpoints;
  assert.deepEqual([stored.balance, stored.min_backends, stored.dips.map(({ backup }) => backup)],
    ["load", 2, [undefined, undefined, true]]);
  await see(rowOf(page, "vm3-2"), "Backup");
  await see(rowOf(page, "vm3-2"), "of 500");

  // The lab's short connections make no load, so the answer gets some.
  await page.route("**/v1/vips/*/status*", async (route) => {
    const json = await (await route.fetch()).json();
    json.traffic?.endpoints[0].dips.forEach((row, i) => Object.assign(row, { load: 40 / 4 ** i, passed_percent: i ? 2 : 61 }));
    await route.fulfill({ json });
  });
  await see(rowOf(page, "vm1-2"), "61");
  assert.equal(await rowOf(page, "vm2-2").locator(".meter rect").nth(1).getAttribute("width"), "25%");
  await inspect(page, "balancing-load");
  await page.unrouteAll({ behavior: "wait" });

  await api("PUT", "/v1/addresses/10.1.1.12/drain");
  await see(page, "sends new connections to its backups");
  await api("DELETE", "/v1/addresses/10.1.1.12/drain");
  await api("DELETE", "/v1/vips/wiki/backends/10.1.3.12");
  await rowOf(page, "vm3-2").waitFor({ state: "detached" });
  await button(page, "Add a backend").click();
  await dialog(page).getByRole("radio", { name: "vm3-2" }).click();
  await input(dialog(page), "Only as a backup").click();
  await button(dialog(page), "Show plan").click();
  await button(dialog(page), "Add").click();
  await see(rowOf(page, "vm3-2"), "Backup");
});
await browser.close();
