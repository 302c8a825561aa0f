/**
 * The one table that turns what a connection shows of its client into named needs. Each need is a departure from Kafka's behaviour.
 * Other code tests a need, and never a client's name or the version of its request.
 */
import { SLUICE_SOFTWARE_NAME } from '../protocol/extensions/index.ts'
import {
  BATCH_HEADER_BYTES,
  hasProducerId,
  isTransactional,
  producerEpoch,
} from '../protocol/records/batch.ts'

export const UNNAMED_SOFTWARE = 'unknown'

const NO_NEEDS = {
  /** The client's retry repeats a whole send. A broker forwards for it, and stores nothing of a request that it cannot complete. */
  gateway: false,
  /** The client drops records if one of a send's requests to several brokers fails, so it must see a single leader. */
  singleLeader: false,
  /** The client may reuse its sequence numbers after an error. `reusesSequences` decides for a batch. */
  sequenceRepair: false,
  /** The client sends a coordinator's lookup to a random broker that it knows, so a stopping broker must make it refresh its metadata. */
  lookupRedirect: false,
  /** The member notices a rebalance or a new coordinator late, and rejoins for reasons that need no rebalance. */
  rejoinHelp: false,
  /** The member sends its lookups on another connection than its fetches, and copies repeated partitions into them. */
  startTickets: false,
  /** The client has no codec but gzip. */
  plainBatches: false,
  /** After OFFSET_OUT_OF_RANGE, the client overwrites the group's offset. It also stalls on empty batches. A marker moves it past both. */
  skipMarkers: false,
  /** The client fetches a partition again only when its application has handled the previous records. */
  fetchesOnDemand: false,
  /** The client has no fetch sessions, and accepts a response without the partitions that have no records. */
  sparseFetches: false,
  /** After NOT_COORDINATOR in OffsetFetch, the consumer stays in its group and never reads its partitions. */
  disconnectFromFormerCoordinator: false,
  /** If its assignment changes during a ListOffsets request, the consumer repeats that request later, and seeks back to the result. */
  steadyAssignment: false,
  /** The client discards its brokers when all are down, and a transaction that commits offsets then hangs. */
  brokerAliases: false,
  /** The client uses Sluice's own APIs and tagged fields, so a broker infers nothing from its requests. */
  extensions: false,
}

export type ClientNeeds = Readonly<typeof NO_NEEDS>

const UNNAMED: ClientNeeds = { ...NO_NEEDS, gateway: true, sequenceRepair: true }
const KAFKAJS: ClientNeeds = {
  ...UNNAMED,
  singleLeader: true,
  lookupRedirect: true,
  rejoinHelp: true,
  startTickets: true,
  plainBatches: true,
  skipMarkers: true,
  fetchesOnDemand: true,
  sparseFetches: true,
}
const OLD_LIBRDKAFKA: ClientNeeds = {
  ...NO_NEEDS,
  disconnectFromFormerCoordinator: true,
  steadyAssignment: true,
}
const LIBRDKAFKA: ClientNeeds = { ...OLD_LIBRDKAFKA, brokerAliases: true }
const SLUICE: ClientNeeds = { ...NO_NEEDS, extensions: true }

/** kafkajs is too old to name its software. It shows only in the versions of its requests. */
const KAFKAJS_VERSIONS = {
  ApiVersions: 2,
  Metadata: 6,
  Produce: 7,
  Fetch: 11,
  ListOffsets: 3,
  FindCoordinator: 2,
  JoinGroup: 5,
  SyncGroup: 3,
  Heartbeat: 3,
  LeaveGroup: 3,
  OffsetCommit: 5,
  OffsetFetch: 4,
} as const

/**
 * A broker forwards these versions, and repairs the sequence numbers in them. Later ones come from clients that retry correctly.
 * The second applies to AddPartitionsToTxn, AddOffsetsToTxn, TxnOffsetCommit and EndTxn.
 */
export const LAST_FORWARDED_PRODUCE_VERSION = KAFKAJS_VERSIONS.Produce
export const LAST_FORWARDED_TRANSACTION_VERSION = 1
export const LAST_FORWARDED_FETCH_VERSION = KAFKAJS_VERSIONS.Fetch

export type ProfiledApi = keyof typeof KAFKAJS_VERSIONS

/** What a client has shown in ApiVersions. A forwarded request has only the name. */
export interface Handshake {
  readonly softwareName: string
  readonly softwareVersion?: string
  /** Undefined if there was none. kafkajs sends one only on its first connection. */
  readonly handshakeVersion?: number | undefined
}

interface ProfiledCall {
  readonly apiVersion: number
  readonly connection: Handshake
  readonly forwardedFor?: Handshake | undefined
}

export function connectionNeeds({ softwareName, softwareVersion = '' }: Handshake): ClientNeeds {
  if (softwareName === UNNAMED_SOFTWARE) return UNNAMED
  if (softwareName === SLUICE_SOFTWARE_NAME) return SLUICE
  if (!/rdkafka|^confluent-kafka/.test(softwareName)) return NO_NEEDS

  // A binding's version ends with that of librdkafka.
  const [, major, minor] = /(\d+)\.(\d+)\.\d+[^.]*$/.exec(softwareVersion) ?? []
  return Number(major) > 2 || (Number(major) === 2 && Number(minor) >= 10) ? LIBRDKAFKA : OLD_LIBRDKAFKA
}

/** The needs of the connection, and those that only the request's version reveals. */
export function requestNeeds(
  api: ProfiledApi,
  { apiVersion, connection, forwardedFor }: ProfiledCall,
): ClientNeeds {
  const client = forwardedFor ?? connection
  const needs = connectionNeeds(client)
  const { handshakeVersion = KAFKAJS_VERSIONS.ApiVersions } = client
  const isKafkajs =
    needs === UNNAMED &&
    apiVersion === KAFKAJS_VERSIONS[api] &&
    handshakeVersion >= KAFKAJS_VERSIONS.ApiVersions
  return isKafkajs ? KAFKAJS : needs
}

/**
 * kafkajs raises its epoch only for transactions. sarama, which does not name its software either, raises it after each
 * failed record, and recovers only if its outdated batches fail faster than it creates new ones.
 */
export function reusesSequences(client: Handshake, records: Buffer): boolean {
  if (!connectionNeeds(client).sequenceRepair) return false
  if (records.length < BATCH_HEADER_BYTES || !hasProducerId(records, 0)) return true
  return isTransactional(records, 0) || producerEpoch(records, 0) === 0
}
