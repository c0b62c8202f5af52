// Shows the log directories of the broker in an open drawer. The node asks the brokers for them, so they have their own
// request, like the sizes.

import { get, Poller } from './api.js';
import { h } from './dom.js';
import { badge, bytes, capitalized, empty, notice, number, plain, section, sentence, table } from './parts.js';
import { size } from './sizes.js';

const tones = { online: 'ok', failed: 'failure' };
const unknown = () => h('span.faint', null, 'unknown');

const row = (d) => [
  d.path ?? d.directoryId,
  [d.path !== null && h('div', null, plain(d.path)), d.directoryId && h('div.code.faint', null, d.directoryId)],
  h('div.badges', null, badge(tones[d.state] ?? 'unknown', capitalized(d.state)), d.cordoned && badge('note', 'Cordoned')),
  d.percent === null ? unknown() :
    [`${d.percent}% full`, h('div.faint', null, `${bytes(d.freeBytes)} of ${bytes(d.totalBytes)} free`)],
  [d.numReplicas === null ? unknown() : number(d.numReplicas),
    d.numFutureReplicas > 0 && h('div.faint', null, `${number(d.numFutureReplicas)} incoming`)],
  size(d.logBytes),
];

export class Disks {
  #broker = null; // while the drawer is closed, or shows a dummy
  #poller;

  // show is called whenever there is news.
  constructor(show) {
    const load = async (signal) => (this.#broker === null ? null : get('v1/disks', { broker: `${this.#broker}` }, signal));
    this.#poller = new Poller({ every: 15000, show, load });
  }

  // follow takes the drawer's broker, if there is one.
  follow(detail) {
    const broker = detail && !detail.dummy ? detail.brokerId : null;
    if (broker === this.#broker) return;
    this.#broker = broker;
    this.#poller.value = this.#poller.problem = null;
    this.#poller.now();
  }

  section() {
    const { value, problem } = this.#poller;
    return this.#broker !== null && section('Disks', notice(problem, value),
      !value && !problem && empty('Asking the broker…'),
      value?.disks.length > 0 && table(['Directory.text', 'State', 'File system', 'Replicas', 'Logs.size'], value.disks.map(row)),
      value?.whySizesUnknown && h('p.empty.remark', null, sentence(value.whySizesUnknown)));
  }
}
