// The fields of a form. Each has the path that the gateway gives its value, so a problem appears at its field.

import { drawAndFind, h } from "../base/dom.js";
import { sentence } from "../base/format.js";
import { icon } from "./icons.js";
import { prose } from "./parts.js";

/** @import {Child, Props} from "../base/dom.js" */
/** @typedef {(text: string) => void} Change */

export class Fields {
  /** Whether the last description shows the problem at its field. */
  showsProblem = false;
  /** @type {import("../data/api.js").Problem | undefined} */
  #problem;

  /** Each description begins with this. @param {import("../data/api.js").Problem | undefined} problem */
  setProblem(problem) {
    this.#problem = problem;
    this.showsProblem = false;
  }

  /** Moves the focus to a field, or else to the problem. @param {string | undefined} path */
  focus(path) {
    (drawAndFind(`field-${path}`) ?? drawAndFind("problem"))?.focus();
  }

  /** @param {string} path @returns {Props} */
  marks(path) {
    const isWrong = this.#problem?.field === path;
    return { id: `field-${path}`, "aria-invalid": isWrong && "true", "aria-describedby": isWrong && "problem" };
  }

  /** The problem, if it concerns one of these fields. @param {string[]} paths */
  error(...paths) {
    const problem = this.#problem;
    if (!problem?.field || !paths.includes(problem.field)) return null;
    this.showsProblem = true;
    return h("p.error.fail", { id: "problem", role: "alert" }, icon("fail"),
      h("span", {}, prose(sentence(problem.message.replace(`${problem.field}: `, "")))));
  }

  /** @param {string} title @param {string} path @param {Child} control @param {Child} hint */
  #labelled(title, path, control, hint) {
    return h("div.field", { key: title },
      h("label", { for: `field-${path}` }, title), control, this.error(path) ?? (hint && h("small", {}, hint)));
  }

  /** @param {string} path @param {unknown} value @param {Change} change @param {Props} props */
  textBox(path, value, change, props) {
    return h("input", {
      ...this.marks(path), value: String(value ?? ""), spellcheck: "false", autocomplete: "off",
      autocapitalize: "off", ...props,
      oninput: ({ target }) => change(target.value.trim()),
    });
  }

  /**
   * @param {string} title @param {string} path @param {unknown} value @param {Change} change @param {Props} props
   * @param {Child} [hint]
   */
  input(title, path, value, change, props = {}, hint) {
    return this.#labelled(title, path, this.textBox(path, value, change, props), hint);
  }

  /**
   * @param {string} title @param {string} path @param {string} value @param {Record<string, string>} options
   * @param {Change} change @param {Child} [hint]
   */
  select(title, path, value, options, change, hint) {
    return this.#labelled(title, path,
      h("select", { ...this.marks(path), value, onchange: ({ target }) => change(target.value) },
        Object.entries({ ...options, [value]: options[value] ?? value }).map(([key, text]) =>
          h("option", { value: key }, text))),
      hint);
  }
}
