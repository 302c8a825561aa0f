/** Ordinary and edge values, by field type and by field name. */
import { encodeToBuffer } from '../../src/protocol/codec/compile.ts'
import { consumerProtocolSubscription } from '../../src/protocol/consumer-protocol.ts'
import type { Field } from '../../src/protocol/schema/field.ts'
import { ZERO_UUID } from '../../src/protocol/uuid.ts'
import type { SeededRandom } from '../../src/runtime/seeded-random.ts'
import { type Session, TOPIC_RESOURCE } from './session.ts'
import type { Struct } from './wire.ts'

export interface Values {
  readonly ordinary: readonly unknown[]
  /** Defaults to the edges of the field's type. Null is added where the schema allows it. */
  readonly edge?: readonly unknown[] | undefined
  /** The elements of one array get different ordinary values. */
  readonly isKey?: boolean
}

export interface FieldContext {
  readonly session: Session
  readonly random: SeededRandom
  readonly version: number
  /** The fields of the same struct that were generated before this one. */
  readonly siblings: Struct
  /** Like `siblings`, with those of all enclosing structs. */
  readonly enclosing: Struct
}

/** Must return lists of the same length for both brokers. */
export type ValueSource = (context: FieldContext) => Values

/** Keyed by the end of a field's path. `name[]` is an element of an array of scalars. */
export type FieldTable = Readonly<Record<string, ValueSource>>

export const INT32_MAX = 2 ** 31 - 1
export const INT64_MAX = 2n ** 63n - 1n
export const UNKNOWN_UUID = 'dW5rbm93bi11dWlkLTAwMQ'
export const UNKNOWN_BROKER = 987_654

export const edgesByType: Partial<Record<Field['kind'], readonly unknown[]>> = {
  int8: [-1, 0, 1, 2, 3, 127],
  int16: [-2, -1, 0, 1, 32_767],
  int32: [-INT32_MAX - 1, -2, -1, 0, 1, 7, INT32_MAX],
  int64: [-INT64_MAX - 1n, -2n, -1n, 0n, 1n, 2n ** 53n + 1n, INT64_MAX],
  string: ['', ' ', 'other', 'ü€😀', 'x'.repeat(300)],
  uuid: [ZERO_UUID, UNKNOWN_UUID],
  bytes: [Buffer.alloc(0), Buffer.from([255])],
}

export function oneOf(ordinary: readonly unknown[], edge?: readonly unknown[]): ValueSource {
  return () => ({ ordinary, edge })
}

export function keys(ordinary: readonly unknown[], edge?: readonly unknown[]): ValueSource {
  return () => ({ ordinary, edge, isKey: true })
}

/** Topics `a` and `b` exist from the start; others once a request has created them. */
export function topicNames(...suffixes: string[]): ValueSource {
  return ({ session }) => ({
    ordinary: suffixes.map((suffix) => session.name(suffix)),
    edge: [
      '',
      '..',
      session.name('').padEnd(250, 'x'),
      ...['c', 'd', 'not valid'].map((suffix) => session.name(suffix)),
    ],
    isKey: true,
  })
}

export const topicName = topicNames('a', 'b')

export const topicId: ValueSource = ({ session }) => ({
  ordinary: ['a', 'b'].map((suffix) => session.topicIds.get(session.name(suffix)) ?? UNKNOWN_UUID),
  isKey: true,
})

/** Members join group `g`. Group `h` only stores offsets. */
export function groupIds(...suffixes: string[]): ValueSource {
  return ({ session }) => ({
    ordinary: suffixes.map((suffix) => session.name(suffix)),
    edge: ['', session.name('ü €')],
    isKey: true,
  })
}

export const subscription: ValueSource = ({ session }) => ({
  ordinary: ['a', 'a', 'b'].map((suffix) =>
    Buffer.concat([
      Buffer.alloc(2),
      encodeToBuffer(consumerProtocolSubscription, 0, { topics: [session.name(suffix)] }),
    ]),
  ),
})

