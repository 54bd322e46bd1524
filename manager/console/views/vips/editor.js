// Edits a VIP's document. Only a text whose plan is on the screen can be applied, and only to the version that the edit began with.

import { drawAndFind, h, redraw } from "../../base/dom.js";
import { findField, formatJson, scanJson } from "../../base/json.js";
import { href } from "../../base/route.js";
import { Problem, request } from "../../data/api.js";
import { Poll } from "../../data/poll.js";
import { may, session } from "../../data/session.js";
import { Task } from "../../data/task.js";
import { codeArea, lineAt, selectCode } from "../../widgets/code.js";
import { diffView } from "../../widgets/diff.js";
import { confirmChange, toast } from "../../widgets/overlay.js";
import { card, empty, loaded, notice, state } from "../../widgets/parts.js";
import { draftOf, keepDraft } from "./drafts.js";
import { planView } from "./plan.js";

/** @import {Draft} from "./drafts.js" */

const template = () => ({
  vip: "",
  name: "web",
  tenant: session.caller?.tenants[0] ?? "default",
  endpoints: [{ name: "http", protocol: "tcp", port: 80, probe: { type: "tcp" }, dips: [{ dip: "", port: 8080 }] }],
});

class Editor {
  task = new Task();
  /** @type {{text: string, change: import("../../data/api.js").Shapes["VipChange"]} | undefined} */
  planned;
  /** @type {number | undefined} */
  badLine;

  /** @param {string} vip empty for a new one */
  constructor(vip) {
    this.vip = vip;
    this.stored = new Poll("/v1/vips/{vip}", () => (vip ? { vip } : null), { once: true });
  }

  /** The stored document, as a draft without changes. @returns {Draft | undefined} */
  get current() {
    if (this.stored.problem?.status === 404 && draftOf(this.vip)) return { text: "", base: "", etag: '"0"' };
    const document = this.vip ? this.stored.data : template();
    const text = document && formatJson(document);
    return text ? { text, base: text, etag: this.stored.etag } : undefined;
  }

  /** @param {Draft | null} draft */
  edit(draft) {
    keepDraft(this.vip, draft);
    this.planned = this.badLine = this.task.problem = undefined;
    redraw();
  }

  /** @param {Draft} draft @param {boolean} dry_run */
  async send({ text: body, etag }, dry_run) {
    const { vip } = this;
    const answer = vip
      ? await request("put", "/v1/vips/{vip}", { vip, dry_run }, { body, headers: { "If-Match": etag } })
      : await request("post", "/v1/vips", { dry_run }, { body });
    return answer.data;
  }

  /** Runs a step, and points at the cause if it fails. @param {Draft} draft @param {() => Promise<void>} step */
  async attempt({ text }, step) {
    const { error } = scanJson(text);
    await this.task.run(error ? () => Promise.reject(new Problem(400, error.message)) : step);
    const { problem } = this.task;
    if (!problem) return;
    this.planned = undefined;
    if (problem.status === 412 || problem.status === 404) this.stored.refresh(true);
    const span = error ?? findField(text, problem.field ?? "");
    if (!span || text !== (draftOf(this.vip) ?? this.current)?.text) return redraw();
    this.badLine = lineAt(text, span.start);
    selectCode(span);
  }

  /** @param {Draft} draft */
  plan(draft) {
    return this.attempt(draft, async () => {
      this.planned = { text: draft.text, change: await this.send(draft, true) };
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

  /** @param {Draft} draft */
  documentCard(draft) {
    const { problem, isBusy } = this.task;
    const isEdited = draft.text !== draft.base;
    return card("Document", may("apply") ? isEdited && state("info", "Not applied") : h("small", {}, "Read-only"),
      codeArea(draft.text, this.badLine, {
        "aria-label": "VIP document",
        "aria-describedby": problem && "problem",
        readonly: !may("apply"),
        oninput: ({ target }) => this.edit({ ...draft, text: target.value }),
        onkeydown: (event) => {
          if (event.key === "Enter" && (event.ctrlKey || event.metaKey) && may("apply")) this.plan(draft);
        },
      }),
      problem && h("footer", { id: "problem" }, notice("fail", this.badLine && h("strong", {}, `Line ${this.badLine}: `), problem.message)),
      may("apply") && h("footer.row", {},
        h("button", { class: !this.planned && "primary", "aria-disabled": String(isBusy), onclick: () => this.plan(draft) }, "Show plan"),
        h("small", { role: "status" }, isBusy ? "Asking the managers…" : h("kbd.minor", {}, "Ctrl+Enter")),
        isEdited && h("button.push", { onclick: () => this.discard(draft) }, "Discard")));
  }

  /** @param {Draft} draft @param {Draft} current */
  conflictCard(draft, current) {
    return card("Changed since you began", null,
      h("div.padded", {}, notice("warn", `Somebody has ${current.base ? "changed" : "deleted"} this VIP. Your text would undo the changes below, `,
        "so copy what you want to keep.")),
      diffView(draft.base, current.base),
      h("footer", {}, h("button", { onclick: () => this.edit({ ...current, text: draft.text }) }, "Continue with my text")));
  }

  /** @param {Draft} draft */
  planCard(draft) {
    const { current, planned } = this;
    if (current && current.etag !== draft.etag) return this.conflictCard(draft, current);
    if (planned?.text !== draft.text) {
      return card("Plan", null, empty("info", "No plan yet", "Edit the document, and review its plan. Nothing changes until you apply it."));
    }
    return card("Plan", null,
      h("div.padded", { id: "plan", key: "plan", tabindex: -1 }, planView(planned.change)),
      planned.change.result !== "unchanged" &&
        h("footer", {}, h("button.primary", { "aria-disabled": String(this.task.isBusy), onclick: () => this.apply(draft) }, "Apply")));
  }

  describe() {
    return loaded({ data: draftOf(this.vip) ?? this.current, problem: this.stored.problem }, (draft) =>
      (may("apply") ? h("div.split.even", {}, this.documentCard(draft), this.planCard(draft)) : this.documentCard(draft)));
  }
}

/** @param {string} vip empty for a new one */
export function editor(vip) {
  const instance = new Editor(vip);
  return () => instance.describe();
}
