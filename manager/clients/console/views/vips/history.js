// A VIP's versions, what each one changed, and the way back to it.

import { h } from "../../base/dom.js";
import { formatJson } from "../../base/json.js";
import { hrefWith, route, setQuery } from "../../base/route.js";
import { request } from "../../data/api.js";
import { Poll } from "../../data/poll.js";
import { may } from "../../data/session.js";
import { diffView } from "../../widgets/diff.js";
import { confirmChange } from "../../widgets/overlay.js";
import { ago, card, empty, loaded } from "../../widgets/parts.js";
import { choiceFilter } from "../../widgets/table.js";
import { planPreview } from "../editing/plan.js";

/** @typedef {import("../../data/api.js").Shapes["Version"]} Version */

/** @param {string} vip @param {number} to @param {Version} newest */
function confirmRollback(vip, to, newest) {
  const headers = { "If-Match": `"${newest.deleted ? 0 : newest.version}"` };
  /** @param {boolean} dry_run */
  const send = async (dry_run) => (await request("post", "/v1/vips/{vip}/rollback", { vip, dry_run }, { body: JSON.stringify({ to }), headers })).data;
  confirmChange({
    title: `Roll back to version ${to}?`,
    verb: "Roll back",
    preview: async () => planPreview(await send(true), "This makes a new version, so you can undo it."),
    async apply() {
      const { result } = await send(false);
      setQuery({ version: null, compare: null });
      return result === "unchanged" ? `The VIP already equals version ${to}.` : `Rolled back to version ${to}.`;
    },
  });
}

/** Loads a version's text, which is empty for a deletion. @param {string} vip @param {() => Version | undefined} which */
function versionText(vip, which) {
  const args = () => {
    const version = which();
    return version && !version.deleted ? { vip, version: version.version } : null;
  };
  const poll = new Poll("/v1/vips/{vip}/versions/{version}", args, { once: true });
  return () => ({ problem: poll.problem, data: args() ? poll.data && { text: formatJson(poll.data) } : { text: "" } });
}

/** @param {Version[]} versions @param {Version | undefined} chosen */
const versionList = (versions, chosen) =>
  h("ul.versions", {}, versions.map((item) =>
    h("li", { key: item.version }, h("a", { href: hrefWith({ version: item.version }), "aria-current": item === chosen && "true" },
      h("div.row", {},
        h("strong", {}, `Version ${item.version}`),
        (item.deleted || item.present) && h("span.chip", {}, item.deleted ? "Deleted" : "Current"),
        h("small.push", {}, ago(item.time))),
      h("small", {}, item.author_name ?? item.author)))));

/** @param {string} vip */
export function historyTab(vip) {
  const history = new Poll("/v1/vips/{vip}/versions", () => ({ vip }), { everyMs: 5000 });
  const versions = () => history.data?.items ?? [];
  const chosen = () => versions().find(({ version }) => [undefined, String(version)].includes(route().query.version));
  const after = versionText(vip, chosen);
  const before = versionText(vip, () => versions().find(({ version }) => route().query.compare || version < (chosen()?.version ?? 0)));

  /** @param {Version} shown */
  const changes = ({ version, present, deleted }) =>
    card(`Version ${version}`,
      [
        choiceFilter("compare", "Compare with", { "": "Against the previous", current: "Against the current" }),
        may("apply") && !present && !deleted && h("button.primary", { onclick: () => confirmRollback(vip, version, versions()[0]) }, "Roll back"),
      ],
      loaded(before(), (from) => loaded(after(), (to) => diffView(from.text, to.text))));

  return () => loaded(history, ({ items }) => {
    const shown = chosen();
    return h("div.split.mirrored", {},
      card("Versions", null, versionList(items, shown)),
      shown ? changes(shown) : h("div.card", {}, empty("events", "The cluster does not keep this version")));
  });
}
