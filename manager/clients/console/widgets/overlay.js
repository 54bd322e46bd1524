// What floats above the view: one modal dialog, and a message that confirms a change.

import { drawAndFind, h, redraw } from "../base/dom.js";
import { asProblem } from "../data/api.js";
import { Task } from "../data/task.js";
import { notice, problemNotice } from "./parts.js";
import { warningNotice } from "./warnings.js";

/** @import {Child} from "../base/dom.js" */

const TOAST_MS = 6000;

/** @type {{title: string, content: () => Child, onClose?: () => void} | undefined} */
let dialog;
/** @type {Child} */
let message;
let timer = 0;

/** @param {string} title @param {() => Child} content @param {() => void} [onClose] */
export function openDialog(title, content, onClose) {
  closeDialog();
  dialog = { title, content, onClose };
  /** @type {HTMLDialogElement} */ (drawAndFind("dialog")).showModal();
}

export function closeDialog() {
  if (!dialog) return;
  document.querySelector("dialog")?.close();
  dialog.onClose?.();
  dialog = undefined;
  drawAndFind("dialog");
}

export function dismissToast() {
  message = undefined;
  redraw();
}

/** A message with warnings stays until it is dismissed. @param {string} text @param {import("./parts.js").Tone} tone @param {Child} [warnings] */
export function toast(text, tone = "ok", warnings) {
  message = [notice(tone, text), warnings, warnings && h("button", { onclick: dismissToast }, "Dismiss")];
  clearTimeout(timer);
  if (!warnings) timer = setTimeout(dismissToast, TOAST_MS);
  redraw();
}

/**
 * Asks before a change. `preview` makes a dry run, and the change is offered only if that succeeds. It gives a
 * function if what it shows can still change, as names do.
 * @param {{title: string, verb: string, isDangerous?: boolean, preview: () => Promise<Child | (() => Child)>,
 *   apply: () => Promise<string>, onClose?: () => void}} change
 */
export function confirmChange({ title, verb, isDangerous, preview, apply, onClose }) {
  const task = new Task();
  /** @type {Child | (() => Child)} */
  let effect;
  /** @type {object[]} */
  let planned = [];
  const isOpen = () => dialog?.content === content;

  async function review() {
    task.answers.length = 0;
    effect = await preview();
    planned = task.answers;
  }

  /** After a lost answer, another dry run shows whether anything is left to do. @param {unknown} error */
  async function recover(error) {
    if (asProblem(error).status !== 0) throw error;
    const problem = await review().catch(asProblem);
    const isDone = problem ? problem.status === 404 : planned.every((answer) => Object(answer).result === "unchanged");
    if (!isDone) throw error;
    return "Your change was applied.";
  }

  async function confirm() {
    if (!effect) return;
    await task.run(async () => {
      toast(await apply().catch(recover), "ok", warningNotice(task.answers, planned));
      if (isOpen()) closeDialog();
    });
    if (task.problem && !isOpen()) toast(task.problem.message, "fail");
  }

  /** @returns {Child} */
  function content() {
    return [
      h("h2", {}, title),
      h("div.stack", {}, typeof effect === "function" ? effect() : effect, warningNotice(planned), problemNotice(task.problem)),
      h("div.row", {},
        h("span.muted", { role: "status" }, task.isBusy && (effect ? "Applying…" : "Checking…")),
        h("button.push", { onclick: closeDialog, autofocus: true }, task.isBusy && effect ? "Close" : "Cancel"),
        h("button", { class: isDangerous ? "danger" : "primary", "aria-disabled": String(task.isBusy || !effect), onclick: confirm }, verb)),
    ];
  }

  openDialog(title, content, onClose);
  task.run(review);
}

export const overlays = () => [
  h("dialog", { id: "dialog", closedby: "any", "aria-label": dialog?.title, onclose: ({ target }) => target.open || closeDialog() },
    dialog && h("div.stack", {}, dialog.content())),
  h("div.toast", { role: "status" }, message),
];
