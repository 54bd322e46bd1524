// Creates, edits and deletes networks, security groups and pools. A pool belongs to the site, so its tenant is "".

import { h } from "../../base/dom.js";
import { href } from "../../base/route.js";
import { asProblem, Problem, request } from "../../data/api.js";
import { Poll } from "../../data/poll.js";
import { isTenant, may, seesNodes, session, usualTenant } from "../../data/session.js";
import { icon } from "../../widgets/icons.js";
import { confirmChange } from "../../widgets/overlay.js";
import { heading } from "../../widgets/parts.js";
import { withFields } from "../vips/document.js";
import { editor } from "./editor.js";
import { historyView } from "./history.js";
import { planPreview, planView } from "./plan.js";
import { SchemaForm } from "./schema-form.js";

/**
 * @typedef {object} Kind
 * @property {string} noun
 * @property {string} title of its list
 * @property {"networks" | "groups" | "pools"} section the route of its pages, and the verb that allows changes
 * @property {"network" | "group" | "pool"} field of the document, which holds the name
 * @property {"/v1/networks/{tenant}/{network}" | "/v1/groups/{tenant}/{name}" | "/v1/pools/{name}"} path
 * @property {string} text explains the kind
 * @property {object} template of a new document
 * @property {Record<string, import("./schema-form.js").Look>} looks
 */

/** The path's last argument is the name. @param {Kind} kind */
const argumentOf = ({ path }) => path.slice(path.lastIndexOf("{") + 1, -1);

/** @param {Kind} kind @param {string} tenant @param {string} name @returns {any} */
const argumentsOf = (kind, tenant, name) => ({ tenant, [argumentOf(kind)]: name });

/** @param {Kind} kind */
const hasTenant = ({ path }) => path.includes("{tenant}");

/** @param {Kind} kind @param {string[]} parts the tenant, the name and the tab */
const pageOf = (kind, ...parts) => href([kind.section, ...parts.filter(Boolean)]);

/** @param {Kind} kind @param {import("../../data/drafts.js").Draft} draft @param {boolean} dry_run */
async function put(kind, { text: body, etag }, dry_run) {
  const { tenant = "", [kind.field]: name = "" } = JSON.parse(body);
  if (!name || (!tenant && hasTenant(kind))) throw new Problem(400, "is required", name ? "tenant" : kind.field);
  const headers = { "If-Match": etag || '"0"' };
  const answer = await request("put", kind.path, { ...argumentsOf(kind, tenant, name), dry_run }, { body, headers }).catch(asProblem);
  if (!(answer instanceof Problem)) return { ...answer.data, page: pageOf(kind, tenant, name) };
  if (!etag && answer.status === 412) throw new Problem(409, `A ${kind.noun} with this name exists already.`, kind.field);
  if (answer.field !== argumentOf(kind)) throw answer;
  throw new Problem(answer.status, answer.message.replace(`${answer.field}: `, ""), kind.field);
}

/** Without a name, it creates one. @param {Kind} kind */
export function documentEditor(kind, tenant = "", name = "") {
  const tenants = (isTenant() && session.caller?.tenants) || [];
  const stored = name ? new Poll(kind.path, () => ({ ...argumentsOf(kind, tenant, name), brief: hasTenant(kind) }), { once: true }) : undefined;
  const content = editor({
    noun: kind.noun,
    name: () => name && `${tenant}/${name}`,
    stored,
    source: () => (stored
      ? { problem: stored.problem, data: stored.data && withFields(stored.data, { usage: undefined }) }
      : { data: { ...(hasTenant(kind) && { tenant: usualTenant() }), ...kind.template } }),
    form: new SchemaForm("put", kind.path, {
      ...kind.looks,
      [kind.field]: { title: "Name", isHidden: Boolean(name) },
      tenant: {
        isHidden: Boolean(name),
        options: tenants.length && !tenants.includes("*") ? Object.fromEntries(tenants.map((own) => [own, own])) : undefined,
      },
    }),
    send: (draft, dry_run) => put(kind, draft, dry_run),
    plan: planView,
    next: ({ page }) => page,
  });
  return () => [
    name
      ? heading("Edit", { parent: [name, pageOf(kind, tenant, name)] })
      : heading(`New ${kind.noun}`, { parent: [kind.title, href([kind.section])], text: kind.text }),
    content(),
  ];
}

/** Opens the editor or the history, if the tab names one. @param {Kind} kind @param {string} tenant @param {string} name @param {string} tab */
export function documentTab(kind, tenant, name, tab) {
  if (tab === "edit" && may(kind.section)) return documentEditor(kind, tenant, name);
  if (tab !== "history") return undefined;
  const content = historyView({ path: kind.path, args: argumentsOf(kind, tenant, name), mayChange: may(kind.section) });
  return () => [heading("History", { parent: [name, pageOf(kind, tenant, name)] }), content()];
}

/** @param {Kind} kind */
export const newButton = ({ noun, section, field }, style = "primary") =>
  may(section) && h("a.button", { class: style, href: href([`new-${field}`]) }, icon("plus"), `New ${noun}`);

/**
 * @param {Kind} kind @param {string} tenant @param {string} name @param {string} etag of the version that the page shows
 * @param {string} [blocker] why it cannot be deleted. The managers' reason would advise anantactl
 */
export function changeButtons(kind, tenant, name, etag, blocker) {
  /** @param {boolean} dry_run */
  const send = (dry_run) =>
    request("delete", kind.path, { ...argumentsOf(kind, tenant, name), dry_run }, { headers: { "If-Match": etag } });
  const onclick = () => confirmChange({
    title: `Delete ${name}?`,
    verb: "Delete",
    isDangerous: true,
    async preview() {
      if (blocker) throw new Problem(409, blocker);
      await request("get", kind.path, argumentsOf(kind, tenant, name)); // Only a read tells a tenant that the object is gone.
      return planPreview((await send(true)).data);
    },
    async apply() {
      await send(false);
      location.hash = href([kind.section]);
      return `Deleted ${name}.`;
    },
  });
  return [
    (may(kind.section) || seesNodes()) && h("a.button", { href: pageOf(kind, tenant, name, "history") }, "History"),
    may(kind.section) && [h("a.button", { href: pageOf(kind, tenant, name, "edit") }, "Edit"), h("button", { onclick }, "Delete")],
  ];
}
