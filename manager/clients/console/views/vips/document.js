// What the form does to a VIP's document. Each edit returns a copy that differs only in the fields that it names, so
// fields that the form does not know survive. Text that is no valid value goes into the document as it is, and the
// gateway says what is wrong with it.

import { unusedName } from "../../base/format.js";

/** @typedef {{dip: string, port?: number | string, weight?: number | string, backup?: boolean, priority?: number}} Backend */
/** @typedef {{type: string, [field: string]: unknown}} Probe */
/**
 * @typedef {object} Endpoint
 * @property {string} name
 * @property {string} protocol
 * @property {number | string} [port]
 * @property {number | string} [ports]
 * @property {boolean} [as_is]
 * @property {string} [balance]
 * @property {number | string} [max_connections]
 * @property {number | string} [max_client_connections]
 * @property {number | string} [min_backends]
 * @property {string} [affinity]
 * @property {number | string} [affinity_timeout_s]
 * @property {Probe} [probe]
 * @property {Backend[]} dips
 */
/**
 * @typedef {{vip?: string, name?: string, pool?: string, tenant?: string, owner?: string, in?: string, private?: string,
 *   endpoints?: Endpoint[], vm?: {dip: string, open?: object[]}, reserved?: boolean, family?: string, snat?: object,
 *   connection_log?: string}} Vip
 */

/** The types of probes, each with the fields that not all types accept. @type {Record<string, string[] | undefined>} */
export const PROBE_FIELDS = {
  tcp: [], http: ["path", "expect", "name"], https: ["path", "expect", "name"], tls: ["name"],
  grpc: ["service", "name"], grpcs: ["service", "name"], udp: ["send", "expect_data"], dns: ["name"], ntp: [],
};

/** An empty value removes its field. @template {object} T @param {T} object @param {Partial<T>} fields @returns {T} */
export function withFields(object, fields) {
  const result = { ...object, ...fields };
  for (const [name, value] of Object.entries(fields)) {
    if (value === undefined || value === "") Reflect.deleteProperty(result, name);
  }
  return result;
}

/**
 * Only text that a number would print again becomes one, so a field never changes while it is typed.
 * @param {string} text
 */
export const numberOf = (text) => (/^[1-9]\d{0,8}$/.test(text) ? Number(text) : text);

/** @param {any} value */
const isObject = (value) => typeof value === "object" && value !== null && !Array.isArray(value);

/** @param {any} list @param {(item: any) => boolean} isValid */
const isListOf = (list, isValid) => Array.isArray(list) && list.every((item) => isObject(item) && isValid(item));

/** @param {any} endpoint */
const isEndpoint = ({ protocol, probe, dips }) =>
  typeof protocol === "string" && (probe === "none" || isObject(probe ?? {}))
  && isListOf(dips, ({ dip }) => typeof dip === "string");

/** @param {string} text @returns {Vip | undefined} undefined unless the form can show it */
export function parseVip(text) {
  try {
    const vip = JSON.parse(text);
    return isObject(vip) && isListOf(vip.endpoints ?? [], isEndpoint) ? vip : undefined;
  } catch {
    return undefined;
  }
}

/**
 * Prefers the pool "default", and one that admits the tenant and has addresses left.
 * @param {{pool: string, tenants: string[], usage: {free: number}[]}[]} pools @param {string} tenant
 */
export function preferredPool(pools, tenant = "default") {
  const withRoom = pools.filter(({ usage }) => usage.some(({ free }) => free > 0));
  // Only operators see a pool without tenants, and they may use it for any tenant.
  const admitting = withRoom.filter(({ tenants }) => tenants.length === 0 || tenants.includes("*") || tenants.includes(tenant));
  const usable = admitting.length > 0 ? admitting : withRoom;
  return (usable.find(({ pool }) => pool === "default") ?? usable.at(0) ?? pools.at(0))?.pool;
}

/**
 * A VIP without a pool has a blank address, which the user fills in.
 * @param {Vip} vip @param {string | undefined} pool
 */
export const withPool = (vip, pool) =>
  (pool ? withFields(vip, { pool, vip: undefined }) : { ...withFields(vip, { pool: undefined }), vip: "" });

/**
 * A VIP without an address and backends must name its family. It gets the first one of which its pool has an address left.
 * @param {Vip} vip @param {{pool: string, usage: {family: string, free: number}[]}[]} pools
 */
