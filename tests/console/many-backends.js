// More backends than one page of the gateway holds. The last page has the name that comes first.

import { api, backend, browser, go, link, see, visit } from "./browser.js";

const BACKENDS = 1200;
const AT_ONCE = 10;

const attach = (i) => api("PUT", `/v1/addresses/10.77.${Math.floor(i / 250)}.${(i % 250) + 1}/attachment`,
  { host: "host1", vm: `many${BACKENDS - i}`, interface: `many${i}` });
const isFirst = (page, name) => page.locator("tbody tr").first().getByText(name, { exact: true }).waitFor();

async function timed(title, steps) {
  const start = performance.now();
  await steps();
  console.log(`${title}: ${Math.round(performance.now() - start)} ms`);
}

for (let i = 0; i < BACKENDS; i += AT_ONCE) await Promise.all(Array.from({ length: AT_ONCE }, (_, k) => attach(i + k)));

await visit("operator", async (page) => {
  await timed("opening the list", () => go(page, "backends"));
  await see(page, /1–50 of 1,20\d/);
  await timed("sorting it", () => link(page, "Name").click().then(() => isFirst(page, "many1")));
  await link(page, "Next").click();
  await isFirst(page, "many51");
  await go(page, "new-vip");
  await page.getByRole("searchbox").fill("many17");
  await backend(page, "many179").check();

  // Attaching ten times as many would take minutes, so a stand-in serves a list that never ends.
  const [model] = (await api("GET", "/v1/addresses?traffic=true&limit=1")).items;
  await page.route(/\/v1\/addresses\?/, (route) => {
    const first = Number(new URL(route.request().url()).searchParams.get("cursor"));
    const items = Array.from({ length: 1000 }, (_, i) => ({ ...model, dip: `2001:db8::${first + i}`, vm: `vm${first + i}` }));
    return route.fulfill({ json: { items, next: String(first + 1000) } });
  });
  await go(page, "backends?sort=name");
  await see(page, "Only the first 10,000 addresses");
  await timed("sorting 10,000", () => link(page, /^Name/).click().then(() => isFirst(page, "vm9999")));
});
await browser.close();
