// Shows the brokers by rack, and one of them in a drawer. Whether a broker serves comes from the report of
// the cluster's health, because the metadata only knows whether it is fenced.

import { bind, historyAddress, link, parameter, sortingBy, watch } from './address.js';
import { get, Poller, Problem } from './api.js';
import { BrokerInfo } from './brokerinfo.js';
import { arrangedChecks, checkRows, nodeBadge } from './cluster.js';
import { configsSection } from './configs.js';
import { Disks } from './disks.js';
import { byId, h, show } from './dom.js';
import { drawer } from './drawer.js';
import {
  badge, capitalized, empty, facts, notice, number, Pager, plain, section, sentence, table, visible,
} from './parts.js';
import { anyGuarantee } from './guarantee.js';
import { getList, isBySize, onSizesToggled, size, sizesNote } from './sizes.js';
import { topicTable } from './topics.js';

let report = null;
let accounts = new Map();
let disks = new Map();
let progress = null;

// showAccounts takes the latest report of the cluster's health, or null.
export function showAccounts(latest) {
  report = latest;
  accounts = new Map(report?.brokers.map((b) => [b.id, b]));
  disks = Map.groupBy(report?.disks ?? [], (d) => d.broker);
  showBrokers(brokers);
  showBroker(broker);
}

// showDrains takes the latest progress of the balancer's goals, or null.
export function showDrains(latest) {
  progress = latest;
  showBrokers(brokers);
  showBroker(broker);
}

// stateBadge shows the state of a broker: its fault first, and then whether it is being drained or is demoted.
function stateBadge(b) {
  const account = accountOf(b);
  const marks = [b.draining && drainState(b), b.demoted && 'Demoted'].filter(Boolean);
  const isJustMarked = marks.length > 0 && account.reason === 'serving';
  return h('div.badges', null, !isJustMarked && nodeBadge(account, 'Active'), marks.map((mark) => badge('note', mark)),
    b.dummy === true && badge('note', 'Dummy'));
}

const drainState = (b) =>
  (b.numReplicas === 0 ? 'Drained' : { paused: 'Drain paused', blocked: 'Drain blocked' }[progress?.state] ?? 'Draining');

// accountOf lets the metadata speak for a broker that the report lacks, or that has stopped since.
function accountOf({ brokerId, state }) {
  const account = accounts.get(brokerId);
  if (state !== 'active' && account?.state !== 'does-not-serve') return { state: 'does-not-serve', reason: state };
  return account ?? { state: 'unknown', reason: 'unknown' };
}

const pager = new Pager(byId('brokers'), 36, () => showBrokers(brokers));

// The page loads all brokers, because the filter and the racks' totals need their states, which the list lacks.
export const brokers = new Poller({
  every: 15000,
  async load(signal) {
    const all = [];
    let page;
    do {
      page = await getList('v1/brokers', { limit: 1000, after: page?.next }, signal);
      all.push(...page.brokers);
    } while (page.next !== null);
    return { ...page, brokers: all };
  },
  show: showBrokers,
});

const rackOf = (b) => b.rack ?? '';
const rackNames = new Intl.Collator('en', { numeric: true });

// byRack puts brokers without a rack last.
const byRack = (a, b) => !a.rack - !b.rack || rackNames.compare(rackOf(a), rackOf(b));

// sorted returns brokers in the reader's order. Those of unknown size come last, in both directions.
function sorted(all) {
  const order = parameter('brokersort');
  const sign = order.startsWith('-') ? -1 : 1;
  const isUnknown = (b) => typeof b.diskBytes !== 'number';
  if (isBySize(order)) return all.toSorted((a, b) => isUnknown(a) - isUnknown(b) || sign * (a.diskBytes - b.diskBytes) || 0);
  return all.toSorted((a, b) => byRack(a, b) || sign * (a.brokerId - b.brokerId));
}

const sorting = sortingBy('brokersort', { Broker: 'id', Size: '-size' });

