// Each form works with its defaults. If the second argument is "all", the ways out of warnings, conflicts, drains and lost answers follow.
// The steps build on each other. A third argument names a directory for pictures.

import assert from "node:assert/strict";
import { api, backend, browser, button, dialog, edit, go, input, lab, labCommand, link, rowOf, see, signIn, visit } from "./browser.js";
import { inspector, setScreen } from "./views.js";

const [token, extent, pictures] = process.argv.slice(2);
const inspection = inspector(pictures);
const look = extent === "all" ? inspection.look : () => {};
const VIP = "/v1/vips/site@shop";
const plan = (page) => page.locator("#plan");
const ports = async () => (await api("GET", VIP)).endpoints.map(({ name, port, dips }) => `${name} ${port}:${dips[0].port}`).sort();

async function apply(page) {
  await button(page, "Apply").click();
  await button(page, "Show plan").waitFor({ state: "detached" });
}

async function planAndApply(page) {
  await button(page, "Show plan").click();
  await apply(page);
}

async function confirm(page, opener, verb) {
  await button(page, opener).click();
  await button(dialog(page), verb).click();
  await dialog(page).waitFor({ state: "hidden" });
}

/** Only what no form can guess is typed. A form that is added to the sections must be listed here. */
async function submitEachForm(page, typed) {
  const offered = await page.evaluate(async () => {
    const { SECTIONS } = await import("./shell/sections.js");
    return [...SECTIONS].filter(([path, section]) => path.startsWith("new-") && section.isAllowed()).map(([path]) => path);
  });
  assert.ok(offered.length >= 5);
  for (const path of offered) {
    await go(page, path);
    for (const [name, value] of Object.entries(typed[path])) await input(page, name).fill(value);
    await planAndApply(page);
  }
}

async function useDefaults(page) {
  const typed = (name) => ({ "new-vip": {}, "new-floating-ip": {}, "new-network": { Name: name }, "new-group": { Name: name }, "new-token": {} });
  await submitEachForm(page, typed("prod"));
  await go(page, "new-vip"); // Its usual name is taken now.
  await planAndApply(page);
  await see(page.locator("h1"), "web-2");
  await api("PUT", "/v1/pools/default", { addresses: ["2001:db8:5::100-2001:db8:5::1ff"], tenants: ["default"] });
  await visit("operator", (operator) =>
    submitEachForm(operator, { ...typed("office"), "new-pool": { "Name": "spare", "Address range 1": "203.0.113.128/28" } }));
}

