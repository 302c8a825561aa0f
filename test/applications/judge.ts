/**
 * Compares a program's outcome on Sluice with that on Kafka. An application must not be worse off, so only this may differ:
 *
 * - A group gets, once, the records that Kafka skips although they were written after the group first joined.
 * - After a crash, a group without a commit may get its records again.
 * - Behind a gateway, kafkajs emits no REBALANCING event. When a topic grows, the group's leader emits one too.
 */
import { historyOf, type Situation } from './history.ts'
import { type Observation, type Outcome, type Program, partitionOf, recordIds, type Step } from './program.ts'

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
  /** Whether the record's last delivery preceded a crash, and its partition had no commit before this step. */
  mayRepeat(group: number, id: string): boolean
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

/** In these steps, timing decides whether and how often the client rejoins its group. */
function disturbs(step: Step): boolean {
  return step.do === 'restart' || step.do === 'recreate'
}

function* compareRecords(comparison: Comparison, group: number): Generator<Finding> {
  const { step, situation } = comparison
  const expected = recordsOf(comparison.kafka, group)
  const actual = recordsOf(comparison.sluice, group)
  const earlier = comparison.earlier(group)
  const owed = situation.owed[group]
  const isRemovable = (id: string) => situation.removable.includes(id)

  const verdictOf = (id: string): string | null => {
    const [onKafka, onSluice] = [count(expected, id), count(actual, id)]
    const isNew = !earlier.includes(id)
    if (onSluice === 0) {
      if (onKafka > 0 && !isRemovable(id) && (isNew || !disturbs(step))) return 'missing'
      return isNew && owed.includes(id) && situation.running.includes(group) ? 'skipped as on Kafka' : null
    }
    // The record that outlives compaction shows whether Kafka's consumer read this part of the log.
    const allowed = isRemovable(id) ? count(expected, `${id.slice(0, -1)}1`) : onKafka
    // A member that gets the record again in each rejoin does so for each of its nodes that restarts, wherever they happen to be.
    const isReplayed = step.do === 'restart' && onKafka > 0
    if (onSluice <= allowed || isReplayed || comparison.mayRepeat(group, id)) return null
    if (allowed === 0 && isNew && !owed.includes(id)) return 'unwanted'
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
  // While the only node is away, kafkajs's random back-offs decide whether its retries run out. On Kafka they usually do.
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

/** Returns the first difference of each kind, in the order of the steps. A later one may be an effect of an earlier one. */
export function judge(program: Program, kafka: Outcome, sluice: Outcome): Difference[] {
  const history = historyOf(program)
  const differences = new Map<string, Difference>()
  for (let index = 0; index < Math.min(kafka.length, sluice.length); index++) {
    const before = sluice.slice(0, index)
    const lastCrash = program.steps.findLastIndex(
      (step, at) =>
        at <= index && (step.do === 'crash' || (step.do === 'restart' && step.signal === 'SIGKILL')),
    )
    const mayRepeat = (group: number, id: string) => {
      const lastDelivery = before.findLastIndex((observation) => recordsOf(observation, group).includes(id))
      const hasCommit = (before.at(-1)?.committed?.[partitionOf(id)] ?? -1) >= 0
      // A seek has passed these records, and the crash has undone it too.
      const skippedAt = program.steps.findIndex(
        (step, at) =>
          step.do === 'pause' && step.meanwhile === 'skip' && recordIds(at, partitionOf(id)).includes(id),
      )
      const passedAt = Math.max(lastDelivery, skippedAt)
      return passedAt >= 0 && passedAt < lastCrash && !hasCommit
    }
    const findings = [
      ...compare({
        program,
        step: program.steps[index],
        situation: history[index],
        kafka: kafka[index],
        sluice: sluice[index],
        committedBefore: before.at(-1)?.committed ?? [],
        earlier: (group) => before.flatMap((observation) => recordsOf(observation, group)),
        mayRepeat,
      }),
    ]
    for (const [kind, detail] of findings)
      if (!differences.has(kind)) differences.set(kind, { step: index, kind, detail })
  }
  return [...differences.values()]
}
