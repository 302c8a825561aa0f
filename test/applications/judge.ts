/**
 * Compares a program's outcome on Sluice with that on Kafka. An application must not be worse off.
 *
 * Sluice departs from Kafka on purpose in these ways, which the manual's table of differences lists:
 *
 * 1. A group may get, once, the records that Kafka skips although they were written after it first joined. Its commits then
 *    cover them. It must get them if it has a commit, or if it uses kafkajs and has not read on without one.
 * 2. Behind a gateway, kafkajs emits no REBALANCING event.
 * 3. When a topic grows, the group's leader emits that event too.
 * 4. kafkajs rejoins when its gateway stops, and gets its uncommitted records again: at most once for each node that restarts.
 * 5. Behind a gateway, kafkajs can ignore a seek to offset -1 in one of several partitions, as it does on Kafka if one broker leads them all.
 *
 * In these ways, two runs on Kafka differ from each other too:
 *
 * 6. While the only node restarts, kafkajs may run out of retries. It then emits CRASH, and rejoins once.
 * 7. A restart or a recreated topic causes more or fewer rejoins. So Kafka's repeats, events and dropped commits need not recur.
 * 8. A group that looks up the end of a new partition gets its first records only if the lookup precedes the write.
 * 9. Compaction may or may not have removed an overwritten record or a tombstone.
 */
import { historyOf, type Situation } from './history.ts'
import { type Observation, type Outcome, type Program, partitionOf, type Step, stepOf } from './program.ts'

export interface Difference {
  readonly step: number
  readonly kind: string
  readonly detail: string
}

interface Comparison {
  readonly program: Program
  readonly step: Step
  readonly situation: Situation
  readonly kafka: Observation
  readonly sluice: Observation
  /** The group's offsets on Sluice before this step. */
  readonly committedBefore: readonly number[]
  /** What the group got on Sluice before this step. */
  earlier(group: number): string[]
  /** Whether the group must get the record, as far as it is owed (1). */
  isPromised(group: number, id: string): boolean
  /** Whether a rejoin before this step would deliver the record again, also on Kafka. */
  isUncommitted(id: string): boolean
}

type Finding = [kind: string, detail: string]

/** From worst to best. */
const REACHED = '-ph'

function recordsOf(observation: Observation, group: number): string[] {
  return observation.records?.[group]?.split(' ').filter(Boolean) ?? []
}

function count(ids: string[], id: string): number {
  return ids.filter((one) => one === id).length
}

/** In these steps, timing decides whether and how often the client rejoins its group (7). */
function disturbs(step: Step): boolean {
  return step.do === 'restart' || step.do === 'recreate'
}

/** An idle fetcher looks up one partition's end, and then overwrites the offsets that later seeks have reset meanwhile (5). */
function mayIgnoreSeek({ client, nodes, application }: Program, step: Step): boolean {
  const seeksDefault = step.do === 'start' && step.seek === 'end' && step.from === 'latest'
  return seeksDefault && client === 'kafkajs' && nodes > 1 && application.commit === 'auto'
}

function* compareRecords(comparison: Comparison, group: number): Generator<Finding> {
  const { program, step, situation } = comparison
  const expected = recordsOf(comparison.kafka, group)
  const actual = recordsOf(comparison.sluice, group)
  const earlier = comparison.earlier(group)
  const owed = situation.owed[group]
  const isRemovable = (id: string) => situation.removable.includes(id)

  const rejoinsMax = step.do === 'restart' && program.client === 'kafkajs' ? program.nodes : 0

  const verdictOf = (id: string): string | null => {
    const [onKafka, onSluice] = [count(expected, id), count(actual, id)]
    const isNew = !earlier.includes(id)
    if (onSluice === 0) {
      const isOwed = isNew && owed.includes(id) && situation.running.includes(group)
      if (isOwed && comparison.isPromised(group, id)) return onKafka > 0 ? 'missing' : 'skipped as on Kafka'
      const isChance = isRemovable(id) || (isNew ? 'partitions' in step : disturbs(step))
      return onKafka > 0 && !isChance ? 'missing' : null
    }
    // The record that outlives compaction shows whether Kafka's consumer read this part of the log.
    const allowed = isRemovable(id) ? count(expected, `${id.slice(0, -1)}1`) : onKafka
    if (onSluice <= Math.max(allowed, comparison.isUncommitted(id) ? rejoinsMax : 0)) return null
    if (allowed === 0 && isNew && !owed.includes(id) && !mayIgnoreSeek(program, step)) return 'unwanted'
    return isNew && onSluice === 1 ? null : 'repeated'
  }
  const verdicts = Map.groupBy(new Set([...expected, ...actual, ...owed]), verdictOf)
  for (const [kind, ids] of verdicts) if (kind !== null) yield [kind, ids.join(' ')]

  // A cache would keep an erased value for good.
  const revived = actual.filter(
    (id) => isRemovable(id) && id.endsWith('0') && !actual.includes(`${id.slice(0, -1)}2`),
  )
  if (revived.length > 0) yield ['without tombstone', revived.join(' ')]

  const orderOf = (ids: string[], others: string[]) =>
    [...new Set(ids)].filter((id) => others.includes(id)).join(' ')
  if (orderOf(actual, expected) !== orderOf(expected, actual)) yield ['order', actual.join(' ')]
}

