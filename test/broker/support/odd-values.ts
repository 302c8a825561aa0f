/**
 * Generates requests with unusual values from an API's schema, covering every field of every version.
 *
 * Names, ids and epochs are mostly known to the broker, so that requests get past validation. Other values
 * are extreme, empty or special.
 */
import { isNullable, isPresent } from '../../../src/protocol/codec/shape.ts'
import type { Field, Fields, ScalarKind } from '../../../src/protocol/schema/field.ts'
import { ZERO_UUID } from '../../../src/protocol/uuid.ts'
import type { SeededRandom } from '../../../src/runtime/seeded-random.ts'
import { oddRecords } from './odd-records.ts'

/** Values from earlier responses. */
export interface Known {
  readonly topics: readonly string[]
  readonly topicIds: string[]
  readonly memberIds: string[]
  generation: number
}

/** The first rule that matches a field's name supplies its values. */
type Rules = readonly (readonly [RegExp, (known: Known) => readonly unknown[]])[]

const INT32_MAX = 2 ** 31 - 1
const INT64_MAX = 2n ** 63n - 1n
const ANY = /^/
const GROUPS = ['team', 'team', 'others', '', 'x'.repeat(300)]
const CONFIG_VALUES = [
  '0',
  '1',
  '-1',
  String(INT64_MAX),
  'compact',
  'delete',
  'LogAppendTime',
  'zstd',
  'true',
  '',
]
const CONFIG_NAMES = ['cleanup.policy', 'retention.ms', 'segment.ms', 'max.message.bytes', 'compression.type']

/** A version 0 subscription to the topic `orders`. */
const SUBSCRIPTION = Buffer.from('\0\0\0\0\0\x01\0\x06orders\xff\xff\xff\xff', 'latin1')

/** Values that a well-behaved client sends. */
const USUAL: Partial<Record<ScalarKind, Rules>> = {
  string: [
    [/protocolType/, () => ['consumer']],
    [/memberId/i, ({ memberIds }) => ['', memberIds.at(-1) ?? '']],
    [/^group|key$|groups/i, () => ['team']],
    [/protocolName/i, () => ['range']],
    [/software/i, () => ['odd']],
    [/^(name|topic|topicName)$/, ({ topics }) => topics],
  ],
  int16: [[/acks/, () => [-1, -1, 1]]],
  int32: [
    [/replicaId|eaderEpoch|memberEpoch/i, () => [-1]],
    [/sessionTimeout|rebalanceTimeout/i, () => [10_000]],
    [/generation/i, ({ generation }) => [generation]],
    [/partition(Index)?$|^index$|partitionIndexes|partitions$/, () => [0, 1]],
  ],
  int64: [
    [/retentionTime/, () => [-1n]],
    [/committedOffset/, () => [0n, 7n, 99n]],
  ],
  uuid: [[ANY, ({ topicIds }) => topicIds]],
}