// filtered returns the brokers that match each word of the filter. A word that is an id or a rack means only that, since
// "a" or "1" would occur in most addresses.
function filtered(all) {
  const words = parameter('brokers').toLowerCase().split(/\s+/).filter(Boolean);
  const names = (b) => [`${b.brokerId}`, rackOf(b).toLowerCase()];
  const text = (b) =>
    [...names(b), stateBadge(b).textContent, ...b.endpoints.map((e) => `${e.host}:${e.port}`)].join(' ').toLowerCase();
  const known = new Set(all.flatMap(names));
  return all.filter((b) => words.every((word) => (known.has(word) ? names(b) : text(b)).includes(word)));
}

function showBrokers({ value: list, problem }) {
  const found = sorted(filtered(list?.brokers ?? []));
  const total = found.length;
  if (pager.query.after >= total) pager.reset(); // the list has shrunk
  const { limit, after: first = 0 } = pager.query;
  show(byId('brokers-total'), total > 0 && `${number(total)}${parameter('brokers') ? ' found' : ''}`);
  show(byId('brokers-list'), notice(problem, list), list && [
    total === 0 && empty(list.total === 0 ? 'No broker has registered yet.' : 'No broker matches.'),
    total > 0 && brokerTable(found.slice(first, first + limit), list),
    pager.buttons({ total, next: first + limit < total ? first + limit : null }),
    total > 0 && sizesNote(list, 'Size counts all replicas on a broker.'),
  ]);
}

// rackRow is the heading of a rack. It counts all of its members, whatever the filter and the page.
function rackRow(rack, members) {
  const states = members.map((b) => accountOf(b).state);
  const serving = states.filter((state) => state === 'serves').length;
  const out = states.filter((state) => state === 'does-not-serve').length;
  const text = `${number(serving)} of ${number(members.length)} healthy`;
  return [`rack ${rack}`, [
    h('strong', null, rack ? ['Rack ', plain(rack)] : 'No rack'),
    out > 0 ? badge(out === members.length ? 'failure' : 'warning', text) : h('span.faint', null, text),
  ]];
}

function brokerTable(shown, { brokers: all, totalReplicas, totalLeaders, sized }) {
  // Both columns have one scale, on which the largest share fills its bar.
  const part = (n, total) => (total ? n / total : 0);
  const most = Math.max(...all.flatMap((b) => [part(b.numReplicas, totalReplicas), part(b.numLeaders, totalLeaders)]));
  const share = (n, total) => h('div.share', null,
    h('meter', { value: part(part(n, total), most).toFixed(3), 'aria-hidden': 'true' }),
    h('span', null, number(n), h('span.faint', null, ` · ${Math.round(100 * part(n, total))}%`)));
  const row = (b) => [
    b.brokerId, link({ node: b.brokerId }, b.brokerId), stateBadge(b),
    ...sized ? [] : [b.endpoints.slice(0, 1).map(address)], // the size takes its room
    share(b.numReplicas, totalReplicas),
    share(b.numLeaders, totalLeaders),
    ...sized ? [size(b.diskBytes)] : [],
    ...disks.size > 0 ? [(disks.get(b.brokerId) ?? []).map(fill)] : [],
  ];
  const racks = Map.groupBy(all, rackOf);
  const group = ([rack, members]) => [rackRow(rack, racks.get(rack)), ...members.map(row)];
  const columns = [
    'Broker', 'State', ...sized ? ['Replicas', 'Leaders.wide', 'Size.size'] : ['Address.wide.text', 'Replicas', 'Leaders'],
    ...disks.size > 0 ? ['Disk'] : [],
  ];
  const isByRack = all.some(rackOf) && !isBySize(parameter('brokersort'));
  return table(columns, isByRack ? [...Map.groupBy(shown, rackOf)].flatMap(group) : shown.map(row), sorting);
}

const fill = (d) => h(d.filling ? 'div.share.filling' : 'div.share', { key: d.path, title: visible(d.path) },
  h('meter', { value: (d.percent / 100).toFixed(2), 'aria-hidden': 'true' }), h('span', null, `${d.percent}%`));

