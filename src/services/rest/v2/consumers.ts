/** v2: the routes of consumer instances. */
import { randomUUID } from 'node:crypto'
import { RE2JS } from 're2js'
import type { TopicPartition } from '../../../client/types.ts'
import type { RegistryClient } from '../../../serde/registry/client.ts'
import { HttpError } from '../../common/http/errors.ts'
import { parseJsonBody } from '../../common/http/json-body.ts'
import { restError } from '../errors.ts'
import { Fields } from '../input.ts'
import { restLimits } from '../limits.ts'
import { FORMATS, formatOfMediaType, requireRegistry, SCHEMA_TYPE_OF } from '../records/formats.ts'
import type { AddRoute, Call, Method } from '../router.ts'
import type { ConsumerInstance, InstanceOptions } from './consumer-instance.ts'
import type { ConsumerInstances } from './consumer-instances.ts'

export interface ConsumerDefaults {
  readonly timeoutMs: number
  readonly offsetReset: 'earliest' | 'latest' | 'none'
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
  readonly #compiled: RE2JS

  constructor(source: string) {
    super('')
    if (source.length > PATTERN_LENGTH_MAX)
      throw new Error(`it is longer than ${PATTERN_LENGTH_MAX} characters`)
    this.#compiled = RE2JS.compile(source)
  }

  override test(topic: string): boolean {
    return this.#compiled.matches(topic)
  }
}

function optionsOf(
  body: Fields,
  groupId: string,
  defaults: ConsumerDefaults,
  registry: RegistryClient | null,
): InstanceOptions {
  const value = body.choice('format', FORMATS) ?? 'binary'
  const key = body.choice('key.format', FORMATS) ?? value
  if (SCHEMA_TYPE_OF[key] ?? SCHEMA_TYPE_OF[value]) requireRegistry(registry)
  const reset = body.choice('auto.offset.reset', Object.keys(OFFSET_RESETS) as (keyof typeof OFFSET_RESETS)[])
  return {
    format: { key, value, registry },
    timeoutMs:
      body.integer('consumer.request.timeout.ms', 0, restLimits.pollTimeoutMsMax) ?? defaults.timeoutMs,
    consumer: {
      groupId,
      offsetReset: reset === undefined ? defaults.offsetReset : OFFSET_RESETS[reset],
      autoCommit: body.choice('auto.commit.enable', ['true', 'false']) !== 'false',
      isolation:
        body.choice('isolation.level', ['read_committed', 'read_uncommitted'] as const) ?? defaults.isolation,
      fetchMinBytes: Math.max(1, body.integer('fetch.min.bytes', -1, 1024 * 1024) ?? 1),
      maxPollRecords: restLimits.recordsPerResponseMax,
      prefetchBytes: 1024 * 1024,
    },
  }
}

function subscriptionOf(body: Fields): readonly string[] | RegExp {
  const [topics, pattern] = [body.list('topics'), body.text('topic_pattern')]
  if (pattern !== undefined && topics.length > 0)
    throw restError('illegalState', 'Subscription to topics, partitions and pattern are mutually exclusive.')
  if (pattern === undefined && (topics.length === 0 || topics.some((topic) => typeof topic !== 'string')))
    throw restError('unprocessable', 'Set topics to a list of names, or topic_pattern.')
  try {
    return pattern === undefined ? (topics as string[]) : new TopicPattern(pattern)
  } catch (error) {
    throw restError('unprocessable', `topic_pattern is invalid: ${(error as Error).message}`)
  }
}

function topicPartitionOf(item: Fields): TopicPartition {
  return { topic: item.requiredText('topic'), partition: item.requiredInteger('partition') }
}

function offsetsOf(body: Fields) {
  return body.objects('offsets').map((item) => ({
    ...topicPartitionOf(item),
    offset: item.requiredInteger('offset'),
    metadata: item.text('metadata') ?? '',
  }))
}

/** The original takes a body with this GET, which the server does not parse. */
async function bodyOfGet({ request }: Call): Promise<Fields> {
  const chunks: Buffer[] = []
  let size = 0
  for await (const chunk of request.raw as AsyncIterable<Buffer>) {
    size += chunk.length
    if (size > restLimits.bodyBytesMax) throw restError('tooLarge', 'The body is too large.')
    chunks.push(chunk)
  }
  return new Fields(parseJsonBody(Buffer.concat(chunks)) ?? {})
}

type AddInstanceRoute = (
  route: `${Method} /${string}`,
  summary: string,
  handler: (instance: ConsumerInstance, call: Call) => unknown,
) => void