const ODD: Record<Exclude<ScalarKind, 'bytes' | 'records'>, Rules> = {
  bool: [[ANY, () => [false, true]]],
  int8: [[ANY, () => [0, 1, 2, 3, -1, 16, 127]]],
  int16: [
    [/replicationFactor/, () => [1, -1, 3, 0]],
    // Never 0, which gets no response.
    [/acks/, () => [-1, 1, 2]],
    [ANY, () => [0, 1, -1, 2, 32_767, -32_768]],
  ],
  uint16: [[ANY, () => [0, 1, 65_535]]],
  uint32: [[ANY, () => [0, 1, 2 ** 32 - 1]]],
  float64: [[ANY, () => [0, 1.5, -1, Number.MAX_VALUE]]],
  int32: [
    [/replicaId/i, () => [-1, -1, -1, 1, -2, 5]],
    [/sessionTimeout|rebalanceTimeout/i, () => [6_000, 10_000, 30_000, 0, -1, INT32_MAX]],
    [/timeout|wait/i, () => [0, 10, 100, -1, 500]],
    [/bytes/i, () => [0, 1, 100, 1_000_000, INT32_MAX, -1]],
    [/numPartitions|count/i, () => [1, 2, 3, 5, -1, 0]],
    [ANY, () => [0, 0, 1, 1, -1, 2, 7, INT32_MAX, -INT32_MAX - 1]],
  ],
  int64: [
    [/imestamp/, () => [-1n, -2n, -3n, -4n, 0n, 5n, INT64_MAX, -INT64_MAX - 1n, 10n ** 15n]],
    [ANY, () => [0n, 0n, 1n, 2n, -1n, -2n, 5n, 100n, INT64_MAX, -INT64_MAX - 1n]],
  ],
  string: [
    [/protocolType/, () => ['consumer', 'consumer', 'connect', '']],
    [/memberId/i, ({ memberIds }) => memberIds],
    [/instance/i, () => ['one', 'other']],
    [/^group|key$|groups/i, () => GROUPS],
    [/value/i, () => CONFIG_VALUES],
    [/resourceName/, ({ topics }) => [...topics, '1', '', 'team']],
    [/protocolName/i, () => ['range', 'range', 'roundrobin']],
    [
      ANY,
      ({ topics }) => [
        ...[...topics, ...topics, ...CONFIG_NAMES],
        ...['__consumer_offsets', 'range', 'new', '', 'bad name', 'x'.repeat(32_000)],
      ],
    ],
  ],
  uuid: [[ANY, ({ topicIds }) => [ZERO_UUID, ...topicIds, 'AAAAAAAAAAAAAAAAAAAAAQ']]],
}

export class OddValues {
  readonly #random: SeededRandom
  readonly #known: Known
  /** The share of unusual values. */
  #oddShare = 0

  constructor(random: SeededRandom, known: Known) {
    this.#random = random
    this.#known = known
  }

  /** The fields of a request in one version. */
  request(fields: Fields, version: number): Record<string, unknown> {
    this.#oddShare = this.#random.pick([0, 0, 0, 0.05, 0.2, 0.5])
    return this.#struct(fields, version)
  }

  #struct(fields: Fields, version: number, within = ''): Record<string, unknown> {
    const present = Object.entries(fields).filter(([, field]) => isPresent(field, version))
    const known = (name: string): string =>
      within === 'protocols' && name === 'name' ? 'protocolName' : name
    return Object.fromEntries(
      present.map(([name, field]) => [name, this.#value(known(name), field, version)]),
    )
  }

  #value(name: string, field: Field, version: number): unknown {
    const nullShare = /transactional|instance/i.test(name) ? 0.9 : 0.05
    if (isNullable(field, version) && this.#random.chance(nullShare)) return null
    const { kind, element } = field
    if (kind === 'struct') return this.#struct(field.fields ?? {}, version, name)
    if (kind !== 'array') return this.#scalar(name, kind)
    if (element === undefined) return []
    const count = this.#isOdd() ? this.#random.pick([0, 1, 2, 3]) : 1
    return Array.from({ length: count }, () => this.#value(name, element, version))
  }

  #scalar(name: string, kind: ScalarKind): unknown {
    if (kind === 'records') return oddRecords(this.#random)
    if (kind === 'bytes') return this.#random.pick([Buffer.alloc(0), this.#random.bytes(10), SUBSCRIPTION])
    const usual = this.#isOdd() ? undefined : this.#ruled(USUAL[kind] ?? [], name)
    return usual ?? this.#ruled(ODD[kind], name)
  }

  #ruled(rules: Rules, name: string): unknown {
    const rule = rules.find(([pattern]) => pattern.test(name))
    return rule === undefined ? undefined : this.#random.pick(rule[1](this.#known))
  }

  #isOdd(): boolean {
    return this.#random.chance(this.#oddShare)
  }
}
