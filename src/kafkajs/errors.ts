/**
 * kafkajs's error classes. Programs test their names, fields and inheritance, and construct them too. The layer never
 * throws those that describe kafkajs's internals.
 *
 * Each name is spelt out, because an application's bundler may rename the classes.
 */
import { messageOf, stackOf } from '../common/errors.ts'
import type { PartitionMetadata } from './connections/metadata.ts'

type Source = Error | string
type Optional<Fields> = { [Name in keyof Fields]?: Fields[Name] | undefined }

export interface KafkaJSErrorMetadata {
  retriable?: boolean | undefined
  cause?: unknown
  /** These three are ignored, as in kafkajs. */
  topic?: string
  partitionId?: number
  metadata?: PartitionMetadata
}

export class KafkaJSError extends Error {
  override readonly name: string = 'KafkaJSError'
  readonly retriable: boolean
  readonly helpUrl?: string | undefined
  declare readonly cause?: Error

  constructor(source: Source = '', { retriable = true, cause }: KafkaJSErrorMetadata = {}) {
    super(messageOf(source), { cause })
    this.retriable = retriable
    this.helpUrl = (source as Partial<KafkaJSError> | undefined)?.helpUrl
  }
}

export class KafkaJSNonRetriableError extends KafkaJSError {
  override readonly name: string = 'KafkaJSNonRetriableError'

  constructor(source?: Source, { cause }: { cause?: unknown } = {}) {
    super(source, { retriable: false, cause })
  }
}

/** A broker's error code. It takes `type`, `code` and `retriable` from the source. */
export class KafkaJSProtocolError extends KafkaJSError {
  override readonly name: string = 'KafkaJSProtocolError'
  readonly type: string
  readonly code: number

  constructor(source: Source, { retriable }: KafkaJSErrorMetadata = {}) {
    const fields = source as KafkaJSProtocolError
    super(source, { retriable: retriable ?? fields.retriable })
    this.type = fields.type
    this.code = fields.code
  }
}

export interface KafkaJSOffsetOutOfRangeMetadata {
  topic: string
  partition: number
}

export class KafkaJSOffsetOutOfRange extends KafkaJSProtocolError {
  override readonly name: string = 'KafkaJSOffsetOutOfRange'
  readonly topic: string
  readonly partition: number

  constructor(source: Source, metadata: Optional<KafkaJSOffsetOutOfRangeMetadata> = {}) {
    super(source)
    this.topic = metadata.topic as string
    this.partition = metadata.partition as number
  }
}

export interface KafkaJSMemberIdRequiredMetadata {
  memberId: string
}

export class KafkaJSMemberIdRequired extends KafkaJSProtocolError {
  override readonly name: string = 'KafkaJSMemberIdRequired'
  readonly memberId: string

  constructor(source: Source, metadata: Optional<KafkaJSMemberIdRequiredMetadata> = {}) {
    super(source)
    this.memberId = metadata.memberId as string
  }
}

export interface KafkaJSNumberOfRetriesExceededMetadata {
  retryCount: number
  retryTime: number
}

export class KafkaJSNumberOfRetriesExceeded extends KafkaJSNonRetriableError {
  override readonly name: string = 'KafkaJSNumberOfRetriesExceeded'
  declare readonly stack: string
  readonly retryCount: number
  readonly retryTime: number

  constructor(source: Source, metadata: Optional<KafkaJSNumberOfRetriesExceededMetadata> = {}) {
    super(source, { cause: source })
    this.retryCount = metadata.retryCount as number
    this.retryTime = metadata.retryTime as number
    this.stack = `${this.name}\n  Caused by: ${stackOf(source)}`
  }
}

export interface KafkaJSConnectionErrorMetadata {
  broker?: string | undefined
  code?: string | undefined
}

export class KafkaJSConnectionError extends KafkaJSError {
  override readonly name: string = 'KafkaJSConnectionError'
  readonly broker: string
  readonly code?: string | undefined

