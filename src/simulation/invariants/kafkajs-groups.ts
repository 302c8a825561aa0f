/** What an application with kafkajs consumers can rely on. A fault may make them repeat records. */
import type { History } from '../history.ts'
import type { KafkajsCrash, KafkajsGroup, PlacedRecord } from '../kafkajs-group-history.ts'
import { KAFKAJS_LEDGER } from '../workload/topics.ts'

type Sources = Pick<History, 'kafkajs' | 'kafkajsGroups'>

const placeOf = ({ partition, offset }: PlacedRecord): string => `${partition}@${offset}`

function promisedRecordsArrive({ promised, delivered, skippedOffsets }: KafkajsGroup): string[] {
  const received = new Set(delivered.map((record) => `${placeOf(record)} ${record.label}`))
  return promised
    .filter(({ partition, offset }) => offset >= (skippedOffsets.get(partition) ?? 0))
    .filter((record) => !received.has(`${placeOf(record)} ${record.label}`))
    .map((record) => `never received ${record.label}, which was acknowledged at ${placeOf(record)}`)
}

/** Also if a member commits its old position while it gives the partition up. */
export function rewindsTakeEffect({ rewinds, promised, delivered }: KafkajsGroup): string[] {
  return rewinds.flatMap(({ partition, offset, deliveredCount, isAcknowledged }) => {
    const received = new Set(delivered.slice(deliveredCount).map(placeOf))
    const missing = promised.find(
      (record) => record.partition === partition && record.offset >= offset && !received.has(placeOf(record)),
    )
    return isAcknowledged && missing
      ? `did not receive ${placeOf(missing)} after its rewind to offset ${offset}`
      : []
  })
}

function nothingIsRepeated({ repeated }: KafkajsGroup): string[] {
  return repeated.map((record) => `received ${record.label} at ${placeOf(record)} again`)
}

function noEarlierRecordsArrive({ excluded, delivered }: KafkajsGroup): string[] {
  const labels = new Set(excluded.map(({ label }) => label))
  return delivered
    .filter(({ label }) => labels.has(label))
    .map((record) => `received ${record.label} at ${placeOf(record)}, which is from before the group joined`)
}

/** A partition's records first arrive in the order of their offsets, and a repeat is the same record. */
function recordsArriveInOrder({ promised, delivered }: KafkajsGroup): string[] {
  const promisedPlaces = new Set(promised.map(placeOf))
  const labels = new Map<string, string>()
  const highest = new Map<number, number>()
  const violations: string[] = []
  for (const record of delivered) {
    const { partition, offset, label } = record
    const place = placeOf(record)
    const earlier = labels.get(place)
    const highestOffset = highest.get(partition) ?? -1
    if (earlier !== undefined && earlier !== label)
      violations.push(`received ${earlier} and ${label} at ${place}`)
    if (earlier === undefined && offset < highestOffset && promisedPlaces.has(place))
      violations.push(`first received ${place} after offset ${highestOffset}`)
    labels.set(place, label)
    highest.set(partition, Math.max(highestOffset, offset))
  }
  return violations
}

function onlyCommittedRecordsArrive({ topic, delivered }: KafkajsGroup, { kafkajs }: Sources): string[] {
  if (topic !== KAFKAJS_LEDGER.name) return []
  const committed = new Set(kafkajs.committedLabels)
  return delivered
    .filter(({ label }) => !committed.has(label))
    .map((record) => `received ${record.label} at ${placeOf(record)}, which is not committed`)
}

/**
 * The manual names the crashes that no broker can prevent. A member without partitions sends no fetch that could redirect it. And
 * kafkajs does not restart if each broker that it knows fails FindCoordinator, as in an outage of the whole cluster.
 */
function isPreventable({ reason, restarts, hasPartitions, phase }: KafkajsCrash): boolean {
  if (restarts) return (phase === 'planned' || phase === 'one node lost') && hasPartitions
  return phase !== 'any faults' || reason !== 'coordinator not found'
}

function consumersKeepRunning({ crashes }: KafkajsGroup): string[] {
  return crashes
    .filter(isPreventable)
    .map(
      ({ member, reason, restarts, phase }) =>
        `saw ${member} ${restarts ? 'crash' : 'stop for good'} (${phase}): ${reason}`,
    )
}

function inEachGroup(check: (group: KafkajsGroup, history: Sources) => string[]) {
  return (history: Sources): string[] =>
    history.kafkajsGroups.groups.flatMap((group) =>
      check(group, history).map((violation) => `${group.id} ${violation}`),
    )
}

export const kafkajsGroupInvariants = {
  'acknowledged records reach each kafkajs group': inEachGroup(promisedRecordsArrive),
  'kafkajs groups receive no records from before their start': inEachGroup(noEarlierRecordsArrive),
  'planned changes repeat nothing for a kafkajs group without commits': inEachGroup(nothingIsRepeated),
  'a rewound kafkajs group receives its records again': inEachGroup(rewindsTakeEffect),
  'kafkajs groups receive records in order': inEachGroup(recordsArriveInOrder),
  'kafkajs groups receive only committed records': inEachGroup(onlyCommittedRecordsArrive),
  'kafkajs consumers keep running': inEachGroup(consumersKeepRunning),
}
