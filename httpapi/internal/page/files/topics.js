// Shows one page of the topics, and one topic in a dialog. The node searches, sorts and pages, so the size
// of the cluster does not matter here.

import { bind, link, parameter, topicLink, watch } from './address.js';
import { get, Poller, Problem } from './api.js';
import { byId, h, show } from './dom.js';
import { drawer } from './drawer.js';
import { findings, stateBadge, states } from './partitions.js';
import { count, empty, facts, ids, notice, number, Pager, plain, section, table, visible } from './parts.js';

const pager = new Pager(byId('topics'), 15, () => topics.now());
const troubles = Object.keys(states).filter((state) => ['failure', 'warning'].includes(states[state][0]));

export const topics = new Poller({
  every: 15000,
  load(signal) {
    const state = parameter('state') === 'trouble' ? troubles.join() : parameter('state');
    return get('v1/topics', { search: parameter('search'), state, sort: parameter('sort'), ...pager.query }, signal);
  },
  show({ value: page, problem }) {
    const searching = parameter('search') + parameter('state') !== '';
    show(byId('topics-total'), page?.total > 0 && `${number(page.total)}${searching ? ' found' : ''}`);
    show(byId('topics-list'), notice(problem, page), page && [
      page.total === 0 && empty(searching ? 'No topic matches.' : 'There are no topics that you are authorized to describe.'),
      page.total > 0 && topicTable(page.topics, sorting),
      pager.buttons(page),
    ]);
  },
});

// firstOrders has the order that the first click on each column asks for. A second click reverses it.
const firstOrders = { Topic: 'name', State: 'state', Partitions: '-partitions' };
const reversed = (order) => (order.startsWith('-') ? order.slice(1) : `-${order}`);

function sorting(title) {
  const first = firstOrders[title];
  if (!first) return null;
  const order = parameter('sort') || 'name';
  const sorted = order === first || order === reversed(first);
  return {
    link: link({ sort: sorted ? reversed(order) : first }, title),
    direction: sorted && (order.startsWith('-') ? 'descending' : 'ascending'),
  };
}

export const topicTable = (all, sortable) => table(
  ['Topic.text', 'State', 'Partitions.number', 'Replication factor.number.wide'],
  all.map((t) => [
    t.name, [topicLink(t.name), t.internal && h('span.faint', null, ' internal')], stateBadge(t),
    number(t.numPartitions), t.replicationFactor,
  ]), sortable);

byId('topics-state').append(...Object.entries(states).map(([value, [, name]]) => h('option', { value }, name)));
bind(byId('topics-state'));
bind(byId('search'));
watch(['search', 'state', 'sort'], () => {
  pager.reset();
  topics.now();
});
addEventListener('keydown', (event) => {
  if (event.key !== '/' || event.ctrlKey || event.metaKey || event.target.closest('input, select, dialog')) return;
  event.preventDefault();
  byId('search').select();
  byId('search').focus();
});

const dialog = byId('topic');
const partitionPager = new Pager(dialog, 50, () => showTopic(topic));

export const topic = new Poller({
  every: 15000,
  async load(signal) {
    const name = parameter('show');
    if (name === '') return null;
    if (!/^(?!\.\.?$)[\w.-]+$/.test(name)) throw new Problem(400, 'This is not a valid topic name.');
    const [detail, why] = await Promise.all([
      get(`v1/topics/${name}`, {}, signal),
      get(`v1/why/${name}`, {}, signal).catch((problem) => ({ problem, partitions: [], total: 0 })),
    ]);
    return { detail, why };
  },
  show: showTopic,
});

function showTopic({ value, problem }) {
  show(byId('topic-detail'), notice(problem, value), value && describe(value));
}

function describe({ detail, why }) {
  const configs = Object.entries(detail.configs ?? {});
  const { limit, after: first = 0 } = partitionPager.query;
  const total = detail.partitions.length;
  return [
    why.stale && h('p.notice', null, 'This node’s metadata may be out of date.'),
    facts([
      ['State', stateBadge(detail)], ['Partitions', number(detail.numPartitions)],
      ['Replication factor', detail.replicationFactor], ['Topic id', h('span.code', null, detail.topicId)],
    ]),
    (why.problem || why.total > 0) && section('Why', notice(why.problem),
      h('ul.rows', null, findings(why.partitions, true)),
      why.total > why.partitions.length && empty(`And ${count(why.total - why.partitions.length, 'more partition')}.`)),
    section('Configs', configs.length > 0 ? facts(configs.map(([name, value]) => [plain(name), plain(value)])) :
      empty(detail.configs ? 'The topic has no config overrides.' : 'You are not authorized to describe the configs of this topic.')),
    section('Partitions',
      table(['Partition', 'State', 'Leader', 'Replicas.text', 'ISR.text'],
        detail.partitions.slice(first, first + limit).map((p) => [
          p.partitionId, p.partitionId, stateBadge(p), p.leader < 0 ? 'none' : p.leader, ids(p.replicas), ids(p.isr),
        ])),
      partitionPager.buttons({ total, next: first + limit < total ? first + limit : null })),
  ];
}

drawer(dialog, 'show', (name) => {
  topic.value = topic.problem = null;
  partitionPager.reset();
  show(byId('topic-name'), visible(name));
  byId('topic-history').href = `?${new URLSearchParams({ topic: name, show: '' })}#history`;
  showTopic(topic);
  topic.now();
});
