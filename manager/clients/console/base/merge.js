// Combines two edits of one JSON document. Items of lists are matched by their name, their address or else their
// whole value, not by their position. An endpoint is also matched by its port, so it may be renamed.

import { unusedName } from "./format.js";

/** @param {any} value */
const isObject = (value) => typeof value === "object" && value !== null && !Array.isArray(value);

/** The order of an object's fields does not matter. @param {any} a @param {any} b @returns {boolean} */
function isSame(a, b) {
  if (Array.isArray(a) && Array.isArray(b)) return a.length === b.length && a.every((item, i) => isSame(item, b[i]));
  if (!isObject(a) || !isObject(b)) return a === b;
  return Object.keys(a).length === Object.keys(b).length && Object.keys(a).every((key) => isSame(a[key], b[key]));
}

/** @param {any} endpoint */
const portOf = (endpoint) => `${endpoint?.protocol} ${endpoint?.ports ?? endpoint?.port}`;

/** @param {any} item @param {any[]} list that has it @param {any[]} base the list before the edit */
function keyOf(item, list, base) {
  if (!item?.dips) return String(item?.name ?? item?.dip ?? (item?.via && item.prefix) ?? (isObject(item) ? JSON.stringify(item) : item));
  const before = base.find((old) => old?.name === item.name) ??
    base.find((old) => portOf(old) === portOf(item) && !list.some((other) => other?.name === old.name));
  return String(before?.name ?? portOf(item));
}

/** Two new endpoints may have one name, so the later one gets a number. @param {any[]} items */
const withOwnNames = (items) => items.map((item, i) =>
  (item?.dips && items.slice(0, i).some(({ name }) => name === item.name) ? { ...item, name: unusedName(item.name, items) } : item));

/** @param {any} value @param {any} base @returns {Map<string, unknown> | undefined} undefined if two items of a list have one key */
function partsOf(value, base) {
  if (!Array.isArray(value)) return new Map(Object.entries(value));
  const parts = new Map(value.map((item) => [keyOf(item, value, base), item]));
  return parts.size === value.length ? parts : undefined;
}

/**
 * @param {unknown} base what both began with
 * @param {unknown} first it wins where both have changed a value differently
 * @param {unknown} second
 * @returns {{merged: unknown, conflicts: string[]}} with paths such as "endpoints[web].port"
 */
export function merge(base, first, second, path = "") {
  if (isSame(second, base) || isSame(first, second)) return { merged: first, conflicts: [] };
  if (isSame(first, base)) return { merged: second, conflicts: [] };
  const isList = Array.isArray(first);
  const versions = [base ?? (isList ? [] : {}), first, second];
  const [before, ours, theirs] = versions.every(isList ? Array.isArray : isObject) ? versions.map((version) => partsOf(version, versions[0])) : [];
  if (!before || !ours || !theirs) return { merged: first, conflicts: [path] };

  const parts = [...new Set([...ours.keys(), ...theirs.keys()])].map((key) => {
    const inner = isList ? `${path}[${key}]` : `${path}${path && "."}${key}`;
    return { key, ...merge(before.get(key), ours.get(key), theirs.get(key), inner) };
  });
  const kept = new Map(parts.filter(({ merged }) => merged !== undefined).map(({ key, merged }) => [key, merged]));
  return {
    merged: isList ? withOwnNames([...kept.values()]) : Object.fromEntries(kept),
    conflicts: parts.flatMap(({ conflicts }) => conflicts),
  };
}
