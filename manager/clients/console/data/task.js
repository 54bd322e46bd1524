import { redraw } from "../base/dom.js";
import { asProblem } from "./api.js";

/** Work that a button starts. A second press does nothing while it runs. */
export class Task {
  isBusy = false;
  /** @type {import("./api.js").Problem | undefined} */
  problem;

  /** @param {() => Promise<unknown>} work */
  async run(work) {
    if (this.isBusy) return;
    this.isBusy = true;
    this.problem = undefined;
    redraw();
    try {
      await work();
    } catch (error) {
      this.problem = asProblem(error);
    } finally {
      this.isBusy = false;
      redraw();
    }
  }
}
