// Shows one page of the topics, and one topic in a dialog. The node searches, sorts and pages, so the size
// of the cluster does not matter here.

import { getTopicACLs, topicACLs } from './access.js';
import { bind, historyAddress, parameter, sortingBy, topicLink, watch } from './address.js';
import { get, Poller, Problem } from './api.js';
import { BrokerInfo } from './brokerinfo.js';
import { configsSection } from './configs.js';
import { byId, h, show } from './dom.js';
import { drawer } from './drawer.js';
import { anyGuarantee, guaranteeBadge, guaranteeCounts, guarantees, guaranteeSection, whyUnknown } from './guarantee.js';
import { findings, stateBadge, states } from './partitions.js';
import { count, empty, facts, ids, notice, number, Pager, section, table, visible } from './parts.js';
import { getList, onSizesToggled, size, sizesNote } from './sizes.js';

const pager = new Pager(byId('topics'), 15, () => topics.ask());
const troubles = Object.keys(states).filter((state) => ['failure', 'warning'].includes(states[state][0]));
const filters = ['search', 'state', 'guarantee'];
let report = null;

// showTopicCounts takes the latest report of the cluster's health, or null.
export function showTopicCounts(latest) {
  report = latest;
  show(byId('topics-guarantees'), report?.guarantee && guaranteeCounts(report));
  showTopics(topics);
}

export const topics = new Poller({
  every: 15000,
  element: byId('topics-list'),
  async load(signal) {
    const state = parameter('state') === 'trouble' ? troubles.join() : parameter('state');
    const query = { search: parameter('search'), state, guarantee: parameter('guarantee') || anyGuarantee, sort: parameter('sort') };
    const page = () => pager.load((paging) => getList('v1/topics', { ...query, ...paging }, signal), (loaded) => loaded.topics);
    return page().catch((problem) => {
      if (problem.status !== 409) throw problem;
      pager.reset(); // The node has dropped the sizes by which the earlier pages were sorted.
      return page();
    });
  },
  show: showTopics,
});

function showTopics({ value: page, problem, superseded }) {
  if (superseded) return; // The page does not belong to the present filters.
  const searching = filters.some(parameter);
  show(byId('topics-total'), page?.total > 0 && `${number(page.total)}${searching ? ' found' : ''}`);
  show(byId('topics-list'), notice(problem, page, searching && 'The search cannot run.'), page && [
    page.total === 0 && empty(whyEmpty(searching)),
    page.total > 0 && topicTable(page, sorting),
    pager.buttons(page),
    whyUnknown(page.topics),
    page.total > 0 && sizesNote(page, ['Size counts one copy of each partition', h('span.wide', null, ', and On disk all replicas'), '.']),
  ]);
}

function whyEmpty(searching) {
  if (searching) return 'No topic matches.';
  return report?.counts.topics === 0 ? 'There are no topics yet.' : 'There are no topics that you can see.';
}

const sorting = sortingBy('sort', { Topic: 'name', State: 'state', Partitions: '-partitions', Size: '-size' });

// topicTable has no room for a further column on a phone, so there the guarantee is below the state.
export const topicTable = ({ topics: all, sized }, sortable) => table(
  ['Topic.text', 'State', 'Guarantee.wide', 'Partitions.number',
    ...sized ? ['Size.size', 'On disk.number'] : ['Replication factor.number.wide']],
  all.map((t) => [
    t.name, [topicLink(t.name), t.internal && h('span.faint', null, ' internal')],
    [stateBadge(t), h('div.narrow', null, guaranteeBadge(t.guaranteeStatus))], guaranteeBadge(t.guaranteeStatus),
    number(t.numPartitions), ...sized ? [size(t.sizeBytes), size(t.diskBytes)] : [t.replicationFactor],
  ]), sortable);

