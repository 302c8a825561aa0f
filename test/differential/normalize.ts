/** Rewrites a response so that two correct brokers agree: assigned ids become names, and other sequences' entries go. */
import { configSource } from '../../src/coordination/configs/resolve.ts'
import { errorName } from '../../src/protocol/errors.ts'
import { readRecordSet } from '../../src/protocol/records/record-set.ts'
import { ZERO_UUID } from '../../src/protocol/uuid.ts'
import type { Session } from './session.ts'
import { isStruct } from './wire.ts'

const IGNORED = [
  'throttleTimeMs',
  'host',
  'port',
  'clientHost',
  'clusterId',
  'logDir',
  'documentation',
  // Sluice reports when it appended the producer's last batch, and Kafka that batch's timestamp.
  'lastTimestamp',
  'batchIndexErrorMessage',
]
const BROKER_IDS = new Set([
  'nodeId',
  'brokerId',
  'leaderId',
  'controllerId',
  'replicaId',
  'replicaNodes',
  'isrNodes',
])
/** Lists that can hold every topic, group or transaction of the cluster. */
const LISTINGS = new Set([
  'topics',
  'groups',
  'configResources',
  'replicaElectionResults',
  'transactionStates',
])
const DECOMPRESSED_BYTES_MAX = 10_000_000
/** Generated timestamps lie closer than this to the session's start time, and the broker's clock further away. */
export const CLOCK_GAP_MS = 600_000

export function normalize(response: unknown, session: Session, ignore: readonly string[] = []): unknown {
  const ignored = new Set([...IGNORED, ...ignore])
  const visit = (value: unknown, field: string): unknown => {
    if (field === 'partitions' && isNumberList(value)) return value.toSorted((a, b) => a - b)
    if (Array.isArray(value))
      return (field === 'responses' ? mergeFetchedTopics(value) : value)
        .filter(
          (entry) =>
            !isEmptyTopic(entry) &&
            !isStaticSynonym(entry) &&
            !(LISTINGS.has(field) && isForeign(entry, session)),
        )
        .map((entry) => visit(entry, field))
    if (Buffer.isBuffer(value))
      return field === 'records' ? visit(decodeBatches(value), 'batches') : value.toString('hex')
    if (!isStruct(value)) return normalizeScalar(value, field, session)
    const entries = Object.entries(value).filter(([name, entry]) => !ignored.has(name) && entry !== undefined)
    return Object.fromEntries(entries.map(([name, entry]) => [name, visit(entry, name)]))
  }
  return visit(response, '')
}

/** A fetch session orders partitions, so a response can name a topic more than once. */
function mergeFetchedTopics(entries: readonly unknown[]): readonly unknown[] {
  const topics = entries.filter(isStruct).filter((entry) => 'topic' in entry)
  if (topics.length === 0) return entries
  return [...Map.groupBy(topics, ({ topic, topicId }) => `${topic}/${topicId}`).values()].map((same) => ({
    ...same[0],
    partitions: same.flatMap(({ partitions }) => partitions),
  }))
}

function isNumberList(value: unknown): value is number[] {
  return Array.isArray(value) && typeof value[0] === 'number'
}

/** A topic with neither partitions nor an error code says nothing, and brokers may omit it. */
function isEmptyTopic(entry: unknown): boolean {
  if (!isStruct(entry) || 'errorCode' in entry) return false
  const partitions =
    entry.partitions ?? entry.partitionResponses ?? entry.partitionResult ?? entry.resultsByPartition
  return Array.isArray(partitions) && partitions.length === 0
}

/** These come from each broker's own properties file. */
function isStaticSynonym(entry: unknown): boolean {
  return isStruct(entry) && entry.source === configSource.staticBroker
}

function isForeign(entry: unknown, session: Session): boolean {
  // The partitions of a transaction include those of the offsets topic.
  if (!isStruct(entry) || isNumberList(entry.partitions)) return false
  const name = entry.name ?? entry.topic ?? entry.groupId ?? entry.resourceName ?? entry.transactionalId
  return typeof name === 'string' && /^\w/.test(name) && !name.startsWith(session.prefix)
}

function normalizeScalar(value: unknown, field: string, session: Session): unknown {
  if (/errorCode$/i.test(field)) return errorName(Number(value))
  if (BROKER_IDS.has(field) && value === session.brokerId) return '<broker>'
  if (/timestamp|TimeMs/i.test(field) && Number(value) > session.startMs + CLOCK_GAP_MS / 2)
    return '<broker time>'
  if (field === 'sessionId' && value !== 0) return '<session>'
  if (field === 'producerId' && typeof value === 'bigint' && value >= 0n) {
    const index = session.transactional.producerIds.indexOf(value)
    if (index >= 0) return `<transactional producer ${index}>`
    return value === session.producerId ? '<producer>' : '<new producer>'
  }
  if (typeof value !== 'string') return value
  if (field === 'topicId' && value !== ZERO_UUID) {
    const name = [...session.topicIds].find(([, id]) => id === value)?.[0]
    return `<id of ${name?.replace(session.prefix, '') ?? 'another topic'}>`
  }
  if (session.memberIds.includes(value)) return `<member ${session.memberIds.indexOf(value)}>`
  if ((field === 'memberId' || field === 'leader') && value.includes('-')) return '<member>'
  return value.replaceAll(session.prefix, '')
}

/** Leaves out sizes and checksums, which depend on the compressor. */
function decodeBatches(bytes: Buffer): unknown {
  const decoded = readRecordSet(bytes, DECOMPRESSED_BYTES_MAX)
  if (!decoded.ok) return decoded.error.message
  return decoded.value.batches.map((batch) => {
    if (batch.magic !== 2) return { magic: batch.magic }
    const { batchLength: _length, crc: _crc, baseTimestamp: _base, ...header } = batch.header
    return { ...header, records: batch.records }
  })
}
