// Security groups: their list, a group's page, and the choice of its members.

import { h } from "../base/dom.js";
import { count, counted } from "../base/format.js";
import { href, route } from "../base/route.js";
import { request } from "../data/api.js";
import { Poll } from "../data/poll.js";
import { may } from "../data/session.js";
import { Fields } from "../widgets/fields.js";
import { card, empty, facts, heading, loaded } from "../widgets/parts.js";
import { PAGE_ROWS, pager, table } from "../widgets/table.js";
import { Choices } from "./backends/choices.js";
import { groupByVm } from "./backends/rows.js";
import { changeButtons, documentTab, newButton } from "./editing/documents.js";
import { editor } from "./editing/editor.js";
import { membersPlan } from "./editing/plan.js";
import { link, showsTenants } from "./links.js";

/** @import {Shapes} from "../data/api.js" */
/** @import {Draft} from "../data/drafts.js" */

const EVERY_MS = 5000;
const DIRECTIONS = { in: "Inbound", out: "Outbound" };

/** @type {import("./editing/documents.js").Kind} */
export const GROUP = {
  noun: "security group",
  title: "Security groups",
  section: "groups",
  field: "group",
  path: "/v1/groups/{tenant}/{name}",
  text: "A VM that is in security groups may have only the connections that their rules allow.",
  template: { rules: [{ direction: "out" }] },
  looks: {
    "rules": { item: "rule", fresh: { direction: "in", protocol: "tcp" },
      hint: "Each rule allows connections, and their replies. Name the other end by a prefix or a security group, or leave both empty for anybody." },
    "rules.direction": { options: DIRECTIONS },
    "rules.protocol": { placeholder: "Any" },
    "rules.ports": { placeholder: "All" },
    "rules.prefix": { title: "Remote prefix" },
    "rules.group": { title: "Remote security group" },
  },
};

/** @param {Shapes["GroupSummary"][]} groups */
export const groupTable = (groups) =>
  table("Security groups", groups, (row) => `${row.tenant}/${row.group}`, [
    ["Name", (row) => link("group", `${row.tenant}/${row.group}`, row.group), "breakable"],
    showsTenants() && ["Tenant", (row) => link("tenant", row.tenant), "breakable"],
    ["Rules", (row) => count(row.rules), "number"],
    ["Members", (row) => count(row.members), "number"],
  ]);

export function groupList() {
  const page = new Poll("/v1/groups", () => ({ limit: PAGE_ROWS, cursor: route().query.cursor }), { everyMs: EVERY_MS, keep: true });
  return () => [
    heading("Security groups", { text: GROUP.text, actions: newButton(GROUP) }),
    h("div.card", {}, loaded(page, ({ items, next }) => (items.length || next
      ? [groupTable(items), pager(counted(items.length, "security group"), next)]
      : empty("shield", "No security groups yet",
        "Without a group, a tenant's VM admits only that tenant and the ports that its VIPs publish.")))),
  ];
}

/** @param {Shapes["Group"]} group */
function ruleTable({ tenant, rules }) {
  if (!rules.length) return empty("shield", "This security group allows no connections");
  return table("Rules", rules, (rule) => rules.indexOf(rule), [
    ["Direction", (rule) => DIRECTIONS[rule.direction]],
    ["Allows", ({ protocol = "any", ports = "" }) => (protocol === "any" ? "Everything" : `${protocol} ${ports}`.toUpperCase())],
    ["Other end", ({ prefix, group }) => (group ? ["Security group ", link("group", `${tenant}/${group}`, group)] : prefix ?? "Anybody"), "breakable"],
  ]);
}

/** @param {NonNullable<Shapes["Group"]["status"]>["members"]} members */
function memberTable(members) {
  if (!members.length) return empty("vm", "This security group has no members");
  return h("div.short", {}, table("Members", groupByVm(members), ([first]) => first.dip, [
    ["VM", ([first]) => link("dip", first.dip, first.vm), "breakable"],
    ["Addresses", (own) => own.map(({ dip }) => h("div", {}, dip)), "breakable"],
  ]));
}

class MemberForm extends Fields {
  choices = new Choices();