for (const [id, choices] of [['topics-state', states], ['topics-guarantee', guarantees]]) {
  byId(id).append(...Object.entries(choices).map(([value, [, name]]) => h('option', { value }, name)));
  bind(byId(id));
}
bind(byId('search'));
watch([...filters, 'sort'], () => {
  pager.reset();
  topics.ask();
});
onSizesToggled(() => topics.now());
addEventListener('keydown', (event) => {
  if (event.key !== '/' || event.ctrlKey || event.metaKey || event.target.closest('input, select, dialog')) return;
  event.preventDefault();
  byId('search').select();
  byId('search').focus();
});

const dialog = byId('topic');
const partitionPager = new Pager(byId('topic-detail'), 50, () => showTopic(topic));
const aclPager = new Pager(byId('topic-acls'), 15, () => topic.ask());
const info = new BrokerInfo(() => showTopic(topic));

export const topic = new Poller({
  every: 15000,
  async load(signal) {
    const name = parameter('show');
    if (name === '') return null;
    if (!/^(?!\.\.?$)[\w.-]+$/.test(name)) throw new Problem(400, 'This is not a valid topic name.');
    const [detail, why, acls] = await Promise.all([
      get(`v1/topics/${name}`, {}, signal).catch((problem) => {
        throw problem.status === 404 ? new Problem(404, 'This topic does not exist. If it was deleted, its history says when.') : problem;
      }),
      get(`v1/why/${name}`, {}, signal).catch((problem) => ({ problem, partitions: [], total: 0 })),
      aclPager.load((paging) => getTopicACLs(name, paging, signal), ({ page }) => page?.acls),
    ]);
    return { detail, why, acls };
  },
  show: showTopic,
});

function showTopic({ value, problem }) {
  info.follow(value && `v1/topics/${value.detail.name}`, value?.detail);
  show(byId('topic-detail'), notice(problem, value), value && describe(value));
  show(byId('topic-acls'), value && section('ACLs', topicACLs(value.acls, aclPager)));
}

function describe({ detail, why }) {
  const total = detail.partitions.length;
  if (partitionPager.query.after >= total) partitionPager.reset(); // a smaller topic has taken the name
  const { limit, after: first = 0 } = partitionPager.query;
  return [
    why.stale && h('p.notice', null, 'This node’s metadata may be out of date.'),
    facts([
      ['State', stateBadge(detail)], ['Partitions', number(detail.numPartitions)],
      ['Replication factor', detail.replicationFactor], ['Topic id', h('span.code', null, detail.topicId)], ['Owner', detail.owner],
      ['Size', info.sizeFact((t) => [size(t.sizeBytes), t.diskBytes !== null && [', and ', size(t.diskBytes), ' with all replicas']])],
    ]),
    (why.problem || why.total > 0) && section('Why', notice(why.problem),
      h('ul.rows', null, findings(why.partitions, true)),
      why.total > why.partitions.length && empty(`And ${count(why.total - why.partitions.length, 'more partition')}.`)),
    guaranteeSection(why.guarantee ?? detail.guarantee),
    configsSection('topic', detail.configs, info.configs),
    section('Partitions',
      partitionTable(detail.partitions.slice(first, first + limit), info.sizes.value?.partitions),
      partitionPager.buttons({ total, next: first + limit < total ? first + limit : null })),
  ];
}

// partitionTable has no room for a further column on a phone, so there the size is below the state.
function partitionTable(partitions, sizes) {
  const sizeOf = (p) => size(sizes[p.partitionId]?.sizeBytes);
  return table(['Partition', 'State', 'Leader', 'Replicas.ids', 'ISR.ids', ...sizes ? ['Size.size.wide'] : []],
    partitions.map((p) => [
      p.partitionId, p.partitionId, [stateBadge(p), sizes && h('div.narrow.faint', null, 'Size ', sizeOf(p))],
      p.leader < 0 ? 'none' : p.leader, ids(p.replicas), ids(p.isr), ...sizes ? [sizeOf(p)] : [],
    ]));
}

drawer(dialog, 'show', (name) => {
  topic.value = topic.problem = null;
  partitionPager.reset();
  aclPager.reset();
  show(byId('topic-name'), visible(name));
  byId('topic-history').href = historyAddress({ topic: name, show: '' });
  showTopic(topic);
  topic.now();
});
