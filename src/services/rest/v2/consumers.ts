/** v2: the routes of consumer instances. */

import { messageOf } from '../../../common/errors.ts'
import type { RegistryClient } from '../../../serde/registry/client.ts'
import { type Routes, Verbatim } from '../../common/http/api/routes.ts'
import * as s from '../../common/http/api/schema.ts'
import { parseJsonBody } from '../../common/http/json-body.ts'
import { JavaRegex } from '../../common/java/regex/java-regex.ts'
import { restError } from '../errors.ts'
import { restLimits } from '../limits.ts'
import {
  consumedRecord,
  FORMAT_TYPES,
  FORMATS,
  formatOfMediaType,
  recordFormatOf,
} from '../records/formats.ts'
import type { Call } from '../router.ts'
import type { ConsumerInstance, InstanceOptions } from './consumer-instance.ts'
import type { ConsumerInstances } from './consumer-instances.ts'

export interface ConsumerDefaults {
  readonly timeoutMs: number
  /** Null unless the operator has set it. */
  readonly offsetReset: 'earliest' | 'latest' | 'none' | null
  readonly isolation: 'read_committed' | 'read_uncommitted'
}

const PATTERN_LENGTH_MAX = 1_000
/** The original's names from before Kafka 0.9 work too. */
const OFFSET_RESETS = {
  earliest: 'earliest',
  smallest: 'earliest',
  latest: 'latest',
  largest: 'latest',
  none: 'none',
} as const

/** Matches whole names as Java does, in linear time. */
class TopicPattern extends RegExp {
  readonly #compiled: JavaRegex

  constructor(source: string) {
    super('')
    if (source.length > PATTERN_LENGTH_MAX)
      throw new Error(`it is longer than ${PATTERN_LENGTH_MAX} characters`)
    this.#compiled = new JavaRegex(source, { toleratesRe2: true })
  }

  override test(topic: string): boolean {
    return this.#compiled.matches(topic)
  }
}

const instanceConfigs = s.object({
  name: s.optional(s.string),
  id: s.described('An older name of name.', s.optional(s.string)),
  format: s.withDefault(s.choice(FORMATS), 'binary'),
  'key.format': s.optional(s.choice(FORMATS)),
  'auto.offset.reset': s.optional(s.choice(Object.keys(OFFSET_RESETS) as (keyof typeof OFFSET_RESETS)[])),
  'auto.commit.enable': s.described('Default: true.', s.optional(s.boolean)),
  'enable.auto.commit': s.described("The Java consumer's name of auto.commit.enable.", s.optional(s.boolean)),
  'isolation.level': s.optional(s.choice(['read_committed', 'read_uncommitted'])),
  'fetch.min.bytes': s.withDefault(s.between(-1, 1024 * 1024), 1),
  'consumer.request.timeout.ms': s.optional(s.between(0, restLimits.pollTimeoutMsMax)),
})
const newInstance = s.refusedWith(
  (problem) => (problem.path ? restError('invalidConsumerConfig', problem.message) : problem),
  s.omissible(instanceConfigs),
)

const subscription = s.object({
  topics: s.withDefault(s.array(s.string), []),
  topic_pattern: s.optional(s.string),
})
const partition = s.named('TopicPartition', s.object({ topic: s.nonEmpty, partition: s.natural }))
const offset = s.named(
  'PartitionOffset',
  s.object({ ...partition.fields, offset: s.natural, metadata: s.withDefault(s.string, '') }),
)
const partitions = s.object({ partitions: s.withDefault(s.array(partition), []) })
const offsets = s.object({ offsets: s.withDefault(s.array(offset), []) })
const somePartitions = s.omissible(s.object({ partitions: s.optional(s.array(partition)) }))

const PREFIX = '/consumers/:group/instances/:instance'

type InstanceRoutes = Routes<Call & { readonly instance: ConsumerInstance }, typeof PREFIX>

function optionsOf(
  body: s.Infer<typeof instanceConfigs>,
  groupId: string,
  defaults: ConsumerDefaults,
  registry: RegistryClient | null,
): InstanceOptions {
  const reset = body['auto.offset.reset']
  const offsetReset = reset === undefined ? defaults.offsetReset : OFFSET_RESETS[reset]
  return {
    continuesAtLogStart: offsetReset === null,
    format: recordFormatOf(body['key.format'], body.format, registry, 'invalidConsumerConfig'),
    timeoutMs: body['consumer.request.timeout.ms'] ?? defaults.timeoutMs,
    consumer: {
      groupId,
      offsetReset: offsetReset ?? 'latest',
      // If the two names disagree, not committing is what skips no record.
      autoCommit: body['auto.commit.enable'] !== false && body['enable.auto.commit'] !== false,
      isolation: body['isolation.level'] ?? defaults.isolation,
      fetchMinBytes: Math.max(1, body['fetch.min.bytes']),
      maxPollRecords: restLimits.recordsPerResponseMax,
      prefetchBytes: 1024 * 1024,
    },
  }
}

function subscriptionOf({
  topics,
  topic_pattern: pattern,
}: s.Infer<typeof subscription>): readonly string[] | RegExp {
  if (pattern !== undefined && topics.length > 0)
    throw restError('illegalState', 'Subscription to topics, partitions and pattern are mutually exclusive.')
  if (pattern === undefined && topics.length === 0)
    throw restError('unprocessable', 'Set topics to a list of names, or topic_pattern.')

  try {
    return pattern === undefined ? topics : new TopicPattern(pattern)
  } catch (error) {
    throw restError('unprocessable', `topic_pattern is invalid: ${messageOf(error)}`)
  }
}

