// Each view fits each width. axe-core is slow, so the views take the six screens in turn, unless the argument is "all".

import assert from "node:assert/strict";
import { axeViolations, browser, visit } from "./browser.js";
import { forEachView, overflowing, setScreen } from "./views.js";

const THEMES = ["light", "dark"];
const WIDTHS = [360, 2560, 1280];
const isThorough = process.argv[2] === "all";

await visit("operator", async (page) => {
  const faults = [];
  await forEachView(page, async (name, turn) => {
    for (const width of WIDTHS) {
      for (const theme of isThorough ? THEMES : [THEMES[turn % 2]]) {
        await setScreen(page, width, theme);
        const found = await page.evaluate(overflowing);
        if (isThorough || width === WIDTHS[turn % 3]) found.push(...(await axeViolations(page)));
        faults.push(...found.map((fault) => `${name}, ${width}, ${theme}: ${fault}`));
      }
    }
  });
  assert.equal(faults.length, 0, faults.join("\n"));
});
await browser.close();
