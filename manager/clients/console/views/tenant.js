// What a tenant has to build with: its quota, the pools that it may use, its networks, its VMs and servers, and their traffic.

import { h } from "../base/dom.js";
import { count, scaled } from "../base/format.js";
import { href } from "../base/route.js";
import { Poll } from "../data/poll.js";
import { isTenant, may, session } from "../data/session.js";
import { fullness } from "../widgets/chart.js";
import { icon } from "../widgets/icons.js";
import { card, empty, heading, loaded, tiles } from "../widgets/parts.js";
import { backendCard } from "./backends/list.js";
import { link } from "./links.js";
import { networkTable } from "./networks.js";
import { poolTable } from "./pools.js";
import { usageCard } from "./usage.js";

/** @import {Shapes} from "../data/api.js" */

const EVERY_MS = 5000;

/**
 * @param {string} title
 * @param {number} used
 * @param {number | null} most
 * @returns {import("../widgets/parts.js").Entry}
 */
function quota(title, used, most, format = count) {
  if (most === null) return [title, format(used), "no quota"];
  return [title, `${format(used)} of ${format(most)}`, fullness(used, most)];
}

/** @param {Shapes["Tenant"]} tenant */
const quotas = (tenant) =>
  tiles([
    quota("VIPs", tenant.vips, tenant.max_vips),
    quota("Endpoints", tenant.endpoints, tenant.max_endpoints),
    quota("SNAT ports", tenant.ports, tenant.max_ports),
    quota("Security groups", tenant.groups, tenant.max_groups),
    quota("Configuration", tenant.bytes, tenant.max_mb && tenant.max_mb * 2 ** 20, (bytes) => scaled(bytes, "B")),
    ...(tenant.exempt ? [/** @type {ReturnType<typeof quota>} */ (["Exempt ports", tenant.exempt.join(", "), "in spite of the site's rules"])] : []),
    ...(tenant.connection_log ? [/** @type {ReturnType<typeof quota>} */ (["Connection log", "On", "for all its VMs and VIPs"])] : []),
  ]);

/** @param {Shapes["Pool"][]} pools @param {string} tenant */
function poolsOf(pools, tenant) {
  const own = pools.filter(({ tenants }) => tenants.includes(tenant) || tenants.includes("*"));
  if (own.length) return poolTable(own, false);
  return empty("pool", "No pool admits this tenant", "An operator can admit it to a pool, or grant it a range of addresses.");
}

export function tenantView(name = session.caller?.tenants[0] ?? "") {
  const isOwn = isTenant();
  const usage = new Poll("/v1/tenants/{tenant}", () => ({ tenant: name }), { everyMs: EVERY_MS });
  const pools = new Poll("/v1/pools", () => ({ limit: 1000 }), { everyMs: EVERY_MS });
  const networks = new Poll("/v1/networks", () => ({ tenant: name, limit: 1000 }), { everyMs: EVERY_MS });
  // A tenant may also use the addresses of its grant's prefixes, which have no tenant. Its own list includes those.
  const backends = backendCard(isOwn ? undefined : name);
  const traffic = usageCard(name);
  const others = (isOwn && session.caller?.tenants.filter((other) => other !== name)) || [];
  return () => [
    heading(`Tenant ${name}`, {
      text: others.length > 0 && ["Your other tenants:", others.map((other) => link("tenant", other))],
      actions: [
        h("a.button", { href: href(["vips"], { tenant: name }) }, "Its VIPs"),
        isOwn && may("apply") && h("a.button.primary", { href: href(["new-vip"]) }, icon("plus"), "New VIP"),
      ],
    }),
    loaded(usage, (tenant) => [
      quotas(tenant),
      traffic(),
      card("Pools", null, loaded(pools, ({ items }) => poolsOf(items, name))),
      Boolean(networks.data?.items.length) && card("Networks", null, networkTable(networks.data?.items ?? [], false)),
      h("h2", {}, "VMs and servers"),
      backends(),
    ]),
  ];
}