async function searchAndExplain(page) {
  for (const vm of ["vm1-1", "vm1-2"]) labCommand("join", vm, "prod", "--tenant", "shop");
  for (const [text, title] of [["10.0.0.0/24", "prod"], ["publ", "public"], ["203.0.113.78", "public"]]) {
    await button(page, "Search").click();
    await page.keyboard.type(text);
    await page.keyboard.press("Enter");
    await see(page.locator("h1"), title);
    await go(page, "");
  }
  await api("POST", "/v1/publish", { name: "orders@shop", port: ["80:8080"], to: ["vm1-2"], private: true });
  await api("POST", "/v1/publish", { name: "site@shop", port: ["80:8080"], to: ["vm1-1", "vm1-2"], pool: "public" });
  await go(page, "vips/orders");
  await link(page.getByRole("main"), "Explain").click();
  await see(page.locator(".verdict footer"), "from 10.0.0.2%prod");
  await look(page, "explain-private");
  for (const host of ["site", (await api("GET", VIP)).vip]) {
    await go(page, `explain?destination=${encodeURIComponent(`http://${host}/cart?x=1`)}`);
    await see(page.locator(".verdict footer"), /from 192\.0\.2\.1.* to 203\.0\.113\.\d+:80/);
  }
}

async function openAPortOfAFloatingIp(page) {
  await go(page, "vips/floating/edit");
  await page.getByRole("radio", { name: "vm1-1" }).check();
  await planAndApply(page);
  await see(page.locator(".facts"), "Closed.");
  await link(page, "Open ports").click();
  await button(page, "Add an open port").click();
  await button(page, "Show plan").click();
  await see(plan(page), "open ports: TCP 22");
  await look(page, "open-ports");
  await apply(page);
  await see(page.locator(".facts"), "TCP 22");
  await look(page, "floating-ip-open");
}

async function readWarnings(page) {
  const warning = /security group/i;
  await go(page, "groups/shop/prod/members");
  await backend(page, "vm1-2").check();
  await button(page, "Show plan").click();
  await see(plan(page).locator(".notice.warn"), warning);
  await look(page, "members-warning");
  await api("PUT", "/v1/groups/shop/prod", { rules: [{ direction: "in", protocol: "tcp", ports: 8080 }] });
  await apply(page);

  await link(page, "Edit").click();
  await input(page, "Ports").fill("80");
  await button(page, "Show plan").click();
  await see(plan(page).locator(".notice.warn"), "8080");
  await input(page, "Ports").fill("8080-8081");
  await button(page, "Show plan").click();
  await plan(page).waitFor();
  // A VIP that appears after the plan gives the change a warning that the plan lacked.
  await api("POST", "/v1/publish", { name: "late@shop", port: ["80:9000"], to: ["vm1-2"], pool: "public" });
  await apply(page);
  await see(page.locator(".toast .warn"), "9000");
  await look(page, "late-warning");
  await button(page, "Dismiss").click();
  await api("DELETE", "/v1/vips/late@shop");
}

async function addAPortBesideSomebodyElse(page) {
  const before = await api("GET", VIP);
  await go(page, `vips/${before.vip}/edit`);
  await button(page, "Add a port").click();
  await input(page, "Port or range").clear();
  await page.keyboard.type("8443");
  await go(page, "vips/site/edit"); // The name leads to the draft of the address.
  await button(page, "TCP 8443").waitFor();
  const [first] = before.endpoints;
  await api("PUT", VIP, { ...before, endpoints: [{ ...first, name: "www" }, { ...first, name: "port8443", port: 443 }] });
  await button(page, "Show plan").click();
  await button(page, "Combine both changes").click();
  await apply(page);
  assert.deepEqual(await ports(), ["port8443 8443:8443", "port8443-2 443:8080", "www 80:8080"]);
  await api("PUT", VIP, before);
}

async function loseTheAnswer(page) {
  const lose = async (route) => {
    if (route.request().method() === "GET" || route.request().url().includes("dry_run")) return route.continue();
    await route.fetch();
    return route.abort();
  };
  await page.route("**/v1/**", lose);
  for (const [route, name, value] of [["vips/site/edit", "Weight of vm1-1", "2"], ["new-group", "Name", "lost"]]) {
    await go(page, route);
    await input(page, name).fill(value);
    await planAndApply(page);
    await see(page, "Your change was applied.");
  }
  await confirm(page, "Delete", "Delete");
  await see(page, "Not found");
  await page.unroute("**/v1/**", lose);
}

async function takeOver(page) {
  await api("PUT", `${VIP}?take_over=true`, { ...(await api("GET", VIP)), owner: "ci" });
  await go(page, "vips/site/document");
  await edit(page, '"ci"', '"me"');
  await button(page, "Show plan").click();
  await button(page, "Take over").waitFor();
  await look(page, "take-over");
  await button(page, "Take over").click();
  await apply(page);
  assert.equal((await api("GET", VIP)).owner, "me");

  const { vip: resting } = await api("DELETE", "/v1/vips/web-2@shop");
  await visit("operator", async (operator) => {
    await go(operator, "new-vip");
    await input(operator, "Pool").selectOption("");
    await input(operator, "Address").fill(resting);
    await button(operator, "Show plan").click();
    await button(operator, "Take over").click();
    await apply(operator);
  });
}

async function rollBackANameAndSeeTheDrains(page) {
  await go(page, "vips/site/edit");
  await input(page, "Name").fill("shopfront");
  await planAndApply(page);
  await confirm(page, "Drain vm1-2", "Drain");
  await link(page, "History").click();
  await see(page.getByRole("main"), /drain.*vm1-2|vm1-2.*drain/i);
  await look(page, "history-drain");
  await page.locator(".versions a").nth(1).click();
  await button(page, "Roll back").click();
  await see(dialog(page).locator(".notice.warn"), /drain/);
  assert.doesNotMatch(await dialog(page).innerText(), /leaves the pool/);
  await look(page, "rollback");
  await button(dialog(page), "Roll back").click();
  await see(page.locator("h1"), /^site$/);
  await api("DELETE", "/v1/addresses/10.0.0.3%25prod@shop/drain");
}

async function undrainTheHostOfABackend() {
  await api("PUT", "/v1/hosts/host1/drain");
  await visit("operator", async (page) => {
    await go(page, "backends");
    await button(rowOf(page, "vm1-1"), "Undrain vm1-1").click();
    await see(dialog(page), "Undrain host1?");
    await look(page, "undrain-host");
    await button(dialog(page), "Undrain").click();
    await button(page, "Drain vm1-1").waitFor();
    await setScreen(page, 360, "light");
    assert.ok(await page.locator(".top").evaluate((header) => header.offsetHeight <= 90));
  });
}

async function blameTheRightPart() {
  await api("POST", "/v1/publish", { name: "stopped@shop", port: ["80:8081"], to: ["vm1-1"], pool: "public" });
  await visit("operator", async (page) => {
    await see(page.locator(".feed li", { hasText: "stopped" }), "check the service in the VM");
    labCommand("kill", "mgr1", "STOP");
    await see(page.locator(".top"), "waiting for the leader");
    await see(page.locator(".tiles"), "led at the last update");
    labCommand("kill", "mgr1", "CONT");
  });
}

const STEPS = [useDefaults, searchAndExplain, openAPortOfAFloatingIp, readWarnings, addAPortBesideSomebodyElse, loseTheAnswer, takeOver,
  rollBackANameAndSeeTheDrains, undrainTheHostOfABackend, blameTheRightPart];

await visit(null, async (page) => {
  await page.goto(lab.url);
  await signIn(page, token);
  for (const step of extent === "all" ? STEPS : STEPS.slice(0, 1)) {
    console.log(step.name);
    await step(page);
  }
});
inspection.finish();
await browser.close();
