// A tenant builds a private service without anantactl. The steps build on each other, and only the first four run unless
// the second argument is "all". A third one names a directory for pictures.

import assert from "node:assert/strict";
import { api, backend, browser, button, dialog, go, green, hasFocus, input, lab, labCommand, link, rowOf, see, signIn, visit } from "./browser.js";
import { inspector } from "./views.js";

const [token, extent, pictures] = process.argv.slice(2);
const inspection = inspector(pictures);
const look = extent === "all" ? inspection.look : () => {};
const GROUP = "/v1/groups/shop/db";
const NETWORK = "/v1/networks/shop/prod";
const plan = (page) => page.locator("#plan");
const item = (page, name) => page.getByRole("group", { name, exact: true });
const statusWith = async (secret) => (await fetch(`${lab.url}/v1/session`, { headers: { Authorization: `Bearer ${secret}` } })).status;

async function planAndApply(page, text, picture) {
  await button(page, "Show plan").click();
  await see(plan(page), text);
  if (picture) await look(page, picture);
  await button(page, "Apply").click();
  await button(page, "Show plan").waitFor({ state: "detached" });
}

async function failsAt(page, field) {
  await button(page, "Show plan").click();
  await page.locator("#problem.error").waitFor();
  assert.ok(await hasFocus(field));
}

async function createNetwork(page) {
  await see(page, "No VIPs yet");
  assert.ok(await link(page, "Create a VIP").evaluate((element) => element.getBoundingClientRect().bottom < innerHeight));
  assert.doesNotMatch(await page.locator("main").innerText(), /\bmux|\bhost\d/i);
  await look(page, "first-page");
  await link(page, "New network").click();
  await input(page, "Name").fill("prod");
  await input(page, "Subnet 1").fill("10.0.0.0/8");
  await failsAt(page, input(page, "Subnet 1"));
  await input(page, "Subnet 1").fill("10.0.0.0/24");
  await planAndApply(page, "10.0.0.0/24", "new-network");
  for (const vm of ["vm1-1", "vm1-2"]) labCommand("join", vm, "prod", "--tenant", "shop"); // This is the orchestrator's part.
}

async function createGroup(page) {
  await link(page, "Security groups").click();
  await link(page, "New security group").click();
  await input(page, "Name").fill("db");
  await button(page, "Add a rule").click();
  await input(item(page, "Rule 2"), "Ports").fill("8080-8081");
  await input(item(page, "Rule 2"), "Remote prefix").fill("10.0.0.0/24");
  await planAndApply(page, "inbound tcp 8080-8081 from 10.0.0.0/24", "new-group");
  await link(page, "Choose members").click();
  for (const vm of ["vm1-1", "vm1-2"]) await backend(page, vm).check();
  await planAndApply(page, "vm1-2", "members");
  await see(rowOf(page, "vm1-2"), "10.0.0.3%prod");
  await look(page, "group");
}

async function createPrivateVip(page) {
  await link(page, "Networks").click();
  await link(page, "prod").click();
  await link(page, "New private VIP").click();
  await input(page, "Name").fill("orders");
  for (const vm of ["vm1-1", "vm1-2"]) await backend(page, vm).check();
  await input(page, "Backend port").fill("8080");
  await planAndApply(page, "vm1-2", "new-private-vip");
  await see(page, "2 of 2 serving");
}

async function seeAnOutageByItsNames(page) {
  const { endpoints: [web], ...vip } = await api("GET", "/v1/vips/orders");
  const probe = { type: "tcp", interval_ms: 200, timeout_ms: 200, up: 1, down: 1 };
  const serve = (port) => api("PUT", "/v1/vips/orders", { ...vip, endpoints: [{ ...web, probe, dips: web.dips.map(({ dip }) => ({ dip, port })) }] });
  await serve(8081); // Nothing listens there.
  await see(page.locator(".feed li", { hasText: "All backends are down" }), "orders (TCP 80)");
  await see(page.locator(".feed li", { hasText: "vm1-2" }), "For orders (TCP 80), the TCP probe of port 8081 failed: connection refused");
  await look(page, "vip-down");
  await go(page, "networks/shop/prod");
  await see(rowOf(page, "orders"), "Down");
  await see(rowOf(page, "vm1-1"), "Unhealthy");
  assert.equal(await green(page.getByRole("main")).count(), 0);
  await look(page, "network-down");
  await go(page, "");
  await look(page, "first-page-down");
  await serve(8080);
}

