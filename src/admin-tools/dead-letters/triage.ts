/** Decides which letters are sent again, and where. The preview and the sending share it. */

import { type Client, ClientError, type ConsumerRecord, type ResourceConfigs } from '../../client/index.ts'
import { originalHeaders } from '../../common/dead-letter-headers.ts'
import { type OffsetRange, selectPartitions } from '../records/range-reader.ts'
import { Refusal } from '../refusal.ts'
import { serviceOfTopic } from '../service-state.ts'
import { digestOf } from './digest.ts'
import { KeyVersions } from './key-versions.ts'
import { type Letter, type LetterTopic, readLetters, sourceTopicOf, unsentRanges } from './letters.ts'

export interface Position {
  readonly partition: number
  readonly offset: number
}

export type Contents = Pick<ConsumerRecord, 'key' | 'value' | 'headers'>

export interface ResendRequest {
  readonly topic: string
  /** In a later topic of the same name, `positions` and `ends` would name other letters. */
  readonly topicId?: string | undefined
  /** The default is each letter's source. */
  readonly to?: string | undefined
  /** The default is every letter that has not been sent. */
  readonly positions?: readonly Position[] | undefined
  /** The end offsets of a plan. Later letters stay, because the preview has not shown them. */
  readonly ends?: readonly Position[] | undefined
  readonly signal?: AbortSignal | undefined
  /** Throws if the caller may not copy letters to that topic. */
  checkTarget?(target: string, letter: Letter): void
}

/** A `repeated` letter has the source record of another one. An `outdated` one has a key that was written or erased since. */
export type Verdict =
  | { readonly kind: 'send' | 'repeated' | 'outdated'; readonly target: string }
  | { readonly kind: 'unaddressed' }

export function nameOfPosition({ partition, offset }: Position): string {
  return `${partition} ${offset}`
}

/** The time of the source record, as far as it is known. */
export function timeOf({ failure, record }: Letter): number {
  return failure?.timestampMs ?? record.timestampMs
}

/** Any producer can write a letter's headers, so they must not lead into the state of the cluster or of a service. */
function targetOf(
  { record: { key, value, headers }, failure }: Letter,
  to: string | undefined,
): string | null {
  // A letter may have only the position of its record.
  const hasContents = key !== null || value !== null || originalHeaders(headers).length > 0
  const source = hasContents ? sourceTopicOf(failure) : null
  return to ?? (source === null || source.startsWith('__') || serviceOfTopic(source) !== null ? null : source)
}

/**
 * Equal for the letters of one source record. The contents count, because a recreated topic uses its offsets again. The
 * source reaches every group, but another topic may serve only one.
 */
function identityOf({ failure, record: { key, value } }: Letter, target: string | null): string | null {
  if (failure?.offset == null) return null
  const { topic, partition, offset, timestampMs, groupId } = failure
  const fields = [
    topic,
    partition,
    offset,
    timestampMs,
    target === topic || groupId,
    key?.length,
    value?.length,
  ]
  return digestOf(JSON.stringify(fields), key ?? '', value ?? '')
}

function selectedRanges(letters: LetterTopic, { positions, ends }: ResendRequest): OffsetRange[] {
  const endsOf = ends && new Map(ends.map(({ partition, offset }) => [partition, offset]))
  const selected = positions && Map.groupBy(positions, ({ partition }) => partition)
  return unsentRanges(letters).map((range) => {
    const planned = endsOf ? (endsOf.get(range.partition) ?? 0) : range.end
    const last = selected
      ? (selected.get(range.partition) ?? []).reduce((max, { offset }) => Math.max(max, offset), -1)
      : range.end
    return { ...range, end: Math.min(range.end, planned, last + 1) }
  })
}

async function checkTopicId({ admin }: Client, { topic, topicId }: ResendRequest): Promise<void> {
  if (topicId === undefined || (await selectPartitions(admin, topic)).topicId === topicId) return
  throw new Refusal(`Topic ${topic} was deleted and created again, so it has other letters.`, 'conflict')
}

async function fetchIsCompacted({ admin }: Client, name: string): Promise<boolean> {
  try {
    const [{ configs }] = (await admin.describeConfigs([{ type: 'topic', name }])) as [ResourceConfigs]
    return configs['cleanup.policy']?.value?.includes('compact') ?? false
  } catch (error) {
    if (!(error instanceof ClientError)) throw error
    if (error.code === 'UNKNOWN_TOPIC_OR_PARTITION') return false
    if (error.code !== 'TOPIC_AUTHORIZATION_FAILED') throw error
    throw new Refusal(
      `you need DESCRIBE_CONFIGS on topic ${name}: if it is compacted, a letter could replace a newer value`,
    )
  }
}

export class Triage {
  /** The offsets to read. They also contain letters that are not selected. */
  readonly ranges: readonly OffsetRange[]
  readonly #request: ResendRequest
  readonly #selectedNames: ReadonlySet<string> | undefined
  /** The identities of the source records that need no further letter. */
  readonly #settled = new Set<string>()
  /** Null for a topic that is not compacted. Its records are events, and none replaces another. */
  readonly #versions = new Map<string, KeyVersions | null>()

