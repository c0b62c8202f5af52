// The small parts that all sections share.

import { h } from './dom.js';

const numbers = new Intl.NumberFormat('en');
const exactNumbers = new Intl.NumberFormat('en', { maximumSignificantDigits: 21 });
const clock = new Intl.DateTimeFormat('en', { timeStyle: 'medium', hourCycle: 'h23' });
const calendar = new Intl.DateTimeFormat('en', { dateStyle: 'medium' });
const zones = new Intl.DateTimeFormat('en', { timeZoneName: 'short' });

export const number = (n) => numbers.format(n);

export const exactNumber = (n) => exactNumbers.format(n);

export const count = (n, noun) => `${number(n)} ${noun}${n === 1 ? '' : 's'}`;

export function bytes(n) {
  const units = ['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB'];
  for (; n >= 1024 && units.length > 1; n /= 1024) units.shift();
  return `${number(Math.round(n * 10) / 10)}\u00a0${units[0]}`;
}

// exactBytes is bytes for a limit that somebody has set. It does not round, so two different limits never look the same.
export function exactBytes(n) {
  let scaled = n;
  while (scaled >= 1024) scaled /= 1024;
  return Number.isInteger(scaled * 2) ? bytes(n) : `${exactNumber(n)}\u00a0B`;
}

const timeUnits = [['day', 86400000], ['hour', 3600000], ['minute', 60000], ['second', 1000]];

// duration puts at least 1,000 milliseconds into the largest unit that fits.
export function duration(ms, round = (n) => Math.round(n * 10) / 10) {
  const [unit, length] = timeUnits.find(([, least]) => ms >= least);
  return count(round(ms / length), unit);
}

// isWholeDuration reports whether duration shows a time without rounding it.
export const isWholeDuration = (ms) => (ms * 10) % timeUnits.find(([, least]) => ms >= least)[1] === 0;

export const capitalized = (text) => text.charAt(0).toUpperCase() + text.slice(1);

export const day = (when) => calendar.format(new Date(when));

// zone names the browser's time zone at a moment, such as GMT+2.
export const zone = (when) => zones.formatToParts(new Date(when)).find(({ type }) => type === 'timeZoneName').value;

// time shows a moment in the browser's time zone, with its date unless that is today. A short one is for a list that
// names the date and the present zone.
export function time(when, { short = false } = {}) {
  const date = new Date(when);
  const dated = !short && day(when) !== day(Date.now());
  const zoned = !short || zone(when) !== zone(Date.now());
  return h('time', { datetime: date.toISOString(), title: date.toISOString() },
    (dated ? `${day(date)}, ` : '') + clock.format(date) + (zoned ? ` ${zone(date)}` : ''));
}

// plain isolates a stranger's text, and spells out the characters that would be invisible or
// reverse their surroundings.
export const plain = (text) => h('bdi', null, visible(text));

// literal sets a name or a value off from the page's own words, and keeps its spaces. A long one scrolls.
export const literal = (text) => (text === '' ? h('span.faint', null, '(empty)') : h('bdi.literal', null, visible(text)));

export const visible = (text) =>
  text.replace(/[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/gu, (c) => `\\u{${c.codePointAt(0).toString(16)}}`);

// needsNoServer matches the commands that have no --server. The program's commands have the same pattern.
const needsNoServer = /^yakt (-|(server|dev|get-kafka|yakttest-brokers|config|probe|idle|restore|dump|export|signpost|completion|man|help|version|quorum recover|migrate (in|out|seal|take-over|broker))( |$)|shadow($| -| follow)|backup .*--dir[ =])/;

// withServer makes a command reach the cluster of this page, and not the default of the reader's shell. Behind a proxy's path,
// the page's origin may be another cluster, so the reader has to fill in the address.
function withServer(command) {
  const words = command.match(/(?:[^\s'\\]|\\.|'[^']*'?)+/g) ?? [];
  if (words[0] !== 'yakt' || words.includes('--server') || needsNoServer.test(command)) return command;
  const server = location.pathname === '/' ? location.origin : 'HOST:PORT';
  const endOfFlags = words.includes('--') ? words.indexOf('--') : words.length;
  words.splice(endOfFlags, 0, '--server', server.includes('[') ? `'${server}'` : server);
  return words.join(' ');
}

// code shows the text between backquotes.
const code = (text, element = 'code') =>
  h(element, null, withServer(text).split(' ').map((word, i) => [i > 0 && ' ', h('span', null, word)]));

// prose shows a text in which backquotes enclose commands.
export const prose = (text) => visible(text).split('`').map((part, i) => (i % 2 ? code(part) : part));

// remedy shows each sentence as a paragraph.
export function remedy(text) {
  const sentences = visible(text).match(/(?:`[^`]*`|.)+?(?:\.(?= [A-Z`])|$)/g) ?? [];
  return h('div', null, sentences.map((one) => h('p', null, withCommandLines(one.trim().split('`')))));
}

