// Shows the policies that are in force.

import { get, Poller } from './api.js';
import { byId, h, show } from './dom.js';
import { badge, facts, notice, plain, time } from './parts.js';

export const policies = new Poller({
  every: 15000,
  load: (signal) => get('v1/policies', {}, signal),
  show({ value: p, problem }) {
    const on = Object.entries(p?.values ?? {}).filter(([, value]) => value !== 'off');
    byId('policies').hidden = on.length === 0 && !p?.protected.length && !p?.exempt?.length;
    show(byId('policies-state'), p?.paused ? badge('warning', 'Paused') : p?.heldUntil && badge('note', 'Maintenance window'));
    show(byId('policies-detail'), notice(problem, p), p && h('div.goals', null, facts([
      ...on.map(([name, value]) => [plain(name), plain(value)]),
      ['Protected topics', p.protected.length > 0 && plain(p.protected.join(', '))],
      ['Exempt from automatic moves', p.exempt?.length > 0 && plain(p.exempt.join(', '))],
      ['No automatic move before', p.heldUntil && time(p.heldUntil)],
    ])));
  },
});

policies.now();
