/**
 * Every message that `sluice wire` can encode, by kind and name, with the prefix that precedes it.
 *
 * `body` has no prefix, `version` has an int16 version, and `key` has an int16 record type. `frame` has three
 * varints: frame version 1, record type and version.
 */
import { consumerProtocolAssignment, consumerProtocolSubscription } from '../consumer-protocol.ts'
import { requestHeader, responseHeader } from '../header-schemas.ts'
import { allApis } from '../messages/index.ts'
import {
  endTxnMarker,
  kRaftVersionRecord,
  leaderChangeMessage,
  snapshotFooterRecord,
  snapshotHeaderRecord,
  votersRecord,
} from '../records/control-schemas.ts'
import type { Message } from '../schema/message.ts'
import { abortedTxn } from '../stored/aborted-transaction.ts'
import type { FramedTypes } from '../stored/framed-record.ts'
import { groupRecordKinds } from '../stored/groups.ts'
import { metadataRecordTypes } from '../stored/metadata.ts'
import { defaultPrincipalData } from '../stored/principal.ts'
import { producerSnapshot } from '../stored/producer-snapshot.ts'
import type { RecordKinds } from '../stored/record-family.ts'
import { remoteLogRecordTypes } from '../stored/remote-log.ts'
import { shareStateRecordKinds } from '../stored/share-state.ts'
import { transactionRecordKinds } from '../stored/transaction-log.ts'

export type Prefix = 'body' | 'version' | 'key' | 'frame'

export interface Encoding {
  readonly message: Message
  readonly prefix: Prefix
  /** The record type of `key` and `frame`. */
  readonly id: number
}

type Encodings = ReadonlyMap<string, Encoding>

function listed(prefix: Prefix, messages: readonly Message[]): Encodings {
  return new Map(messages.map((message) => [message.name, { message, prefix, id: 0 }]))
}

function keys(kinds: RecordKinds): Encodings {
  return new Map(Object.values(kinds).map(({ id, key }) => [key.name, { message: key, prefix: 'key', id }]))
}

function values(kinds: RecordKinds): Encodings {
  return listed(
    'version',
    Object.values(kinds).map(({ value }) => value),
  )
}

function framed(types: FramedTypes): Encodings {
  return new Map(
    Object.entries(types).map(([name, { id, message }]) => [name, { message, prefix: 'frame', id }]),
  )
}

const requests = new Map(
  allApis.map(({ name, request }) => [name, { message: request, prefix: 'body', id: 0 } as const]),
)
const responses = new Map(
  allApis.map(({ name, response }) => [name, { message: response, prefix: 'body', id: 0 } as const]),
)

const otherControlRecords = [
  leaderChangeMessage,
  snapshotHeaderRecord,
  snapshotFooterRecord,
  kRaftVersionRecord,
  votersRecord,
]

/** By kind, then by the name of the API or message. */
export const encodings: ReadonlyMap<string, Encodings> = new Map<string, Encodings>([
  ['request', requests],
  ['response', responses],
  ['header', listed('body', [requestHeader, responseHeader])],
  ['consumer-protocol', listed('version', [consumerProtocolSubscription, consumerProtocolAssignment])],
  ['group-key', keys(groupRecordKinds)],
  ['group-value', values(groupRecordKinds)],
  ['transaction-key', keys(transactionRecordKinds)],
  ['transaction-value', values(transactionRecordKinds)],
  ['share-key', keys(shareStateRecordKinds)],
  ['share-value', values(shareStateRecordKinds)],
  ['metadata-record', framed(metadataRecordTypes)],
  ['remote-log-metadata-record', framed(remoteLogRecordTypes)],
  ['producer-snapshot', listed('version', [producerSnapshot])],
  ['principal', listed('version', [defaultPrincipalData])],
  ['txn-index-entry', listed('version', [abortedTxn])],
  ['control-record', new Map([...listed('version', [endTxnMarker]), ...listed('body', otherControlRecords)])],
])
