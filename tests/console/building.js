// A tenant who has read no manual publishes a service and looks after it. The steps build on each other, and
// only the first runs unless the second argument is "all".

import assert from "node:assert/strict";
import { api, backend, browser, button, dialog, editor, go, hasFocus, input, lab, link, rowOf, see, signIn, visit } from "./browser.js";

const VIP = "/v1/vips/web@blog";
const CLICKS_MAX = 10;
const stored = () => api("GET", VIP);
const storedDips = async () => (await stored()).endpoints[0].dips.map(({ dip }) => dip);

async function apply(page) {
  await button(page, "Apply").click();
  await page.getByRole("heading", { name: /^Endpoint .* · / }).and(page.locator("h2")).waitFor();
}

async function publishTwoVms(page) {
  await page.evaluate(() => {
    window.effort = { clicks: 0, typed: [] };
    addEventListener("pointerdown", () => window.effort.clicks++, true);
    addEventListener("input", ({ target }) => target.type === "checkbox" || window.effort.typed.push(target.value), true);
  });
  await link(page, "Create a VIP").click();
  await backend(page, "vm1-2").click();
  await backend(page, "vm2-2").click();
  assert.equal(await page.getByRole("checkbox").count(), 3); // Other tenants' VMs are not offered.
  await input(page, "Backend port").click();
  await input(page, "Backend port").fill("8080");
  await button(page, "Show plan").click();
  await see(page, "web, with an address from the pool public");
  await apply(page);
  await see(page, "2 of 2 serving");
  const { clicks, typed } = await page.evaluate(() => window.effort);
  console.log(`${clicks} clicks, and typed: ${typed}`);
  assert.ok(clicks <= CLICKS_MAX);
  assert.deepEqual(typed, ["8080"]);
  assert.deepEqual(await storedDips(), ["10.1.1.12", "10.1.2.12"]);
}

async function seeWhatItHas(page) {
  await link(page, "Tenant").click();
  await see(page.locator(".tiles"), "1 of 2");
  await see(rowOf(page, "public"), "15");
  await see(page, "3 backends");
  await see(rowOf(page, "vm3-2"), "Unused");
}

async function findErrorsAtTheirFields(page) {
  await go(page, "vips/web/edit");
  await button(page, "Add a port").click();
  assert.ok(await hasFocus(input(page, "Port or range")));
  for (const [name, wrong, right] of [["Port or range", "44x", "443"], ["Backend port", "70000", "8080"], ["Weight of vm2-2", "0", "2"]]) {
    await input(page, name).fill(wrong);
    await button(page, "TCP 80").click();
    await input(page, "Name").press("Enter");
    await page.locator("#problem.error").waitFor();
    assert.ok(await hasFocus(input(page, name).and(page.locator('[aria-invalid="true"][aria-describedby="problem"]'))), name);
    await input(page, name).fill(right);
  }
  await link(page, "Document").click();
  assert.equal(JSON.parse(await editor(page).inputValue()).endpoints[1].dips[1].weight, 2);
  await button(page, "Discard").click();
  await button(dialog(page), "Discard").click();
}

async function keepUnknownFieldsAndOthersChanges(page) {
  const before = await stored();
  Object.assign(before, { labels: { env: "prod" }, owner: "kubernetes/prod" });
  Object.assign(before.endpoints[0], { affinity: "client", deny: ["192.0.2.66/32"], probe: { type: "tcp", interval_ms: 500, timeout_ms: 400 } });
  before.endpoints[0].dips[0].weight = 3;
  await api("PUT", `${VIP}?take_over=true`, before);
  const wanted = await stored();
  await link(page, "Edit").click();
  await see(page, "Kubernetes manages this VIP.");
  await backend(page, "vm3-2").press("Space");
  await input(page, "Probe").selectOption("http");
  await input(page, "Weight of vm1-2").fill("4");

  wanted.drain_s = 77;
  wanted.endpoints[0].dips = [{ ...wanted.endpoints[0].dips[0], weight: 5 }];
  await api("PUT", VIP, wanted);
  await button(page, "Show plan").click();
  await see(page, "endpoints[http].dips[10.1.1.12].weight");
  await button(page, "Keep my values").click();
  await apply(page);
  const { probe, dips, ...endpoint } = (await stored()).endpoints[0];
  assert.deepEqual([probe.type, probe.interval_ms, dips.map(({ dip, weight = 1 }) => [dip, weight])], ["http", 500, [["10.1.1.12", 4], ["10.1.3.12", 1]]]);
  assert.deepEqual({ ...(await stored()), endpoints: [{ ...endpoint, probe: null, dips: null }] },
    { ...wanted, endpoints: [{ ...wanted.endpoints[0], probe: null, dips: null }] });
}