async function editAgainstSomebodyElse(page) {
  await go(page, "groups/shop/db/edit");
  await input(item(page, "Rule 2"), "Ports").fill("80x");
  await failsAt(page, input(item(page, "Rule 2"), "Ports"));
  await look(page, "edit-group");
  await input(item(page, "Rule 2"), "Ports").fill("8080");
  const { rules } = await api("GET", GROUP);
  await api("PUT", GROUP, { rules: [...rules, { direction: "in", protocol: "icmp" }] });
  await button(page, "Show plan").click();
  await button(page, "Combine both changes").click();
  await button(page, "Apply").click();
  await see(page, "ICMP");
  assert.deepEqual((await api("GET", GROUP)).rules.map(({ protocol, ports }) => `${protocol} ${ports}`).sort(),
    ["icmp undefined", "tcp 8080", "undefined undefined"]);

  await go(page, "networks/shop/prod");
  await link(page, "Edit").click();
  await button(page, "Add a route").click();
  await page.keyboard.type("192.168.50.0/24");
  await failsAt(page, input(page, "Via"));
  await input(page, "Via").fill("10.0.0.2");
  await button(page, "Add a resolver").click();
  await page.keyboard.type("10.0.0.3");
  await planAndApply(page, "192.168.50.0/24", "edit-network");
  assert.deepEqual((await api("GET", NETWORK)).routes, [{ prefix: "192.168.50.0/24", via: "10.0.0.2" }]);
}

async function refuseATakenNameAndDelete(page) {
  for (const [kind, taken, list] of [["network", "prod", "networks"], ["group", "db", "groups"]]) {
    await go(page, `new-${kind}`);
    for (const name of ["", taken, "a b"]) {
      await input(page, "Name").fill(name);
      await failsAt(page, input(page, "Name"));
    }
    await input(page, "Name").fill("spare");
    await planAndApply(page, "spare");
    await button(page, "Delete").click();
    await button(dialog(page), "Delete").click();
    await see(page, "Deleted spare.");
    await link(page.getByRole("main"), taken).waitFor();
    await look(page, list);
    assert.equal((await api("GET", `/v1/${list}`)).items.length, 1);
  }
}

async function passAFloatingIpOn(page) {
  const holder = async () => (await api("GET", "/v1/vips/vpn")).vm?.dip;
  const give = async (vm, picture) => {
    await page.getByRole("radio", { name: vm }).check();
    await planAndApply(page, vm, picture);
    await see(page.locator(".facts"), vm);
  };
  await go(page, "");
  await link(page, "New floating IP").click();
  await input(page, "Name").fill("vpn");
  await give("vm1-1", "new-floating-ip");
  assert.equal(await holder(), "10.0.0.2");
  await look(page, "floating-ip");
  await link(page, "Give it to another VM").click();
  await give("vm1-2", "give");
  await button(page, "Take it away").click();
  await see(dialog(page).locator(".plan"), "vm1-2");
  await look(page, "take");
  await button(dialog(page), "Take away").click();
  await see(page.locator(".heading"), "Reserved");
  assert.deepEqual([await holder(), await green(page.getByRole("main")).count()], [undefined, 0]);
  await look(page, "reserved");
  await link(page, "Give it to a VM").click();
  await give("vm1-1");
}

async function createRotateAndRevokeAToken(page) {
  const secret = () => page.locator(".secret").innerText();
  await link(page, "Tokens").click();
  await link(page, "New token").click();
  await input(page, "Name").fill("ci");
  await input(page, "Lifetime").fill("soon");
  await failsAt(page, input(page, "Lifetime"));
  await input(page, "Lifetime").fill("1h");
  await input(page, "Read-only").check();
  await planAndApply(page, "read-only", "new-token");
  const first = await secret();
  await look(page, "secret");
  await link(page, "Done").click();
  await link(page, "Rotate ci").waitFor();
  await look(page, "tokens");
  await link(page, "Rotate ci").click();
  await planAndApply(page, "its secret", "rotate");
  const second = await secret();
  assert.deepEqual([await statusWith(first), await statusWith(second)], [401, 200]);
  await page.reload();
  await button(page, "Show plan").waitFor();
  assert.ok(!(await page.evaluate(() => document.body.innerText + JSON.stringify([sessionStorage, localStorage]))).includes(second));
  await link(page, "Tokens").click();
  await button(page, "Revoke the token ci").click();
  await button(dialog(page), "Revoke").click();
  await see(page, "Revoked ci.");
  assert.equal(await statusWith(second), 401);
}

async function leaveAGroupAndReadTheRest(page) {
  await go(page, "groups/shop/db/members");
  await backend(page, "vm1-1").uncheck();
  await planAndApply(page, "admits its whole tenant");
  assert.deepEqual((await api("GET", GROUP)).status.members.map(({ vm }) => vm), ["vm1-2"]);
  for (const [name, route, text] of [["first-page-full", "", "vpn"], ["events", "events", "orders (TCP 80)"], ["backends", "backends", "orders"]]) {
    await go(page, route);
    await see(page.getByRole("main"), text);
    await look(page, name);
  }
}

const STEPS = [createNetwork, createGroup, createPrivateVip, seeAnOutageByItsNames, editAgainstSomebodyElse, refuseATakenNameAndDelete,
  passAFloatingIpOn, createRotateAndRevokeAToken, leaveAGroupAndReadTheRest];

await visit(null, async (page) => {
  await page.goto(lab.url);
  await signIn(page, token);
  for (const step of extent === "all" ? STEPS : STEPS.slice(0, 4)) {
    console.log(step.name);
    await step(page);
  }
});
inspection.finish();
await browser.close();