const address = ({ host, port }) =>
  h('bdi', null, visible(host.includes(':') ? `[${host}]` : host), h('span.port', null, `:${port}`));

const topicPager = new Pager(byId('broker'), 15, () => broker.ask());
const info = new BrokerInfo(() => showBroker(broker));
const logDirs = new Disks(() => showBroker(broker));

export const broker = new Poller({
  every: 15000,
  async load(signal) {
    const id = parameter('node');
    if (id === '') return null;
    if (!/^\d+$/.test(id)) throw new Problem(400, 'This is not a broker id.');
    const optional = (path, query) => get(path, query, signal).catch((problem) => ({ problem }));
    const [detail, stop, topics] = await Promise.all([
      get(`v1/brokers/${id}`, {}, signal),
      optional('v1/can-stop', { ids: id }),
      topicPager.load((paging) => optional('v1/topics', { broker: id, guarantee: anyGuarantee, ...paging }), (page) => page.topics),
    ]);
    return { detail, stop, topics };
  },
  show: showBroker,
});

function showBroker({ value, problem }) {
  info.follow(value && `v1/brokers/${value.detail.brokerId}`, value?.detail);
  logDirs.follow(value?.detail);
  show(byId('broker-detail'), notice(problem, value), value && describe(value));
}

function describe({ detail: b, stop, topics }) {
  const account = accountOf(b);
  const concerns = ({ objects, steps }) => objects.some((o) => o.kind === 'broker' && o.name === `${b.brokerId}`) ||
    steps.some((step) => step.kind === 'broker' && step.ids.includes(b.brokerId));
  const checks = arrangedChecks(report).filter(concerns);
  const authors = (names) => names?.map((name) => (name === 'operator' ? 'an operator' : `the policy ${name}`)).join(' and ');
  const lines = (items) => items.length > 0 && items.map((item) => h('div', null, item));
  return [
    facts([
      ['State', [stateBadge(b), account.reason !== 'serving' && h('div.faint', null, sentence(account.detail ?? ''))]],
      ['Drain started by', authors(b.drainingBy)],
      ['Demoted by', authors(b.demotedBy)],
      ['Replicas', `${number(b.numReplicas)}, of which it leads ${number(b.numLeaders)}`],
      ['Size', info.sizeFact(({ diskBytes }) => size(diskBytes))],
      ['Rack', b.rack && plain(b.rack)],
      ['Listeners', lines(b.endpoints.map((e) => [plain(e.name), '://', address(e),
        h('span.faint', null, ` · ${e.securityProtocol}`)]))],
      ['Broker epoch', `${b.brokerEpoch}`],
    ]),
    checks.length > 0 && section('Checks', checkRows(checks)),
    logDirs.section(),
    section('Can it stop?', notice(stop.problem), stop.answer && h('div.finding', null,
      badge({ yes: 'ok', no: 'failure' }[stop.answer] ?? 'unknown', capitalized(stop.answer)),
      h('div', null, [stop, ...stop.checks].map(({ summary }) => h('p', null, sentence(summary)))))),
    section('Topics', notice(topics.problem),
      topics.total === 0 && empty(`It has no replicas${b.numReplicas > 0 ? ' in topics that you are authorized to describe' : ''}.`),
      topics.total > 0 && [topicTable(topics), topicPager.buttons(topics)]),
    configsSection('broker', b.configs, info.configs),
  ];
}

bind(byId('brokers-filter'));
watch(['brokers', 'brokersort'], () => {
  pager.reset();
  showBrokers(brokers);
});
onSizesToggled(() => brokers.now());
drawer(byId('broker'), 'node', (id) => {
  broker.value = broker.problem = null;
  topicPager.reset();
  show(byId('broker-name'), `Broker ${visible(id)}`);
  byId('broker-history').href = historyAddress({ broker: id, node: '' });
  showBroker(broker);
  broker.now();
});