export function withFamily(vip, pools) {
  const hasBackends = vip.vm || vip.snat || vip.endpoints?.some(({ dips }) => dips.length);
  if (vip.vip !== undefined || vip.family || hasBackends || (vip.private ?? "auto") !== "auto") return vip;
  const usage = pools.find(({ pool }) => pool === vip.pool)?.usage ?? [];
  return { ...vip, family: (usage.find(({ free }) => free > 0) ?? usage.at(0))?.family ?? "ipv4" };
}

/** A private VIP takes its address from its network. @param {Vip} vip @param {string} address "" for a free one */
export const withPrivateAddress = (vip, address) => withFields(vip, { private: address || "auto", pool: "", vip: "" });

/** @param {Vip} vip @param {string | undefined} pool @returns {Vip} */
export const withPublicAddress = (vip, pool) =>
  (vip.private === undefined ? vip : withPool(withFields(vip, { private: "" }), pool));

/**
 * An address means something else in another network, so the backends go.
 * @param {Vip} vip @param {string} network "" for none @param {string | undefined} pool for a VIP that was private
 */
export function withNetwork(vip, network, pool) {
  const endpoints = vip.endpoints?.map((endpoint) => ({ ...endpoint, dips: [] }));
  return withFields(network ? vip : withPublicAddress(vip, pool), { in: network, endpoints });
}

/** @param {string} tenant @param {string | undefined} pool */
export const newVip = (tenant, pool) => addEndpoint(withPool({ name: "web", tenant }, pool));

/** @param {string} tenant @param {string | undefined} pool */
export const newFloatingIp = (tenant, pool) => withPool({ name: "floating", tenant, reserved: true }, pool);

/** Whether it belongs to a VM as a whole, or waits for one. @param {Vip} vip */
export const isFloating = (vip) => Boolean(vip.vm || (vip.reserved && !vip.endpoints?.length));

/** Whether something other than its VM ties it to its network, or to none. @param {Vip} vip */
export const hasFixedNetwork = (vip) => Boolean(vip.endpoints?.length || vip.private);

/**
 * Without a VM, the tenant keeps the address as a reservation.
 * @param {Vip} vip @param {{dip: string, network?: string} | undefined} vm @param {Vip | undefined} stored
 */
export const withVm = (vip, vm, stored) =>
  withFields(vip, {
    vm: vm && { ...stored?.vm, ...vip.vm, dip: vm.dip },
    in: hasFixedNetwork(vip) ? vip.in : vm?.network,
    reserved: !vm || stored?.reserved,
  });

/** @param {Endpoint["port"]} port */
const nameOf = (port = "") => ({ 80: "http", 443: "https" })[port] ?? `port${port}`;

/** The new endpoint gets a free port, and the backends and access lists of the last one. @param {Vip} vip @returns {Vip} */
export function addEndpoint({ endpoints = [], ...rest }) {
  let port = 80;
  while (endpoints.some((other) => other.port === port || other.name === nameOf(port))) {
    port = port === 80 ? 443 : Math.max(8080, port + 1);
  }
  const dips = (endpoints.at(-1)?.dips ?? []).map(({ dip, backup }) => ({ dip, port, ...(backup && { backup }) }));
  const added = { name: nameOf(port), protocol: "tcp", port, dips };
  const lists = Object.entries(endpoints.at(-1) ?? {}).filter(([name]) => name === "allow" || name === "deny");
  return { ...rest, endpoints: [...endpoints, { ...added, ...Object.fromEntries(lists) }] };
}

/** @param {Vip} vip @param {number} index @param {Endpoint | undefined} endpoint undefined removes it */
export function withEndpoint(vip, index, endpoint) {
  const endpoints = (vip.endpoints ?? []).flatMap((other, i) => (i === index ? endpoint ?? [] : other));
  return withFields(vip, { endpoints: endpoints.length ? endpoints : undefined });
}

/** Whether its backends have ports of their own. @param {Endpoint} endpoint */
export const translatesPort = ({ protocol, ports, as_is }) => protocol !== "any" && ports === undefined && !as_is;

/** The port that all backends share, if there is one. @param {{port?: number | string | null}[]} dips */
export const sharedPort = (dips) => (dips.every(({ port }) => port === dips[0].port) ? dips.at(0)?.port : undefined);

