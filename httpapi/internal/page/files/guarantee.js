// Shows whether topics are within the durability guarantee, and how one gets there.

import { link } from './address.js';
import { h } from './dom.js';
import { badge, count, empty, remedy, section } from './parts.js';

// guarantees has the tone and the name of each verdict. A topic may be outside on purpose, so that is no warning.
export const guarantees = { outside: ['note', 'Outside'], unknown: ['unknown', 'Unknown'], covered: ['ok', 'Covered'] };

// anyGuarantee is the filter with which a list has all topics, each with its verdict.
export const anyGuarantee = Object.keys(guarantees).join();

export const guaranteeBadge = (status) => badge(...guarantees[status] ?? ['unknown', status]);

// guaranteeCounts sums up the whole cluster from a report of its health. Each count leads to its topics.
export function guaranteeCounts({ guarantee: { outside, unknown }, counts }) {
  const topicsThatAre = (status, n) => link({ guarantee: status, state: '', search: '' }, count(n, 'topic'));
  return counts.topics > 0 && h('p.empty.remark', null,
    outside + unknown === 0 && 'The durability guarantee covers all topics. ',
    outside > 0 && [topicsThatAre('outside', outside), ` ${outside === 1 ? 'is' : 'are'} outside the durability guarantee. `],
    unknown > 0 && ['The guarantee is unknown for ', topicsThatAre('unknown', unknown), '. '],
    counts.brokers > 0 && counts.dummyBrokers === counts.brokers && 'Dummy brokers count as real ones here, but store no messages.');
}

// whyUnknown explains that verdict below a list of topics, if one of them has it.
export const whyUnknown = (topics) => topics.some((t) => t.guaranteeStatus === 'unknown') && h('p.empty.remark', null,
  'The guarantee is unknown if you lack DESCRIBE_CONFIGS on the topic, or if a condition cannot be checked. Open the topic to see which.');

// guaranteeSection gets null if the caller may not learn the verdict.
export const guaranteeSection = (verdict) => section('Guarantee', verdict ?
  h('div.finding', null, guaranteeBadge(verdict.status),
    h('div', null, h('p', null, verdict.summary), verdict.remedy && remedy(verdict.remedy))) :
  empty('You need DESCRIBE_CONFIGS on the topic to see whether the durability guarantee covers it.'));
