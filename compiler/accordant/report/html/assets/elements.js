// Making elements. Text becomes text nodes, here and nowhere else, so data is never markup.

const SVG = "http://www.w3.org/2000/svg";

/** What is invisible, or turns the direction of what follows: shown by its number instead. */
const HIDDEN = /[\u0000-\u0008\u000b-\u001f\u007f-\u009f\u061c\u200b-\u200f\u202a-\u202e\u2060-\u2069\ufeff]/g;

/**
 * Return a text in which nothing is hidden.
 * @param {string} text
 */
function visible(text) {
  return text.replace(HIDDEN, (c) => `⟨U+${c.charCodeAt(0).toString(16).toUpperCase().padStart(4, "0")}⟩`);
}

/** @typedef {Node | string | null | undefined | false} Child */

/**
 * Return a new HTML element. An attribute that is false or undefined is left out; `on…` is a listener.
 * @template {keyof HTMLElementTagNameMap} K
 * @param {K} tag
 * @param {Record<string, unknown>} [attributes]
 * @param {...Child} children
 * @returns {HTMLElementTagNameMap[K]}
 */
function make(tag, attributes = {}, ...children) {
  const element = document.createElement(tag);
  decorate(element, attributes);
  fill(element, children);
  return element;
}

/**
 * Return a new SVG element.
 * @template {keyof SVGElementTagNameMap} K
 * @param {K} tag
 * @param {Record<string, unknown>} [attributes]
 * @param {...Child} children
 * @returns {SVGElementTagNameMap[K]}
 */
function draw(tag, attributes = {}, ...children) {
  const element = document.createElementNS(SVG, tag);
  decorate(element, attributes);
  fill(element, children);
  return element;
}

/**
 * @param {Element} element
 * @param {Record<string, unknown>} attributes
 */
function decorate(element, attributes) {
  for (const [name, value] of Object.entries(attributes)) {
    if (name.startsWith("on")) {
      element.addEventListener(name.slice(2), /** @type {EventListener} */ (value));
    } else if (value !== false && value !== undefined && value !== null) {
      element.setAttribute(name, value === true ? "" : visible(String(value)));
    }
  }
}

/**
 * @param {Element} element
 * @param {Child[]} children
 */
function fill(element, children) {
  for (const child of children) {
    if (child) element.append(typeof child === "string" ? visible(child) : child);
  }
}

/**
 * Replace parts of an element. The focus passes to the part that is in the place of the one that had it.
 * @param {HTMLElement} root
 * @param {() => void} change
 */
function keepingFocus(root, change) {
  const old = document.activeElement;
  const kind = old && root.contains(old) ? [old.localName, ...[...old.classList].slice(0, 1)].join(".") : "";
  const index = old && kind ? [...root.querySelectorAll(kind)].indexOf(old) : -1;
  change();
  if (index < 0 || old === document.activeElement) return;
  const alike = [...root.querySelectorAll(kind)];
  const heir = alike[Math.min(index, alike.length - 1)] ?? root.querySelector("input, button, summary");
  if (heir instanceof HTMLElement) heir.focus({ preventScroll: true });
}

/**
 * Scroll the page as little as it takes to have a part in sight, clear of its section's sticky panels.
 * @param {Element} part
 */
function keepInSight(part) {
  const panels = [...(part.closest("section")?.querySelectorAll(".bar, .heads, .moment, .choose, .about") ?? [])];
  const sticky = panels.filter((panel) => getComputedStyle(panel).position === "sticky");
  if (!sticky.length || sticky.some((panel) => panel.contains(part))) return;
  const above = sticky.filter((panel) => panel.matches(".bar, .heads"));
  const sheet = sticky.find((panel) => getComputedStyle(panel).bottom === "0px");
  const least = above.reduce((sum, panel) => sum + panel.getBoundingClientRect().height, 0);
  const most = window.innerHeight - (sheet?.clientHeight ?? 0) - 12;
  const { top, bottom } = part.getBoundingClientRect();
  if (top < least) window.scrollBy({ top: top - least });
  else if (bottom > most) window.scrollBy({ top: Math.min(bottom - most, top - least) });
}

/**
 * Return a sentence in which what stands between backticks is set as code.
 * @param {string} text
 * @returns {Child[]}
 */
function prose(text) {
  return text.split(/`([^`]+)`/).map((piece, index) => (index % 2 ? make("code", {}, piece) : piece));
}

/**
 * Return a name that may go on in the next line behind each `_`.
 * @param {string} name
 */
function breakable(name) {
  return make("span", { class: "name" }, ...name.split(/(?<=_)/).flatMap((piece) => [piece, make("wbr")]));
}

/**
 * Return a sentence that ends in names, each of which opens what it names; nothing if there are none.
 * @param {string} words
 * @param {string[]} names
 * @param {(name: string) => void} open
 */
function naming(words, names, open) {
  if (!names.length) return null;
  const links = names.map((name) => make("button", { class: "link", onclick: () => open(name) }, breakable(name)));
  return make("p", { class: "naming" }, make("span", {}, words), ...links);
}

/**
 * Return `1 step`, `2 steps`.
 * @param {number} count
 * @param {string} noun
 */
function plural(count, noun) {
  return `${count.toLocaleString("en")} ${noun}${count === 1 ? "" : "s"}`;
}
