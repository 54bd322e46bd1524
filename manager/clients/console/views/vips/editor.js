// Edits a VIP. Its form and its document show the same draft.

import { h } from "../../base/dom.js";
import { formatJson } from "../../base/json.js";
import { href, route } from "../../base/route.js";
import { request } from "../../data/api.js";
import { Poll } from "../../data/poll.js";
import { isTenant, may, usualTenant } from "../../data/session.js";
import { notice } from "../../widgets/parts.js";
import { editor } from "../editing/editor.js";
import { planView } from "../editing/plan.js";
import { newFloatingIp, newVip, parseVip, preferredPool, withFields, withPrivateAddress } from "./document.js";
import { Form } from "./form.js";

/** @import {Draft} from "../../data/drafts.js" */

/** @param {string | undefined} owner */
const ownerNotice = (owner) =>
  owner && notice("warn", owner.startsWith("kubernetes/")
    ? [h("strong", {}, "Kubernetes manages this VIP. "),
      "Its controller undoes changes that you make here, so change the Service instead."]
    : [h("strong", {}, `This VIP is managed by ${owner}, `), "which may undo changes that you make here."]);

/** @param {string} vip @param {boolean} hasForm */
export function vipEditor(vip, hasForm) {
  const stored = new Poll("/v1/vips/{vip}", () => ({ vip }), { once: true });
  const content = editor({
    noun: "VIP",
    name: vip,
    stored,
    source: () => stored,
    form: hasForm ? new Form() : undefined,
    isReadOnly: !may("apply"),
    async send({ text: body, base, etag }, dry_run) {
      const [before, after] = [parseVip(base), parseVip(body)];
      // A new name needs take_over, which would also allow a new owner.
      const take_over = before && before.name !== after?.name && before.owner === after?.owner;
      const args = { vip: before?.vip ?? vip, dry_run, take_over };
      return (await request("put", "/v1/vips/{vip}", args, { body, headers: { "If-Match": etag } })).data;
    },
    plan: planView,
    next: (result) => href(["vips", result.vip ?? vip]),
  });
  return () => [may("apply") && ownerNotice(stored.data?.owner), content()];
}

/** @param {string} body @param {boolean} dry_run */
const create = async (body, dry_run) => (await request("post", "/v1/vips", { dry_run }, { body })).data;

/**
 * Fills a tenant's blank address with the next free one of its grant. Only a document without a name gets that.
 * @param {Draft} draft
 */
async function withAddress(draft) {
  const document = parseVip(draft.text);
  if (document?.vip !== "" || !isTenant()) return draft;
  const { vip } = await create(JSON.stringify(withFields(document, { vip: "", name: "" })), true);
  return vip ? { ...draft, text: formatJson({ ...document, vip }) } : draft;
}

/** @param {"VIP" | "floating IP"} noun @param {boolean} hasForm */
export function newVipEditor(noun, hasForm) {
  // A network's page links to a new private VIP of its own.
  const { tenant = usualTenant(), in: network } = route().query;
  const pools = new Poll("/v1/pools", () => ({ limit: 1000 }), { once: true });

  function source() {
    const { data, problem } = pools;
    if (!data && problem?.isTransient !== false) return { problem };
    const vip = (noun === "VIP" ? newVip : newFloatingIp)(tenant, preferredPool(data?.items ?? [], tenant));
    return { data: network ? withPrivateAddress({ ...vip, in: network }, "") : vip };
  }

  return editor({
    noun,
    name: network ? `in ${tenant}/${network}` : "",
    source,
    form: hasForm ? new Form(pools) : undefined,
    complete: withAddress,
    send: ({ text }, dry_run) => create(text, dry_run),
    plan: planView,
    next: ({ vip }) => href(["vips", vip ?? ""]),
  });
}
