// A form for the body of any operation, built from the API's description. A field that the API gains appears here
// without a change.

import { h } from "../../base/dom.js";
import { capital, label } from "../../base/format.js";
import { Poll } from "../../data/poll.js";
import { Fields } from "../../widgets/fields.js";
import { icon } from "../../widgets/icons.js";
import { loaded, prose } from "../../widgets/parts.js";
import { numberOf, withFields } from "../vips/document.js";

/** @import {Child} from "../../base/dom.js" */

/**
 * The part of JSON Schema that the description uses for bodies.
 * @typedef {{type?: string, description?: string, enum?: string[], anyOf?: Schema[], items?: Schema, maxItems?: number,
 *   properties?: Record<string, Schema>, required?: string[], $ref?: string}} Schema
 */

/**
 * What the description does not say about a field. All of it is optional.
 * @typedef {object} Look
 * @property {string} [title]
 * @property {string} [hint] replaces the field's description
 * @property {string} [placeholder] what an empty value means
 * @property {Record<string, string>} [options] values and their texts
 * @property {boolean} [isHidden]
 * @property {string} [item] of a list: the noun for one item
 * @property {unknown} [fresh] of a list: a new item
 */

export class SchemaForm extends Fields {
  // The description does not list its own path.
  #description = new Poll(/** @type {any} */ ("/v1/openapi.json"), () => (this.#isShown ? {} : null), { once: true });
  #isShown = false;
  #operation;
  #looks;
  /** @type {Record<string, Schema>} */
  #schemas = {};

  /**
   * @param {import("../../data/api.js").Method} method
   * @param {keyof import("../../data/api.js").Paths} path
   * @param {Record<string, Look | undefined>} looks by a field's path without indexes, such as "rules.ports"
   */
  constructor(method, path, looks) {
    super();
    this.#operation = { method, path };
    this.#looks = looks;
  }

  /** @param {Schema} schema */
  #resolve(schema) {
    return this.#schemas[schema.$ref?.split("/").at(-1) ?? ""] ?? schema;
  }

  /** @param {string} path */
  #lookOf(path) {
    return this.#looks[path.replace(/\[\d+\]/g, "")] ?? {};
  }

  /**
   * @param {Schema} schema @param {string} path @param {any} value @param {(value: any) => void} change
   * @param {boolean} isRequired
   */
  #field(schema, path, value, change, isRequired) {
    const look = this.#lookOf(path);
    const { title = label(path.replace(/.*\./, "")), placeholder } = look;
    // In the items of a list, hints would repeat.
    const hint = !path.includes("[") && prose(look.hint ?? capital(schema.description ?? "").replace(/[^.]$/, "$&."));
    const forms = schema.anyOf ?? [schema];
    const words = forms.find((form) => form.enum)?.enum?.map((word) => [word, label(word)]).filter(([, text]) => text !== placeholder);
    const options = look.options ?? (words && Object.fromEntries(words));
    /** @param {string} text */
    const set = (text) => change(forms.some(({ type }) => type === "integer") ? numberOf(text) : text);

    if (look.isHidden) return null;
    if (schema.items) return this.#list(schema, path, value ?? [], (list) => change(list.length || isRequired ? list : undefined), title, hint);
    if (schema.properties) return h("fieldset.picker", { key: title }, h("legend", {}, title), this.#object(schema, path, value ?? {}, change));
    if (schema.type === "boolean") {
      return h("div.flag", { key: title },
        h("label.choice", {}, h("input", {
          type: "checkbox", ...this.marks(path), checked: Boolean(value), onchange: ({ target }) => change(target.checked || undefined),
        }), title),
        this.error(path) ?? h("small", {}, hint));
    }
    if (!options) return this.input(title, path, value, set, { placeholder }, hint);
    return this.select(title, path, String(value ?? ""), isRequired ? options : { "": placeholder ?? "Default", ...options }, set, hint);
  }

  /** @param {Schema} schema @param {string} path @param {any} object @param {(object: any) => void} change @returns {Child} */
  #object({ properties = {}, required = [] }, path, object, change) {
    const entries = Object.entries(properties);
    // A list takes a whole row, so the single values of an item come first and share theirs.
    if (path) entries.sort(([, a], [, b]) => Number(Boolean(a.items)) - Number(Boolean(b.items)));
    return h(path ? "div.inputs" : "div.inputs.roomy", {}, entries.map(([name, schema]) =>
      this.#field(schema, path ? `${path}.${name}` : name, object[name],
        (value) => change(withFields(object, { [name]: value })), required.includes(name))));
  }

  /**
   * @param {Schema} schema @param {string} path @param {unknown[]} list @param {(list: unknown[]) => void} change
   * @param {string} title @param {Child} hint
   */
  #list({ items: given = {}, maxItems = Infinity }, path, list, change, title, hint) {
    const items = this.#resolve(given);
    const { item: noun = "item", placeholder, fresh = items.properties ? {} : "" } = this.#lookOf(path);
    const add = () => {
      change([...list, fresh]);
      this.focus([`${path}[${list.length}]`, ...Object.keys(items.properties ?? {}).slice(0, 1)].join("."));
    };
    const rows = list.map((value, i) => {
      const [at, name] = [`${path}[${i}]`, `${noun} ${i + 1}`];
      /** @param {unknown} changed */
      const set = (changed) => change(list.map((other, k) => (k === i ? changed : other)));
      const remove = () => {
        change(list.filter((_, k) => k !== i));
        this.focus(path);
      };
      return h("li", { key: `${i} of ${list.length}` },
        items.properties
          ? h("div", { role: "group", "aria-label": capital(name), id: `field-${at}`, tabindex: -1 }, this.#object(items, at, value, set))
          : this.textBox(at, value, set, { "aria-label": capital(name), placeholder }),
        h("button.quiet", { title: `Remove ${name}`, "aria-label": `Remove ${name}`, onclick: remove }, icon("close")),
        this.error(at));
    });
    return h("fieldset.picker", { key: title, id: `field-${path}`, tabindex: -1 },
      h("legend", {}, title),
      this.error(path) ?? h("small", {}, hint),
      rows.length > 0 && h("ul.items", {}, rows),
      list.length < maxItems && h("div", { key: "add" }, h("button.quiet", { onclick: add }, icon("plus"), `Add ${/^[aeiou]/.test(noun) ? "an" : "a"} ${noun}`)));
  }

  /** Describes one field of the body, or all of them if `at` is empty. @param {string} at @param {any} value @param {(value: any) => void} change */
  part(at, value, change) {
    const { method, path } = this.#operation;
    this.#isShown = true;
    this.#description.refresh(false);
    return loaded(this.#description, (/** @type {any} */ { paths, components }) => {
      this.#schemas = components.schemas;
      const body = this.#resolve(paths[path][method].requestBody.content["application/json"].schema);
      if (!at) return this.#object(body, "", value, change);
      return this.#field(at.split(".").reduce((parent, name) => parent.properties?.[name] ?? {}, body), at, value, change, false);
    });
  }

  /** @param {import("../../data/drafts.js").Draft} draft @param {(document: any) => void} change @returns {Child} */
  describe({ text }, change) {
    return this.part("", JSON.parse(text), change);
  }
}