function* compareOffsets({
  step,
  kafka,
  sluice,
  situation,
  committedBefore,
}: Comparison): Generator<Finding> {
  if (String(kafka.ends) !== String(sluice.ends))
    yield ['end offsets', `${sluice.ends} instead of ${kafka.ends}`]
  if (kafka.watermarks !== sluice.watermarks)
    yield ['watermarks', `${sluice.watermarks} instead of ${kafka.watermarks}`]

  const group = situation.owed.length - 1
  // On Kafka, a rejoin for a recreated topic can drop the commit of records that it has delivered.
  const extra = recordsOf(sluice, group).filter(
    (id) => step.do === 'recreate' || !recordsOf(kafka, group).includes(id),
  )
  for (const [partition, end] of (sluice.ends ?? []).entries()) {
    // After OFFSET_OUT_OF_RANGE, kafkajs commits -2. That is no position either.
    const [expected, actual] = [kafka, sluice].map(({ committed }) =>
      Math.max(-1, committed?.[partition] ?? -1),
    )
    // The application itself commits the records that only Sluice has delivered.
    const coversExtra = actual === end && extra.some((id) => partitionOf(id) === partition)
    const lagOf = (committed: number) => (committed < 0 ? 0 : end - committed)
    if (actual !== expected && !coversExtra)
      yield [
        lagOf(actual) > lagOf(expected) ? 'lag' : 'commit',
        `partition ${partition} at ${actual} instead of ${expected}, of ${end}`,
      ]

    const [kafkaReach, sluiceReach] = [kafka, sluice].map(({ reached }) =>
      REACHED.indexOf(reached?.[partition]),
    )
    // A member that starts at the end has nothing to reach.
    if (sluiceReach < kafkaReach && !(committedBefore[partition] === end && kafkaReach === 1))
      yield ['end not reached', `partition ${partition}${sluiceReach > 0 ? ', by the handler' : ''}`]
  }
}

function* compareEvents({ program, step, kafka, sluice }: Comparison): Generator<Finding> {
  const [expected, actual] = [kafka.events ?? [], sluice.events ?? []]
  const isOutage = step.do === 'restart' && program.nodes === 1
  if (actual.includes('CRASH') && !expected.includes('CRASH') && !isOutage) yield ['extra event', 'CRASH']
  if (disturbs(step)) return

  const [onKafka, onSluice] = [expected, actual].map((events) => events.includes('REBALANCING'))
  const hasGateway = program.nodes > 1
  if (onSluice && !onKafka && step.do !== 'grow') yield ['extra event', 'REBALANCING']
  if (onKafka && !onSluice && !hasGateway) yield ['missing event', 'REBALANCING']
}

function* compare(comparison: Comparison): Generator<Finding> {
  const { step, kafka, sluice, situation } = comparison
  if (kafka.failure || sluice.failure) {
    // A program that fails on Kafka may do better here, unless it has asked for the error.
    const wantsError = step.do === 'start' && step.from === 'none'
    if (kafka.failure !== sluice.failure && (wantsError || !kafka.failure))
      yield ['end', `${sluice.failure ?? 'no failure'} instead of ${kafka.failure ?? 'no failure'}`]
    return
  }
  for (const group of situation.owed.keys()) yield* compareRecords(comparison, group)
  yield* compareOffsets(comparison)
  yield* compareEvents(comparison)
}

/** The promise ends with the first record that a group handles without a commit, and begins again with its first commit. */
function isPromisedIn(
  { client, steps }: Program,
  history: Situation[],
  sluice: Outcome,
  group: number,
  index: number,
): boolean {
  const deletedAt = steps.findLastIndex((step, at) => at < index && step.do === 'deleteGroup')
  const earlier = [...sluice.entries()].slice(deletedAt + 1, index)
  const hasCommitted = earlier.some(
    ([at, { committed }]) =>
      history[at].owed.length - 1 === group && committed?.some((offset) => offset >= 0),
  )
  const hasRead = earlier.some(([, observation]) => recordsOf(observation, group).length > 0)
  return hasCommitted || (client === 'kafkajs' && !hasRead)
}

/** `before` has the observations before the restart, which have only one group. */
function isUncommitted({ steps }: Program, before: Outcome, id: string): boolean {
  const partition = partitionOf(id)
  const committedAt = before.findLastIndex(
    ({ committed, ends }) => committed && committed[partition] === ends[partition],
  )
  if (committedAt >= 0) return stepOf(id) > committedAt
  return steps.slice(0, before.length).findLast((step) => step.do === 'start')?.from === 'earliest'
}

/** Returns the first difference of each kind, in the order of the steps. A later one may be an effect of an earlier one. */
export function judge(program: Program, kafka: Outcome, sluice: Outcome): Difference[] {
  const history = historyOf(program)
  // A record is due in the first step in which it is owed to a running group.
  const dueAt = (group: number, id: string) =>
    history.findIndex(({ owed, running }) => running.includes(group) && owed[group].includes(id))

  const differences = new Map<string, Difference>()
  for (let index = 0; index < Math.min(kafka.length, sluice.length); index++) {
    const before = sluice.slice(0, index)
    const findings = compare({
      program,
      step: program.steps[index],
      situation: history[index],
      kafka: kafka[index],
      sluice: sluice[index],
      committedBefore: before.at(-1)?.committed ?? [],
      earlier: (group) => before.flatMap((observation) => recordsOf(observation, group)),
      isPromised: (group, id) => isPromisedIn(program, history, sluice, group, dueAt(group, id)),
      isUncommitted: (id) => isUncommitted(program, before, id),
    })
    for (const [kind, detail] of findings)
      if (!differences.has(kind)) differences.set(kind, { step: index, kind, detail })
  }
  return [...differences.values()]
}