/** A stored document has the defaults of its protocol and its probe, which must not stand in the way. */
async function changeTheProtocol(page) {
  for (const [protocol, probe] of [["udp", "none"], ["udp", "dns"], ["udp", "none"], ["tcp", "http"]]) {
    await link(page, "Edit").click();
    await input(page, "Protocol").selectOption(protocol);
    await input(page, "Probe").selectOption(probe);
    await button(page, "Show plan").click();
    await apply(page);
  }
}

async function addAndRemoveOneBackend(page) {
  await button(page, "Add a backend").click();
  await dialog(page).getByRole("radio").check();
  await button(dialog(page), "Show plan").click();
  await see(dialog(page), "vm2-2 10.1.2.12");
  await button(dialog(page), "Add").click();
  await button(page, "Remove vm3-2").click();
  await button(dialog(page), "Remove").click();
  await see(page, "Removed vm3-2.");
  assert.deepEqual(await storedDips(), ["10.1.1.12", "10.1.2.12"]);
}

async function drainEverywhereAndUndrainFromTheVip(page) {
  await link(page, "Backends").click();
  await button(page, "Drain vm2-2").click();
  await button(dialog(page), "Drain").click();
  await see(rowOf(page, "vm2-2"), "Drained");
  await go(page, "vips/web");
  await button(page, "Undrain vm2-2").click();
  await see(dialog(page), "all its VIPs");
  await button(dialog(page), "Undrain").click();
  await button(page, "Drain vm2-2").waitFor();
  assert.deepEqual((await api("GET", "/v1/addresses/10.1.2.12")).drains, []);

  await api("PUT", "/v1/addresses/10.1.2.12/drain");
  for (const route of ["backends", "vips/web"]) {
    await go(page, route);
    await see(rowOf(page, "vm2-2"), "Drained by an operator");
    assert.equal(await button(page, "Undrain vm2-2").count(), 0);
  }
  await api("DELETE", "/v1/addresses/10.1.2.12/drain");
}

async function rename(page) {
  await link(page, "Edit").click();
  await input(page, "Name").fill("www");
  await page.keyboard.press("Enter");
  await apply(page);
  assert.equal((await api("GET", "/v1/vips/www@blog")).pool, "public");
}

async function takeAnAddressOfAGrant(page) {
  await go(page, "new-vip");
  await backend(page, "10.1.3.11").click();
  await button(page, "Show plan").click();
  await apply(page);
  assert.match((await api("GET", "/v1/vips/web@shop")).vip, /^203\.0\.113\./);
}

const STEPS = [publishTwoVms, seeWhatItHas, findErrorsAtTheirFields, keepUnknownFieldsAndOthersChanges, changeTheProtocol,
  addAndRemoveOneBackend, drainEverywhereAndUndrainFromTheVip, rename];
const [token, extent] = process.argv.slice(2);

await visit(null, async (page) => {
  await page.goto(lab.url);
  await signIn(page, token);
  for (const step of extent === "all" ? STEPS : STEPS.slice(0, 1)) await step(page);
});
if (extent === "all") await visit("tenant", takeAnAddressOfAGrant);
await browser.close();
