// SPDX-License-Identifier: MIT
//
// dom.js - describes elements, and makes the document match the description.
//
// Strings only ever become text nodes or attribute values, so the text of a
// run cannot become markup. Elements are reused by position, so they keep the
// focus and receive clicks while the picture moves.

/* exported h, patch, textOf, shorten, keyButton, facts */

class Tag {
  constructor(name, props, children) {
    this.name = name;
    this.props = props;
    this.children = children;
  }
}

/** Describes an element: h("p.note", { title: "a" }, "text", h("br")). */
function h(selector, ...rest) {
  const [name, ...classes] = selector.split(".");
  const props = rest[0] && rest[0].constructor === Object && !rest[0].$bytes
    ? rest.shift() : {};
  if (props.class) classes.push(props.class);
  props.class = classes.join(" ") || undefined;
  return new Tag(name, props, rest.flat(3));
}

/** Text that is not UTF-8 arrives as { $bytes: "00ff" }. */
function textOf(value) {
  if (value === undefined || value === null || value === false) return "";
  return value.$bytes ? "0x" + value.$bytes : String(value);
}

function shorten(value, most) {
  const letters = Array.from(textOf(value).slice(0, 2 * most + 2));
  return letters.length > most ? letters.slice(0, most - 1).join("") + "…"
    : letters.join("");
}

function setProps(node, old, props) {
  for (const name of Object.keys({ ...old, ...props })) {
    const value = props[name];
    if (value === old[name] || name === "key") continue;
    if (name.startsWith("on") || name === "value") node[name] = value;
    else if (value === undefined || value === false) node.removeAttribute(name);
    else node.setAttribute(name, textOf(value));
  }
}

function nodeFor(parent, old, child) {
  if (!(child instanceof Tag)) {
    const text = textOf(child);
    if (!old || old.tag) return document.createTextNode(text);
    if (old.data !== text) old.data = text;
    return old;
  }
  if (old && old.tag === child) return old;
  const fits = old && old.tag && old.tag.name === child.name
    && old.tag.props.key === child.props.key;
  const node = fits ? old : document.createElementNS(child.name === "svg"
    ? "http://www.w3.org/2000/svg" : parent.namespaceURI, child.name);
  patch(node, child.children);
  setProps(node, fits ? old.tag.props : {}, child.props);
  node.tag = child;
  return node;
}

/** Gives 'parent' these children. Changing the prop 'key' renews a child. */
function patch(parent, children) {
  children.forEach((child, i) => {
    const old = parent.childNodes[i], node = nodeFor(parent, old, child);
    if (!old) parent.append(node);
    else if (node !== old) old.replaceWith(node);
  });
  while (parent.childNodes.length > children.length) parent.lastChild.remove();
}

/** A button that shows its key. ClusterView.onKey presses it. */
function keyButton(label, key, onclick, props) {
  return h("button", { type: "button", "data-key": key, onclick, ...props },
    label, key && h("kbd", { "aria-hidden": "true" }, key));
}

/** A list of [name, value], without the empty values. */
function facts(pairs) {
  return h("dl", pairs.filter(pair => pair && textOf(pair[1]) !== "")
    .map(([name, value]) => [h("dt", textOf(name)), h("dd", textOf(value))]));
}
