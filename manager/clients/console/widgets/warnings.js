// The warnings of changes and their dry runs. The editor and the dialog that confirms a change show them, so no view has to.

import { h } from "../base/dom.js";
import { replaceAddresses, sentence } from "../base/format.js";
import { nameOf } from "../data/names.js";
import { notice, prose } from "./parts.js";

/** @import {Shapes} from "../data/api.js" */
/** @typedef {Shapes["Advice"] & {plan?: Shapes["Plan"]}} Answer */

/** A warning may be about one of a VM's addresses, so it keeps them beside the names. @param {string} text */
const besideNames = (text) => replaceAddresses(text, (address) => {
  const name = nameOf(address);
  return name && !text.includes(`VM ${name} `) ? `${name} (${address})` : address;
});

/** @param {Answer[]} answers */
const warningsOf = (answers) => new Set(answers.flatMap(({ warnings = [] }) => warnings));

/** @param {Answer[]} answers @param {Answer[]} seen those whose warnings the user has read already */
export function warningNotice(answers, seen = []) {
  // A network's private addresses may equal the addresses of others, and a pool's warnings have the names already.
  const rename = answers.some(({ plan }) => plan?.networks?.length || plan?.pools?.length) ? String : besideNames;
  const known = warningsOf(seen);
  const texts = [...warningsOf(answers)].filter((text) => !known.has(text));
  return texts.length > 0 && notice("warn", texts.map((text) => h("p", {}, prose(rename(sentence(text))))));
}
