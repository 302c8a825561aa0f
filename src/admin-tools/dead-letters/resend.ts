/**
 * Sends dead letters again, for `sluice dlq resend` and the console.
 *
 * A transaction writes the records and marks their letters as sent. All runs for a topic have the same transactional id, so a second
 * one fences the first before it reads those marks.
 *
 * A `read_uncommitted` consumer also gets the records of an aborted transaction. So a transaction writes one batch to one partition,
 * as its last step: if the broker refuses anything, no record has been written.
 */
import { type Client, ClientError, type Producer, type ProducerRecord } from '../../client/index.ts'
import { partitionOfKey } from '../../client/internal.ts'
import { originalHeaders } from '../../common/dead-letter-headers.ts'
import { closeQuietly } from '../../common/resources.ts'
import { Refusal } from '../refusal.ts'
import { resendGroupOf } from '../service-state.ts'
import { describeLetterTopic, type Letter, readLetters, sourceTopicOf } from './letters.ts'
import type { SentOffsets } from './sent-offsets.ts'
import { type Contents, type Position, type ResendRequest, Triage, timeOf, type Verdict } from './triage.ts'

/** A killed run holds back the `read_committed` consumers of its partition for this long. */
const TRANSACTION_TIMEOUT_MS = 5_000
/** A window's marks must fit into an offset's metadata while only some of its partitions are written. */
const WINDOW_LETTERS_MAX = 400
/** Below the producer's batch size. */
const WINDOW_BYTES_MAX = 200_000
const RECORD_OVERHEAD_BYTES = 32

export const LEFT_OUT_REASONS: Readonly<Record<Exclude<Verdict['kind'], 'send'>, string>> = {
  repeated: 'another letter stands for the same record',
  outdated: 'the key has a newer value in its compacted topic, or was erased',
  unaddressed: 'no contents, or no source topic that may be written',
}

/** A letter that the run marks as done. */
interface Step {
  /** No other letter lies between `from` and this one. */
  readonly from: number
  readonly letter: Letter
  readonly target: string
  /** Null if the letter is left out. */
  readonly record: ProducerRecord | null
}

/** It also keeps a producer from creating the topic. */
export async function fetchPartitionCount({ admin }: Client, topic: string): Promise<number> {
  const [details] = await admin.describeTopics([topic]).catch((error: unknown) => {
    if (!(error instanceof ClientError) || error.code !== 'UNKNOWN_TOPIC_OR_PARTITION') throw error
    throw new Refusal(
      `topic ${topic} does not exist. Create it, or choose another topic for the letters`,
      'missing',
    )
  })
  return details?.partitions.length ?? 0
}

function sizeOf({ record: { key, value, headers } }: Letter): number {
  const parts = [key, value, ...headers.flatMap((header) => [header.key, header.value])]
  return parts.reduce((sum, part) => sum + (part?.length ?? 0), RECORD_OVERHEAD_BYTES)
}

function* windowsOf(letters: readonly Letter[]): Generator<Letter[]> {
  let window: Letter[] = []
  let bytes = 0
  for (const letter of letters) {
    const size = sizeOf(letter)
    if (window.length === WINDOW_LETTERS_MAX || (window.length > 0 && bytes + size > WINDOW_BYTES_MAX)) {
      yield window
      window = []
      bytes = 0
    }
    window.push(letter)
    bytes += size
  }
  yield window
}

/** In its source, a record has its own headers and partition. In any other topic it must still name that source, as a retry topic needs. */
function originalOf(letter: Letter, target: string, partitionCount: number): ProducerRecord {
  const { key, value, headers, offset } = letter.record
  const isSource = letter.failure?.topic === target
  const own = isSource ? (letter.failure?.partition ?? -1) : -1
  const placed =
    key === null
      ? Math.floor(offset / WINDOW_LETTERS_MAX) % partitionCount
      : partitionOfKey(key, partitionCount)
  return {
    key,
    value,
    headers: isSource ? originalHeaders(headers) : headers,
    partition: own >= 0 && own < partitionCount ? own : placed,
  }
}

/** One transaction for each partition that gets records. The letters that are left out come last, after those that they repeat. */
function transactionsOf(steps: readonly Step[]): Step[][] {
  const sending = steps.filter(({ record }) => record !== null)
  const leftOut = steps.filter(({ record }) => record === null)
  const byPartition = Map.groupBy(sending, ({ target, record }) => `${target} ${record?.partition}`)
  return [...byPartition.values(), leftOut].filter((group) => group.length > 0)
}

