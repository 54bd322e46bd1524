// Links to objects. An object whose page the caller cannot open stays plain text.

import { h } from "../base/dom.js";
import { UNKNOWN, withPort } from "../base/format.js";
import { href } from "../base/route.js";
import { nameOf } from "../data/names.js";
import { isTenant, seesNodes, seesVips, session } from "../data/session.js";

/** @param {string} kind @param {string} name of a network or a group: TENANT/NAME */
export function hrefOf(kind, name) {
  if (kind === "dip" || kind === "vm") return href(["dips", name]);
  if (kind === "vip" && seesVips()) return href(["vips", name]);
  if (kind === "tenant" && seesVips()) return href(["tenants", name]);
  if (kind === "network" && seesVips()) return href(["networks", ...name.split("/")]);
  if (kind === "group" && seesVips()) return href(["groups", ...name.split("/")]);
  if (kind === "pool" && seesVips()) return href(["pools", name]);
  if (kind === "token" && seesVips()) return href(["tokens"], { cursor: name });
  if (kind === "server" && seesNodes()) return href(["servers", name]);
  if (kind === "host" && seesNodes()) return href(["hosts", name]);
  if (kind === "mux" && seesNodes()) return href(["muxes", name]);
  return undefined;
}

/** @param {string} kind @param {string | null | undefined} name */
export function link(kind, name, text = name) {
  const target = name && hrefOf(kind, name);
  return target ? h("a", { href: target }, text) : h("span", {}, text || UNKNOWN);
}

/** @param {string} kind @param {string[]} names */
export const links = (kind, names) => names.map((name, i) => [i > 0 && ", ", link(kind, name)]);

/** Links to a VIP or a VM by its name, if it has one. @param {"vip" | "dip"} kind @param {string | undefined} address */
export const namedLink = (kind, address) => link(kind, address, address && (nameOf(address) ?? address));

/** Whether the caller's lists may have objects of several tenants. */
export const showsTenants = () => !isTenant() || session.caller?.tenants.length !== 1 || session.caller.tenants[0] === "*";

/** @param {string} vip @param {{protocol: string, port: number}} [endpoint] */
export const explainHref = (vip, endpoint) =>
  href(["explain"], { destination: withPort(vip, endpoint?.port), protocol: Boolean(endpoint?.port) && endpoint?.protocol });
