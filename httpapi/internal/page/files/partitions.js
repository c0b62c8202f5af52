// Shows partitions in trouble. Those of one topic that share their reason share a row.

import { topicLink } from './address.js';
import { byId, h, show } from './dom.js';
import { badge, count, empty, heading, number, prose, remedy, sentence, time } from './parts.js';

// states has the tone and the name of each state of a partition, the worst first.
export const states = {
  offline: ['failure', 'Offline'],
  'below-min-isr': ['failure', 'Below min ISR'],
  'reassignment-stuck': ['warning', 'Stuck'],
  'under-replicated': ['warning', 'Under-replicated'],
  uncertain: ['warning', 'Uncertain'],
  reassigning: ['note', 'Reassigning'],
  ok: ['ok', 'In sync'],
};

// stateBadge shows the state of a partition, or of a topic with the number of its worst partitions.
export function stateBadge({ state, partitionsInState: n }) {
  const [tone, name] = states[state] ?? ['unknown', state];
  return badge(tone, n && state !== 'ok' ? `${number(n)} ${name[0].toLowerCase()}${name.slice(1)}` : name);
}

export function showTrouble(report) {
  const [listed, total] = [report?.partitions ?? [], report?.counts.troubled ?? 0];
  byId('trouble').hidden = total === 0;
  const groups = grouped(listed, false);
  const [first, folded] = [groups.slice(0, 3).flat(), groups.slice(3).flat()];
  show(byId('trouble'), heading('Partitions in trouble', number(total)),
    h('ul.rows', null, findings(first, false)),
    folded.length > 0 && h('details.more', null,
      h('summary', null, count(folded.length, 'more partition')), h('ul.rows', null, findings(folded, false))),
    total > listed.length && empty(`${number(total - listed.length)} more are not listed here. `,
      'Open a topic to see its partitions.'));
}

const keyOf = (p, full) => JSON.stringify([p.topic, p.state, p.reason, full && p.remedy]);

// grouped returns the partitions of each row.
const grouped = (partitions, full) => [...Map.groupBy(partitions, (p) => keyOf(p, full)).values()];

// findings returns the rows for some partitions. In full, they include what to do.
export function findings(partitions, full) {
  return grouped(partitions, full).map((group) => {
    const [p] = group;
    const numbers = group.map((one) => one.partition);
    const shown = full ? numbers : numbers.slice(0, 8);
    return h('li.finding', { key: keyOf(p, full) }, stateBadge(p), h('div', null,
      h('p.title', null, !full && [topicLink(p.topic), ' '], h(full ? 'span' : 'span.faint', null,
        `${full ? 'P' : 'p'}artition${numbers.length > 1 ? 's' : ''} ${shown.join(', ')}`,
        numbers.length > shown.length && ` and ${numbers.length - shown.length} more`)),
      h('p', null, sentence(p.reason)),
      full && p.remedy && remedy(p.remedy),
      full && p.uncleanElection && h('p.faint', null,
        `An unclean election${group.length > 1 ? ` for partition ${p.partition}` : ''}: `, prose(p.uncleanElection)),
      lastChange(group, full)));
  });
}

function lastChange(group, full) {
  const changes = group.map((p) => p.lastChange).filter(Boolean).sort((a, b) => b.offset - a.offset);
  if (changes.length === 0) return full && h('p.faint', null, 'The last change is not in this node’s history.');
  return h('p.faint', null, 'Last change at ', time(changes[0].time), full && [': ', changes[0].cause]);
}
