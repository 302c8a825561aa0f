/** The properties under which a statement runs. A session may set them, and the server's configs are their defaults. */
import { type ConfigOf, defineConfig, key } from '../../../common/config/keys.ts'
import { FORMAT_NAMES } from '../formats/format.ts'
import { COLLECTED_ITEMS_DEFAULT, ROW_BUDGET } from '../limits.ts'

/** Has only the properties that were set, as text. */
export type Config = ReadonlyMap<string, string>

const formatProblem = (name: string): string | undefined =>
  FORMAT_NAMES.some((known) => known === name.toUpperCase()) ? undefined : 'expected a format'
const pullSwitch = (what: string) => key.boolean({ doc: `Lets a pull query ${what}.`, default: true })
const itemLimit = (name: string) =>
  key.long({ doc: `\`${name}\` keeps only this many items, and leaves out later ones.`, default: null })

export const SESSION_CONFIG = defineConfig({
  'auto.offset.reset': key.choice(['earliest', 'latest'], {
    doc: 'Where a query starts. For a table, the default is `earliest`. `latest` is fixed before the statement returns.',
    default: 'latest',
  }),
  'processing.guarantee': key.choice(['at_least_once', 'exactly_once', 'exactly_once_v2'], {
    doc: 'For exactly once, other consumers need `read_committed`.',
    default: 'exactly_once_v2',
  }),
  // It is short, because pull queries see only committed state.
  'commit.interval.ms': key.long({
    doc: "Time between commits. Unless it is set, a server's queries that get records all the time share 40 commits a second, with at most 500 ms between two of one query.",
    default: 100,
  }),
  'num.standby.replicas': key.long({
    doc: 'Copies of the state on other servers, for a fast takeover.',
    default: 0,
  }),
  'ksql.idle.timeout.ms': key.long({
    doc: 'After this time without input, stream time follows the clock.',
    default: null,
  }),
  'ksql.fail.on.error': key.boolean({
    doc: 'If it is false, a persistent query skips records and gives nulls, as ksqlDB does.',
    default: true,
  }),
  'ksql.fail.on.deserialization.error': key.boolean({
    doc: 'The same choice, only for unreadable records. The default is `ksql.fail.on.error`, and false for push and pull queries.',
    default: null,
  }),
  'ksql.fail.on.production.error': key.boolean({
    doc: 'If it is false, a record whose result a topic refuses is skipped. The result of `EMIT FINAL` never is.',
    default: true,
  }),
  'ksql.timestamp.throw.on.invalid': key.boolean({
    doc: 'Whether an invalid event time fails the query. The default is `ksql.fail.on.error`, and false for push and pull queries.',
    default: null,
  }),
  'ksql.timestamp.max.future.ms': key.long({
    doc: 'A record whose event time is further ahead of the clock is skipped, unless you set `ksql.timestamp.throw.on.invalid`. It applies to persistent queries, and to push queries with state.',
    default: null,
  }),
  'ksql.query.row.budget': key.long({ doc: 'The most work for one row.', default: ROW_BUDGET }),
  'ksql.functions.max.items': key.long({
    doc: '`COLLECT_LIST`, `COLLECT_SET` and `HISTOGRAM` fail beyond it. It is at most 100,000.',
    default: COLLECTED_ITEMS_DEFAULT,
  }),
  'ksql.functions.collect_list.limit': itemLimit('COLLECT_LIST'),
  'ksql.functions.collect_set.limit': itemLimit('COLLECT_SET'),
  'ksql.output.topic.name.prefix': key.string({
    doc: "Starts the name of a query's topic, unless `WITH` has `KAFKA_TOPIC`.",
    default: '',
    check: (prefix) => (/^[\w.-]*$/.test(prefix) ? undefined : 'must be valid in a topic name'),
  }),
  'ksql.persistence.default.format.key': key.string({
    doc: 'The default of `KEY_FORMAT` in `WITH`.',
    default: 'KAFKA',
    check: formatProblem,
  }),
  'ksql.persistence.default.format.value': key.string({
    doc: 'The default of `VALUE_FORMAT` in `WITH`.',
    default: null,
    check: formatProblem,
  }),
  'ksql.persistence.wrap.single.values': key.boolean({
    doc: 'The default of `WRAP_SINGLE_VALUE` in `WITH`.',
    default: null,
  }),
  'ksql.query.pull.limit.clause.enabled': pullSwitch('have a `LIMIT`'),
  'ksql.query.pull.range.scan.enabled': pullSwitch('scan a range of keys'),
  'ksql.query.pull.table.scan.enabled': pullSwitch('scan a whole table'),
  'ksql.variable.substitution.enable': key.boolean({
    doc: 'Replaces the variables in statements.',
    default: true,
  }),
})

type Values = ConfigOf<typeof SESSION_CONFIG>
export type PropertyName = keyof Values

export const PROPERTY_NAMES = Object.keys(SESSION_CONFIG.keys) as readonly PropertyName[]

export function defaultProperty<Name extends PropertyName>(name: Name): Values[Name] {
  return SESSION_CONFIG.keys[name].default as Values[Name]
}

/** The value was checked when it was set. */
export function propertyOf<Name extends PropertyName>(config: Config, name: Name): Values[Name] {
  const text = config.get(name)
  return text === undefined ? defaultProperty(name) : (SESSION_CONFIG.keys[name].parse(text) as Values[Name])
}