  constructor(source: Source, metadata: KafkaJSConnectionErrorMetadata = {}) {
    super(source)
    this.broker = metadata.broker as string
    this.code = metadata.code
  }
}

export interface KafkaJSConnectionClosedErrorMetadata {
  host: string
  port: number
}

export class KafkaJSConnectionClosedError extends KafkaJSConnectionError {
  override readonly name: string = 'KafkaJSConnectionClosedError'
  readonly host: string
  readonly port: number

  constructor(source: Source, metadata: Optional<KafkaJSConnectionClosedErrorMetadata> = {}) {
    super(source, { broker: `${metadata.host}:${metadata.port}` })
    this.host = metadata.host as string
    this.port = metadata.port as number
  }
}

export interface KafkaJSRequestTimeoutErrorMetadata {
  broker: string
  clientId: string
  correlationId: number
  createdAt: number
  sentAt: number
  pendingDuration: number
}

export class KafkaJSRequestTimeoutError extends KafkaJSError {
  override readonly name: string = 'KafkaJSRequestTimeoutError'
  readonly broker: string
  readonly correlationId: number
  readonly createdAt: number
  readonly sentAt: number
  readonly pendingDuration: number

  constructor(source: Source, metadata: Optional<KafkaJSRequestTimeoutErrorMetadata> = {}) {
    super(source)
    this.broker = metadata.broker as string
    this.correlationId = metadata.correlationId as number
    this.createdAt = metadata.createdAt as number
    this.sentAt = metadata.sentAt as number
    this.pendingDuration = metadata.pendingDuration as number
  }
}

export class KafkaJSMetadataNotLoaded extends KafkaJSError {
  override readonly name: string = 'KafkaJSMetadataNotLoaded'
}

export interface KafkaJSTopicMetadataNotLoadedMetadata {
  topic: string
}

export class KafkaJSTopicMetadataNotLoaded extends KafkaJSMetadataNotLoaded {
  override readonly name: string = 'KafkaJSTopicMetadataNotLoaded'
  readonly topic: string

  constructor(source: Source, metadata: Optional<KafkaJSTopicMetadataNotLoadedMetadata> = {}) {
    super(source)
    this.topic = metadata.topic as string
  }
}

export interface KafkaJSStaleTopicMetadataAssignmentMetadata {
  topic: string
  unknownPartitions: PartitionMetadata[]
}

export class KafkaJSStaleTopicMetadataAssignment extends KafkaJSError {
  override readonly name: string = 'KafkaJSStaleTopicMetadataAssignment'
  readonly topic: string
  /** The constructor's array at run time, as in kafkajs. */
  readonly unknownPartitions: number

  constructor(source: Source, metadata: Optional<KafkaJSStaleTopicMetadataAssignmentMetadata> = {}) {
    super(source)
    this.topic = metadata.topic as string
    this.unknownPartitions = metadata.unknownPartitions as unknown as number
  }
}

export interface KafkaJSServerDoesNotSupportApiKeyMetadata {
  apiKey: number
  apiName: string
}

export class KafkaJSServerDoesNotSupportApiKey extends KafkaJSNonRetriableError {
  override readonly name: string = 'KafkaJSServerDoesNotSupportApiKey'
  readonly apiKey: number
  readonly apiName: string

  constructor(source: Source, metadata: Optional<KafkaJSServerDoesNotSupportApiKeyMetadata> = {}) {
    super(source)
    this.apiKey = metadata.apiKey as number
    this.apiName = metadata.apiName as string
  }
}

export class KafkaJSBrokerNotFound extends KafkaJSError {
  override readonly name: string = 'KafkaJSBrokerNotFound'
}

export class KafkaJSPartialMessageError extends KafkaJSNonRetriableError {
  override readonly name: string = 'KafkaJSPartialMessageError'
}

export class KafkaJSSASLAuthenticationError extends KafkaJSNonRetriableError {
  override readonly name: string = 'KafkaJSSASLAuthenticationError'
}