  /** The time of each key's last letter that goes to another compacted topic than its source. It may not be written yet. */
  readonly #sentTimes = new Map<string, number>()

  private constructor(letters: LetterTopic, request: ResendRequest) {
    this.ranges = selectedRanges(letters, request)
    this.#request = request
    this.#selectedNames = request.positions && new Set(request.positions.map(nameOfPosition))
  }

  static async open(client: Client, letters: LetterTopic, request: ResendRequest): Promise<Triage> {
    const triage = new Triage(letters, request)
    const identities = new Set<string | null>()
    for await (const batch of readLetters(client, letters, triage.ranges, request.signal))
      for (const letter of batch.filter((one) => triage.isPending(one))) {
        const target = targetOf(letter, request.to)
        if (target === null) continue
        request.checkTarget?.(target, letter)
        identities.add(identityOf(letter, target))
        await triage.#watchKey(client, letter, target)
      }

    if (identities.size > 0) await triage.#findReturned(client, letters, identities)
    await triage.catchUp()
    await checkTopicId(client, request)
    return triage
  }

  async #watchKey(client: Client, { record: { key }, failure }: Letter, target: string): Promise<void> {
    if (key === null) return
    for (const topic of [target, sourceTopicOf(failure) ?? target]) {
      if (!this.#versions.has(topic))
        this.#versions.set(
          topic,
          (await fetchIsCompacted(client, topic)) ? new KeyVersions(client, topic) : null,
        )
      this.#versions.get(topic)?.watch(key)
    }
  }

  /**
   * A record that has returned to its source has a new offset there. So another letter with the old offset comes from a replay. That
   * does not hold for a retry topic, where the record keeps its source, and can fail again.
   */
  async #findReturned(
    client: Client,
    letters: LetterTopic,
    wanted: ReadonlySet<string | null>,
  ): Promise<void> {
    const ranges = letters.ranges.map((range) => ({
      ...range,
      end: Math.min(range.end, letters.sent.get(range.partition)?.end ?? 0),
    }))
    for await (const batch of readLetters(client, letters, ranges, this.#request.signal))
      for (const letter of batch) {
        const { partition, offset } = letter.record
        if (!letters.sent.get(partition)?.hasReturnedToSource(offset)) continue
        const identity = identityOf(letter, sourceTopicOf(letter.failure))
        if (identity !== null && wanted.has(identity)) this.#settled.add(identity)
      }
  }

  /** Reads what has been written to the compacted topics since the last call. */
  async catchUp(): Promise<void> {
    for (const versions of this.#versions.values()) await versions?.catchUp(this.#request.signal)
  }

  isCompacted(topic: string): boolean {
    return Boolean(this.#versions.get(topic))
  }

  isPending({ isSent, record }: Letter): boolean {
    return !isSent && (this.#selectedNames?.has(nameOfPosition(record)) ?? true)
  }

  /** Call it once for each pending letter, in their order. The first letter of a source record is the one to send. */
  decide(letter: Letter): Verdict {
    const target = targetOf(letter, this.#request.to)
    if (target === null) return { kind: 'unaddressed' }

    const identity = identityOf(letter, target)
    if (identity !== null && this.#settled.has(identity)) return { kind: 'repeated', target }
    if (identity !== null) this.#settled.add(identity)
    if (this.#isOutdated(letter, target)) return { kind: 'outdated', target }

    const { key } = letter.record
    if (key !== null && target !== sourceTopicOf(letter.failure) && this.isCompacted(target)) {
      const name = digestOf(`${target} `, key)
      if ((this.#sentTimes.get(name) ?? 0) > timeOf(letter)) return { kind: 'outdated', target }
      this.#sentTimes.set(name, timeOf(letter))
    }
    return { kind: 'send', target }
  }

  #isOutdated(letter: Letter, target: string): boolean {
    const { record, failure } = letter
    const { key } = record
    if (key === null) return false
    const source = sourceTopicOf(failure)
    const inTarget = target === source ? [] : (this.#versions.get(target)?.of(key) ?? [])
    if (inTarget.some(({ timestampMs }) => timestampMs > timeOf(letter))) return true

    const inSource = source === null ? undefined : this.#versions.get(source)?.of(key)
    if (inSource === undefined) return false
    // Compaction removes a tombstone too, so a key without any record may have been erased.
    if (inSource.length === 0) return record.value !== null
    const own = inSource.find(
      ({ partition, offset, timestampMs }) =>
        partition === failure?.partition &&
        offset === failure.offset &&
        timestampMs === (failure.timestampMs ?? timestampMs),
    )
    // Only their times can order the records of different partitions.
    return (
      own === undefined || inSource.some((other) => other !== own && other.timestampMs >= own.timestampMs)
    )
  }
}
