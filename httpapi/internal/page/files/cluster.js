// Shows the checks, the controllers and the brokers.

import { link } from './address.js';
import { get, Poller } from './api.js';
import { byId, h, show } from './dom.js';
import { badge, capitalized, count, empty, heading, notice, number, Pager, plain, prose, table } from './parts.js';

export function showChecks(report) {
  const checks = report?.checks ?? [];
  byId('checks').hidden = checks.length === 0;
  show(byId('checks'), heading('Checks'), h('ul.rows', null, checks.map((check) => h('li.finding', { key: check.code },
    badge(check.severity, capitalized(check.severity)),
    h('div', null,
      h('details', null,
        h('summary', null, h('span.title', null, check.summary), h('span.code', null, check.code)),
        objects(check)),
      h('p', null, prose(check.remedy)))))));
}

function objects({ objects: listed, total }) {
  return h('ul.objects', null,
    listed.map((o) => h('li', { key: `${o.kind} ${o.name}` }, h('strong', null, objectName(o)), ': ', plain(o.detail))),
    total > listed.length && h('li.faint', null, `${number(total - listed.length)} more are not listed here.`),
    total === 0 && h('li.faint', null, 'This concerns the whole cluster.'));
}

function objectName({ kind, name }) {
  if (kind === 'partition') return link({ show: name.replace(/-\d+$/, '') }, name);
  return kind === 'address' ? plain(name) : [`${capitalized(kind)} `, plain(name)];
}

export function showControllers(report) {
  const all = report?.controllers ?? [];
  byId('controllers').hidden = all.length === 0;
  show(byId('controllers'), heading('Controllers'), h('ul.tiles', null, all.map((c) => h('li', { key: c.id },
    h('div', null, h('strong', null, `Controller ${c.id}`), controllerState(c, report)),
    h('div.faint', null, plain(c.address), c.id === report.nodeId && ' · this node')))));
}

function controllerState({ role, lag, reachable, caughtUp }, { leaderId }) {
  if (!reachable) return badge('failure', 'No answer');
  if (leaderId < 0) return badge('warning', 'No leader');
  if (role === 'leader') return badge('ok', 'Active');
  if (!caughtUp) return badge('warning', lag > 0 ? `${count(lag, 'record')} behind` : 'Behind');
  return role === 'voter' ? badge('ok', 'Standby') : badge('note', capitalized(role));
}

const pager = new Pager(byId('brokers'), 24, () => brokers.now());
const tones = { active: 'ok', stopping: 'warning', fenced: 'failure' };

export const brokers = new Poller({
  every: 15000,
  load: (signal) => get('v1/brokers', pager.query, signal),
  show({ value: page, problem }) {
    show(byId('brokers-total'), page?.total > 0 && number(page.total));
    show(byId('brokers-list'), notice(problem, page), page && [
      page.total === 0 ? empty('No broker has registered yet.') : brokerTable(page),
      pager.buttons(page),
    ]);
  },
});

function brokerTable({ brokers: all, totalReplicas, totalLeaders }) {
  // Both columns have one scale, on which the largest share fills its bar.
  const part = (n, total) => (total ? n / total : 0);
  const most = Math.max(...all.flatMap((b) => [part(b.numReplicas, totalReplicas), part(b.numLeaders, totalLeaders)]));
  const share = (n, total) => h('div.share', null,
    h('meter', { value: part(part(n, total), most).toFixed(3), 'aria-hidden': 'true' }),
    h('span', null, number(n), h('span.faint', null, ` · ${Math.round(100 * part(n, total))}%`)));
  const racks = all.some((b) => b.rack);
  return table(['Broker', 'State', `Address${racks ? ' and rack' : ''}.wide.text`, 'Replicas', 'Leaders'],
    all.map((b) => [
      b.brokerId,
      h('a', { href: `?broker=${b.brokerId}#history`, title: `Show the history of broker ${b.brokerId}` }, b.brokerId),
      badge(tones[b.state] ?? 'note', capitalized(b.state)),
      [b.endpoints.slice(0, 1).map(address), b.rack && h('span.faint', null, ' · ', plain(b.rack))],
      share(b.numReplicas, totalReplicas),
      share(b.numLeaders, totalLeaders),
    ]));
}

const address = ({ host, port }) => plain(host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`);

brokers.now();
