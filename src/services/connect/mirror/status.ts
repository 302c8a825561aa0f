/** Judges whether clients can move to the target. It only reads the two clusters, so it also works while the mirror is down. */

import { partitionName } from '../../../client/internal.ts'
import { Resources } from '../../../common/resources.ts'
import { pause } from '../../../runtime/scheduling/waiting.ts'
import type { ServiceWorld } from '../../common/world.ts'
import { describeFields } from '../api/records.ts'
import { OffsetState as StoredOffsets } from '../storage/offset-state.ts'
import { StatusState } from '../storage/status-state.ts'
import { missingAcls } from './acls.ts'
import { type Flow, namesOf } from './flow-config.ts'
import { inspectGroups, type MirroredGroup, type OffsetState } from './groups.ts'
import { type Link, openClient, readTable } from './link.ts'
import { inspectPartitions, type PartitionFacts, partitionsOf } from './partitions.ts'
import { configDifferences } from './topic-configs.ts'
import {
  type CopiedTopic,
  foreignProblem,
  isCopied,
  reportTo,
  selectTopics,
  surplusPartitionProblems,
} from './topics.ts'

export interface StatusOptions {
  /** Judges only whether these groups can move, while the producers stay. */
  readonly groups: readonly string[]
  /** How long the source must have had no writes. */
  readonly quietMs: number
}

/** The worst first. */
const STATES: readonly OffsetState[] = ['diverged', 'expired', 'pending', 'moved', 'exact']

const stateOf = ({ offsets }: MirroredGroup): OffsetState =>
  STATES.find((state) => offsets.some((one) => one.state === state)) ?? 'exact'

const lagOf = ({ progress, sourceStart, sourceEnd }: PartitionFacts): number =>
  Math.max(0, sourceEnd - Math.max(progress?.offset ?? 0, sourceStart))

function groupBlockers(group: MirroredGroup): string[] {
  const reasons: Partial<Record<OffsetState, string>> = {
    diverged: 'has committed in the target on its own; delete it there to have it translated again',
    expired: 'has offsets that are older than the offset map; reset it by time in the target',
    pending: group.isActiveInTarget
      ? 'joined the target before its offsets were translated; stop it there'
      : 'has offsets that are not translated yet',
  }
  const reason = group.isActiveInSource ? 'still has members in the source' : reasons[stateOf(group)]
  return reason === undefined ? [] : [`Group ${group.groupId} ${reason}`]
}

async function metadataBlockers(link: Link, topics: readonly CopiedTopic[]): Promise<string[]> {
  const blockers = surplusPartitionProblems(topics)
  for (const { topic, changes } of await configDifferences(link, topics))
    blockers.push(
      `Topic ${topic} differs in ${[...changes.keys()].join(', ')}; if the target refuses a config, add it to config.properties.exclude`,
    )
  const acls = await missingAcls(link, topics).catch(reportTo(blockers, 'Cannot compare the ACLs'))
  if (acls?.length)
    blockers.push(
      `The target lacks ${acls.length} of the source's ACLs; it needs an authorizer, or set sync.topic.acls.enabled=false`,
    )
  return blockers
}

async function recordBlockers(
  { source, clock }: Link,
  facts: readonly PartitionFacts[],
  quietMs: number,
): Promise<string[]> {
  const topicsOf = (some: readonly PartitionFacts[]): string[] => [
    ...new Set(some.map(({ topic }) => topic.name)),
  ]
  const behind = topicsOf(facts.filter((one) => one.problem === null && lagOf(one) > 0))
  if (behind.length > 0)
    return behind.map((name) => `Topic ${name} has records that are not copied yet, or an open transaction`)

  await pause(clock, quietMs)
  const ends = await source.admin.listOffsets(
    facts.map((one) => one.source),
    'latest',
    { includeDelayed: true },
  )
  return topicsOf(facts.filter(({ sourceEnd }, index) => ends[index]?.offset !== sourceEnd)).map(
    (name) => `Topic ${name} is still being written in the source`,
  )
}