export function replicaLists({ brokerId }: Session): number[][] {
  return [[brokerId], [], [brokerId, brokerId], [UNKNOWN_BROKER], [-1]]
}

const TOPIC_CONFIGS: Readonly<Record<string, readonly string[]>> = {
  'cleanup.policy': ['delete', 'compact', 'compact,delete'],
  'compression.type': ['producer', 'gzip', 'zstd', 'uncompressed'],
  'max.message.bytes': ['1000', '100000'],
  'message.timestamp.type': ['CreateTime', 'LogAppendTime'],
  'min.cleanable.dirty.ratio': ['0.25', '1'],
  'min.insync.replicas': ['1', '2'],
  'segment.bytes': ['2097152'],
  'unclean.leader.election.enable': ['true', 'FALSE'],
}

/** Transactional id `t` exists from the start, and `u` once a request has created it. */
export const transactionalId: ValueSource = ({ session }) => ({
  ordinary: [session.name('t')],
  edge: ['', session.name('u')],
})

/** A small literal id could be the sequence's own on one broker only. */
export const producerId: ValueSource = ({ session }) => ({
  ordinary: [session.transactional.producerId],
  edge: [-1n, session.producerId, INT64_MAX],
})

const producerEpoch: ValueSource = ({ session: { transactional } }) => ({
  ordinary: [transactional.epoch],
  edge: [transactional.epoch - 1, transactional.epoch - 1, transactional.epoch + 1, -1, 32_767],
})

const configName = keys(Object.keys(TOPIC_CONFIGS), ['', 'no.such.config', 'log.retention.ms'])
const partition = keys([0, 1], [-1, 2, INT32_MAX])
const anyGroup = groupIds('g', 'h')

export const commonFields: FieldTable = {
  topic: topicName,
  topicName,
  'topics.name': topicName,
  topicId,
  partition,
  partitionIndex: partition,
  index: partition,
  'partitions[]': partition,
  'partitionIndexes[]': partition,
  currentLeaderEpoch: oneOf([-1, 0]),
  isolationLevel: oneOf([0, 1]),
  replicaId: oneOf([-1], [-2, -5, UNKNOWN_BROKER]),
  // A short timeout would race with the operation.
  timeoutMs: oneOf([20_000], [INT32_MAX]),
  validateOnly: oneOf([false, false, true]),
  clusterId: ({ session }) => ({ ordinary: [session.clusterId] }),
  transactionalId,
  v3AndBelowTransactionalId: transactionalId,
  producerId,
  v3AndBelowProducerId: producerId,
  producerEpoch,
  v3AndBelowProducerEpoch: producerEpoch,
  'v3AndBelowTopics.name': topicName,

  groupId: groupIds('g'),
  'groups.groupId': anyGroup,
  'groups[]': anyGroup,
  'groupsNames[]': anyGroup,
  memberId: ({ session: { memberIds } }) => ({
    ordinary: [memberIds.at(-1) ?? ''],
    edge: ['', 'stranger', memberIds.at(-2) ?? ''],
  }),
  groupInstanceId: oneOf([null], ['instance', 'instance', '']),
  generationId: ({ session }) => ({ ordinary: [session.generationId] }),
  protocolType: oneOf(['consumer']),
  protocolName: oneOf(['range', 'sticky']),

  resourceType: oneOf([TOPIC_RESOURCE], [-1, 0, 1, 4, 8, 16, 32]),
  resourceName: topicName,
  'configurationKeys[]': configName,
  'configs.name': configName,
  'configs.value': ({ siblings }) => {
    const ordinary = TOPIC_CONFIGS[String(siblings.name)] ?? ['1']
    const [valid = ''] = ordinary
    return {
      ordinary,
      edge: [
        '',
        '-1',
        '0',
        '1e3',
        '99999999999',
        ` ${valid} `,
        `+${valid}`,
        `${valid},${valid}`,
        valid.toUpperCase(),
      ],
    }
  },
}