  /** @param {string} tenant */
  constructor(tenant) {
    super();
    this.tenant = tenant;
  }

  /** @param {Draft} draft @param {(members: string[]) => void} change */
  describe({ text, base }, change) {
    /** @type {string[][]} */
    const [members, stored] = [JSON.parse(text), JSON.parse(base || "[]")];
    /** @param {string} dip */
    const toggle = (dip) => change(members.includes(dip) ? members.filter((other) => other !== dip) : [...members, dip].sort());
    return h("fieldset.picker", {},
      h("legend", {}, "Members ", h("small", {}, `${count(members.length)} picked`)),
      this.choices.describe([...stored, ...members], { tenant: this.tenant }, (dip, name) =>
        h("label.choice", {}, h("input", { type: "checkbox", checked: members.includes(dip), onchange: () => toggle(dip) }), name)),
      h("small", {}, "A choice applies to all addresses of the VM's interface."));
  }
}

/**
 * Each address lists its own groups, so each is a change of its own. Repeating a draft completes one that has failed.
 * @param {string} tenant @param {string} group @param {Draft} draft @param {boolean} dry_run
 */
async function sendMembers(tenant, group, { text, base }, dry_run) {
  /** @type {string[][]} */
  const [wanted, before] = [JSON.parse(text), JSON.parse(base || "[]")];
  const changes = [];
  for (const dip of [...wanted, ...before].filter((dip) => wanted.includes(dip) !== before.includes(dip))) {
    const { data: address, etag } = await request("get", "/v1/addresses/{dip}", { dip });
    const joins = wanted.includes(dip);
    const groups = [...address.groups.filter((other) => other !== group), ...(joins ? [group] : [])];
    const options = { body: JSON.stringify({ tenant: address.tenant ?? tenant, groups }), headers: { "If-Match": etag } };
    changes.push({ ...(await request("patch", "/v1/addresses/{dip}", { dip, dry_run }, options)).data, joins });
  }
  const isChanged = changes.some(({ result }) => result !== "unchanged");
  return { changes, result: isChanged ? "applied" : "unchanged", version: changes.at(-1)?.version };
}

/** @param {string} tenant @param {string} name */
function memberEditor(tenant, name) {
  const group = new Poll("/v1/groups/{tenant}/{name}", () => ({ tenant, name }), { once: true });
  const page = href(["groups", tenant, name]);
  const content = editor({
    noun: "members",
    name: () => `${tenant}/${name}`,
    source: () => ({ data: group.data?.status?.members.map(({ dip }) => dip).sort(), problem: group.problem }),
    form: new MemberForm(tenant),
    send: (draft, dry_run) => sendMembers(tenant, name, draft, dry_run),
    plan: ({ changes }) => membersPlan(name, changes),
    next: () => page,
  });
  return () => [heading("Members", { parent: [name, page], text: GROUP.text }), content()];
}

/** @param {string} tenant */
export function groupView(tenant, name = "", tab = "") {
  const opened = documentTab(GROUP, tenant, name, tab);
  if (opened) return opened;
  if (tab === "members" && may("groups")) return memberEditor(tenant, name);
  const group = new Poll("/v1/groups/{tenant}/{name}", () => ({ tenant, name }), { everyMs: EVERY_MS });
  return () => [
    heading(name, {
      parent: ["Security groups", href(["groups"])],
      text: ["Security group of tenant", link("tenant", tenant)],
      actions: group.data && changeButtons(GROUP, tenant, name, group.etag,
        group.data.status?.members.length ? "This security group has members. Remove them first, under \"Choose members\"." : undefined),
    }),
    loaded(group, (data) => h("div.split", {},
      h("div.stack", {},
        card("Rules", null, ruleTable(data)),
        card("Members", may("groups") && h("a.button", { href: href(["groups", tenant, name, "members"]) }, "Choose members"),
          memberTable(data.status?.members ?? []))),
      h("div.stack", {}, card("Refused packets", null,
        facts([["Inbound", count(data.status?.refused_in)], ["Outbound", count(data.status?.refused_out)]]))))),
  ];
}
