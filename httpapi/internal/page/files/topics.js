// Shows one page of the topics, and one topic in a dialog. The node searches and pages, so the size
// of the cluster does not matter here.

import { bind, change, parameter, topicLink, watch } from './address.js';
import { get, Poller, Problem } from './api.js';
import { byId, h, show } from './dom.js';
import { findings, stateBadge } from './partitions.js';
import { badge, count, empty, facts, ids, notice, number, Pager, plain, table, visible } from './parts.js';

const pager = new Pager(byId('topics'), 15, () => topics.now());

export const topics = new Poller({
  every: 15000,
  load: (signal) => get('v1/topics', { search: parameter('search'), ...pager.query }, signal),
  show({ value: page, problem }) {
    const searching = parameter('search') !== '';
    show(byId('topics-total'), page?.total > 0 && `${number(page.total)}${searching ? ' found' : ''}`);
    show(byId('topics-list'), notice(problem, page), page && [
      page.total === 0 && empty(searching ? 'No topic matches.' : 'There is no topic, or none that you may describe.'),
      page.total > 0 && table(['Topic.text', 'State', 'Partitions.number', 'Replication factor.number.wide'],
        page.topics.map((t) => [
          t.name, [topicLink(t.name), t.internal && h('span.faint', null, ' internal')], state(t),
          number(t.numPartitions), t.replicationFactor,
        ])),
      pager.buttons(page),
    ]);
  },
});

function state({ offlinePartitions: offline, underReplicatedPartitions: under }) {
  if (offline > 0) return badge('failure', `${number(offline)} offline`);
  return under > 0 ? badge('warning', `${number(under)} under-replicated`) : badge('ok', 'In sync');
}

bind(byId('search'));
watch(['search'], () => {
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
  const explained = new Map(why.partitions.map((p) => [p.partition, p]));
  const section = (title, ...content) => h('section', { key: title }, h('h3', null, title), content);
  return [
    why.stale && h('p.notice', null, 'This node may lack the newest metadata.'),
    facts([
      ['State', state(detail)], ['Partitions', number(detail.numPartitions)],
      ['Replication factor', detail.replicationFactor], ['Topic id', h('span.code', null, detail.topicId)],
    ]),
    (why.problem || why.total > 0) && section('Why', notice(why.problem),
      h('ul.rows', null, findings(why.partitions, true)),
      why.total > why.partitions.length && empty(`And ${count(why.total - why.partitions.length, 'more partition')}.`)),
    section('Configs', configs.length > 0 ? facts(configs.map(([name, value]) => [plain(name), plain(value)])) :
      empty(detail.configs ? 'The topic overrides none.' : 'You may not describe the configs of this topic.')),
    section('Partitions',
      table(['Partition', 'State', 'Leader', 'Replicas.text', 'ISR.text'],
        detail.partitions.slice(first, first + limit).map((p) => [
          p.partitionId, p.partitionId,
          explained.has(p.partitionId) ? stateBadge(explained.get(p.partitionId)) : partitionState(p),
          p.leader < 0 ? 'none' : p.leader, ids(p.replicas), ids(p.isr),
        ])),
      partitionPager.buttons({ total, next: first + limit < total ? first + limit : null })),
  ];
}

// partitionState is for a partition that the node has not explained.
function partitionState({ leader, replicas, isr }) {
  if (leader < 0) return badge('failure', 'Offline');
  return isr.length < replicas.length ? badge('warning', 'Under-replicated') : badge('ok', 'In sync');
}

watch(['show'], () => {
  const name = parameter('show');
  topic.value = topic.problem = null;
  partitionPager.reset();
  show(byId('topic-name'), visible(name));
  byId('topic-history').href = `?${new URLSearchParams({ topic: name, show: '' })}#history`;
  showTopic(topic);
  topic.now();
  if (name === '') dialog.close();
  else if (!dialog.open) dialog.showModal();
});
dialog.addEventListener('close', () => dialog.open || parameter('show') === '' || change({ show: '' }, { step: true }));
dialog.addEventListener('mousedown', (event) => {
  if (event.target === dialog && event.clientX < dialog.getBoundingClientRect().left) dialog.close();
});
byId('topic-close').addEventListener('click', () => dialog.close());
