/**
 * Warns of the options and fields that a call ignores, once for each name and client. These calls do not refuse an
 * unknown name, because working programs pass some.
 */
import { type ForeignNames, intendedOption } from '../common/options.ts'
import type { ClientWorld } from './cluster.ts'
import type { AnyTopic } from './producer/records.ts'

/** The names of a record's fields may be data. */
const NAMES_MAX = 100

interface Vocabulary {
  readonly names: readonly string[]
  readonly foreignNames?: ForeignNames
  /** The object may be the result of another call, so only a misspelt or foreign name is a mistake. */
  readonly isOpen?: boolean
}

const CALL: Vocabulary = {
  names: ['signal'],
  foreignNames: {
    acks: 'acks of client.producer()',
    compression: 'compression of client.producer()',
    timeout: 'signal: AbortSignal.timeout(ms)',
    timeoutMs: 'signal: AbortSignal.timeout(ms)',
  },
}

const RECORD: Vocabulary = {
  names: ['value', 'key', 'headers', 'partition', 'timestampMs', 'preferredCodec', 'parentSpan'],
  foreignNames: { topic: 'the first argument of send' },
}

const ADDRESSED_RECORD: Vocabulary = { names: [...RECORD.names, 'topic'] }

const ITEMS = {
  position: {
    names: ['topic', 'partition', 'offset', 'leaderEpoch', 'metadata', 'topicId'],
    foreignNames: { fromBeginning: (value) => `offset: '${value ? 'earliest' : 'latest'}'` },
    isOpen: true,
  },
  resource: {
    names: ['type', 'name'],
    foreignNames: { configNames: "the result's configs, which has all by name" },
    isOpen: true,
  },
  member: {
    names: ['memberId', 'instanceId'],
    foreignNames: { groupInstanceId: 'instanceId' },
    isOpen: true,
  },
  // A voter from `describeQuorum` has `listeners`.
  voter: { names: ['listener', 'listeners'], isOpen: true },
} satisfies Record<string, Vocabulary>

/** The unknown names that each client has passed. */
const seenNames = new WeakMap<ClientWorld, Map<Vocabulary, Set<string>>>()

function isFirstUse(world: ClientWorld, vocabulary: Vocabulary, name: string): boolean {
  const ofWorld = seenNames.get(world) ?? new Map<Vocabulary, Set<string>>()
  const seen = ofWorld.get(vocabulary) ?? new Set<string>()
  if (seen.has(name) || seen.size >= NAMES_MAX) return false
  seenNames.set(world, ofWorld.set(vocabulary, seen.add(name)))
  return true
}

function inspect(world: ClientWorld, subject: string, given: unknown, vocabulary: Vocabulary): void {
  if (typeof given !== 'object' || given === null) return
  for (const name of Object.keys(given)) {
    if (vocabulary.names.includes(name)) continue
    const value = (given as Record<string, unknown>)[name]
    if (value === undefined || !isFirstUse(world, vocabulary, name)) continue

    const intended = intendedOption(name, vocabulary.names, vocabulary.foreignNames, value)
    if (intended !== null) world.warn?.(`Ignored "${name}" in ${subject}; use ${intended}`)
    else if (!vocabulary.isOpen) world.warn?.(`Ignored "${name}" in ${subject}`)
  }
}

/** For a call whose only option is `signal`. */
export function warnOfIgnoredOptions(world: ClientWorld, call: string, options: object | undefined): void {
  if (options !== undefined) inspect(world, `the options of ${call}`, options, CALL)
}

/** Like `warnOfIgnoredRecordFields`, it inspects only the first item. */
export function warnOfIgnoredFields(
  world: ClientWorld,
  kind: keyof typeof ITEMS,
  items: readonly object[] | undefined,
): void {
  inspect(world, `a ${kind}`, items?.[0], ITEMS[kind])
}

/** Inspects only the first record of a send, so that the cost does not grow with their number. */
export function warnOfIgnoredRecordFields(world: ClientWorld, topic: AnyTopic, records: object): void {
  const record = Array.isArray(records) ? records[0] : records
  // The send refuses a record without a value. A consumed record, which has an offset, may be sent on as it is.
  if (record?.value === undefined || record.offset !== undefined) return
  if (hasOnlyPublicFields(record)) return
  const namesItsTopic = record.topic === (typeof topic === 'string' ? topic : topic?.name)
  inspect(world, 'a record', record, namesItsTopic ? ADDRESSED_RECORD : RECORD)
}

/** The fast path of each send: it allocates nothing. */
function hasOnlyPublicFields(record: object): boolean {
  for (const name in record)
    if (
      name !== 'value' &&
      name !== 'key' &&
      name !== 'headers' &&
      name !== 'partition' &&
      name !== 'timestampMs'
    )
      return false
  return true
}