/** Only a task learns that the target refuses a record. Returns the reasons by `describeFields` of the source partition. */
async function readHalts({ flow, target, clock }: Link): Promise<Map<string, string>> {
  const stored = new StatusState()
  for (const [key, value] of await readTable(target, clock, namesOf(flow).statusTopic))
    stored.apply({ key, value })
  const problems = [...stored.statuses.values()].flatMap(({ problems = [] }) => problems)
  return new Map(
    problems.filter(({ kind }) => kind === 'halted').map(({ subject, message }) => [subject, message]),
  )
}

async function inspect(link: Link, options: StatusOptions) {
  const { flow, target, clock } = link
  const names = namesOf(flow)
  const { topics, looping } = await selectTopics(link)
  const copied = topics.filter(isCopied)
  const partitions = partitionsOf(copied)
  const facts = await inspectPartitions(link, partitions, async (wanted) => {
    const stored = new StoredOffsets()
    for (const [key, value] of await readTable(target, clock, names.offsetTopic)) stored.apply({ key, value })
    return wanted.map((partition) => stored.get(names.connector, partition))
  })

  const isWhole = options.groups.length === 0
  const blockers = topics
    .filter((one) => !isCopied(one))
    .map((one) =>
      one.isForeign
        ? `Topic ${one.name} is halted: ${foreignProblem(one)}`
        : `The target lacks topic ${one.targetName}, or some of its partitions`,
    )
  if (topics.length === 0) blockers.push('No topic of the source is selected')
  if (isWhole)
    blockers.push(
      ...(await recordBlockers(link, facts, options.quietMs)),
      ...(await metadataBlockers(
        link,
        copied.filter(({ isForeign }) => !isForeign),
      )),
    )

  const all = await inspectGroups(
    link,
    partitions,
    await readTable(target, clock, names.checkpointTopic),
    blockers,
  )
  const groups = all.filter(({ groupId }) => isWhole || options.groups.includes(groupId))
  const read = new Set(groups.flatMap(({ offsets }) => offsets.map(({ partition }) => partition.topic.name)))
  const halts = await readHalts(link)
  for (const one of facts.filter(({ source }) => isWhole || read.has(source.topic))) {
    const problem = one.problem ?? (lagOf(one) > 0 ? halts.get(describeFields(one.source)) : undefined)
    if (problem !== undefined) blockers.push(`Partition ${partitionName(one.source)} is halted: ${problem}`)
    else if (one.progress?.mayLackTombstones)
      blockers.push(
        `Partition ${partitionName(one.source)} may lack tombstones that the source has purged, until the mirror has compared it`,
      )
  }
  for (const groupId of options.groups)
    if (!groups.some((one) => one.groupId === groupId))
      blockers.push(`Group ${groupId} is not selected, or has no offsets for the copied topics`)
  if (groups.length > 0 && !flow.config['sync.group.offsets.enabled'])
    blockers.push('Group offsets are not translated; set sync.group.offsets.enabled=true')
  else blockers.push(...groups.flatMap(groupBlockers))
  return { facts, groups, looping, blockers }
}

export async function mirrorStatus(flow: Flow, options: StatusOptions, world: ServiceWorld) {
  const resources = new Resources()
  const link = {
    flow,
    source: openClient(world, flow.source.connection, resources),
    target: openClient(world, flow.target.connection, resources),
    clock: world.clock,
  }
  const { facts, groups, looping, blockers } = await inspect(link, options).finally(() => resources.close())
  return {
    flow: `${flow.source.alias}->${flow.target.alias}`,
    safe: blockers.length === 0,
    blockers,
    looping,
    topics: [...Map.groupBy(facts, ({ topic }) => topic)].map(([{ name, targetName, target }, own]) => ({
      topic: name,
      target: targetName,
      partitions: own.length,
      targetPartitions: target.partitionCount,
      lag: own.reduce((sum, one) => sum + lagOf(one), 0),
    })),
    groups: groups.map((group) => ({
      group: group.groupId,
      members:
        [group.isActiveInSource && 'source', group.isActiveInTarget && 'target'].filter(Boolean).join() ||
        null,
      state: stateOf(group),
      offsets: group.offsets.map(({ committed: { topic, partition, offset }, targetOffset, state }) => ({
        topic,
        partition,
        sourceOffset: offset,
        targetOffset,
        state,
      })),
    })),
  }
}
