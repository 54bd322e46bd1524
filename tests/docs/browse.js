// Uses the built manual in Chromium: node browse.js SITE. It fails on an exception, a failed request, or a request that leaves the site.

import assert from "node:assert/strict";
import { once } from "node:events";
import { readFile } from "node:fs/promises";
import { createServer } from "node:http";
import { extname, join } from "node:path";
import { pathToFileURL } from "node:url";

process.env.CONSOLE_LAB = "null"; // the manual needs only the console's browser, and no lab
const { axeViolations, browser } = await import("../console/browser.js");

const SITE = process.argv[2];
const PREFIX = "/some/path/";
const TYPES = { ".html": "text/html", ".css": "text/css", ".js": "text/javascript", ".svg": "image/svg+xml" };
// The text of a hit among the first three. Pages may be renamed, so these name no file.
const EXPECTED = {
  "keepalived": /from keepalived/i,
  "floating IP": /^Floating IPs/,
  "backup": /back ?up/i,
  "vip create": /Commands › vip create/i,
  "upgrade": /^Upgrading/,
  "drop_chain_loop": /^Drop reasons/,
  "ananta_mux_drops_total": /^Metrics/,
};

async function visit(base, width, steps) {
  const page = await browser.newPage({ viewport: { width, height: 800 } });
  const faults = [];
  page.on("pageerror", (error) => faults.push(error.stack));
  page.on("console", (message) => message.type() === "error" && faults.push(`${message.text()} ${message.location().url}`));
  page.on("request", (request) => request.url().startsWith(base) || faults.push(`request to ${request.url()}`));
  await page.goto(`${base}index.html`);
  await steps(page);
  assert.deepEqual(faults, []);
  await page.close();
}

const hitsOf = (page) => page.locator("#_hits a");

/** Searches from the front page, and follows the first hit to a row far down a table. */
async function findMetric(page) {
  await page.getByRole("searchbox").fill("ananta_host_drops_total");
  await page.keyboard.press("Enter");
  await hitsOf(page).first().click();
  await page.waitForFunction(() => {
    const mark = document.querySelector("main td mark");
    const top = mark?.getBoundingClientRect().top;
    return mark?.textContent === "ananta_host_drops_total" && top > 0 && top < innerHeight;
  });
}

async function checkRanking(page) {
  await page.getByRole("searchbox").press("Enter");
  await page.getByText("Type a word").waitFor();
  for (const [query, wanted] of Object.entries(EXPECTED)) {
    await page.getByRole("searchbox").fill(query);
    const first = (await hitsOf(page).allTextContents()).slice(0, 3);
    assert.ok(first.some((title) => wanted.test(title)), `${query}: ${first.join(" | ")}`);
  }
  for (const query of ["fastpath", "private networks", "kubernetes"]) { // the internals have pages with the same titles
    await page.getByRole("searchbox").fill(query);
    const folders = await page.locator("#_hits small").allTextContents();
    assert.ok(folders.slice(0, 2).includes("guides") && folders.indexOf("internals") > 2, `${query}: ${folders}`);
  }
  assert.deepEqual(await axeViolations(page), []);
  await page.getByRole("searchbox").fill("<img src=x> (zzyzx[");
  await page.getByText("No page has all these words").waitFor();
}

async function usePhone(page) {
  const overflow = () => page.evaluate(() => document.documentElement.scrollWidth - innerWidth);
  await findMetric(page);
  assert.equal(await overflow(), 0);
  const menu = page.getByRole("navigation", { name: "Manual" });
  assert.ok(await menu.isHidden());
  await page.getByText("Menu", { exact: true }).click();
  const section = menu.getByRole("group").filter({ hasText: "A few servers" });
  await section.locator("summary").first().click();
  await section.getByRole("link").first().click();
  await page.getByRole("heading", { name: "A few servers" }).waitFor();
  await page.waitForLoadState();
  assert.equal(await overflow(), 0);
  assert.deepEqual(await axeViolations(page), []);
}

const server = createServer(async (request, response) => {
  const path = new URL(request.url, "http://localhost").pathname;
  const content = path.startsWith(PREFIX) && await readFile(join(SITE, path.slice(PREFIX.length))).catch(() => null);
  response.writeHead(content ? 200 : 404, { "Content-Type": TYPES[extname(path)] ?? "text/plain" }).end(content || "");
}).listen(0, "127.0.0.1");
await once(server, "listening");

try {
  const files = `${pathToFileURL(SITE)}/`;
  await visit(files, 1280, checkRanking);
  await visit(files, 360, usePhone);
  await visit(`http://127.0.0.1:${server.address().port}${PREFIX}`, 1280, findMetric);
} finally {
  await browser.close();
  server.close();
}
