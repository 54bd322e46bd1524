// Adds a single backend to an endpoint, or removes it. The rest of the VIP's document is not sent, so no other change
// is undone.

import { h, redraw } from "../../base/dom.js";
import { request } from "../../data/api.js";
import { draftOf, keepDraft } from "../../data/drafts.js";
import { session } from "../../data/session.js";
import { closeDialog, confirmChange, openDialog } from "../../widgets/overlay.js";
import { field, submitted } from "../../widgets/parts.js";
import { sharedPort } from "../vips/document.js";
import { planPreview } from "../editing/plan.js";
import { Choices } from "./choices.js";

/** @typedef {import("../../data/api.js").Shapes["VipStatus"]} Status */
/** @typedef {Status["endpoints"][number]} Endpoint */

/** The dialog's values are a draft only while it is open, or was open when the session ended. @param {string} vip @param {string} endpoint */
const keyOf = (vip, endpoint) => `backend:${vip}/${endpoint}`;

/** @param {string} key */
const dropUnlessEnded = (key) => session.caller && keepDraft(key, undefined);

/** @param {string} vip @param {string} endpoint @param {{dip: string, name: string, port?: number, backup?: boolean}} backend */
function confirmAddition(vip, endpoint, { dip, name, port, backup }) {
  const body = JSON.stringify({ endpoint, port, backup });
  /** @param {boolean} dry_run */
  const send = async (dry_run) =>
    (await request("put", "/v1/vips/{vip}/backends/{dip}", { vip, dip, dry_run }, { body })).data;
  confirmChange({
    title: `Add ${name} to ${endpoint}?`,
    verb: "Add",
    preview: async () => planPreview(await send(true)),
    apply: async () =>
      ((await send(false)).result === "unchanged" ? `${name} already serves ${endpoint}.` : `Added ${name}.`),
    onClose: () => dropUnlessEnded(keyOf(vip, endpoint)),
  });
}

/** @param {Status} status @param {Endpoint} endpoint */
export function openAddition({ vip, tenant, network }, { name: endpoint, dips, n_dips: total, ports, port: front, protocol }) {
  const choices = new Choices();
  const present = new Set(dips.map(({ dip, address }) => address ?? dip));
  const hasPort = protocol !== "any" && ports === String(front);
  const key = keyOf(vip, endpoint);
  const draft = draftOf(key);
  /** @type {{picked: string, port: string, backup?: boolean}} */
  const typed = draft ? JSON.parse(draft.text) : { picked: "", port: String(sharedPort(dips) ?? front) };
  /** @param {Partial<typeof typed>} values */
  const keep = (values) => {
    keepDraft(key, { text: JSON.stringify(Object.assign(typed, values)), base: "", etag: "" });
    redraw();
  };
  // The managers find the port that all backends share, and an endpoint with `as_is` must not be given one.
  const implied = dips.length === total ? sharedPort(dips) : undefined;
  const onsubmit = submitted((values) => {
    const port = Number(values.port) === implied ? undefined : Number(values.port) || undefined;
    const { picked, backup } = typed;
    if (!picked) return;
    confirmAddition(vip, endpoint,
      { dip: choices.referenceOf(picked), name: choices.lookup(picked)?.vm ?? picked, port, backup });
    keep({}); // This dialog has closed, but the draft lasts through the plan.
  });
  openDialog("Add a backend", () =>
    h("form.stack", { onsubmit },
      h("h2", {}, `Add a backend to ${endpoint}`),
      h("fieldset.picker", {}, h("legend", {}, "VM or server"),
        choices.describe([], { family: vip, tenant, network: network ?? "", without: present }, (dip, name) =>
          h("label.choice", {},
            h("input", { type: "radio", name: "dip", checked: dip === typed.picked, onchange: () => keep({ picked: dip }) }), name))),
      hasPort && field("Backend port", h("input",
        { name: "port", type: "number", min: 1, max: 65535, required: true, value: typed.port,
          oninput: ({ target }) => keep({ port: target.value }) })),
      h("div", {}, h("label.choice", {},
        h("input", { type: "checkbox", checked: Boolean(typed.backup),
          onchange: ({ target }) => keep({ backup: target.checked || undefined }) }),
        "Only as a backup")),
      h("div.row", {},
        h("button.push", { type: "button", onclick: closeDialog }, "Cancel"),
        h("button.primary", { "aria-disabled": String(!typed.picked) }, "Show plan"))),
  () => {
    choices.stop();
    dropUnlessEnded(key);
  });
}

/** Opens the dialog again if the end of a session has closed it. @param {Status} status */
export function resumeAddition(status) {
  const endpoint = status.endpoints.find(({ name }) => draftOf(keyOf(status.vip, name)));
  if (endpoint && !document.querySelector("dialog[open]")) openAddition(status, endpoint);
}

/**
 * @param {string} vip @param {string} endpoint @param {Endpoint["dips"][number]} backend
 * @param {boolean} needsPort the endpoint may have the address at other ports too
 */
export function removeButton(vip, endpoint, { dip, vm, port: own }, needsPort) {
  const port = (needsPort && own) || undefined;
  /** @param {boolean} dry_run */
  const send = async (dry_run) =>
    (await request("delete", "/v1/vips/{vip}/backends/{dip}", { vip, dip, endpoint, port, dry_run })).data;
  const onclick = () => confirmChange({
    title: `Remove ${vm ?? dip} from ${endpoint}?`,
    verb: "Remove",
    isDangerous: true,
    preview: async () =>
      planPreview(await send(true), "It gets no new connections. Open ones continue until they close, or the drain time ends."),
    apply: async () =>
      ((await send(false)).result === "unchanged" ? `${vm ?? dip} was already removed.` : `Removed ${vm ?? dip}.`),
  });
  return h("button", { "aria-label": `Remove ${vm ?? dip}`, onclick }, "Remove");
}
