// Lists the hits on search.html, and marks the query on the page that a hit leads to. The manual is small, so each search reads all its text.
// This is a classic script, because a page under file:// may not load a module.
"use strict";

/**
 * @typedef {{anchor: string, heading: string, terms: string[], text: string}} Section `terms` are the first cells of its tables.
 * @typedef {{url: string, title: string, topic: string, weight: number, sections: Section[]}} Page `topic` is its row on the front page.
 * @typedef {{words: RegExp[], phrase: RegExp, whole: RegExp, any: RegExp}} Query
 * @typedef {{page: Page, section: Section, score: number}} Hit
 */

const MAX_HITS = 50;
const EXCERPT_BEFORE = 60;
const EXCERPT_LENGTH = 240;
const WORD_START = "(?<![a-z0-9])";
const SEPARATOR = "[^a-z0-9]{0,3}"; // so that "back up" finds "backup", and "no route" finds `drop_no_route`
const FILLERS = new Set("a an can do does how i is my the to what why".split(" ")); // a question has them, but its answer need not

/** A word matches its other forms, and longer words that begin with it. @param {string} word */
function patternOfWord(word) {
  const stem = word.replace(/(?<=...)(e[sd]?|ing)$|(?<=.[^s])s$/, "");
  return stem === word ? `${word}(?:e[sd]|ing|s)?` : `${stem}(?:e[sd]?|ing|s|(?![a-z]))`;
}

/** @param {string} text @returns {Query | null} */
function parseQuery(text) {
  const typed = text.toLowerCase().match(/[a-z0-9]+/g);
  if (!typed) return null;
  const essential = typed.filter((word) => !FILLERS.has(word));
  const words = (essential.length > 0 ? essential : typed).map(patternOfWord);
  const phrase = typed.map(patternOfWord).join(SEPARATOR);
  return {
    words: words.map((word) => new RegExp(WORD_START + word, "gi")),
    phrase: new RegExp(WORD_START + phrase, "gi"),
    whole: new RegExp(`^[^a-z0-9]*${phrase}[^a-z0-9]*$`, "gi"),
    any: new RegExp(`${WORD_START}(?:${words.join("|")})`, "gi"),
  };
}

/** @param {RegExp} pattern @param {string} text */
const countMatches = (pattern, text) => text.match(pattern)?.length ?? 0;

/** Rates a title, a heading or a term. @param {Query} query @param {string} name */
function scoreName(query, name) {
  if (countMatches(query.whole, name)) return 1.5;
  if (countMatches(query.phrase, name)) return 1;
  const share = query.words.filter((word) => countMatches(word, name)).length / query.words.length;
  return 0.8 * share ** 2;
}

/** Returns 0 unless the section and its page's subject have all the words. @param {Query} query @param {Page} page @param {Section} section */
function scoreSection(query, page, section) {
  const text = `${section.heading} ${section.text}`;
  const nPhrases = countMatches(query.phrase, text);
  if (nPhrases === 0 && !query.words.every((word) => countMatches(word, `${page.title} ${page.topic} ${text}`))) return 0;
  const term = Math.max(0, ...section.terms.map((name) => scoreName(query, name)));
  return 0.5 + (nPhrases > 0 ? 3 : 0) + Math.log2(1 + nPhrases) + 5 * scoreName(query, section.heading) + 2 * term ** 3;
}

/** Returns the best section of each page that matches, the best page first. @param {Query} query @param {Page[]} pages */
function findHits(query, pages) {
  /** @type {Hit[]} */
  const hits = [];
  for (const page of pages) {
    const scores = page.sections.map((section) => scoreSection(query, page, section));
    const best = Math.max(0, ...scores);
    if (best === 0) continue;
    const breadth = Math.log2(scores.filter((score) => score > 1).length || 1);
    const subject = 8 * scoreName(query, page.title) + 3 * scoreName(query, page.topic);
    const isAboutQuery = countMatches(query.phrase, page.title) > 0; // then the reader begins at the top
    hits.push({ page, section: page.sections[isAboutQuery ? 0 : scores.indexOf(best)], score: page.weight * (best + breadth + subject) });
  }
  return hits.sort((a, b) => b.score - a.score);
}

