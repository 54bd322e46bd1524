// Access tokens and sessions: their list, and the forms that create and rotate a token.

import { h } from "../base/dom.js";
import { capital, counted, dateTime, duration } from "../base/format.js";
import { href, route } from "../base/route.js";
import { request } from "../data/api.js";
import { Poll } from "../data/poll.js";
import { isOperator, session } from "../data/session.js";
import { icon } from "../widgets/icons.js";
import { confirmChange, toast } from "../widgets/overlay.js";
import { card, facts, heading, loaded, notice } from "../widgets/parts.js";
import { PAGE_ROWS, pager, table } from "../widgets/table.js";
import { editor } from "./editing/editor.js";
import { planSection } from "./editing/plan.js";
import { SchemaForm } from "./editing/schema-form.js";

/** @typedef {import("../data/api.js").Shapes["AccessToken"]} Token */
/** @typedef {import("../data/api.js").Result<"/v1/tokens", "post">} Issued */

/** @type {[string, string]} */
const PARENT = ["Tokens", href(["tokens"])];

const lifeText = () =>
  `A token that you create here ends ${session.caller?.sign_on ? "within two hours" : "with your session, also when you sign out"}. ` +
  "An operator can create a lasting one.";

export const mayChangeTokens = () => Boolean(session.caller?.may_change);

/** @param {Token} token */
const rightsOf = ({ role, tenant, read_only }) => [capital(role), tenant && ` ${tenant}`, read_only && ", read-only"];

/** @param {Issued} token */
const tokenFacts = (token) =>
  facts([
    ["Name", token.name],
    ["Rights", rightsOf(token)],
    ["Expires", dateTime(token.expires)],
    ["Old secret ends", token.previous_secret_expires && dateTime(token.previous_secret_expires)],
  ]);

/** The secret is in no draft and no storage, so it goes with this page. @param {Issued} issued */
function secretCard(issued) {
  const secret = issued.token ?? "";
  // Browsers offer the clipboard only over HTTPS.
  const copy = () => navigator.clipboard.writeText(secret)
    .then(() => toast("Copied the secret."), () => toast("The browser refuses to copy. Select the secret instead.", "warn"));
  return card("Secret", null,
    h("div.padded.stack", {},
      notice("info", h("strong", {}, "Copy the secret now. "), "It is shown only once."),
      h("code.command.secret", {}, secret)),
    tokenFacts(issued),
    h("footer.row", {},
      navigator.clipboard && h("button.primary", { onclick: copy }, "Copy"),
      h("a.button", { href: PARENT[1] }, "Done")));
}

/** @param {"create" | "change"} action @param {string} text @returns {(issued: Issued) => import("../base/dom.js").Child} */
const tokenPlan = (action, text) => (issued) =>
  h("div.plan.stack", {}, planSection("Token", [[action, text]]), tokenFacts(issued));

export function newTokenView() {
  // Only an operator can give a token other rights than its own.
  const rights = { isHidden: !isOperator() };
  const content = editor({
    noun: "token",
    name: () => "",
    source: () => ({ data: { name: "script" } }),
    form: new SchemaForm("post", "/v1/tokens", {
      role: rights,
      tenant: rights,
      read_only: { title: "Read-only", hint: "The holder can change nothing." },
      ttl: { title: "Lifetime", placeholder: "30d", hint: "In seconds, or like 15m, 1h or 7d." },
    }),
    send: async ({ text: body }, dry_run) => (await request("post", "/v1/tokens", { dry_run }, { body })).data,
    plan: tokenPlan("create", "a token with a new secret"),
    outcome: secretCard,
  });
  return () => [heading("New token", { parent: PARENT, text: lifeText() }), content()];
}

/** @param {string} id */
export function rotationView(id) {
  if (!mayChangeTokens()) return tokenList();
  const token = new Poll("/v1/tokens/{id}", () => ({ id }), { once: true });
  const content = editor({
    noun: "rotation",
    name: () => id,
    source: () => ({ data: token.data && {}, problem: token.problem }),
    form: new SchemaForm("post", "/v1/tokens/{id}/rotate", { ttl: { title: "Lifetime", placeholder: "Unchanged" } }),
    send: async ({ text: body }, dry_run) => (await request("post", "/v1/tokens/{id}/rotate", { id, dry_run }, { body })).data,
    plan: tokenPlan("change", "its secret"),
    outcome: secretCard,
  });
  return () => [
    heading(`Rotate ${token.data?.name ?? id}`, { parent: PARENT, text: "The token gets a new secret, and keeps its rights." }),
    content(),
  ];
}

/** @param {Token} token */
function confirmRevocation({ id, name, kind }) {
  confirmChange({
    title: `Revoke the ${kind} ${name}?`,
    verb: "Revoke",
    isDangerous: true,
    preview: () => request("delete", "/v1/tokens/{id}", { id, dry_run: true }).then(() => [
      h("p", {}, "It stops working at once, and so do all tokens and sessions that were created with it."),
      id === session.caller?.parent && notice("warn", "You have signed in with this token, so your session ends too."),
    ]),
    apply: () => request("delete", "/v1/tokens/{id}", { id }).then(() => `Revoked ${name}.`),
  });
}

/** Only its creator may rotate a token. @param {Token} token */
function actionsOf(token) {
  const { id, name, kind, parent } = token;
  if (id === session.caller?.id) return h("small", {}, "Your session");
  return h("div.actions", {},
    kind === "token" && parent === session.caller?.id &&
      h("a.button", { href: href(["tokens", id]), "aria-label": `Rotate ${name}` }, "Rotate"),
    h("button", { "aria-label": `Revoke the ${kind} ${name}`, onclick: () => confirmRevocation(token) }, "Revoke"));
}

export function tokenList() {
  const page = new Poll("/v1/tokens", () => ({ limit: PAGE_ROWS, cursor: route().query.cursor }), { everyMs: 10_000, keep: true });
  return () => [
    heading("Tokens", {
      text: "Scripts and tools use a token to call the API.",
      actions: mayChangeTokens() && h("a.button.primary", { href: href(["new-token"]) }, icon("plus"), "New token"),
    }),
    card("Tokens and sessions", null, loaded(page, ({ items, next }) => [
      table("Tokens", items, (row) => row.id, [
        ["Name", (row) => [row.name, h("small", {}, capital(row.kind), " ", h("span.minor", {}, row.id))], "breakable"],
        ["Rights", rightsOf],
        ["Created by", (row) => row.person_name ?? row.creator, "minor"],
        ["Expires", (row) => h("span", { title: dateTime(row.expires) }, `in ${duration(Date.parse(row.expires) - Date.now())}`), "unbroken"],
        mayChangeTokens() && ["Action", actionsOf, "number"],
      ]),
      pager(counted(items.length, "entry", "entries"), next),
    ])),
  ];
}
