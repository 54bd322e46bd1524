// What floats above the view: one modal dialog, and a message that confirms a change.

import { drawAndFind, h, redraw } from "../base/dom.js";
import { Task } from "../data/task.js";
import { notice, problemNotice } from "./parts.js";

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

/** @param {string} text @param {import("./parts.js").Tone} tone */
export function toast(text, tone = "ok") {
  message = notice(tone, text);
  clearTimeout(timer);
  timer = setTimeout(() => {
    message = undefined;
    redraw();
  }, TOAST_MS);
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
  const isOpen = () => dialog?.content === content;

  async function confirm() {
    if (!effect) return;
    await task.run(async () => {
      toast(await apply());
      if (isOpen()) closeDialog();
    });
    if (task.problem && !isOpen()) toast(task.problem.message, "fail");
  }

  /** @returns {Child} */
  function content() {
    return [
      h("h2", {}, title),
      h("div.stack", {}, typeof effect === "function" ? effect() : effect, problemNotice(task.problem)),
      h("div.row", {},
        h("span.muted", { role: "status" }, task.isBusy && (effect ? "Applying…" : "Checking…")),
        h("button.push", { onclick: closeDialog, autofocus: true }, task.isBusy && effect ? "Close" : "Cancel"),
        h("button", { class: isDangerous ? "danger" : "primary", "aria-disabled": String(task.isBusy || !effect), onclick: confirm }, verb)),
    ];
  }

  openDialog(title, content, onClose);
  task.run(async () => (effect = await preview()));
}

export const overlays = () => [
  h("dialog", { id: "dialog", closedby: "any", "aria-label": dialog?.title, onclose: ({ target }) => target.open || closeDialog() },
    dialog && h("div.stack", {}, dialog.content())),
  h("div.toast", { role: "status" }, message),
];
