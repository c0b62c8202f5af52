// Shows how far the balancer's goals are. While it has work, also shows what each broker holds now and afterwards.

import { link, topicLink } from './address.js';
import { get, Poller } from './api.js';
import { showDrains } from './brokers.js';
import { byId, h, show } from './dom.js';
import { badge, button, bytes, capitalized, count, exactBytes, notice, number, onAction, plain, prose, table } from './parts.js';

const tones = { reached: 'ok', planning: 'note', moving: 'note', blocked: 'warning', paused: 'warning' };
const fewBrokers = 24;
const fewPartitions = 5;
let allBrokers = false;
let again = null;

export const balance = new Poller({
  every: 15000,
  // The brokers' loads make the controller ask for sizes, so an idle balancer is asked without them.
  async load(signal) {
    const isBusy = (p) => p && p.state !== 'reached';
    const withLoads = () => get('v1/goals', {}, signal);
    if (isBusy(balance.value)) return withLoads();
    const progress = await get('v1/goals', { brokers: 'false' }, signal);
    return isBusy(progress) ? withLoads() : progress;
  },
  show: showBalance,
});

function showBalance({ value: p, problem }) {
  const working = p && (p.goals.length > 0 || p.state !== 'reached');
  byId('balance').hidden = !working;
  // Bytes are copied without a record, and the first request only makes the controller ask for sizes.
  clearTimeout(again);
  if (working) again = setTimeout(() => balance.soon(), 2000);
  show(byId('balance-state'), working && !problem && badge(tones[p.state] ?? 'unknown', capitalized(p.state)));
  show(byId('balance-detail'), notice(problem, p), working && progress(p), p?.brokers.length > 0 && loads(p),
    p && partitions('Moving now', p.running.length, p.running, moving),
    p && partitions('Blocked', p.blocked.count, p.blocked.first, ({ reason }) => prose(reason)));
  showDrains(p);
}

function goal({ kind, broker, dir, topic, replicas, topics, except, policy }) {
  if (kind === 'drain-dir') return [`Drain ${dir} of `, link({ node: broker }, `broker ${broker}`)];
  if (kind === 'log-dirs') return 'Log directories of reassignments';
  if (broker !== undefined) {
    return [`${capitalized(kind)} `, link({ node: broker }, `broker ${broker}`), policy && ` by the policy ${policy}`];
  }
  if (kind !== 'replicas') return [capitalized(kind), topics && ` ${topics}`, except && ` except ${except}`];
  return [`${count(replicas, 'replica')} for `, topic ? topicLink(topic, topic) : 'a topic that you are not authorized to describe'];
}

function progress(p) {
  const sized = p.sized && p.bytes > 0;
  const done = 1 - (sized ? p.bytesLeft / p.bytes : p.movesLeft / p.moves);
  const copying = p.state !== 'reached' && p.moves > 0;
  return h('div.goals', { key: 'goals' },
    h('p.title', null, p.goals.length ? p.goals.map((g, i) => [i > 0 && ' · ', goal(g)]) : 'Finishing the last moves'),
    copying && h('meter', { value: done.toFixed(3), 'aria-label': 'Progress' }),
    copying && h('p.faint', null, `${number(p.moves - p.movesLeft)} of ${count(p.moves, 'replica')} copied`,
      sized && ` · ${bytes(p.bytesLeft)} left`, ` · at most ${exactBytes(p.rate)}/s for each broker`),
    p.reason && h('p', null, prose(p.reason)),
    p.rateNeeded > 0 && h('p', null, `A move cannot catch up; it needs about ${bytes(p.rateNeeded)}/s.`));
}

function loads({ brokers }) {
  const planned = brokers.some((b) => ['replicas', 'leaders', 'bytes'].some((f) => b.now[f] !== b.goal[f]));
  const sized = brokers.some((b) => b.now.bytes > 0);
  // Each column has one scale. The upper bar is the present, and the lower one the goal.
  const column = (field, text) => {
    const most = Math.max(1, ...brokers.flatMap((b) => [b.now[field], b.goal[field]]));
    const bar = (name, n) => h(name, { value: (n / most).toFixed(3), 'aria-hidden': 'true' });
    return ({ now: { [field]: now }, goal: { [field]: then } }) => h('div.share', null,
      h('div.bars', null, bar('meter', now), planned && bar('meter.goal', then)),
      h('span', null, text(now), text(then) !== text(now) && h('span.then', null, ` →\u00a0${text(then)}`)));
  };
  const columns = [column('replicas', number), column('leaders', number), ...sized ? [column('bytes', bytes)] : []];
  const shown = allBrokers ? brokers : brokers.slice(0, fewBrokers);
  return [
    table(['Broker', 'Replicas', 'Leaders', ...sized ? ['Data'] : []], shown.map((b) => [b.broker,
      [link({ node: b.broker }, b.broker), b.rack && h('span.faint.wide', null, ' · ', plain(b.rack))],
      ...columns.map((cell) => cell(b))])),
    (planned || !sized || shown.length < brokers.length) && h('div.pager', { key: 'legend' },
      h('span.faint', null, planned && [h('i.swatch'), 'now', h('i.swatch.goal'), 'once the goals are reached. '],
        !sized && 'The controller cannot fetch partition sizes from the brokers.'),
      shown.length < brokers.length && button('all', `Show all ${number(brokers.length)}`)),
  ];
}

function moving({ from, to, fromDir, toDir, bytes: size, copied }) {
  const way = toDir ? `from ${fromDir} to ${toDir} on broker ${to}` : `${from < 0 ? '' : `from broker ${from} `}to broker ${to}`;
  return `${way}${size > 0 ? `, ${bytes(copied)} of ${bytes(size)}` : ''}`;
}

function partitions(title, total, listed, detail) {
  const shown = listed.slice(0, fewPartitions);
  return total > 0 && h('div.goals', { key: title }, h('p.title', null, `${title}: ${count(total, 'partition')}`),
    h('ul', null, shown.map((p) => h('li', { key: `${p.topic}-${p.partition}` },
      topicLink(p.topic, `${p.topic}-${p.partition}`), ': ', detail(p))),
    total > shown.length && h('li.faint', null, `and ${number(total - shown.length)} more`)));
}

onAction(byId('balance'), 'all', () => {
  allBrokers = true;
  showBalance(balance);
});
balance.now();
