// Chromium and the lab that scene.py has prepared. Every visit fails on an exception, a console error or a request to another origin.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { fileURLToPath } from "node:url";
import axe from "axe-core";
import { chromium } from "playwright-core";

const LAB_COMMAND = fileURLToPath(new URL("../../deploy/lab/lab", import.meta.url));

export const lab = JSON.parse(process.env.CONSOLE_LAB);
export const browser = await chromium.launch({
  executablePath: process.env.CHROMIUM ?? execFileSync("sh", ["-c", "command -v chromium"], { encoding: "utf8" }).trim(),
  args: ["--disable-gpu", "--disable-quic", "--disable-background-networking", "--disable-component-update", "--disable-sync"],
});

export const labCommand = (verb, ...words) => execFileSync(LAB_COMMAND, [verb, "--name", lab.name, ...words]);

/** A request of another operator. */
export async function api(method, path, body) {
  const headers = { Authorization: `Bearer ${lab.tokens.operator}`, "Content-Type": "application/json" };
  const response = await fetch(lab.url + path, { method, headers, body: body && JSON.stringify(body) });
  const result = await response.json();
  assert.ok(response.ok, result.detail);
  return result;
}

export const button = (scope, name) => scope.getByRole("button", { name, exact: true });
export const link = (scope, name) => scope.getByRole("link", { name, exact: true }).first();
export const see = (scope, text) => scope.getByText(text).first().waitFor();
export const titled = (page, text) => page.waitForFunction((text) => document.title.includes(text), text, { polling: 100, timeout: 60_000 });
export const dialog = (page) => page.getByRole("dialog");
export const editor = (page) => page.getByLabel("VIP document");
export const input = (scope, name) => scope.getByLabel(name, { exact: true });
export const backend = (scope, name) => scope.getByRole("checkbox", { name });
export const rowOf = (page, name) => page.getByRole("row", { name });
export const green = (scope) => scope.locator(".state.ok, .verdict.ok").filter({ visible: true });
export const hasFocus = (locator) => locator.evaluate((element) => element === document.activeElement);
export const edit = async (page, from, to) => editor(page).fill((await editor(page).inputValue()).replaceAll(from, to));

/** Opens a route, and waits for its data. */
export async function go(page, route) {
  await page.evaluate((hash) => location.hash === hash || new Promise((resolve) => {
    addEventListener("hashchange", () => resolve(), { once: true });
    location.hash = hash;
  }), `#/${route}`);
  await page.locator("#main:not(:has(.loading))").waitFor();
}

export async function signIn(page, secret) {
  await page.getByLabel("Link or access token").fill(secret);
  await page.keyboard.press("Enter");
  await page.locator("#main").waitFor();
}

export async function axeViolations(page) {
  if (!(await page.evaluate(() => "axe" in window))) await page.evaluate(axe.source);
  return page.evaluate(async () => {
    const { violations } = await window.axe.run({ preload: false, resultTypes: ["violations"] });
    return violations.flatMap(({ id, nodes }) => nodes.map((node) => `${id} at ${node.target}: ${node.failureSummary}`));
  });
}

/** Runs the steps in a fresh profile, which is signed in if there is a role. */
export async function visit(role, steps) {
  const context = await browser.newContext({ viewport: { width: 1280, height: 800 }, ignoreHTTPSErrors: true });
  const complaints = [];
  context.on("weberror", (error) => complaints.push(error.error().stack));
  context.on("request", (request) => `${request.url()}/`.startsWith(`${lab.url}/`) || complaints.push(`request to ${request.url()}`));
  context.on("response", (response) => [403, 500].includes(response.status()) && complaints.push(`${response.status()} from ${response.url()}`));
  context.on("console", (message) => {
    // Chromium logs each refusal of the API, also those that the console expects.
    const isRefusal = message.text().startsWith("Failed to load resource") && message.location().url.includes("/v1/");
    if (message.type() === "error" && !isRefusal) complaints.push(message.text());
  });
  const page = await context.newPage();
  page.on("dialog", (question) => question.accept());
  try {
    if (role) {
      await page.goto(lab.url);
      await signIn(page, lab.tokens[role]);
    }
    await steps(page);
    assert.deepEqual(complaints, []);
  } catch (error) {
    // The runner's summary repeats only the first lines of a failure, so the cause comes before the page's text.
    console.log(error.stack);
    console.log(page.url(), complaints, await page.locator("body").innerText());
    throw error;
  } finally {
    await context.close();
  }
}
