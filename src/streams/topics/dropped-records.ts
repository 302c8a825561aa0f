/**
 * The topic `APPLICATION-dropped-records`, which gets a copy of each record that the results lack. A task writes that like any output, so
 * it commits with the results. It has the headers of a dead letter.
 */
import {
  type Client,
  ClientError,
  type ConsumerRecord,
  type NewTopic,
  type ProducerRecord,
} from '../../client/index.ts'
import { type Cluster, failedRecord } from '../../client/internal.ts'
import { FAILURE_HEADERS } from '../../common/dead-letter-headers.ts'
import { messageOf } from '../../common/errors.ts'
import { aclOperation } from '../../protocol/acl-codes.ts'
import { metadata } from '../../protocol/messages/metadata.ts'
import { RefusedWriteError } from '../errors.ts'
import type { Warning } from '../runtime/events.ts'
import type { Drops } from '../tasks/drops.ts'
import { describeExisting, type TopicCatalog } from './catalog.ts'

export const REASON_HEADER = 'sluice.drop.reason'

/** A record that has not failed has no error. */
const ERROR_HEADERS: readonly string[] = [FAILURE_HEADERS.errorName, FAILURE_HEADERS.errorMessage]
const REFUSALS: readonly string[] = ['TOPIC_AUTHORIZATION_FAILED', 'POLICY_VIOLATION']

export function droppedTopicOf(applicationId: string): string {
  return `${applicationId}-dropped-records`
}

async function mayWrite(cluster: Cluster, name: string): Promise<boolean> {
  const request = {
    topics: [{ name }],
    allowAutoTopicCreation: false,
    includeTopicAuthorizedOperations: true,
  }
  const { topics } = await cluster.request(null, metadata, request)
  // The bits are negative if the broker does not report them.
  return topics.every(
    ({ topicAuthorizedOperations: bits }) => bits < 0 || (bits & (1 << aclOperation.WRITE)) !== 0,
  )
}

/** Returns no topic if the application may not write it. Its ACLs may name each of its other topics, and it needs only those for its results. */
export async function prepareDroppedTopic(
  cluster: Cluster,
  { admin }: Client,
  topic: NewTopic,
  warn: (warning: Warning) => void,
): Promise<TopicCatalog> {
  const { name } = topic
  try {
    if (!(await describeExisting(admin, [name])).has(name))
      await admin.createTopics([topic], { ifNotExists: true })
    const catalog = await describeExisting(admin, [name])
    if (catalog.size === 0)
      throw new ClientError('UNKNOWN_TOPIC_OR_PARTITION', `topic ${name} is not visible yet`, true)
    if (!(await mayWrite(cluster, name)))
      throw new ClientError('TOPIC_AUTHORIZATION_FAILED', 'the application may not write it', false)
    return catalog
  } catch (error) {
    if (!(error instanceof ClientError && REFUSALS.includes(error.code))) throw error
    const message = `Dropped records are only counted, because topic ${name} is not available: ${messageOf(error)}. Allow CREATE and WRITE on it, and restart the application.`
    warn({ kind: 'durability', topic: name, message })
    return new Map()
  }
}

/** `check` throws if the topic would refuse the copy, which then has only the position and the reason. */
export function copyOfDropped(
  applicationId: string,
  raw: ConsumerRecord,
  { reason, timestampMs }: Drops,
  cause: unknown,
  check: (record: ProducerRecord) => void,
): ProducerRecord {
  const copyOf = (source: ConsumerRecord): ProducerRecord => {
    const failed = failedRecord({ ...source, timestampMs }, applicationId, 1, cause)
    const headers = (failed.headers as ConsumerRecord['headers']).filter(
      ({ key }) => key !== REASON_HEADER && (cause !== undefined || !ERROR_HEADERS.includes(key)),
    )
    return { ...failed, headers: [...headers, { key: REASON_HEADER, value: reason }] }
  }

  const whole = copyOf(raw)
  try {
    check(whole)
    return whole
  } catch (error) {
    if (!(error instanceof RefusedWriteError)) throw error
    return copyOf({ ...raw, key: null, value: null, headers: [] })
  }
}
