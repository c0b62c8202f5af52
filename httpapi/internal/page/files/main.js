// Asks for the cluster's health, shows the verdict, and tells the other parts when to refresh.

import { access } from './access.js';
import { askForCredentials, get, noAnswer, Poller } from './api.js';
import { balance } from './balance.js';
import { broker, brokers, showAccounts } from './brokers.js';
import { showChecks, showControllers } from './cluster.js';
import { byId, h, set, show } from './dom.js';
import { nodeChanged } from './history.js';
import { showTrouble } from './partitions.js';
import { badge, button, literal, number, onAction, sentence, time, visible } from './parts.js';
import { policies } from './policies.js';
import { showComparison } from './shadow.js';
import { showTopicCounts, topic, topics } from './topics.js';

// icons has the color and the strokes of each tone.
const icons = {
  ok: ['#1a8a4a', 'M9 17l5 5 9-11'],
  warning: ['#c77700', 'M16 8v10m0 6v.1'],
  failure: ['#d1303a', 'M10 10l12 12m0-12L10 22'],
  unknown: ['#6b7380', 'M11 12a5 5 0 1 1 7 4.5c-1.5.7-2 1.3-2 2.5m0 5.5v.1'],
};

let answered = 0; // when the last report arrived
let seen = { outdated: false }; // by the other parts

const health = new Poller({
  every: 2000,
  always: true, // the title and the icon matter most in a hidden tab
  async load(signal) {
    if (health.value && !health.problem && Date.now() - answered > 30000) health.fail(noAnswer); // the computer slept
    const report = await get('v1/health', {}, signal);
    answered = Date.now();
    return report;
  },
  show({ value: report, problem }) {
    // The style sheet takes the color out of whatever is not fresh.
    const outdated = problem ? problem.status !== 403 : report.stale;
    document.body.classList.toggle('outdated', outdated);
    document.body.classList.toggle('silent', outdated && problem !== null);
    showVerdict(judge(report, problem), report, problem);
    showChecks(report);
    showTrouble(report);
    showControllers(report);
    showAccounts(report);
    showTopicCounts(report);
    showComparison(report);
    // The state of a topic also changes without a record, when a broker falls silent. So does its guarantee.
    const content = JSON.stringify([report?.offset, report?.brokers.map((b) => b.reason), report?.guarantee]);
    const now = { content, status: problem?.status, outdated };
    const changed = now.status !== seen.status || now.outdated !== seen.outdated;
    if (changed) {
      nodeChanged(outdated);
      caller.now();
    }
    if (changed || now.content !== seen.content) {
      [brokers, broker, balance, policies, topics, topic, access].forEach((p) => p.soon());
    }
    seen = now;
  },
});

const caller = new Poller({
  every: 60000,
  load: (signal) => get('v1/caller', {}, signal),
  show: ({ value }) => show(byId('caller'), value && value.principal !== 'User:ANONYMOUS' && ['Signed in as ', literal(value.principal)]),
});

// judge returns the verdict. It is only green for a fresh report. Its text is one line, or a list of lines.
function judge(report, problem) {
  const unknown = (word, title, text) => ({ tone: 'unknown', word, title, text });
  switch (problem?.status) {
    case undefined:
      break;
    case 0:
      return unknown('No answer', `${report && !report.shadow ? `Controller ${report.nodeId}` : 'This node'} does not answer`,
        'The node is down, or this browser cannot reach it. The state of the cluster is unknown.');
    case 401:
      return unknown('Not signed in', 'You are not signed in',
        problem.needsLink ? 'Open the link that this shadow has printed.' : 'The node rejected your user name or password.');
    case 403:
      return unknown('No permission', 'You are not authorized to see this cluster’s health', problem.message);
    default:
      return unknown('Unknown', 'This node cannot report the cluster’s health', problem.message);
  }
  const text = report.overview.headline;
  if (report.verdict === 'warning' && report.checks[0].code === 'QUORUM_UNKNOWN') {
    return unknown('Unknown', 'The shadow cannot reach an active controller', text);
  }
  if (report.leaderId < 0 && !report.shadow) return { tone: 'failure', word: 'No majority', title: 'This node cannot reach a quorum', text };
  switch (report.verdict) {
    case 'ok':
      if (report.checks.some(({ code }) => code === 'RECORDS_MAY_BE_LOST')) {
        return { tone: 'warning', word: 'Possible loss', title: 'Records may have been lost', text };
      }
      // A note may need attention. A shadow always has one, and may list an older loss among its incidents.
      return { tone: 'ok', word: 'Healthy', title: 'The cluster is healthy',
        text: report.checks.length > 0 ? 'No check reports a warning or a failure. See the notes below.' : 'Nothing needs your attention.' };
    case 'warning':
      return { tone: 'warning', word: 'Warning', title: 'The cluster needs attention', text };
    default:
      return { tone: 'failure', word: 'Failure', title: 'The cluster has a failure', text };
  }
}

function showVerdict({ tone, word, title, text }, report, problem) {
  const name = `${word} · ${location.host} · YAKt`;
  if (document.title !== name) document.title = name;
  const [color, strokes] = icons[tone];
  set(byId('icon'), 'href', `data:image/svg+xml,${encodeURIComponent(
    `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 32 32"><circle cx="16" cy="16" r="16" fill="${color}"/>` +
    `<path d="${strokes}" fill="none" stroke="#fff" stroke-width="4" stroke-linecap="round"/></svg>`)}`);

  set(byId('verdict'), 'class', tone);
  show(byId('state'), badge(tone, word));
  show(byId('source'), report?.clusterId && `Cluster ${visible(report.clusterId)} · `,
    report && (report.shadow ? 'shadow' : `controller ${report.nodeId}`));
  show(byId('verdict-words'), h('h1', null, title), [text].flat().map((line) => h('p', null, sentence(line))));
  show(byId('verdict-more'), advice(report, problem), report?.offset > 0 && totals(report));
}

function advice(report, problem) {
  if (problem?.status === 401) return !problem.needsLink && h('p', null, button('sign-in', 'Sign in'));
  const links = report && (problem || report.stale) && elsewhere(report);
  return (problem || links) && h('p', null,
    problem && ['This page keeps trying', report && [', and shows the last answer, from ', time(answered)], '. '],
    links);
}

// elsewhere links to the pages of the other controllers, unless a proxy has served this one.
function elsewhere({ controllers, nodeId }) {
  const others = controllers.filter((c) => c.id !== nodeId && /^[\w.:[\]-]+$/.test(c.address));
  const direct = location.pathname === '/' && controllers.some((c) => c.address.endsWith(`:${location.port}`));
  return direct && others.length > 0 && ['You can also ask ', others.map((c, i) => [i > 0 && ' or ',
    h('a', { href: `${location.protocol}//${c.address}/${location.search}` }, `controller ${c.id}`)]), '.'];
}

function totals({ controllers, counts }) {
  const total = (name, value, of) => h('div', null, h('dt', null, name),
    h('dd', null, number(value), of !== undefined && h('span', null, ` of ${number(of)}`)));
  return h('dl.totals', null,
    total('Healthy controllers', controllers.filter((c) => c.state === 'serves').length, controllers.length),
    total('Healthy brokers', counts.activeBrokers, counts.brokers),
    total('Partitions in sync', counts.partitions - counts.troubled - counts.uncertain, counts.partitions),
    total('Topics', counts.topics));
}

onAction(byId('verdict'), 'sign-in', () => {
  askForCredentials();
  health.now();
});
addEventListener('online', () => health.now());
document.addEventListener('freeze', () => health.fail(noAnswer)); // the browser suspends this tab
health.now();
caller.now();
