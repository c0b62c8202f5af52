// Shows the history, the newest event first. It loads the newest page and then follows the stream.
// While the user reads, the list stands still and a button counts what has arrived.

import { bind, change, historyFilters as filters, link, noHistoryFilters, parameter, watch } from './address.js';
import { asProblem, follow, get, isRefusal } from './api.js';
import { inWords } from './configs.js';
import { byId, h, inUse, show } from './dom.js';
import { badge, button, count, day, empty, facts, ids, notice, onAction, plain, time, visible, zone } from './parts.js';

const pageSize = 50;
const mostShown = 500;
const longestRun = 3; // of changes of ISRs, in a page
const kinds = {
  topics: 'topic.created,topic.deleted,topic.configured,partitions.added',
  deletions: 'topic.deleted',
  partitions: 'partitions.added,partitions.changed,partitions.unclean,reassignment.started,reassignment.ended',
  unclean: 'partitions.unclean',
  brokers: 'broker.registered,broker.unregistered,broker.fenced,broker.unfenced,broker.stopping,broker.delayed,broker.changed',
  goals: 'goal,policy',
  quorum: 'controller.registered,controller.unregistered,controller.elected,voters.changed,cluster.continued,' +
    'feature.changed,loss',
  configs: 'topic.configured,broker.configured,group.configured,metrics.configured,quota.changed',
  security: 'acl.created,acl.deleted,user.changed,token.changed',
};

const list = byId('events');

// latest and shown are parts of the history: events (the newest first), previous (the cursor of
// earlier ones, if any), begins and whole. They differ while the user reads. shown is extended once
// the user has asked for earlier events.
let latest = null;
let shown = null;
let arrived = 0; // since shown was latest
let problem = null;
let live = false; // the stream is open
let outdated = false; // an open stream means nothing
let connection = new AbortController();
let drawing = null;
let folding = null;

const query = () => ({
  topic: parameter('topic'), broker: parameter('broker'), principal: parameter('principal'),
  type: Object.hasOwn(kinds, parameter('kind')) && kinds[parameter('kind')],
});

// nodeChanged is for a node that has fallen silent or returned, or that allows more or less.
export function nodeChanged(isOutdated) {
  outdated = isOutdated;
  draw();
  reconnect();
}

// reconnect begins again with the newest page, so a tab that was away for days replays nothing. A
// hidden tab has no stream, because a browser opens only six connections to a node.
async function reconnect() {
  connection.abort();
  const { signal } = connection = new AbortController();
  while (!signal.aborted && !document.hidden) {
    let failure = null;
    live = false;
    try {
      const page = await get('v1/events', { ...query(), limit: pageSize }, signal);
      const events = page.events.reverse();
      const known = new Set(latest?.events.map((e) => e.id));
      arrived += events.filter((e) => !known.has(e.id)).length;
      latest = { ...page, events };
      drawSoon();
      await follow('v1/events', { ...query(), after: page.next }, pageSize, signal, receive);
    } catch (error) {
      failure = asProblem(error);
    }
    if (signal.aborted) return;
    // A stream that has worked may end for many reasons. The next page tells whether one matters.
    if (!live) fail(failure);
    await new Promise((resolve) => setTimeout(resolve, live ? 500 : 2000));
  }
}

function fail(failure) {
  problem = failure;
  if (isRefusal(failure)) latest = shown = null;
  draw();
}

function receive(events) {
  live = true;
  problem = null;
  arrived += events.length;
  const all = [...events.reverse(), ...latest.events];
  const previous = all.length > pageSize ? startOf(all[pageSize - 1]) : latest.previous;
  latest = { ...latest, events: all.slice(0, pageSize), previous };
  if (events.length) drawSoon();
  else draw();
  if (events.length) foldSoon(all.slice(0, events.length + longestRun));
}

// startOf returns the cursor of what precedes an event, which may stand for many offsets.
const startOf = ({ id, offset }) => `${id.split('-')[0]}-${offset}`;

// foldSoon loads the newest page again after many changes of ISRs. There they are one event.
function foldSoon(recent) {
  const isrs = recent.filter((e) => e.cause === 'leader-request').length;
  if (isrs <= longestRun || ['topic', 'principal', 'kind'].some(parameter)) return;
  folding ??= setTimeout(() => {
    folding = null;
    reconnect();
  }, 1000);
}

async function loadEarlier() {
  const from = shown = { ...shown, extended: true };
  try {
    const page = await get('v1/events', { ...query(), limit: pageSize, before: from.previous });
    if (shown !== from) return;
    shown = { ...page, events: [...shown.events, ...page.events.reverse()].slice(-mostShown), extended: true };
    problem = null;
  } catch (error) {
    if (shown === from) problem = error;
  }
  draw();
}

function showNewest() {
  shown = null;
  draw();
  list.scrollTop = 0;
  if (list.getBoundingClientRect().top < 0) byId('history').scrollIntoView();
}

const reading = () => shown.extended || list.scrollTop > 0 || list.getBoundingClientRect().top < 0 || inUse(list) ||
  list.querySelector('details[open]');

