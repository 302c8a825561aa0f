/**
 * Knows which records a broker would refuse, so that their write fails at once, while their input is being processed.
 *
 * A broker's refusal comes too late for that: the input's effects have been built upon, and a changelog record stands for many
 * inputs. So the topics' configs are checked here. A refusal that they did not predict is remembered, and the work is repeated.
 */
import type { ClientError, ProducerRecord } from '../../client/index.ts'
import { messageOf } from '../../common/errors.ts'
import { compress } from '../../protocol/compression/compression.ts'
import { BATCH_HEADER_BYTES } from '../../protocol/records/batch.ts'
import type { Clock } from '../../runtime/clock.ts'
import { type Bytes, toBuffer } from '../encoding/bytes.ts'
import { RefusedWriteError, UncheckedWriteError } from '../errors.ts'
import type { StreamsConfig } from '../runtime/options.ts'

type Part = string | Uint8Array | null | undefined
type LimitsConfig = Pick<StreamsConfig, 'producer' | 'commitIntervalMs' | 'isExactlyOnce'>

/** Long enough to repeat the uncommitted work. Afterwards the broker decides again, because its reason may have gone. */
const REMEMBER_MS = 60_000
/** Upper bounds of the framing: a record's own fields, and the length before each of its parts. */
const RECORD_FRAMING_BYTES = 26
const PART_FRAMING_BYTES = 5

function partsOf({ key, value, headers = [] }: ProducerRecord): Part[] {
  const own: readonly { key: string; value: Part }[] = Array.isArray(headers) ? headers : []
  return [key, value, ...own.flatMap((header) => [header.key, header.value])]
}

function contentOf(record: ProducerRecord): Buffer {
  return Buffer.concat(partsOf(record).map((part) => Buffer.from(part ?? '')))
}

/** It omits the framing, so it never exceeds what the broker counts. */
function sizeOf(record: ProducerRecord): number {
  if (!(record.headers as readonly unknown[] | undefined)?.length)
    return (record.key?.length ?? 0) + (record.value?.length ?? 0)
  return partsOf(record).reduce((sum, part) => sum + (part?.length ?? 0), 0)
}

interface Remembered {
  readonly error: ClientError
  matches(record: ProducerRecord): boolean
}

export class TopicLimits {
  readonly #topic: string
  readonly #config: LimitsConfig
  readonly #clock: Clock
  #messageBytesMax = Number.POSITIVE_INFINITY
  #needsKey = false
  /** The largest size that is not known to be refused. */
  #sizeMax = Number.POSITIVE_INFINITY
  #remembered: Remembered[] = []
  /** Null unless a write was refused too late, by the broker or by a deferred check. */
  #forgetAtMs: number | null = null

  constructor(topic: string, config: LimitsConfig, clock: Clock) {
    this.#topic = topic
    this.#config = config
    this.#clock = clock
  }

  /** Whether an entry may go unchecked: a transaction takes back what was built on a refused one, and the work is repeated with checks. */
  get mayDeferChecks(): boolean {
    return this.#config.isExactlyOnce && this.#forgetAtMs === null
  }

