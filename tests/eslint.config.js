// For .ci/check-console, which runs ESLint from the top of the repository.
import js from "@eslint/js";
import globals from "globals";

const PARSE_HTML = ["innerHTML", "outerHTML", "insertAdjacentHTML", "setHTMLUnsafe", "createContextualFragment", "srcdoc"];

export default [
  js.configs.recommended,
  { rules: { "eqeqeq": ["error", "smart"], "no-var": "error", "prefer-const": "error" } },
  {
    files: ["manager/clients/console/**/*.js", "deploy/mkdocs/**/*.js"],
    languageOptions: { ecmaVersion: 2022, globals: globals.browser },
    rules: {
      "no-eval": "error",
      "no-implied-eval": "error",
      "no-new-func": "error",
      "no-restricted-properties": ["error", ...PARSE_HTML.map((property) => ({ property, message: "Users' text must stay text." }))],
    },
  },
  // Tests run in Node.js, and send functions to the page.
  { files: ["tests/**/*.{js,mjs}"], languageOptions: { globals: { ...globals.node, ...globals.browser } } },
];
