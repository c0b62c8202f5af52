// Shows one page of the ACLs, the quotas or the SCRAM users. The three tabs share their search, so that a reader can
// follow one tenant through them. The node searches and pages, so the length of a list does not matter here.

import { bind, parameter, watch } from './address.js';
import { get, Poller } from './api.js';
import { byId, h, set, show } from './dom.js';
import { capitalized, count, empty, exactBytes, exactNumber, literal, notice, number, Pager, sentence, table } from './parts.js';

// tabs has the lists by their routes. searchBy is the parameter for the search, entries the field with the list, and none
// the text for an empty one.
const tabs = {
  acls: { searchBy: 'about', entries: 'acls', table: aclTable, noun: 'ACL', none: 'There are no ACLs.' },
  quotas: { searchBy: 'about', entries: 'entities', table: quotaTable, noun: 'quota', none: 'There are no client quotas.' },
  users: {
    searchBy: 'search',
    entries: 'users',
    table: userTable,
    noun: 'SCRAM user',
    none: 'There are no SCRAM users. Users of PLAIN, OAuth and client certificates are not stored in the cluster.',
  },
};

const openTab = () => (Object.hasOwn(tabs, parameter('access')) ? parameter('access') : 'acls');

const pager = new Pager(byId('access'), 15, () => access.ask());

export const access = new Poller({
  every: 15000,
  element: byId('access-list'),
  load(signal) {
    const route = openTab();
    const { searchBy, entries } = tabs[route];
    return pager.load((paging) => get(`v1/${route}`, { [searchBy]: parameter('find'), ...paging }, signal), (page) => page[entries]);
  },
  show: showAccess,
});

function showAccess({ value: page, problem }) {
  const tab = tabs[openTab()];
  const searching = parameter('find') !== '';
  show(byId('access-total'), page?.total > 0 && `${number(page.total)} ${searching ? 'found' : 'in all'}`);
  show(byId('access-list'), explain(problem, page, searching), !page && !problem && empty('Loading…'), page && [
    page.total === 0 && empty(searching ? `No ${tab.noun} matches.` : tab.none),
    page.total > 0 && tab.table(page),
    pager.buttons(page),
    remarks(page),
  ]);
}

// explain is like notice, but a cluster without an authorizer is not a failed request.
function explain(problem, page, searching) {
  if (problem?.status !== 409) return notice(problem, page, searching && 'The search cannot run.');
  return empty('The controllers have no authorizer, so they enforce no ACLs. To use ACLs, set ',
    h('code', null, 'authorizer.class.name'), ' on all controllers and brokers.');
}

const remarks = ({ notes }) => notes?.map((note) => h('p.empty.remark', null, sentence(note)));

// resourceTypes has the singular and the plural of each type of resource.
const resourceTypes = {
  TOPIC: ['Topic', 'topics'],
  GROUP: ['Group', 'groups'],
  CLUSTER: ['Cluster', 'clusters'],
  TRANSACTIONAL_ID: ['Transactional id', 'transactional ids'],
  DELEGATION_TOKEN: ['Delegation token', 'delegation tokens'],
  USER: ['User', 'users'],
};

// resource names what an ACL applies to. A * stands for all resources only as a whole name, and not as a prefix.
function resource({ resourceType, resourceName, patternType }) {
  const [one, many] = resourceTypes[resourceType] ?? [`Resource of type ${resourceType}`, `resources of type ${resourceType}`];
  if (patternType === 'PREFIXED') return [`${capitalized(many)} with the prefix `, literal(resourceName)];
  if (patternType !== 'LITERAL') return [`${capitalized(many)} with a pattern of type ${patternType} `, literal(resourceName)];
  return resourceName === '*' ? `All ${many}` : [`${one} `, literal(resourceName)];
}

// getTopicACLs returns one page of the ACLs that apply to a topic, or the problem: the rest of a topic needs fewer permissions.
export const getTopicACLs = (name, paging, signal) =>
  get('v1/acls', { resourceType: 'TOPIC', resourceName: name, patternType: 'MATCH', ...paging }, signal)
    .then((page) => ({ page }), (problem) => ({ problem }));

export function topicACLs({ page, problem }, paging) {
  if (problem?.status === 403) return empty('You need DESCRIBE on the cluster to see ACLs.');
  if (problem) return explain(problem);
  const notes = remarks(page);
  if (page.total > 0) return [aclTable(page), paging.buttons(page), notes];
  return [
    empty('No ACL applies, so ', h('code', null, 'allow.everyone.if.no.acl.found'), ' decides for all but super users.'),
    notes,
  ];
}

function aclTable({ acls }) {
  const row = (acl) => [
    JSON.stringify(acl),
    [literal(acl.principal), acl.principal === 'User:*' && h('span.faint', null, ' (everybody)')],
    [
      h(acl.permissionType === 'DENY' ? 'strong.denied' : 'span.faint', null, acl.permissionType), ' ',
      h('span.word', null, acl.operation),
      acl.host !== '*' && [h('span.faint', null, ' from '), literal(acl.host)],
    ],
  ];
  const byResource = Map.groupBy(acls, (acl) => JSON.stringify([acl.resourceType, acl.resourceName, acl.patternType]));
  const group = ([key, members]) => [[key, h('strong', null, resource(members[0]))], ...members.map(row)];
  return table(['Principal.text', 'Permission.text'], [...byResource].flatMap(group));
}

// entityParts has the fields of each part of a quota's entity: the one with its name, and the one that marks the default.
const entityParts = [['user', 'defaultUser', 'user'], ['clientId', 'defaultClientId', 'client id'], ['ip', 'defaultIp', 'IP address']];

// entity names whom a quota limits. A name may be empty, or may look like a default, so it is always set off.
const entity = (e) => entityParts.map(([name, isDefault, words]) => [
  e[name] !== undefined && h('div', null, `${capitalized(words)} `, literal(e[name])),
  e[isDefault] && h('div', null, `Default ${words}`),
]);

function quotaValue(key, value) {
  if (key.endsWith('_byte_rate')) return `${exactBytes(value)}/s`;
  if (key.endsWith('_percentage')) return `${exactNumber(value)}%`;
  return exactNumber(value) + (key.endsWith('_rate') ? '/s' : '');
}

function quotaTable({ entities }) {
  const quota = ([key, value]) =>
    h('div.pair', { key }, h('span.faint.word', null, key), ' ', h('span', { title: exactNumber(value) }, quotaValue(key, value)));
  return table(['Applies to.text', 'Quotas.text'],
    entities.map(({ quotas, ...e }) => [JSON.stringify(e), entity(e), Object.entries(quotas).map(quota)]));
}

function userTable({ users }) {
  const credential = ({ mechanism, iterations }) =>
    h('div.pair', { key: mechanism }, h('span', null, mechanism), ' ', h('span.faint', null, count(iterations, 'iteration')));
  return table(['User.text', 'Credentials.text'], users.map((u) => [u.name, literal(u.name), u.credentials.map(credential)]));
}

bind(byId('access-search'));
watch(['access'], () => {
  access.value = access.problem = null; // They belong to another tab.
  for (const tab of byId('access-tabs').children) set(tab, 'aria-current', tab.search === `?access=${openTab()}` ? 'true' : null);
  showAccess(access);
});
watch(['access', 'find'], () => {
  pager.reset();
  access.ask();
});