function addPositionRoutes(route: AddInstanceRoute): void {
  route('POST /subscription', 'Subscribe', (instance, call) =>
    instance.subscribe(subscriptionOf(call.body())),
  )
  route('GET /subscription', 'Get the subscription', ({ subscription }) => ({ topics: subscription }))
  route('DELETE /subscription', 'Unsubscribe', (instance) => instance.subscribe(null))
  route('POST /assignments', 'Assign partitions', (instance, call) =>
    instance.assign(call.body().objects('partitions').map(topicPartitionOf)),
  )
  route('GET /assignments', 'Get the assigned partitions', ({ assignment }) => ({ partitions: assignment }))
  route('POST /positions', 'Seek to offsets', (instance, call) => instance.seek(offsetsOf(call.body())))
  for (const [name, offset] of [
    ['beginning', 'earliest'],
    ['end', 'latest'],
  ] as const)
    route(`POST /positions/${name}`, `Seek to the ${name}`, (instance, call) =>
      instance.seek(
        call
          .body()
          .objects('partitions')
          .map((item) => ({ ...topicPartitionOf(item), offset })),
      ),
    )
}

function addRecordRoutes(route: AddInstanceRoute): void {
  route('GET /records', 'Fetch records', (instance, { request, reply, query, signal }) => {
    const { format, timeoutMs } = instance.options
    if ((formatOfMediaType(request.headers.accept) ?? format.value) !== format.value)
      throw restError(
        'wrongFormat',
        `The requested embedded data format does not match the deserializer for this consumer instance, which is ${format.value}.`,
      )
    reply.type(`application/vnd.kafka.${format.value}.v2+json`)
    const [waitMs = -1, bytes = -1] = [query.integer('timeout', -1), query.integer('max_bytes', -1)]
    const bytesMax = bytes <= 0 ? restLimits.responseBytesMax : Math.min(bytes, restLimits.responseBytesMax)
    return instance.poll(
      waitMs < 0 ? timeoutMs : Math.min(waitMs, restLimits.pollTimeoutMsMax),
      bytesMax,
      signal(),
    )
  })
  route('POST /offsets', 'Commit offsets', async ({ consumer }, { request }) => {
    const body = new Fields(request.body ?? {})
    // The request names the last record that was processed, and Kafka stores the next one.
    await consumer.commit(
      body.raw('offsets') === null
        ? undefined
        : offsetsOf(body).map((one) => ({ ...one, offset: one.offset + 1 })),
    )
    return []
  })
  route('GET /offsets', 'Get committed offsets', async ({ consumer }, call) => {
    const body = await bodyOfGet(call)
    const committed = await consumer.committed(
      body.raw('partitions') === null ? undefined : body.objects('partitions').map(topicPartitionOf),
    )
    return {
      offsets: committed.map(({ topic, partition, offset, metadata }) => ({
        topic,
        partition,
        offset,
        metadata,
      })),
    }
  })
}

export function addConsumerRoutes(
  route: AddRoute,
  instances: ConsumerInstances,
  defaults: ConsumerDefaults,
  registry: RegistryClient | null,
): void {
  route('POST /consumers/:group', 'Create a consumer instance', ({ caller, path, request, baseUrl }) => {
    const [group, body] = [path.requiredText('group'), new Fields(request.body ?? {})]
    const name = body.text('name') || body.text('id') || `rest-consumer-${randomUUID()}`
    try {
      instances.create(caller, group, name, optionsOf(body, group, defaults, registry))
    } catch (error) {
      throw error instanceof HttpError && error.errorCode === 422
        ? restError('invalidConsumerConfig', error.message)
        : error
    }
    return {
      instance_id: name,
      base_uri: `${baseUrl}/consumers/${encodeURIComponent(group)}/instances/${encodeURIComponent(name)}`,
    }
  })
  const prefix = '/consumers/:group/instances/:instance'
  route(`DELETE ${prefix}`, 'Delete a consumer instance', ({ caller, path }) =>
    instances.delete(caller, path.requiredText('group'), path.requiredText('instance')),
  )
  const instanceRoute: AddInstanceRoute = (text, summary, handler) =>
    route(text.replace(' ', ` ${prefix}`) as typeof text, summary, (call) => {
      const find = (): ConsumerInstance =>
        instances.get(call.caller, call.path.requiredText('group'), call.path.requiredText('instance'))
      // Looked up again, because an earlier request may have deleted it.
      return find().run(call.caller, () => handler(find(), call))
    })
  addPositionRoutes(instanceRoute)
  addRecordRoutes(instanceRoute)
}
