/** The connector configs that the worker reads itself. */

import { type ConfigOf, defineConfig, key } from '../api/index.ts'
import { compilePattern, patternProblem, patternsProblem } from './patterns.ts'

const TASKS_MAX = 1_000
const NAME_LENGTH_MAX = 200

export function nameProblem(name: string): string | undefined {
  if (name === '' || name.length > NAME_LENGTH_MAX) return `must have 1 to ${NAME_LENGTH_MAX} characters`
  return /\p{Cc}/u.test(name) ? 'must not contain control characters' : undefined
}

const topicProblem = (topic: string): string | undefined =>
  /^[\w.-]{0,249}$/.test(topic) ? undefined : 'a topic name has only letters, digits and . _ -'

const aliasesProblem = (aliases: readonly string[]): string | undefined =>
  new Set(aliases).size === aliases.length ? undefined : 'has an alias twice'

export const COMMON_CONFIG = defineConfig(
  {
    name: key.string({ doc: "The connector's unique name.", importance: 'HIGH', check: nameProblem }),
    'connector.class': key.string({ doc: 'The name of the connector plugin.', importance: 'HIGH' }),
    'tasks.max': key.int({
      doc: 'The most tasks to run.',
      default: 1,
      min: 1,
      max: TASKS_MAX,
      importance: 'HIGH',
    }),
    'key.converter': key.string({ doc: "Overrides the worker's converter of keys.", default: null }),
    'value.converter': key.string({ doc: "Overrides the worker's converter of values.", default: null }),
    'header.converter': key.string({ doc: "Overrides the worker's converter of headers.", default: null }),
    transforms: key.list({ doc: 'Aliases of the transforms, in order.', default: [], check: aliasesProblem }),
    predicates: key.list({ doc: 'Aliases of the predicates.', default: [], check: aliasesProblem }),
    'errors.tolerance': key.choice(['none', 'all'], {
      doc: 'Whether a record that cannot be processed halts its partition or is skipped.',
      default: 'none',
    }),
    'errors.retry.timeout': key.long({
      doc: 'Milliseconds to retry a conversion before the task restarts. -1 is forever.',
      default: 0,
      min: -1,
    }),
    'errors.retry.delay.max.ms': key.long({
      doc: 'The longest back-off between retries.',
      default: 60_000,
      min: 0,
    }),
    'errors.log.enable': key.boolean({
      doc: 'Logs every skipped record, instead of one in 10 s.',
      default: false,
    }),
  },
  {
    accepted: [
      'tasks.max.enforce',
      'config.action.reload',
      'errors.log.include.messages',
      'task.class',
      /plugin\.version$/,
    ],
  },
)

const DEAD_LETTER_KEYS = {
  'errors.deadletterqueue.topic.name': key.string({
    doc: 'Receives the records that fail.',
    default: '',
    check: topicProblem,
  }),
  'errors.deadletterqueue.topic.replication.factor': key.int({
    doc: 'For creating that topic. It is lowered to the number of brokers.',
    default: 3,
    min: -1,
  }),
  'errors.deadletterqueue.context.headers.enable': key.boolean({
    doc: 'Adds the origin and the error to a dead letter, so that sluice dlq can list it and send it again.',
    default: true,
  }),
}

export const SINK_CONFIG = defineConfig(
  {
    topics: key.list({
      doc: 'The topics to consume.',
      default: [],
      importance: 'HIGH',
      check: (topics) => topics.map(topicProblem).find(Boolean),
    }),
    'topics.regex': key.string({
      doc: 'A pattern of the topics to consume.',
      default: '',
      check: patternProblem,
    }),
    ...DEAD_LETTER_KEYS,
  },
  {
    check({ topics, 'topics.regex': pattern, 'errors.deadletterqueue.topic.name': deadLetters }) {
      if (topics.length > 0 === (pattern !== '')) {
        const problem = 'set exactly one of topics and topics.regex'
        return { topics: problem, 'topics.regex': problem }
      }
      const loops =
        deadLetters !== '' &&
        (pattern ? compilePattern(pattern).matches(deadLetters) : topics.includes(deadLetters))
      return loops ? { [pattern ? 'topics.regex' : 'topics']: 'must not include the dead letter topic' } : {}
    },
  },
)

export const SOURCE_CONFIG = defineConfig(
  {
    'exactly.once.support': key.choice(['requested', 'required'], {
      doc: 'With required, the connector is refused unless it can run exactly once.',
      default: 'requested',
    }),
    'transaction.boundary': key.choice(['poll', 'interval'], {
      doc: 'When a transaction commits.',
      default: 'poll',
    }),
    'transaction.boundary.interval.ms': key.long({
      doc: 'The default is offset.flush.interval.ms.',
      default: null,
      min: 0,
    }),
    'topic.creation.groups': key.list({
      doc: 'Aliases of rules for new topics.',
      default: [],
      check: aliasesProblem,
    }),
    ...DEAD_LETTER_KEYS,
  },
  {
    accepted: ['topic.creation.enable'],
    unsupported: {
      'offsets.storage.topic': { reason: "offsets are stored in the worker's offset.storage.topic" },
    },
  },
)

/** Under `topic.creation.GROUP.`. The other keys are topic configs. */
export const TOPIC_GROUP_CONFIG = defineConfig(
  {
    include: key.list({ doc: 'Patterns of the topics in this group.', default: [], check: patternsProblem }),
    exclude: key.list({
      doc: 'Patterns of the topics outside this group.',
      default: [],
      check: patternsProblem,
    }),
    partitions: key.int({ doc: "-1 is the broker's default.", default: null, min: -1 }),
    'replication.factor': key.int({ doc: "-1 is the broker's default.", default: null, min: -1 }),
  },
  { accepted: [/./] },
)

/** Under `transforms.ALIAS.`. */
export const STAGE_CONFIG = defineConfig({
  type: key.string({ doc: 'The name of the plugin.', importance: 'HIGH' }),
  predicate: key.string({
    doc: 'The alias of a predicate that selects the records to transform.',
    default: '',
  }),
  negate: key.boolean({ doc: 'Transforms the records that the predicate rejects.', default: false }),
})

export type CommonConfig = ConfigOf<typeof COMMON_CONFIG>
export type SinkConfig = ConfigOf<typeof SINK_CONFIG>
export type SourceConfig = ConfigOf<typeof SOURCE_CONFIG>
