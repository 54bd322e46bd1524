// Edits an object of any kind, in a form or as a document. Only a draft whose plan is on the screen can be applied, and
// only to the version that the edit began with.

import { drawAndFind, h, redraw } from "../../base/dom.js";
import { capital } from "../../base/format.js";
import { findField, formatJson, scanJson } from "../../base/json.js";
import { Problem } from "../../data/api.js";
import { draftOf, keepDraft } from "../../data/drafts.js";
import { Task } from "../../data/task.js";
import { codeArea, lineAt, selectCode } from "../../widgets/code.js";
import { diffView } from "../../widgets/diff.js";
import { confirmChange, toast } from "../../widgets/overlay.js";
import { card, empty, loaded, notice, prose, state } from "../../widgets/parts.js";
import { conflictCard } from "./conflict.js";

/** @import {Child} from "../../base/dom.js" */
/** @import {Draft} from "../../data/drafts.js" */

/**
 * A form has no values of its own. It shows the draft's document, and each input passes a changed one to `change`.
 * @typedef {import("../../widgets/fields.js").Fields & {
 *   describe: (draft: Draft, change: (document: object) => void) => Child,
 *   reveal?: (path: string | undefined, draft: Draft) => void,
 * }} Form `reveal` brings a field into view that the form has folded away
 */

/**
 * @template R the result of a change
 * @typedef {object} Subject
 * @property {string} noun
 * @property {string} name tells it from others of its kind. It is empty for a new one
 * @property {import("../../data/poll.js").Poll<any>} [stored] gives the ETag
 * @property {() => {data?: object, problem?: Problem}} source the stored document, or the template of a new one
 * @property {Form} [form] without one, the draft is edited as JSON
 * @property {boolean} [isReadOnly]
 * @property {(draft: Draft) => Promise<Draft>} [complete] fills in what the user may leave blank
 * @property {(draft: Draft, dry_run: boolean) => Promise<R>} send
 * @property {(result: R) => Child} plan
 * @property {(result: R) => string} [next] the page that opens after the change
 * @property {(result: R) => Child} [outcome] takes the editor's place instead
 */

/** @template {{result?: string, version?: number} & Record<string, unknown>} R */
class Editor {
  task = new Task();
  /** @type {{text: string, result: R} | undefined} */
  planned;
  /** @type {R | undefined} */
  applied;
  /** @type {number | undefined} */
  badLine;

  /** @param {Subject<R>} subject */
  constructor(subject) {
    this.subject = subject;
    this.key = `${subject.noun}:${subject.name}`;
    if (subject.stored) subject.stored.options.onData = () => this.showConflict();
  }

  /** The stored document, as a draft without changes. @returns {Draft | undefined} */
  get current() {
    const { stored, source } = this.subject;
    if (stored?.problem?.status === 404 && draftOf(this.key)) return { text: "", base: "", etag: '"0"' };
    const { data } = source();
    const text = data && formatJson(data);
    return text ? { text, base: text, etag: stored?.etag ?? "" } : undefined;
  }

  get draft() {
    return draftOf(this.key) ?? this.current;
  }

  /** @param {Draft | undefined} draft */
  edit(draft) {
    keepDraft(this.key, draft);
    this.planned = this.badLine = this.task.problem = undefined;
    redraw();
  }

  showConflict() {
    if (this.task.problem?.status !== 412) return;
    this.task.problem = undefined;
    drawAndFind("conflict")?.focus();
  }

  /** Runs a step, and points at the cause if it fails. @param {Draft} draft @param {() => Promise<void>} step */
  async attempt(draft, step) {
    const { text } = draft;
    const { stored, form } = this.subject;
    const { error } = scanJson(text);
    await this.task.run(error ? () => Promise.reject(new Problem(400, error.message)) : step);
    const { problem } = this.task;
    if (!problem) return;
    this.planned = undefined;
    if (problem.status === 412 || problem.status === 404) stored?.refresh(true);
    if (text !== this.draft?.text) return redraw();
    form?.reveal?.(problem.field, draft);
    if (form) return form.focus(problem.field);
    const span = error ?? findField(text, problem.field ?? "");
    if (!span) return redraw();
    this.badLine = lineAt(text, span.start);
    selectCode(span);
  }

  /** @param {Draft} draft */
  plan(draft) {
    return this.attempt(draft, async () => {
      const filled = (await this.subject.complete?.(draft)) ?? draft;
      if (filled !== draft && this.draft?.text === draft.text) this.edit(filled);
      this.planned = { text: filled.text, result: await this.subject.send(filled, true) };
      drawAndFind("plan")?.focus();
    });
  }