/** The original takes a body with a GET, which the server does not parse. */
async function readBodyOfGet({ request }: Call): Promise<unknown> {
  const chunks: Buffer[] = []
  let size = 0
  for await (const chunk of request.raw as AsyncIterable<Buffer>) {
    size += chunk.length
    if (size > restLimits.bodyBytesMax) throw restError('tooLarge', 'The body is too large.')
    chunks.push(chunk)
  }
  return parseJsonBody(Buffer.concat(chunks))
}

function addPositionRoutes(routes: InstanceRoutes): void {
  routes.add(
    'POST /subscription',
    { id: 'subscribe', summary: 'Subscribe', body: subscription },
    ({ instance, body }) => instance.subscribe(subscriptionOf(body)),
  )
  routes.add(
    'GET /subscription',
    {
      id: 'getSubscription',
      summary: 'Get the subscription',
      response: s.object({ topics: s.array(s.string) }),
    },
    ({ instance }) => ({ topics: instance.subscription }),
  )
  routes.add('DELETE /subscription', { id: 'unsubscribe', summary: 'Unsubscribe' }, ({ instance }) =>
    instance.subscribe(null),
  )

  routes.add(
    'POST /assignments',
    { id: 'assign', summary: 'Assign partitions', body: partitions },
    ({ instance, body }) => instance.assign(body.partitions),
  )
  routes.add(
    'GET /assignments',
    { id: 'getAssignment', summary: 'Get the assigned partitions', response: partitions },
    ({ instance }) => ({ partitions: instance.assignment }),
  )

  routes.add(
    'POST /positions',
    { id: 'seek', summary: 'Seek to offsets', body: offsets },
    ({ instance, body }) => instance.seek(body.offsets),
  )
  routes.add(
    'POST /positions/beginning',
    { id: 'seekToBeginning', summary: 'Seek to the beginning', body: partitions },
    ({ instance, body }) => instance.seek(body.partitions.map((one) => ({ ...one, offset: 'earliest' }))),
  )
  routes.add(
    'POST /positions/end',
    { id: 'seekToEnd', summary: 'Seek to the end', body: partitions },
    ({ instance, body }) => instance.seek(body.partitions.map((one) => ({ ...one, offset: 'latest' }))),
  )
}

function addRecordRoutes(routes: InstanceRoutes): void {
  const limit = s.withDefault(s.between(-1), -1)
  routes.add(
    'GET /records',
    {
      id: 'poll',
      summary: 'Fetch records',
      query: { timeout: limit, max_bytes: limit },
      produces: FORMAT_TYPES,
      response: s.array(consumedRecord),
    },
    async ({ instance, request, reply, query, signal }) => {
      const { format, timeoutMs } = instance.options
      if ((formatOfMediaType(request.headers.accept) ?? format.value) !== format.value)
        throw restError(
          'wrongFormat',
          `The requested embedded data format does not match the deserializer for this consumer instance, which is ${format.value}.`,
        )

      reply.type(`application/vnd.kafka.${format.value}.v2+json`)
      const waitMs = query.timeout < 0 ? timeoutMs : Math.min(query.timeout, restLimits.pollTimeoutMsMax)
      const bytesMax = Math.min(query.max_bytes > 0 ? query.max_bytes : Infinity, restLimits.responseBytesMax)
      return new Verbatim(await instance.poll(waitMs, bytesMax, signal()))
    },
  )
  routes.add(
    'POST /offsets',
    {
      id: 'commit',
      summary: 'Commit offsets',
      body: s.omissible(s.object({ offsets: s.optional(s.array(offset)) })),
      response: s.array(s.unknown),
    },
    async ({ instance, body }) => {
      // The request names the last record that was processed, and Kafka stores the next one.
      await instance.consumer.commit(body.offsets?.map((one) => ({ ...one, offset: one.offset + 1 })))
      return []
    },
  )
  routes.add(
    'GET /offsets',
    {
      id: 'getCommitted',
      summary: 'Get committed offsets',
      body: somePartitions,
      readsOwnBody: true,
      response: offsets,
    },
    async (call) => {
      const body = somePartitions.read(await readBodyOfGet(call), '')
      const committed = await call.instance.consumer.committed(body.partitions)
      return {
        offsets: committed.map(({ topic, partition, offset, metadata }) => ({
          topic,
          partition,
          offset,
          metadata,
        })),
      }
    },
  )
}

export function addConsumerRoutes(
  routes: Routes<Call>,
  instances: ConsumerInstances,
  defaults: ConsumerDefaults,
  registry: RegistryClient | null,
): void {
  routes.add(
    'POST /consumers/:group',
    {
      id: 'createInstance',
      summary: 'Create a consumer instance',
      body: newInstance,
      response: s.object({ instance_id: s.string, base_uri: s.string }),
    },
    ({ caller, params: { group }, body, baseUrl }) => {
      const name = body.name || body.id || instances.newName()
      instances.create(caller, group, name, optionsOf(body, group, defaults, registry))
      const path = `/consumers/${encodeURIComponent(group)}/instances/${encodeURIComponent(name)}`
      return { instance_id: name, base_uri: baseUrl + path }
    },
  )
  routes.add(
    `DELETE ${PREFIX}`,
    { id: 'deleteInstance', summary: 'Delete a consumer instance' },
    ({ caller, params }) => instances.delete(caller, params.group, params.instance),
  )

  const instanceRoutes = routes
    .under(PREFIX)
    .around<{ instance: ConsumerInstance }>(({ caller, request }, next) => {
      const { group, instance: name } = request.params as { group: string; instance: string }
      const find = (): ConsumerInstance => instances.get(caller, group, name)
      // Looked up again, because an earlier request may have deleted it.
      return find().run(caller, () => next({ instance: find() }))
    })
  addPositionRoutes(instanceRoutes)
  addRecordRoutes(instanceRoutes)
}
