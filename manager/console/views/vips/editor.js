// Edits a VIP, in the form or as a document. Both show the same draft. Only a draft whose plan is on the screen can be
// applied, and only to the version that the edit began with.

import { drawAndFind, h, redraw } from "../../base/dom.js";
import { capital } from "../../base/format.js";
import { findField, formatJson, scanJson } from "../../base/json.js";
import { href, route } from "../../base/route.js";
import { Problem, request } from "../../data/api.js";
import { Poll } from "../../data/poll.js";
import { isTenant, may, session } from "../../data/session.js";
import { Task } from "../../data/task.js";
import { codeArea, lineAt, selectCode } from "../../widgets/code.js";
import { diffView } from "../../widgets/diff.js";
import { confirmChange, toast } from "../../widgets/overlay.js";
import { card, empty, loaded, notice, prose, state } from "../../widgets/parts.js";
import { conflictCard } from "./conflict.js";
import { newVip, parseVip, preferredPool, withFields, withPrivateAddress } from "./document.js";
import { draftOf, keepDraft } from "./drafts.js";
import { Form } from "./form.js";
import { planView } from "./plan.js";

/** @import {Draft} from "./drafts.js" */

/** @param {string | undefined} owner */
const ownerNotice = (owner) =>
  owner && notice("warn", owner.startsWith("kubernetes/")
    ? [h("strong", {}, "Kubernetes manages this VIP. "),
      "Its controller undoes changes that you make here, so change the Service instead."]
    : [h("strong", {}, `This VIP is managed by ${owner}, `), "which may undo changes that you make here."]);

class Editor {
  task = new Task();
  /** @type {{text: string, change: import("../../data/api.js").Shapes["VipChange"]} | undefined} */
  planned;
  /** @type {number | undefined} */
  badLine;
  /** A network's page links to a new private VIP of its own. */
  linked = route().query;

  /** @param {string} vip empty for a new one @param {boolean} hasForm */
  constructor(vip, hasForm) {
    this.vip = vip;
    const onData = () => this.showConflict();
    this.stored = new Poll("/v1/vips/{vip}", () => (vip ? { vip } : null), { once: true, onData });
    this.pools = new Poll("/v1/pools", () => (vip ? null : { limit: 1000 }), { once: true });
    if (!hasForm) return;
    this.form = new Form((document) => this.draft && this.edit({ ...this.draft, text: formatJson(document) }));
  }

  get template() {
    const { data, problem } = this.pools;
    if (!data && problem?.isTransient !== false) return undefined;
    const { tenant, in: network } = this.linked;
    const vip = newVip(tenant ?? session.caller?.tenants[0] ?? "default", preferredPool(data?.items ?? []));
    return network ? withPrivateAddress({ ...vip, in: network }, "") : vip;
  }

  /** The stored document, as a draft without changes. @returns {Draft | undefined} */
  get current() {
    if (this.stored.problem?.status === 404 && draftOf(this.vip)) return { text: "", base: "", etag: '"0"' };
    const document = this.vip ? this.stored.data : this.template;
    const text = document && formatJson(document);
    return text ? { text, base: text, etag: this.stored.etag } : undefined;
  }

  get draft() {
    return draftOf(this.vip) ?? this.current;
  }

  /** @param {Draft | null} draft */
  edit(draft) {
    keepDraft(this.vip, draft);
    this.planned = this.badLine = this.task.problem = undefined;
    redraw();
  }

  /** @param {Draft} draft @param {boolean} dry_run */
  async send({ text: body, base, etag }, dry_run) {
    if (!this.vip) return (await request("post", "/v1/vips", { dry_run }, { body })).data;
    const [before, after] = [parseVip(base), parseVip(body)];
    // A new name needs take_over, which would also allow a new owner.
    const take_over = before && before.name !== after?.name && before.owner === after?.owner;
    const args = { vip: before?.vip ?? this.vip, dry_run, take_over };
    return (await request("put", "/v1/vips/{vip}", args, { body, headers: { "If-Match": etag } })).data;
  }

  showConflict() {
    if (this.task.problem?.status !== 412) return;
    this.task.problem = undefined;
    drawAndFind("conflict")?.focus();
  }

  /** Runs a step, and points at the cause if it fails. @param {Draft} draft @param {() => Promise<void>} step */
  async attempt({ text }, step) {
    const { error } = scanJson(text);
    await this.task.run(error ? () => Promise.reject(new Problem(400, error.message)) : step);
    const { problem } = this.task;
    if (!problem) return;
    this.planned = undefined;
    if (problem.status === 412 || problem.status === 404) this.stored.refresh(true);
    if (text !== this.draft?.text) return redraw();
    if (this.form) return this.form.pointAt(problem.field, parseVip(text) ?? {});
    const span = error ?? findField(text, problem.field ?? "");
    if (!span) return redraw();
    this.badLine = lineAt(text, span.start);
    selectCode(span);
  }

