// Shows the checks and the controllers.

import { link, topicLink } from './address.js';
import { byId, h, show } from './dom.js';
import { badge, capitalized, count, heading, number, plain, remedy, sentence } from './parts.js';

// arrangedChecks returns the checks with the causes first, and each remedy only once.
export const arrangedChecks = (report) =>
  report?.overview.sections.map((section) => ({ ...report.checks[section.check], remedy: section.remedy })) ?? [];

export function showChecks(report) {
  const checks = arrangedChecks(report);
  byId('checks').hidden = checks.length === 0;
  show(byId('checks'), heading('Checks'), checkRows(checks));
}

export const checkRows = (checks) => h('ul.rows.checks', null, checks.map((check) => h('li.finding', { key: check.code },
  badge(check.severity, capitalized(check.severity)),
  h('div', null,
    h('details', null,
      h('summary', null, h('span.title', null, sentence(summaryOf(check))), h('span.code', null, check.code)),
      objects(check)),
    check.remedy && remedy(check.remedy)))));

// summaryOf leaves out the balancer's figures, which follow the last colon. The section Balance has them from another
// request, and two amounts from different moments would contradict each other.
const summaryOf = ({ code, summary }) => (code === 'GOALS_RUNNING' ? summary.replace(/: [^:]*$/, '.') : summary);

function objects({ objects: listed, total }) {
  return h('ul.objects', null,
    listed.map((o) => h('li', { key: `${o.kind} ${o.name}` }, h('strong', null, objectName(o)), ': ', sentence(o.detail))),
    total > listed.length && h('li.faint', null, `${number(total - listed.length)} more are not listed here.`),
    total === 0 && h('li.faint', null, 'This concerns the whole cluster.'));
}

function objectName({ kind, name }) {
  if (kind === 'partition') return topicLink(name.replace(/-\d+$/, ''), name);
  if (kind === 'broker') return link({ node: name }, `Broker ${name}`);
  return kind === 'address' ? plain(name) : [`${capitalized(kind)} `, plain(name)];
}

export function showControllers(report) {
  const all = report?.controllers ?? [];
  byId('controllers').hidden = all.length === 0;
  show(byId('controllers'), heading('Controllers'), h('ul.tiles', null, all.map((c) => h('li', { key: c.id },
    h('div', null, h('strong', null, `Controller ${c.id}`), controllerBadge(c)),
    h('div.faint', null, plain(c.address), c.id === report.nodeId && ' · this node'),
    c.version !== '' && h('div.faint', null, plain(c.version))))));
}

function controllerBadge(c) {
  if (c.reason === 'behind' && c.lag > 0) return badge('warning', `${count(c.lag, 'record')} behind`);
  return nodeBadge(c, c.role === 'leader' ? 'Active' : 'Standby');
}

// names has the reasons that would not read well as they are.
const names = {
  hung: 'Requests hang',
  unheard: 'No heartbeat yet', unreachable: 'No answer', lagging: 'Metadata lag', 'knows-lost-records': 'Metadata ahead',
  'query-pending': 'No answer yet', 'queries-suspended': 'Not queried',
  'set-aside': 'Quarantined',
};
const passing = ['starting', 'stopping', 'joining', 'behind', 'no-leader'];

// nodeBadge shows the account of a broker or a controller. Only one without any fault is green.
export function nodeBadge({ state, reason }, serving) {
  if (reason === 'serving') return badge('ok', serving);
  const tone = state === 'serves' || passing.includes(reason) ? 'warning' : 'failure';
  return badge(state === 'unknown' ? 'unknown' : tone, names[reason] ?? capitalized(reason.replaceAll('-', ' ')));
}