function drawSoon() {
  drawing ??= setTimeout(draw, 250);
}

function draw() {
  clearTimeout(drawing);
  drawing = null;
  if (!shown || !reading()) [shown, arrived] = [latest, 0];
  const held = shown && (arrived > 0 || shown.extended);
  show(byId('zone'), `Times in ${zone(Date.now())}`);
  show(byId('history-state'), filters.some(parameter) && button('clear', 'Clear filters'),
    problem || outdated ? badge('unknown', 'Not live') :
      latest && (held ? badge('note', 'Paused') : badge('ok', 'Live')));
  show(byId('history-notice'), notice(problem, shown));
  const news = arrived > 0 && arrived < pageSize ? count(arrived, 'new event') : 'the newest events';
  show(byId('history-new'), held && button('newest', `Show ${news}`));
  show(list, shown && [h('ol', null, rows(shown.events)), end(shown)]);
}

function end({ events, previous, begins, whole, thinned }) {
  if (previous) return h('div.pager', null, button('earlier', 'Earlier events'));
  return empty(events.length === 0 && (filters.some(parameter) ? 'No event matches. ' : 'There are no events yet. '),
    whole ? 'The history begins with the cluster.' : ['The history of this node begins at ', time(begins), '.'],
    thinned && [' Changes of ISRs and leaders up to ', time(thinned), ' were dropped to make room.']);
}

const rows = (events) => events.map((e, i) => [
  (i === 0 || day(e.time) !== day(events[i - 1].time)) && h('li.day', { key: day(e.time) }, day(e.time)),
  h('li', { key: e.id, class: `event ${tone(e)}` }, h('details', null,
    h('summary', null, time(e.time, { short: true }), h('span', null, visible(withUnits(e)), author(e))),
    details(e))),
]);

// withUnits returns the text of an event, with its long times and sizes also in a larger unit.
function withUnits({ text, values = [] }) {
  for (const { name, before, after } of values) {
    const [old, now] = [before, after].map((value) => (inWords(name, value) ? `${value} (${inWords(name, value)})` : value));
    text = text.replace(`${name} ${before} → ${after}`, () => `${name} ${old} → ${now}`)
      .replace(`${name} = ${after}`, () => `${name} = ${now}`);
  }
  return text;
}

function tone({ type, offline, shrank, values }) {
  if (offline > 0 || type === 'partitions.unclean') return 'failure';
  if (shrank > 0 || type === 'broker.registered' && values?.at(-1).name === 'previousShutdown') return 'warning';
  if (['broker.fenced', 'broker.stopping', 'topic.deleted', 'gap'].includes(type)) return 'warning';
  return ['broker.unfenced', 'goal.reached'].includes(type) ? 'ok' : 'unknown';
}

const author = ({ principal, clientId, address, forwardedBy }) => principal && h('span.author', null,
  plain(principal), clientId && [' · ', plain(clientId)], address && [' · ', plain(address)],
  forwardedBy && [' · through ', plain(forwardedBy)]);

function details(e) {
  const value = ({ name, secret }, text) => {
    if (text === undefined) return h('span.faint', null, 'not set');
    if (secret) return '(secret)';
    return [plain(text), inWords(name, text) && h('span.faint', null, ` (${inWords(name, text)})`)];
  };
  const roles = ({ leader, isr }) => `leader ${leader < 0 ? 'none' : leader}, ISR ${ids(isr)}`;
  const partitions = e.partitions?.slice(0, 10) ?? [];
  return facts([
    ['Event', [h('span.code', null, e.type), ` at offset ${e.offset}`]],
    ['Request', e.request && plain(e.request)],
    ['Topic', e.topic && [link({ topic: e.topic }, e.topic), e.type !== 'topic.deleted' && [' · ', link({ show: e.topic }, 'open')]]],
    ['Broker', e.broker !== undefined && link({ broker: e.broker }, e.broker)],
    ['Principal', e.principal && link({ principal: e.principal }, plain(e.principal))],
    ...(e.values ?? []).map((v) => [plain(v.name), [value(v, v.before), ' → ', value(v, v.after)]]),
    ...partitions.map((p) => [`Partition ${p.partition}`, `${roles(p.before)} → ${roles(p.after)}`]),
    ['And', partitions.length > 0 && e.count > partitions.length && `${e.count - partitions.length} more`],
  ]);
}

for (const name of filters) bind(byId('filters').elements[name]);
onAction(byId('history'), 'earlier', loadEarlier);
onAction(byId('history'), 'newest', showNewest);
onAction(byId('history'), 'clear', () => change(noHistoryFilters, { step: true }));
for (const type of ['scroll', 'toggle', 'selectionchange', 'focusout']) {
  document.addEventListener(type, () => arrived > 0 && drawSoon(), { capture: true, passive: true });
}
document.addEventListener('visibilitychange', reconnect);
watch(filters, () => {
  latest = shown = null;
  list.scrollTop = 0;
  reconnect();
});