export class KafkaJSGroupCoordinatorNotFound extends KafkaJSNonRetriableError {
  override readonly name: string = 'KafkaJSGroupCoordinatorNotFound'
}

export class KafkaJSNotImplemented extends KafkaJSNonRetriableError {
  override readonly name: string = 'KafkaJSNotImplemented'
}

export class KafkaJSTimeout extends KafkaJSNonRetriableError {
  override readonly name: string = 'KafkaJSTimeout'
}

export class KafkaJSUnsupportedMagicByteInMessageSet extends KafkaJSNonRetriableError {
  override readonly name: string = 'KafkaJSUnsupportedMagicByteInMessageSet'
}

export class KafkaJSInvariantViolation extends KafkaJSNonRetriableError {
  override readonly name: string = 'KafkaJSInvariantViolation'

  constructor(source: Source) {
    super(`${messageOf(source)} (an invariant does not hold)`)
  }
}

export class KafkaJSLockTimeout extends KafkaJSTimeout {
  override readonly name: string = 'KafkaJSLockTimeout'
}

export class KafkaJSInvalidVarIntError extends KafkaJSNonRetriableError {}

export class KafkaJSInvalidLongError extends KafkaJSNonRetriableError {}

export class KafkaJSFetcherRebalanceError extends Error {}

export class KafkaJSNoBrokerAvailableError extends KafkaJSError {
  override readonly name: string = 'KafkaJSNoBrokerAvailableError'

  constructor() {
    super('the cluster has no reachable broker')
  }
}

export class KafkaJSAggregateError extends Error {
  override readonly name: string = 'KafkaJSAggregateError'
  readonly errors: Source[]

  constructor(source: Source, errors: Source[]) {
    super(messageOf(source))
    this.errors = errors
  }
}

export class KafkaJSCreateTopicError extends KafkaJSProtocolError {
  override readonly name: string = 'KafkaJSCreateTopicError'
  readonly topic: string

  constructor(source: Source, topic: string) {
    super(source)
    this.topic = topic
  }
}

export class KafkaJSAlterPartitionReassignmentsError extends KafkaJSProtocolError {
  override readonly name: string = 'KafkaJSAlterPartitionReassignmentsError'
  readonly topic?: string | undefined
  readonly partition?: number | undefined

  constructor(source: Source, topic?: string, partition?: number) {
    super(source)
    this.topic = topic
    this.partition = partition
  }
}

export type DeleteGroupsResult = { groupId: string; errorCode?: number; error?: KafkaJSProtocolError }

export interface KafkaJSDeleteGroupsErrorGroups {
  error: KafkaJSError
  errorCode: number
  groupId: string
}

export class KafkaJSDeleteGroupsError extends KafkaJSError {
  override readonly name: string = 'KafkaJSDeleteGroupsError'
  readonly groups: DeleteGroupsResult[]

  constructor(source: Source, groups: (KafkaJSDeleteGroupsErrorGroups | DeleteGroupsResult)[] = []) {
    super(source)
    this.groups = groups as DeleteGroupsResult[]
  }
}

export interface KafkaJSDeleteTopicRecordsErrorPartition {
  partition: number
  offset: string
  error: KafkaJSError
}

export interface KafkaJSDeleteTopicRecordsErrorTopic {
  partitions: KafkaJSDeleteTopicRecordsErrorPartition[]
  topic: string
}

export class KafkaJSDeleteTopicRecordsError extends KafkaJSError {
  override readonly name: string = 'KafkaJSDeleteTopicRecordsError'
  readonly partitions: KafkaJSDeleteTopicRecordsErrorPartition[]

  constructor({ partitions }: { topic?: string; partitions: KafkaJSDeleteTopicRecordsErrorPartition[] }) {
    const failed = partitions.filter(({ error }) => error)
    super(`cannot delete the records: ${failed.map(({ error }) => error.message).join('; ')}`, {
      retriable: failed.every(({ error }) => error.retriable === true),
    })
    this.partitions = partitions
  }
}
