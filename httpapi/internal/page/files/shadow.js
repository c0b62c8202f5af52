// Shows how YAKt's plans compare with the decisions of Apache's controllers. Only a shadow has this section.

import { get, Poller } from './api.js';
import { byId, h, show } from './dom.js';
import { badge, capitalized, count, facts, notice, number, plain, prose, sentence, table, time } from './parts.js';

let isShadow = false;

const comparison = new Poller({
  every: 5000,
  load: async (signal) => (isShadow ? get('v1/shadow', {}, signal) : null),
  show({ value: r, problem }) {
    byId('shadow').hidden = !isShadow;
    show(byId('shadow-state'),
      r?.incidents?.some(isLoss) && badge('warning', 'Possible data loss'),
      r?.totalIncidents > 0 && badge('note', count(r.totalIncidents, 'incident')),
      r?.total.differs > 0 && badge('warning', count(r.total.differs, 'unexplained difference')));
    show(byId('shadow-detail'), notice(problem, r), r && [warnings(r), incidents(r), summary(r), counts(r), details(r)]);
  },
});

// showComparison begins to show the section once a health report says that a shadow has made it.
export function showComparison(report) {
  if (!report || Boolean(report.shadow) === isShadow) return;
  isShadow = !isShadow;
  byId('filters').elements.principal.closest('label').hidden = isShadow; // Apache's log names no principals.
  comparison.now();
}

const name = (kind) => capitalized(kind.replaceAll('-', ' ').replace(/^(isr|acl|scram)\b/, (word) => word.toUpperCase()));

const warnings = (r) => r.warnings.map((warning) => h('p.notice', null, sentence(`${capitalized(warning)}.`)));

const incidents = (r) => r.incidentsSince && [
  h('div.goals', { key: 'incidents' }, h('p', null,
    'Since ', time(r.incidentsSince), `: ${r.harmSummary}.`,
    r.totalIncidents > r.incidents.length && ' Only the latest incidents of each kind are counted and listed.')),
  [...r.incidents].reverse().sort((a, b) => a.rank - b.rank).map(incident)];

const isLoss = (i) => i.harm === 'possible-data-loss';

const incident = (i) => h('div.goals.incident', { key: `${i.kind} ${i.harm} ${i.offset}` },
  h('p', null, isLoss(i) && [badge('warning', 'Possible data loss'), ' '], h('span.title', null, i.title), ' ',
    h('span.faint', null, time(i.time), lasts(i) && [' to ', time(i.until)])),
  facts([['Topics', plain(i.scope)], ['Apache', prose(i.apache)], ['YAKt', prose(i.yakt)], ['Consequence', prose(i.consequence)]]));

const lasts = (i) => new Date(i.until) - new Date(i.time) >= 1000;

const summary = (r) => h('div.goals', { key: 'summary' },
  h('p', null, plain(r.summary), r.since && h('span.faint', null, ' Counted since ', time(r.since), '.')),
  r.bookkeepingSummary && h('p', null, plain(r.bookkeepingSummary)),
  r.guarantee && h('p', null, prose(r.guarantee)));

const counts = ({ kinds }) => Object.keys(kinds).length > 0 && table(
  ['Kind', 'Same.number', 'By design.number', 'Differs.number', 'Not judged.number'],
  Object.entries(kinds).map(([kind, c]) =>
    [kind, name(kind), ...[c.same, c.differsByDesign, c.differs, c.notJudged].map(number)]));

const details = (r) => h('div.goals', { key: 'details' },
  list('Latest differences without a known reason', findings(r.latestDiffers), true),
  list('Why decisions were not judged', reasons(r.notJudgedReasons)),
  list('Missed records', r.gaps.map((gap) => `Offsets ${number(gap.from)} to ${number(gap.to - 1)}: ${gap.reason}`), true),
  list('Kinds never seen', r.neverSeen.map(name)),
  list('What this cannot prove', r.limits));

const list = (title, items, open = false) => items.length > 0 &&
  h('details', { key: title, open }, h('summary', null, title), h('ul', null, items.map((item) => h('li', null, item))));

const reasons = (all) => Object.entries(all).map(([reason, n]) => [`${number(n)} × `, prose(reason)]);

const findings = (all) => [...all].reverse().map((f) => [
  h('strong', null, name(f.kind)), ` at offset ${number(f.offset)}, `, time(f.time),
  f.differences.map((d) => h('div', null, plain(capitalized(d.subject)),
    h('div.faint', null, 'Apache: ', plain(d.apache)), h('div.faint', null, 'YAKt: ', plain(d.yakt)))),
  f.total > f.differences.length && h('div.faint', null, `And ${number(f.total - f.differences.length)} more.`)]);
