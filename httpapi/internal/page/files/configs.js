// Shows the configs of a topic or a broker, each with its source. Most are Kafka's defaults, and those are folded away.

import { h } from './dom.js';
import { badge, bytes, count, duration, empty, exactBytes, isWholeDuration, literal, notice, section, sentence, table, visible } from './parts.js';

const sources = {
  DYNAMIC_TOPIC_CONFIG: 'Topic override',
  DYNAMIC_BROKER_CONFIG: 'Broker override',
  DYNAMIC_DEFAULT_BROKER_CONFIG: 'Cluster default',
  STATIC_BROKER_CONFIG: 'Static config',
  DEFAULT_CONFIG: 'Kafka’s default',
  UNKNOWN: 'unknown',
};

// ownSources has the sources that belong to one broker, so a topic's config names that broker.
const ownSources = ['DYNAMIC_BROKER_CONFIG', 'STATIC_BROKER_CONFIG'];

// essential has the topic configs that decide how long messages are kept, and how safely. They are never folded away.
const essential = ['cleanup.policy', 'min.insync.replicas', 'retention.bytes', 'retention.ms'];

// configsSection shows the configs of a topic or a broker, as kind says. overrides has those in the metadata, and is null
// for a reader who may not see them. They stand in until the poller has the effective configs.
export function configsSection(kind, overrides, { value: effective, problem }) {
  if (!overrides) return section('Configs', empty(`You are not authorized to describe the configs of this ${kind}.`));
  if (!effective) {
    const source = `DYNAMIC_${kind.toUpperCase()}_CONFIG`;
    const known = Object.entries(overrides).map(([name, value]) => ({ name, value, source }));
    return section('Configs', known.length > 0 && configTable(known, kind), notice(problem) ?? empty('Asking the brokers…'));
  }

  const { shown = [], DEFAULT_CONFIG: defaults, UNKNOWN: unknown } = Object.groupBy(effective.effectiveConfigs, placeOf);
  const folded = (key, configs, title) => configs && h('details.more', { key },
    h('summary', null, `${count(configs.length, 'more config')} ${title}`), configTable(configs, kind));
  return section('Configs',
    notice(problem, true),
    shown.length > 0 && configTable(shown, kind),
    folded('defaults', defaults, 'with Kafka’s default'),
    folded('unknown', unknown, 'with an unknown value'),
    effective.whyConfigsUnknown && h('p.empty.remark', null, 'This may be incomplete. ', sentence(effective.whyConfigsUnknown)));
}

function placeOf({ name, source, brokersDisagree }) {
  const mayFold = !essential.includes(name) && !brokersDisagree;
  return mayFold && ['DEFAULT_CONFIG', 'UNKNOWN'].includes(source) ? source : 'shown';
}

// configTable gives a config a further row for each other value that some brokers have.
function configTable(configs, kind) {
  const rows = (config) => {
    const values = [config, ...config.otherValues ?? []];
    const namesBrokers = (v) => kind === 'topic' && (values.length > 1 || ownSources.includes(v.source));
    return values.map((v, i) => [
      i === 0 ? config.name : `other ${i} ${config.name}`,
      i === 0 && [dotted(config.name), config.brokersDisagree && badge('warning', 'Brokers disagree')],
      valueOf(config, v),
      [v.source !== 'UNKNOWN' && (sources[v.source] ?? v.source), namesBrokers(v) && brokersOf(v)],
    ]);
  };
  return h('div.configs', null, table(['Config.text', 'Value.text', 'Source.text'], configs.flatMap(rows)));
}

// dotted lets a long name break after its dots.
const dotted = (name) => h('bdi', null, visible(name).split(/(?<=\.)/).map((part) => [part, h('wbr')]));

const brokersOf = ({ brokers }) => brokers?.length > 0 &&
  [' ', h('span.faint.phrase', null, `on broker${brokers.length > 1 ? 's' : ''} ${brokers.join(', ')}`)];

function valueOf({ name, sensitive }, { value, source }) {
  if (source === 'UNKNOWN') return h('span.faint', null, 'unknown');
  if (sensitive) return h('span.faint', null, 'hidden');
  if (value === null) return h('span.faint', null, 'not set');
  const words = inWords(name, value);
  return [literal(value), words && [' ', h('span.faint.phrase', null, `(${words})`)]];
}

// inWords returns a large number of milliseconds or bytes in a larger unit. It leaves out those that stand for "no limit".
export function inWords(name, value) {
  const n = /^\d{4,15}$/.test(value) ? Number(value) : 0;
  const about = (isExact, words) => (isExact ? words : `about ${words}`);
  if (name.endsWith('.ms') && n >= 60000) return about(isWholeDuration(n), duration(n));
  return name.endsWith('.bytes') && n >= 1024 && about(bytes(n) === exactBytes(n), bytes(n));
}
