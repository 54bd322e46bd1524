// A document's versions, what each one changed, and the way back to it.

import { h } from "../../base/dom.js";
import { formatJson } from "../../base/json.js";
import { href, hrefWith, route, setQuery } from "../../base/route.js";
import { request } from "../../data/api.js";
import { withNames } from "../../data/names.js";
import { Poll } from "../../data/poll.js";
import { diffView } from "../../widgets/diff.js";
import { confirmChange } from "../../widgets/overlay.js";
import { ago, card, empty, loaded } from "../../widgets/parts.js";
import { choiceFilter } from "../../widgets/table.js";
import { changesText, planPreview } from "./plan.js";

/** @typedef {import("../../data/api.js").Shapes["Version"]} Version */
/**
 * @typedef {object} Subject
 * @property {import("./documents.js").Kind["path"] | "/v1/vips/{vip}"} path
 * @property {any} args of the path
 * @property {boolean} mayChange
 */

/** @param {Subject} subject @param {number} to @param {Version} newest */
function confirmRollback({ path, args }, to, newest) {
  const headers = { "If-Match": '"0"' };
  /** @param {boolean} dry_run */
  const send = async (dry_run) => (await request("post", `${path}/rollback`, { ...args, dry_run }, { body: JSON.stringify({ to }), headers })).data;
  confirmChange({
    title: `Roll back to version ${to}?`,
    verb: "Roll back",
    async preview() {
      // A pool's ETag is not its version.
      if (!newest.deleted) headers["If-Match"] = (await request("get", path, args)).etag;
      return planPreview(await send(true), "This makes a new version, so you can undo it.");
    },
    async apply() {
      const answer = await send(false);
      const { result } = answer;
      // A VIP may have got its former name back, so its page continues under its address.
      if ("vip" in answer && answer.vip && args.vip !== answer.vip) location.replace(href(["vips", answer.vip, "history"]));
      else setQuery({ version: null, compare: null });
      return result === "unchanged" ? `It already equals version ${to}.` : `Rolled back to version ${to}.`;
    },
  });
}

/** Loads a version's text, which is empty for a deletion. @param {Subject} subject @param {() => Version | undefined} which */
function versionText(subject, which) {
  const args = () => {
    const version = which();
    return version && !version.deleted ? { ...subject.args, version: version.version } : null;
  };
  const poll = new Poll(`${subject.path}/versions/{version}`, args, { once: true });
  return () => ({ problem: poll.problem, data: args() ? poll.data && { text: formatJson(poll.data) } : { text: "" } });
}

/** @param {Pick<Subject, "path" | "args">} subject */
export const pollVersions = ({ path, args }, limit = 100) =>
  new Poll(`${path}/versions`, () => ({ ...args, changes: true, limit }), { everyMs: 5000 });

/** @param {Version[]} versions @param {(version: number) => string} hrefOf @param {Version} [chosen] */
export const versionList = (versions, hrefOf, chosen) =>
  h("ul.versions", {}, versions.map((item) =>
    h("li", { key: item.version }, h("a", { href: hrefOf(item.version), "aria-current": item === chosen && "true" },
      h("div.row", {},
        h("strong", {}, `Version ${item.version}`),
        (item.deleted || item.present) && h("span.chip", {}, item.deleted ? "Deleted" : "Current"),
        h("small.push", {}, ago(item.time))),
      item.changes && h("p.breakable", {}, changesText(item.changes)),
      h("small", {}, item.author_name ?? item.author),
      [...item.drains ?? []].reverse().map(({ action, dip, time }) => h("p.muted", {}, `Then ${withNames(dip)} was ${action}ed, `, ago(time)))))));

/** @param {Subject} subject */
export function historyView(subject) {
  const history = pollVersions(subject);
  const versions = () => history.data?.items ?? [];
  const chosen = () => versions().find(({ version }) => [undefined, String(version)].includes(route().query.version));
  const after = versionText(subject, chosen);
  const before = versionText(subject, () => versions().find(({ version }) => route().query.compare || version < (chosen()?.version ?? 0)));

  /** @param {Version} shown */
  const changes = ({ version, present, deleted }) =>
    card(`Version ${version}`,
      [
        choiceFilter("compare", "Compare with", { "": "Against the previous", current: "Against the current" }),
        subject.mayChange && !present && !deleted && h("button.primary", { onclick: () => confirmRollback(subject, version, versions()[0]) }, "Roll back"),
      ],
      loaded(before(), (from) => loaded(after(), (to) => diffView(from.text, to.text))));

  return () => loaded(history, ({ items }) => {
    const shown = chosen();
    return h("div.split.mirrored", {},
      card("Versions", null, versionList(items, (version) => hrefWith({ version }), shown)),
      shown ? changes(shown) : h("div.card", {}, empty("events", "The site does not keep this version")));
  });
}