  configure(messageBytesMax: number, needsKey: boolean): void {
    if (messageBytesMax === this.#messageBytesMax && needsKey === this.#needsKey) return
    this.#messageBytesMax = messageBytesMax
    this.#needsKey = needsKey
    this.#forget()
  }

  /** Throws `RefusedWriteError`. */
  check(record: ProducerRecord): void {
    if (this.#forgetAtMs !== null) this.#checkRemembered(record, this.#forgetAtMs)
    if (this.#needsKey && (record.key ?? null) === null)
      throw new RefusedWriteError(this.#topic, 'INVALID_RECORD', 'it has no key, and the topic is compacted')

    const size = sizeOf(record)
    if (size <= this.#sizeMax || this.#sentSizeOf(record) + BATCH_HEADER_BYTES <= this.#messageBytesMax)
      return
    const reason = `it has ${size} bytes, and the topic's max.message.bytes is ${this.#messageBytesMax}`
    throw new RefusedWriteError(this.#topic, 'MESSAGE_TOO_LARGE', reason)
  }

  /** Unlike `check`, this errs towards false. */
  surelyFits(record: ProducerRecord): boolean {
    const bytes = partsOf(record).reduce(
      (sum, part) => sum + PART_FRAMING_BYTES + Buffer.byteLength(part ?? ''),
      0,
    )
    return BATCH_HEADER_BYTES + RECORD_FRAMING_BYTES + bytes <= this.#messageBytesMax
  }

  /** For a store's entry. It copies nothing unless the entry is large. */
  checkEntry(key: Bytes, value: Bytes): void {
    if (key.length + value.length > this.#sizeMax) this.check({ key: toBuffer(key), value: toBuffer(value) })
  }

  /** For an entry whose check was deferred. Throws `UncheckedWriteError`. */
  checkDeferred(key: Bytes, value: Bytes): void {
    try {
      this.checkEntry(key, value)
    } catch (cause) {
      this.#postponeForgetting()
      throw new UncheckedWriteError(messageOf(cause), { cause })
    }
  }

  /** Returns false if `check` could not tell the record again. */
  remember(record: ProducerRecord, error: ClientError): boolean {
    const matches = this.#matcherFor(record, error)
    if (matches === null) return false
    this.#remembered.push({ error, matches })
    this.#postponeForgetting()
    return true
  }

  #matcherFor(refused: ProducerRecord, { code }: ClientError): Remembered['matches'] | null {
    if (code === 'MESSAGE_TOO_LARGE' || code === 'RECORD_LIST_TOO_LARGE') {
      const size = this.#sentSizeOf(refused)
      this.#sizeMax = Math.min(this.#sizeMax, size - 1)
      return (record) => sizeOf(record) >= size && this.#sentSizeOf(record) >= size
    }

    // The producer stamps a changelog record or a dead letter with the present time, so a clock is wrong.
    const { timestampMs } = refused
    if (code === 'INVALID_TIMESTAMP')
      return timestampMs === undefined ? null : (record) => record.timestampMs === timestampMs

    const content = contentOf(refused)
    const size = sizeOf(refused)
    this.#sizeMax = Math.min(this.#sizeMax, size - 1)
    return (record) =>
      sizeOf(record) === size && record.timestampMs === timestampMs && contentOf(record).equals(content)
  }

  #postponeForgetting(): void {
    this.#forgetAtMs = this.#clock.monotonicMs() + REMEMBER_MS + this.#config.commitIntervalMs
  }

  #checkRemembered(record: ProducerRecord, forgetAtMs: number): void {
    if (this.#clock.monotonicMs() >= forgetAtMs) this.#forget()
    const error = this.#remembered.find(({ matches }) => matches(record))?.error
    if (error !== undefined) throw new RefusedWriteError(this.#topic, error.code, error.message)
  }

  #forget(): void {
    this.#remembered = []
    this.#forgetAtMs = null
    this.#sizeMax = this.#messageBytesMax - BATCH_HEADER_BYTES
  }

  /** The broker limits a batch after its compression. */
  #sentSizeOf(record: ProducerRecord): number {
    const { compression = 'none', compressionLevel } = this.#config.producer ?? {}
    const size = sizeOf(record)
    if (compression === 'none') return size
    return Math.min(size, compress(compression, contentOf(record), compressionLevel).length)
  }
}

export class WriteLimits {
  readonly #topics = new Map<string, TopicLimits>()
  readonly #config: StreamsConfig
  readonly #clock: Clock

  constructor(config: StreamsConfig, clock: Clock) {
    this.#config = config
    this.#clock = clock
  }

  /** Every topic that `of` was called for. */
  get topics(): string[] {
    return [...this.#topics.keys()]
  }

  of(topic: string): TopicLimits {
    let limits = this.#topics.get(topic)
    if (limits === undefined) {
      limits = new TopicLimits(topic, this.#config, this.#clock)
      this.#topics.set(topic, limits)
    }
    return limits
  }
}