// withCommandLines takes words and commands in turns. A command gets a line of its own if it has flags, or ends the sentence.
// The punctuation after it is dropped.
function withCommandLines(parts) {
  const hasOwnLine = (i) => parts[i].includes(' --') || ['.', ' and '].includes(parts[i + 1]);
  return parts.map((part, i) => {
    if (i % 2) return code(part, hasOwnLine(i) ? 'code.command' : 'code');
    return i > 0 && hasOwnLine(i - 1) ? part.replace(/^[.,;]/, '') : part;
  });
}

// sentence shows a message that may quote a stranger's text. Only a command of YAKt or of Kafka's tools loses its
// backquotes, so that any other text appears as it was written.
export const sentence = (text) => h('bdi', null,
  visible(text).split(/`((?:yakt |kafka-)[^`]*)`/).map((part, i) => (i % 2 ? code(part) : part)));

export const ids = (brokers) => (brokers?.length ? brokers.join(', ') : 'none');

// badge shows a state by shape, color and word. The tone is ok, note, warning, failure or unknown.
export const badge = (tone, text) => h('span', { class: `badge ${tone}` }, text);

export const heading = (title, remark) =>
  h('div.heading', null, h('h2', null, title), remark && h('span.faint', null, remark));

export const section = (title, ...content) => h('section', { key: title }, h('h3', null, title), content);

export const empty = (...text) => h('p.empty', null, text);

// notice says why a section lacks its content or is out of date. consequence may say what that means to the reader. While the
// node is silent, only a notice in the place of the content is needed.
export function notice(problem, outdated, consequence) {
  if (!problem) return null;
  const cause = { 401: 'You are not signed in.', 403: 'You are not authorized to see this.' }[problem.status] ?? (!outdated && consequence);
  return h(problem.status === 0 && !outdated ? 'p.notice.needed' : 'p.notice', { key: 'notice' }, cause && h('strong', null, `${cause} `),
    problem.status !== 401 && sentence(problem.message), outdated && ' This is the last known state.');
}

// table has columns such as 'Leaders.number', whose classes go to their cells. A row is a key and its cells; a single
// cell is the heading of a group. sorting may return, for the title of a column, a link and the present direction.
export function table(columns, rows, sorting = () => null) {
  const parsed = columns.map((column) => column.split('.'));
  const cell = (tag, i, attributes, content) => h([tag, ...parsed[i].slice(1)].join('.'), attributes, content);
  const head = ([title], i) => {
    const sort = sorting(title);
    return cell('th', i, { scope: 'col', 'aria-sort': sort?.direction }, sort?.link ?? title);
  };
  const row = ([key, ...cells]) => h('tr', { key }, cells.length === 1 ?
    h('th.group', { colspan: columns.length }, cells) : cells.map((content, i) => cell('td', i, null, content)));
  return h('div.table', { key: 'table' }, h('table', null,
    h('thead', null, h('tr', null, parsed.map(head))), h('tbody', null, rows.map(row))));
}

// facts lists pairs of a name and a value, without those that have no value.
export const facts = (pairs) => h('dl.facts', null,
  pairs.filter(([, value]) => value).map(([name, value]) => [h('dt', null, name), h('dd', null, value)]));

// onAction calls a function when a button of that action is pressed inside an element.
export function onAction(element, action, pressed) {
  element.addEventListener('click', (event) => {
    const target = event.target.closest(`[data-action="${action}"]`);
    if (target && target.getAttribute('aria-disabled') !== 'true') pressed();
  });
}

// button stays focusable while it is disabled, so that the keyboard keeps its place.
export const button = (action, text, enabled = true) =>
  h('button', { type: 'button', key: action, 'data-action': action, 'aria-disabled': !enabled && 'true' }, text);

// Pager steps through a list whose pages each name the cursor of the next.
export class Pager {
  #size;
  #cursors = [];
  #next = null;

  constructor(element, size, turned) {
    this.#size = size;
    onAction(element, 'previous', () => {
      this.#cursors.pop();
      this.#next = null;
      turned();
    });
    onAction(element, 'next', () => {
      if (this.#next === null) return; // the page is still loading
      this.#cursors.push(this.#next);
      this.#next = null;
      turned();
    });
  }

  get query() {
    return { limit: this.#size, after: this.#cursors.at(-1) };
  }

  // load gets the present page by a function of its query. If that page has lost all its entries, it turns back.
  async load(getPage, entriesOf) {
    for (;;) {
      const page = await getPage(this.query);
      if (entriesOf(page)?.length !== 0 || this.#cursors.length === 0) return page;
      this.#cursors.pop();
    }
  }

  reset() {
    this.#cursors = [];
    this.#next = null;
  }

  buttons({ total, next }) {
    this.#next = next;
    const page = this.#cursors.length + 1;
    const pages = next === null ? page : Math.max(page + 1, Math.ceil(total / this.#size));
    return pages > 1 && h('div.pager', { key: 'pager' },
      h('span.faint', null, `Page ${number(page)} of ${number(pages)}`),
      button('previous', 'Previous', page > 1), button('next', 'Next', next !== null));
  }
}
