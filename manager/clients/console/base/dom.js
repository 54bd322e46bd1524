// Views describe the page with h(), and redraw() changes only what differs from the last description. Elements therefore keep their focus,
// selection, scroll position and typed text. Strings always become text nodes: nothing here parses HTML.

/** @typedef {Record<string, string | number | boolean | null | undefined | ((event: any) => unknown)>} Props */
/** @typedef {{tag: string, props: Props, children: (Tag | string)[]}} Tag */
/** @typedef {Tag | string | number | false | null | undefined | Children} Child */
/** @typedef {{[index: number]: Child, length: number}} Children */

const SVG = "http://www.w3.org/2000/svg";

/** @type {WeakMap<Node, Tag>} */
const drawn = new WeakMap();
let draw = () => {};
let isDue = false;

/**
 * An absent child becomes an empty text, so that its siblings keep their positions.
 * @param {Child} child
 * @returns {(Tag | string)[]}
 */
function flatten(child) {
  if (Array.isArray(child)) return child.flatMap(flatten);
  if (child === false || child === null || child === undefined) return [""];
  return [typeof child === "object" ? /** @type {Tag} */ (child) : String(child)];
}

/**
 * @param {string} selector a tag and its classes: "td.number"
 * @param {Props} props attributes, handlers such as `onclick`, and the `key` that identifies an element among its siblings
 * @param {Child[]} children
 * @returns {Tag}
 */
export function h(selector, props = {}, ...children) {
  const [tag, ...classes] = selector.split(".");
  if (props.class) classes.push(String(props.class));
  return { tag, props: { ...props, class: classes.join(" ") || null }, children: flatten(children) };
}

/** @param {Element} element @param {Tag} tag */
function update(element, tag) {
  const before = drawn.get(element)?.props ?? {};
  drawn.set(element, tag);
  patch(element, tag.children); // First, because a select needs its options before its value.
  for (const name of Object.keys({ ...before, ...tag.props })) {
    const value = tag.props[name];
    if (name === "key" || value === before[name]) continue;
    if (name.startsWith("on") || name === "value" || name === "checked") Reflect.set(element, name, value ?? null);
    else if (value === false || value === null || value === undefined) element.removeAttribute(name);
    else element.setAttribute(name, value === true ? "" : String(value));
  }
}

/** @param {Tag | string | undefined} tag @param {number} index */
const identity = (tag, index) => (typeof tag === "object" ? `${tag.tag} ${tag.props.key ?? `#${index}`}` : `#${index}`);

/** @param {Element} parent @param {Tag | string} child @returns {ChildNode} */
function create(parent, child) {
  if (typeof child === "string") return document.createTextNode(child);
  return child.tag === "svg" || parent.namespaceURI === SVG ? document.createElementNS(SVG, child.tag) : document.createElement(child.tag);
}

/** @param {Element} parent @param {(Tag | string)[]} children */
function patch(parent, children) {
  const present = [...parent.childNodes];
  const unused = new Map(present.map((node, index) => [identity(drawn.get(node), index), node]));
  const wanted = new Set(children.map((child, index) => {
    const node = unused.get(identity(child, index)) ?? create(parent, child);
    unused.delete(identity(child, index));
    if (typeof child !== "string") update(/** @type {Element} */ (node), child);
    else if (node.nodeValue !== child) node.nodeValue = child;
    return node;
  }));
  for (const node of present) if (!wanted.has(node)) node.remove();
  let next = parent.firstChild;
  for (const node of wanted) {
    // Moving an element would take its focus, so its siblings move around it.
    if (node === next || node.contains(document.activeElement)) next = node.nextSibling;
    else parent.insertBefore(node, next);
  }
}

/** @param {Element} root @param {() => Child} describe */
export function mount(root, describe) {
  draw = () => patch(root, flatten(describe()));
  draw();
}

export function redraw() {
  if (isDue) return;
  isDue = true;
  queueMicrotask(() => {
    isDue = false;
    draw();
  });
}

/** Redraws at once, and returns an element of the result. @param {string} id */
export function drawAndFind(id) {
  draw();
  return document.getElementById(id);
}
