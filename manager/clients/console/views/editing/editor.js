// Edits an object of any kind, in a form or as a document. Only a draft whose plan is on the screen can be applied, and
// only to the version that the edit began with.

import { drawAndFind, h, redraw } from "../../base/dom.js";
import { sentence } from "../../base/format.js";
import { findField, formatJson, scanJson } from "../../base/json.js";
import { asProblem, Problem } from "../../data/api.js";
import { draftOf, keepDraft } from "../../data/drafts.js";
import { Task } from "../../data/task.js";
import { codeArea, lineAt, selectCode } from "../../widgets/code.js";
import { diffView } from "../../widgets/diff.js";
import { confirmChange, toast } from "../../widgets/overlay.js";
import { card, empty, loaded, notice, prose, state } from "../../widgets/parts.js";
import { warningNotice } from "../../widgets/warnings.js";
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
 * @property {() => string} name tells it from others of its kind. It is empty for a new one
 * @property {import("../../data/poll.js").Poll<any>} [stored] gives the ETag
 * @property {() => {data?: object, problem?: Problem}} source the stored document, or the template of a new one
 * @property {Form} [form] without one, the draft is edited as JSON
 * @property {boolean} [isReadOnly]
 * @property {(draft: Draft) => Promise<Draft>} [complete] fills in what the user may leave blank
 * @property {(draft: Draft, dry_run: boolean, take_over?: boolean) => Promise<R>} send
 * @property {boolean} [canTakeOver] `send` passes `take_over` on, so the editor offers it for a change that needs it
 * @property {(result: R) => Child} plan
 * @property {(result: R) => string} [next] the page that opens after the change
 * @property {(result: R) => Child} [outcome] takes the editor's place instead
 */

/** @template {{result?: string, version?: number} & Record<string, unknown>} R */
class Editor {
  task = new Task();
  page = location.hash;
  /** @type {{text: string, result: R, answers: object[], takesOver: boolean} | undefined} */
  planned;
  /** @type {R | undefined} */
  applied;
  /** @type {number | undefined} */
  badLine;
  /** Whether the refused draft would be accepted with `take_over`. */
  needsTakeOver = false;
  /** Whether the draft was sent, so that it may be in effect although no answer says so. */
  wasSent = false;
  isChecking = false;

  /** @param {Subject<R>} subject */
  constructor(subject) {
    this.subject = subject;
    if (subject.stored) subject.stored.options.onData = () => this.showConflict();
  }

  get key() {
    return `${this.subject.noun}:${this.subject.name()}`;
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
    this.wasSent = false;
    redraw();
  }

  /** Ends the edit if the draft is in effect already, as after a lost answer. Returns whether it is. @param {Draft} draft */
  async finishIfApplied(draft) {
    this.isChecking = true;
    const result = await this.subject.send({ ...draft, etag: "*" }, true).catch(asProblem);
    this.isChecking = false;
    redraw();
    if (result instanceof Problem || result.result !== "unchanged") return false;
    if (this.draft?.text === draft.text) this.finish(draft, result, "Your change was applied.");
    return true;
  }

  /** @param {Draft} draft @param {R} result @param {string} text @param {Child} [warnings] */
  finish(draft, result, text, warnings) {
    const { next } = this.subject;
    this.applied = result;
    toast(text, "ok", warnings);
    if ((draftOf(this.key) ?? draft).text !== draft.text) return; // The user has typed on.
    this.edit(undefined);
    if (next && location.hash === this.page) location.hash = next(result);
    else drawAndFind("outcome")?.focus();
  }

  async showConflict() {
    const { draft, current } = this;
    if (draft && draft.etag !== current?.etag && !this.task.isBusy) await this.finishIfApplied(draft);
    if (this.task.problem?.status !== 412) return;
    this.task.problem = undefined;
    drawAndFind("conflict")?.focus();
  }

  /** Runs a step, and points at the cause if it fails. @param {Draft} draft @param {() => Promise<void>} step */
  async attempt(draft, step) {
    const { text } = draft;
    const { stored, form, send, canTakeOver } = this.subject;
    const { error } = scanJson(text);
    await this.task.run(error ? () => Promise.reject(new Problem(400, error.message)) : step);
    const { problem } = this.task;
    this.needsTakeOver = false;
    if (!problem || (this.wasSent && await this.finishIfApplied(draft))) return;
    this.planned = undefined;
    if (canTakeOver && problem.status === 409) this.needsTakeOver = !(await send(draft, true, true).catch(asProblem) instanceof Problem);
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
  plan(draft, takesOver = false) {
    return this.attempt(draft, async () => {
      const filled = (await this.subject.complete?.(draft)) ?? draft;
      if (filled !== draft && this.draft?.text === draft.text) this.edit(filled);
      const { answers } = this.task;
      answers.length = 0; // Those of `complete` concern another document.
      this.planned = { text: filled.text, result: await this.subject.send(filled, true, takesOver), answers, takesOver };
      drawAndFind("plan")?.focus();
    });
  }

  /** @param {Draft} draft */
  apply(draft) {
    const { planned } = this;
    return this.attempt(draft, async () => {
      this.wasSent = true;
      const result = await this.subject.send(draft, false, planned?.takesOver);
      const text = result.version ? `Applied as version ${result.version}.` : "Applied.";
      this.finish(draft, result, result.result === "unchanged" ? "Nothing has changed, because this was already so." : text,
        warningNotice(this.task.answers, planned?.answers));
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
        notice("fail", this.badLine && h("strong", {}, `Line ${this.badLine}: `), prose(sentence(problem.message)))),
      !isReadOnly && h("footer.row", { key: "actions" },
        h("button", { class: !this.planned && "primary", "aria-disabled": String(isBusy), onclick: () => this.plan(draft) }, "Show plan"),
        problem && this.needsTakeOver && h("button", { key: "take", onclick: () => this.plan(draft, true) }, "Take over"),
        h("small", { role: "status" }, isBusy ? "Asking the managers…" : h("kbd.minor", {}, "Ctrl+Enter")),
        isEdited && h("button.push", { onclick: () => this.discard(draft) }, "Discard")));
  }

  /** @param {Draft} draft */
  planCard(draft) {
    const { current, planned } = this;
    if (current && current.etag !== draft.etag && !this.isChecking && !this.task.isBusy) {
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
      h("div.padded.stack", { id: "plan", key: "plan", tabindex: -1 }, this.subject.plan(planned.result), warningNotice(planned.answers)),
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
