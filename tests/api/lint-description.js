// Lints the OpenAPI description in the given file, as `redocly lint` does. That command needs 180 more packages than its library.
import { fileURLToPath } from "node:url";
import { formatProblems, getTotals, lint, loadConfig } from "@redocly/openapi-core";

const config = await loadConfig({ configPath: fileURLToPath(new URL("redocly.yaml", import.meta.url)) });
const problems = await lint({ ref: process.argv[2], config });
const totals = getTotals(problems);
formatProblems(problems, { format: "stylish", totals });
console.log(`openapi: ${totals.errors} errors, ${totals.warnings} warnings`);
process.exitCode = totals.errors === 0 ? 0 : 1;