  /**
   * Fills a tenant's blank address with the next free one of its grant. Only a document without a name gets that.
   * @param {Draft} draft
   */
  async withAddress(draft) {
    const document = parseVip(draft.text);
    if (this.vip || document?.vip !== "" || !isTenant()) return draft;
    const nameless = JSON.stringify(withFields(document, { vip: "", name: "" }));
    const { vip } = await this.send({ ...draft, text: nameless }, true);
    if (!vip || this.draft?.text !== draft.text) return draft;
    const filled = { ...draft, text: formatJson({ ...document, vip }) };
    this.edit(filled);
    return filled;
  }

  /** @param {Draft} draft */
  plan(draft) {
    return this.attempt(draft, async () => {
      const filled = await this.withAddress(draft);
      this.planned = { text: filled.text, change: await this.send(filled, true) };
      drawAndFind("plan")?.focus();
    });
  }

  /** @param {Draft} draft */
  apply(draft) {
    const here = location.hash;
    return this.attempt(draft, async () => {
      const { vip, version } = await this.send(draft, false);
      toast(`Applied as version ${version}.`);
      if (draftOf(this.vip)?.text !== draft.text) return; // The user has typed on.
      this.edit(null);
      if (location.hash === here) location.hash = href(["vips", vip ?? this.vip]);
    });
  }

  /** @param {Draft} draft */
  discard({ base, text }) {
    confirmChange({
      title: "Discard your changes?",
      verb: "Discard",
      isDangerous: true,
      preview: async () => h("div.card", {}, diffView(base, text)),
      apply: async () => {
        this.edit(null);
        return "Discarded your changes.";
      },
    });
  }

  /** @param {Draft} draft @param {Form} form */
  formView({ text, base }, form) {
    const vip = parseVip(text);
    if (!vip) {
      return empty("warn", "The form cannot show this document",
        "Correct it in the Document tab, or discard your changes.");
    }
    const stored = this.vip ? parseVip(base) ?? {} : undefined;
    return h("div.padded.stack", {},
      form.describe({ vip, stored, pools: this.pools.data?.items ?? [], problem: this.task.problem }));
  }

  /** @param {Draft} draft */
  documentView(draft) {
    return codeArea(draft.text, this.badLine, {
      "aria-label": "VIP document",
      "aria-describedby": this.task.problem && "problem",
      readonly: !may("apply"),
      oninput: ({ target }) => this.edit({ ...draft, text: target.value }),
    });
  }

  /**
   * Enter in one of the form's text fields shows the plan, and Ctrl+Enter does so anywhere.
   * @param {KeyboardEvent} event
   */
  onKey({ key, ctrlKey, metaKey, isComposing, target }) {
    const isInField = target instanceof HTMLInputElement && target.type === "text";
    if (key === "Enter" && !isComposing && (ctrlKey || metaKey || isInField) && may("apply") && this.draft) {
      this.plan(this.draft);
    }
  }

  /** @param {Draft} draft */
  draftCard(draft) {
    const { form, task: { problem, isBusy } } = this;
    const isEdited = draft.text !== draft.base;
    return card(form ? "Configuration" : "Document",
      may("apply") ? isEdited && state("info", "Not applied") : h("small", {}, "Read-only"),
      h("div", { onkeydown: (event) => this.onKey(event) },
        form ? this.formView(draft, form) : this.documentView(draft)),
      problem && !form?.showsProblem && h("footer", { id: "problem", tabindex: -1 },
        notice("fail", this.badLine && h("strong", {}, `Line ${this.badLine}: `), prose(capital(problem.message)))),
      may("apply") && h("footer.row", { key: "actions" },
        h("button", { class: !this.planned && "primary", "aria-disabled": String(isBusy), onclick: () => this.plan(draft) }, "Show plan"),
        h("small", { role: "status" }, isBusy ? "Asking the managers…" : h("kbd.minor", {}, "Ctrl+Enter")),
        isEdited && h("button.push", { onclick: () => this.discard(draft) }, "Discard")));
  }

  /** @param {Draft} draft */
  planCard(draft) {
    const { current, planned } = this;
    if (current && current.etag !== draft.etag) {
      return conflictCard(draft, current, (combined) => {
        this.edit(combined);
        this.plan(combined);
      });
    }
    if (planned?.text !== draft.text) {
      return card("Plan", null, empty("info", "No plan yet",
        "Nothing changes until you have reviewed a plan and applied it."));
    }
    return card("Plan", null,
      h("div.padded", { id: "plan", key: "plan", tabindex: -1 }, planView(planned.change)),
      planned.change.result !== "unchanged" &&
        h("footer", {}, h("button.primary", { "aria-disabled": String(this.task.isBusy), onclick: () => this.apply(draft) }, "Apply")));
  }

  describe() {
    return loaded({ data: this.draft, problem: this.stored.problem ?? this.pools.problem }, (draft) => [
      may("apply") && ownerNotice(this.stored.data?.owner),
      may("apply") ? h("div.split.even", {}, this.draftCard(draft), this.planCard(draft)) : this.draftCard(draft),
    ]);
  }
}

/** @param {string} vip empty for a new one @param {boolean} hasForm */
export function editor(vip, hasForm) {
  const instance = new Editor(vip, hasForm);
  return () => instance.describe();
}
