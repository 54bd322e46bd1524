// Edits a VIP. Its form and its document show the same draft.

import { h } from "../../base/dom.js";
import { unusedName } from "../../base/format.js";
import { formatJson } from "../../base/json.js";
import { href, route } from "../../base/route.js";
import { request } from "../../data/api.js";
import { Poll } from "../../data/poll.js";
import { isTenant, may, usualTenant } from "../../data/session.js";
import { notice } from "../../widgets/parts.js";
import { editor } from "../editing/editor.js";
import { planView } from "../editing/plan.js";
import { newFloatingIp, newVip, parseVip, preferredPool, withFamily, withFields, withPrivateAddress } from "./document.js";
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
  let address = vip;
  const content = editor({
    noun: "VIP",
    // The route may have the VIP's name or its address, and both lead to one draft.
    name() {
      const { data } = stored;
      if (data) address = data.vip ?? `${data.private}%${data.in}@${data.tenant}`;
      return address;
    },
    stored,
    source: () => stored,
    form: hasForm ? new Form() : undefined,
    isReadOnly: !may("apply"),
    canTakeOver: true,
    async send({ text: body, base, etag }, dry_run, takesOver) {
      const [before, after] = [parseVip(base), parseVip(body)];
      // A new name needs take_over, and so does leaving a pool. It would also allow a new owner, for which the user must ask.
      const take_over = takesOver || (before && (before.name !== after?.name || before.pool !== after?.pool) && before.owner === after?.owner);
      const args = { vip: before?.vip ?? vip, dry_run, take_over };
      return (await request("put", "/v1/vips/{vip}", args, { body, headers: { "If-Match": etag } })).data;
    },
    plan: planView,
    next: (result) => href(["vips", result.vip ?? vip]),
  });
  return () => [may("apply") && ownerNotice(stored.data?.owner), content()];
}

/** Only a PUT can take over an address that rests. @param {string} body @param {boolean} dry_run @param {boolean} [take_over] */
async function create(body, dry_run, take_over) {
  const vip = take_over && parseVip(body)?.vip;
  const options = { body, headers: { "If-Match": '"0"' } };
  return (await (vip ? request("put", "/v1/vips/{vip}", { vip, dry_run, take_over }, options) : request("post", "/v1/vips", { dry_run }, { body }))).data;
}

/**
 * Fills a tenant's blank address with the next free one of its grant. Only a document without a name gets that.
 * @param {Draft} draft
 */
async function withAddress(draft) {
  const document = parseVip(draft.text);
  if (document?.vip !== "" || !isTenant()) return draft;
  const { vip } = await create(JSON.stringify(withFamily(withFields(document, { vip: "", name: "" }), [])), true);
  return vip ? { ...draft, text: formatJson({ ...document, vip }) } : draft;
}

/** @param {"VIP" | "floating IP"} noun @param {boolean} hasForm */
export function newVipEditor(noun, hasForm) {
  // A network's page links to a new private VIP of its own.
  const { tenant = usualTenant(), in: network } = route().query;
  const pools = new Poll("/v1/pools", () => ({ limit: 1000 }), { once: true });
  const template = noun === "VIP" ? newVip : newFloatingIp;
  const { name } = template(tenant, undefined);
  const namesakes = new Poll("/v1/vips", () => ({ tenant, q: name, brief: true, limit: 1000 }), { once: true });

  function source() {
    const waiting = [pools, namesakes].find(({ data, problem }) => !data && problem?.isTransient !== false);
    if (waiting) return { problem: waiting.problem };
    const vip = { ...template(tenant, preferredPool(pools.data?.items ?? [], tenant)), name: unusedName(name ?? "", namesakes.data?.items ?? []) };
    return { data: network ? withPrivateAddress({ ...vip, in: network }, "") : vip };
  }

  return editor({
    noun,
    name: () => (network ? `in ${tenant}/${network}` : ""),
    source,
    form: hasForm ? new Form(pools) : undefined,
    complete: withAddress,
    canTakeOver: true,
    send({ text }, dry_run, take_over) {
      const vip = parseVip(text);
      return create(vip ? JSON.stringify(withFamily(vip, pools.data?.items ?? [])) : text, dry_run, take_over);
    },
    plan: planView,
    next: ({ vip }) => href(["vips", vip ?? ""]),
  });
}