/** Returns the number of records that it has sent. */
async function commitSteps(producer: Producer, sent: SentOffsets, steps: readonly Step[]): Promise<number> {
  const { letter, target } = steps[0] as Step
  const { topic, partition } = letter.record
  for (const step of steps)
    sent.add(step.from, step.letter.record.offset + 1, step.target !== sourceTopicOf(step.letter.failure))
  const offsets = [{ topic, partition, ...sent.toCommit() }]
  const records = steps.flatMap(({ record }) => record ?? [])

  await producer.transaction(async (transaction) => {
    await transaction.sendOffsets(offsets, { groupId: resendGroupOf(topic) })
    if (records.length > 0) await transaction.send(target, records)
  })
  return records.length
}

/** The edit keeps the letter's partition only with its key, so that the records of each key stay together. */
function editedOf(
  original: ProducerRecord,
  letter: Letter,
  edit: Contents,
  partitionCount: number,
): ProducerRecord {
  const { key } = edit
  const staysInPartition = key === null || letter.record.key?.equals(key)
  return { ...edit, partition: staysInPartition ? original.partition : partitionOfKey(key, partitionCount) }
}

/** Calls `onSent` with the size of each transaction that has committed. After a failure or an abort, another call continues. */
export function resend(
  client: Client,
  request: ResendRequest,
  onSent: (count: number) => void,
): Promise<void> {
  return sendLetters(client, request, onSent, null)
}

/** Sends `edit` to a letter's source in place of the letter's own contents, and marks the letter as sent. */
export async function resendEdited(
  client: Client,
  request: Pick<ResendRequest, 'topic' | 'topicId' | 'signal' | 'checkTarget'>,
  letter: Position,
  edit: Contents,
): Promise<void> {
  let sentCount = 0
  await sendLetters(client, { ...request, positions: [letter] }, (count) => (sentCount += count), edit)
  if (sentCount === 0)
    throw new Refusal(
      'The edit was not sent: the letter has been sent before, or no longer exists.',
      'conflict',
    )
}

async function sendLetters(
  client: Client,
  request: ResendRequest,
  onSent: (count: number) => void,
  edit: Contents | null,
): Promise<void> {
  const { topic, signal } = request
  const producer = client.producer({
    transactionalId: resendGroupOf(topic),
    transactionTimeoutMs: TRANSACTION_TIMEOUT_MS,
    // A record may fit into its topic only if it is compressed.
    compression: 'gzip',
  })
  try {
    await producer.initTransactions()
    const letters = await describeLetterTopic(client, topic, true)
    const triage = await Triage.open(client, letters, request)
    const partitionCounts = new Map<string, number>()
    /** By partition: the offset after the last letter that was read. */
    const readOffsets = new Map([...letters.sent].map(([partition, sent]) => [partition, sent.firstUnsent]))

    const recordOf = async (letter: Letter, target: string): Promise<ProducerRecord> => {
      const partitionCount = partitionCounts.get(target) ?? (await fetchPartitionCount(client, target))
      partitionCounts.set(target, partitionCount)
      const original = originalOf(letter, target, partitionCount)
      if (edit !== null) return editedOf(original, letter, edit, partitionCount)
      // With the present time, the copy would make the key's later letters look outdated.
      const keepsTime = target !== sourceTopicOf(letter.failure) && triage.isCompacted(target)
      return {
        ...original,
        timestampMs: keepsTime ? timeOf(letter) : undefined,
      }
    }

    for await (const batch of readLetters(client, letters, triage.ranges, signal))
      for (const window of windowsOf(batch)) {
        const { partition } = (window[0] as Letter).record
        const sent = letters.sent.get(partition) as SentOffsets
        const steps: Step[] = []
        await triage.catchUp()
        for (const letter of window) {
          const from = readOffsets.get(partition) ?? 0
          readOffsets.set(partition, letter.record.offset + 1)
          if (letter.isSent) sent.add(from, letter.record.offset + 1)
          const verdict = triage.isPending(letter) ? triage.decide(letter) : null
          // To mark the letter would discard the edit.
          if (edit !== null && verdict !== null && verdict.kind !== 'send')
            throw new Refusal(`The edit was not sent: ${LEFT_OUT_REASONS[verdict.kind]}.`, 'conflict')
          if (verdict === null || verdict.kind === 'unaddressed') continue
          const { kind, target } = verdict
          steps.push({
            from,
            letter,
            target,
            record: kind === 'send' ? await recordOf(letter, target) : null,
          })
        }

        // A stop falls between two transactions, and so aborts none.
        for (const group of transactionsOf(steps)) {
          signal?.throwIfAborted()
          onSent(await commitSteps(producer, sent, group))
        }
      }
  } finally {
    await closeQuietly(producer)
  }
}