  /** @param {Draft} draft */
  apply(draft) {
    const here = location.hash;
    return this.attempt(draft, async () => {
      const { send, next } = this.subject;
      const result = (this.applied = await send(draft, false));
      if (result.result === "unchanged") toast("Nothing has changed, because this was already so.");
      else if (result.version) toast(`Applied as version ${result.version}.`);
      if ((draftOf(this.key) ?? draft).text !== draft.text) return; // The user has typed on.
      this.edit(undefined);
      if (next && location.hash === here) location.hash = next(result);
      else drawAndFind("outcome")?.focus();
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
        this.edit(undefined);
        return "Discarded your changes.";
      },
    });
  }

  /** @param {Draft} draft @param {Form} form */
  formView(draft, form) {
    form.setProblem(this.task.problem);
    return h("div.padded.stack", {},
      form.describe(draft, (document) => this.edit({ ...draft, text: formatJson(document) })));
  }

  /** @param {Draft} draft */
  documentView(draft) {
    return codeArea(draft.text, this.badLine, {
      "aria-label": `${this.subject.noun} document`,
      "aria-describedby": this.task.problem && "problem",
      readonly: this.subject.isReadOnly,
      oninput: ({ target }) => this.edit({ ...draft, text: target.value }),
    });
  }

  /**
   * Enter in one of the form's text fields shows the plan, and Ctrl+Enter does so anywhere.
   * @param {KeyboardEvent} event
   */
  onKey({ key, ctrlKey, metaKey, isComposing, target }) {
    const isInField = target instanceof HTMLInputElement && target.type === "text";
    const asksForPlan = key === "Enter" && !isComposing && (ctrlKey || metaKey || isInField);
    if (asksForPlan && !this.subject.isReadOnly && this.draft) this.plan(this.draft);
  }

  /** @param {Draft} draft */
  draftCard(draft) {
    const { subject: { form, isReadOnly }, task: { problem, isBusy } } = this;
    const isEdited = draft.text !== draft.base;
    return card(form ? "Configuration" : "Document",
      isReadOnly ? h("small", {}, "Read-only") : isEdited && state("info", "Not applied"),
      h("div", { onkeydown: (event) => this.onKey(event) },
        form ? this.formView(draft, form) : this.documentView(draft)),
      problem && !form?.showsProblem && h("footer", { id: "problem", tabindex: -1 },
        notice("fail", this.badLine && h("strong", {}, `Line ${this.badLine}: `), prose(capital(problem.message)))),
      !isReadOnly && h("footer.row", { key: "actions" },
        h("button", { class: !this.planned && "primary", "aria-disabled": String(isBusy), onclick: () => this.plan(draft) }, "Show plan"),
        h("small", { role: "status" }, isBusy ? "Asking the managers…" : h("kbd.minor", {}, "Ctrl+Enter")),
        isEdited && h("button.push", { onclick: () => this.discard(draft) }, "Discard")));
  }

  /** @param {Draft} draft */
  planCard(draft) {
    const { current, planned } = this;
    if (current && current.etag !== draft.etag) {
      return conflictCard(this.subject.noun, draft, current, (combined) => {
        this.edit(combined);
        this.plan(combined);
      });
    }
    if (planned?.text !== draft.text) {
      return card("Plan", null, empty("info", "No plan yet",
        "Nothing changes until you have reviewed a plan and applied it."));
    }
    return card("Plan", null,
      h("div.padded", { id: "plan", key: "plan", tabindex: -1 }, this.subject.plan(planned.result)),
      planned.result.result !== "unchanged" &&
        h("footer", {}, h("button.primary", { "aria-disabled": String(this.task.isBusy), onclick: () => this.apply(draft) }, "Apply")));
  }

  describe() {
    const { source, isReadOnly, outcome } = this.subject;
    if (outcome && this.applied) return h("div", { id: "outcome", key: "outcome", tabindex: -1 }, outcome(this.applied));
    return loaded({ data: this.draft, problem: source().problem }, (draft) =>
      (isReadOnly ? this.draftCard(draft) : h("div.split.even", {}, this.draftCard(draft), this.planCard(draft))));
  }
}

/** @template {{result?: string, version?: number} & Record<string, unknown>} R @param {Subject<R>} subject */
export function editor(subject) {
  const instance = new Editor(subject);
  return () => instance.describe();
}
