import { redraw } from "../base/dom.js";
import { asProblem, gateway } from "./api.js";

/** Work that a button starts. A second press does nothing while it runs. */
export class Task {
  isBusy = false;
  /** @type {import("./api.js").Problem | undefined} */
  problem;
  /** The results of the last run's writes and dry runs, from which its warnings are shown. @type {object[]} */
  answers = [];

  /** @param {() => Promise<unknown>} work */
  async run(work) {
    if (this.isBusy) return;
    this.isBusy = true;
    this.problem = undefined;
    this.answers = [];
    const keep = (/** @type {any} */ { detail }) => this.answers.push(detail);
    gateway.addEventListener("answered", keep);
    redraw();
    try {
      await work();
    } catch (error) {
      this.problem = asProblem(error);
    } finally {
      gateway.removeEventListener("answered", keep);
      this.isBusy = false;
      redraw();
    }
  }
}