/** The whole phrase if the text has it, or else its words. @param {Query} query @param {string} text */
const patternFor = (query, text) => (countMatches(query.phrase, text) ? query.phrase : query.any);

/** Splits a text into plain and marked parts. @param {RegExp} pattern @param {string} text */
function markMatches(pattern, text) {
  return text.split(new RegExp(`(${pattern.source})`, "i")).map((part, i) => (i % 2 ? createElement("mark", part) : part));
}

/** @param {string} tag @param {(Node | string)[]} children */
function createElement(tag, ...children) {
  const element = document.createElement(tag);
  element.append(...children);
  return element;
}

/** @param {Query} query @param {string} text */
function excerptOf(query, text) {
  const pattern = patternFor(query, text);
  const start = text.lastIndexOf(" ", Math.max(0, text.search(pattern) - EXCERPT_BEFORE)) + 1;
  const end = text.indexOf(" ", start + EXCERPT_LENGTH);
  const excerpt = end < 0 ? text.slice(start) : `${text.slice(start, end)} …`;
  return markMatches(pattern, start > 0 ? `… ${excerpt}` : excerpt);
}

/** @param {string} text @param {Page[]} pages */
function showHits(text, pages) {
  const query = parseQuery(text);
  const hits = query ? findHits(query, pages) : [];
  const items = query ? hits.slice(0, MAX_HITS).map(({ page, section }) => {
    const link = createElement("a", section.heading === page.title ? page.title : `${page.title} › ${section.heading}`);
    link.setAttribute("href", `${page.url}?${new URLSearchParams({ q: text })}#${section.anchor}`);
    const folder = createElement("small", page.url.split("/")[0]);
    return createElement("li", link, " ", folder, createElement("p", ...excerptOf(query, section.text)));
  }) : [];
  let count = `${hits.length} pages match.`;
  if (hits.length > MAX_HITS) count += ` These are the best ${MAX_HITS}.`;
  if (hits.length === 1) count = "One page matches.";
  if (hits.length === 0) count = query ? "No page has all these words." : "Type a word, a command or a name.";
  document.getElementById("_hits")?.replaceChildren(...items);
  document.getElementById("_count")?.replaceChildren(count);
}

/** Marks the query in the section of a heading. A row far down a table also has to be scrolled to. @param {Query} query @param {Element} heading */
function markSection(query, heading) {
  const blocks = [heading];
  for (let next = heading.nextElementSibling; next && !next.id; next = next.nextElementSibling) blocks.push(next);
  const pattern = patternFor(query, blocks.map((block) => block.textContent).join(" "));
  for (const element of blocks.flatMap((block) => [block, ...block.querySelectorAll("*")])) {
    for (const node of [...element.childNodes]) {
      if (node instanceof Text && countMatches(pattern, node.data)) node.replaceWith(...markMatches(pattern, node.data));
    }
  }
  const first = document.querySelector("main mark");
  if (first && first.getBoundingClientRect().bottom > innerHeight) first.scrollIntoView({ block: "center" });
}

function startSearch() {
  const input = /** @type {HTMLInputElement} */ (document.getElementById("_query"));
  const pages = /** @type {{searchIndex?: Page[]}} */ (window).searchIndex;
  input.value = new URLSearchParams(location.search).get("q") ?? "";
  if (pages) {
    input.addEventListener("input", () => {
      history.replaceState(null, "", `?${new URLSearchParams({ q: input.value })}`);
      showHits(input.value, pages);
    });
    input.focus();
    showHits(input.value, pages);
    return;
  }
  const query = parseQuery(input.value);
  const heading = document.querySelector("main :target");
  if (query && heading) markSection(query, heading);
}

// By then the browser has scrolled to the anchor.
addEventListener("load", startSearch);
document.querySelector(".menu [aria-current]")?.scrollIntoView({ block: "nearest" });