/** @param {Endpoint} endpoint @param {Backend["port"]} port */
export const withBackendPort = (endpoint, port) =>
  ({ ...endpoint, dips: endpoint.dips.map((backend) => withFields(backend, { port })) });

/** @param {Endpoint} endpoint */
const withoutStrayPorts = (endpoint) =>
  (translatesPort(endpoint) || endpoint.as_is ? endpoint : withBackendPort(endpoint, undefined));

/** @param {Endpoint} endpoint @param {string} text a port, a range or "all" */
export function withPorts(endpoint, text) {
  if (/^\d+-|^all$/.test(text)) return withoutStrayPorts(withFields(endpoint, { port: "", ports: text }));
  return withFields(endpoint, { port: numberOf(text), ports: "" });
}

/**
 * Changes the ports of an endpoint that is not stored yet. Its name and its backends' ports follow, unless the user has chosen others.
 * @param {Endpoint} endpoint @param {string} text @param {Endpoint[]} others of its VIP
 */
export function withFollowingPorts(endpoint, text, others) {
  const changed = withPorts(endpoint, text);
  const usual = nameOf(endpoint.ports ?? endpoint.port);
  const name = [usual, unusedName(usual, others)].includes(endpoint.name) ? unusedName(nameOf(text), others) : endpoint.name;
  const follows = translatesPort(changed) && endpoint.dips.every(({ port }) => port === endpoint.port);
  return { ...(follows ? withBackendPort(changed, changed.port) : changed), name };
}

/**
 * A probe that only connects to the endpoint's TCP port goes away with that port, and so does balancing by load.
 * @param {Endpoint} endpoint @param {string} protocol
 */
export function withProtocol(endpoint, protocol) {
  const changed = { ...endpoint, protocol };
  if (protocol !== "tcp" && endpoint.probe?.type === "tcp" && !endpoint.probe.port) delete changed.probe;
  if (protocol !== "tcp") delete changed.balance;
  return withoutStrayPorts(protocol === "any" ? withFields(changed, { port: "", ports: "" }) : changed);
}

/**
 * Drops the fields that the type refuses. The arrow keys pass through other types, so the stored probe's fields come
 * back.
 * @param {Endpoint} endpoint @param {string} type empty omits the probe @param {Endpoint | undefined} stored
 */
export function withProbeType(endpoint, type, stored) {
  if (!type || type === "none") return withFields(endpoint, { probe: type ? { type } : undefined });
  /** @param {Probe | undefined} probe */
  const accepted = (probe) => Object.entries(probe?.type ? probe : {}).filter(([name]) =>
    PROBE_FIELDS[type]?.includes(name) || !Object.values(PROBE_FIELDS).flat().includes(name));
  const fields = Object.fromEntries([...accepted(stored?.probe), ...accepted(endpoint.probe)]);
  return { ...endpoint, probe: { ...fields, type } };
}

/**
 * Adds a backend, or removes it. One that the stored endpoint has comes back with its fields.
 * @param {Endpoint} endpoint @param {string} dip @param {Endpoint | undefined} stored
 * @param {Backend["port"]} firstPort is used if the endpoint has no backend to copy it from
 */
export function toggleBackend(endpoint, dip, stored, firstPort) {
  const others = endpoint.dips.filter((backend) => backend.dip !== dip);
  if (others.length < endpoint.dips.length) return { ...endpoint, dips: others };
  const old = stored?.dips.find((backend) => backend.dip === dip);
  const ownPort = sharedPort(stored?.dips ?? []) === undefined && old?.port;
  const port = ownPort || others.at(-1)?.port || firstPort || old?.port || endpoint.port;
  const added = withFields({ ...old, dip }, { port: translatesPort(endpoint) ? port : undefined });
  return { ...endpoint, dips: [...others, added] };
}

/** @param {Endpoint} endpoint @param {number} index @param {Partial<Backend>} fields */
export const withBackend = (endpoint, index, fields) =>
  ({ ...endpoint, dips: endpoint.dips.map((backend, i) => (i === index ? withFields(backend, fields) : backend)) });

/** The endpoint that a path such as "endpoints[2].port" leads into. @param {string | undefined} path */
export function endpointIndexOf(path) {
  const index = /^endpoints\[(\d+)\]/.exec(path ?? "")?.[1];
  return index === undefined ? undefined : Number(index);
}
