// Keeps the search, the filters and the open topic or broker in the query of the page's address, so that a
// link, a reload and the back button all work.

import { byId, h } from './dom.js';

const watchers = [];

export const parameter = (name) => new URLSearchParams(location.search).get(name) ?? '';

// watch calls a function now, and whenever one of these parameters changes.
export function watch(names, changed) {
  let seen;
  const check = () => {
    const now = JSON.stringify(names.map(parameter));
    if (now === seen) return;
    seen = now;
    changed();
  };
  watchers.push(check);
  check();
}

// change sets parameters and keeps the others. An empty value removes one. Only a step can be undone
// with the back button.
export function change(values, { step = false } = {}) {
  const query = new URLSearchParams(location.search);
  for (const [name, value] of Object.entries(values)) {
    if (value === '') query.delete(name);
    else query.set(name, value);
  }
  const address = new URL(document.URL);
  address.search = query;
  address.hash = '';
  history[step ? 'pushState' : 'replaceState'](null, '', address);
  notify();
}

const notify = () => watchers.forEach((check) => check());

// link returns a link that changes parameters.
export const link = (values, ...children) => h('a', { href: `?${new URLSearchParams(values)}` }, children);

// topicLink opens a topic in place of an open broker.
export const topicLink = (name, text = name) => link({ show: name, node: '' }, text);

// historyFilters has the parameters that filter the history.
export const historyFilters = ['topic', 'broker', 'principal', 'kind'];

export const noHistoryFilters = Object.fromEntries(historyFilters.map((name) => [name, '']));

// historyAddress leads to the whole history of a topic or a broker, whatever filters were set before.
export const historyAddress = (values) => `?${new URLSearchParams({ ...noHistoryFilters, ...values })}#history`;

const reversed = (order) => (order.startsWith('-') ? order.slice(1) : `-${order}`);

// sortingBy returns the sorting of a table whose order is in a parameter. firstOrders has the order that the first click on
// each column asks for, and begins with the default. A second click reverses it.
export const sortingBy = (name, firstOrders) => (title) => {
  const first = firstOrders[title];
  if (!first) return null;
  const order = parameter(name) || Object.values(firstOrders)[0];
  const sorted = order === first || order === reversed(first);
  const sizes = parameter(name).endsWith('size') && { sizes: 'on' }; // another order must not hide them
  return {
    link: link({ [name]: sorted ? reversed(order) : first, ...sizes }, title),
    direction: sorted && (order.startsWith('-') ? 'descending' : 'ascending'),
  };
};

// bind keeps a field and the parameter of its name equal.
export function bind(field) {
  let typing;
  const store = () => {
    clearTimeout(typing);
    change({ [field.name]: field.value.trim() });
  };
  field.addEventListener('input', () => {
    clearTimeout(typing);
    typing = setTimeout(store, 200);
  });
  field.addEventListener('change', store);
  watch([field.name], () => {
    if (field.value.trim() !== parameter(field.name)) field.value = parameter(field.name);
  });
}

// The sections above the target of a link grow as their answers arrive, so the page follows it until the reader acts.
const growth = new ResizeObserver(() => byId(location.hash.slice(1))?.scrollIntoView());
if (location.hash) document.querySelectorAll('main section').forEach((section) => growth.observe(section));
for (const type of ['wheel', 'touchstart', 'mousedown', 'keydown']) addEventListener(type, () => growth.disconnect(), { passive: true });

addEventListener('popstate', notify);
addEventListener('submit', (event) => event.preventDefault());
addEventListener('click', (event) => {
  const target = event.target.closest('a[href^="?"]');
  if (!target || event.ctrlKey || event.metaKey || event.shiftKey || event.altKey) return;
  event.preventDefault();
  change(Object.fromEntries(new URLSearchParams(target.search)), { step: true });
  if (target.hash) document.querySelector(target.hash).scrollIntoView({ block: 'nearest' });
});
