// Builds elements and updates them in place. Strings only ever become text nodes and attribute
// values, so no text from the cluster can become markup.

export const byId = (id) => document.getElementById(id);

// h builds an element from a name such as 'span.chip.bad'. Attributes and children that are null,
// undefined or false are left out. The attribute key identifies a child among its siblings.
export function h(name, attributes, ...children) {
  const [tag, ...classes] = name.split('.');
  const element = document.createElement(tag);
  if (classes.length) element.className = classes.join(' ');
  for (const [attribute, value] of Object.entries(attributes ?? {})) {
    if (present(value)) element.setAttribute(attribute === 'key' ? 'data-key' : attribute, value === true ? '' : value);
  }
  element.append(...nodes(children));
  return element;
}

const present = (value) => value !== null && value !== undefined && value !== false;

const nodes = (children) => children.flat(Infinity).filter((child) => present(child) && child !== '')
  .map((child) => (child instanceof Node ? child : document.createTextNode(child)));

// show gives an element these children. It touches only what differs, so that focus, selection,
// scroll positions and open details survive a refresh.
export function show(parent, ...children) {
  const before = identified(parent.childNodes);
  const after = identified(nodes(children));
  for (const [id, node] of before) {
    if (!after.has(id)) node.remove();
  }
  let place = parent.firstChild;
  for (const [id, wanted] of after) {
    const node = before.get(id) ?? wanted;
    if (node !== wanted) update(node, wanted);
    if (node === place) {
      place = place.nextSibling;
    } else if (node === wanted || !node.contains(document.activeElement)) {
      parent.insertBefore(node, place);
    } else {
      // Moving it would take the focus away, so the nodes in its way move later instead.
      while (place !== node) {
        const next = place.nextSibling;
        parent.append(place);
        place = next;
      }
      place = node.nextSibling;
    }
  }
}

// identified names each node by its kind, its key, and its position among those that share both.
function identified(list) {
  const all = new Map();
  const counts = new Map();
  for (const node of list) {
    const kind = `${node.nodeName} ${node.dataset?.key ?? ''}`;
    counts.set(kind, (counts.get(kind) ?? 0) + 1);
    all.set(`${counts.get(kind)} ${kind}`, node);
  }
  return all;
}

function update(node, wanted) {
  if (node.nodeType === Node.TEXT_NODE) {
    if (node.data !== wanted.data) node.data = wanted.data;
    return;
  }
  if (node.isEqualNode(wanted)) return;
  for (const name of new Set([...node.getAttributeNames(), ...wanted.getAttributeNames()])) {
    if (name !== 'open') set(node, name, wanted.getAttribute(name)); // the user opens and closes
  }
  show(node, ...wanted.childNodes);
}

// set changes an attribute if it differs. null removes it.
export function set(element, name, value) {
  if (value === null) element.removeAttribute(name);
  else if (element.getAttribute(name) !== value) element.setAttribute(name, value);
}

// inUse reports whether the user has selected text or put the keyboard's focus inside an element.
export function inUse(element) {
  const selection = getSelection();
  return (!selection.isCollapsed && element.contains(selection.anchorNode)) ||
    element.querySelector(':focus-visible') !== null;
}
