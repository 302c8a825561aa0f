/**
 * Commits the translated offsets of the source's groups in the target.
 *
 * The mirror replaces only offsets that it has committed itself, which it knows from a checkpoint. So it follows a group that is
 * reset in the source, and never disturbs one that has moved to the target.
 */
import type { Client, GroupListing, PartitionOffset, Producer } from '../../../client/index.ts'
import { partitionName } from '../../../client/internal.ts'
import type { ConnectorContext } from '../api/index.ts'
import { matcherOf, namesOf } from './flow-config.ts'
import { type Link, noneIf, readTable } from './link.ts'
import { OffsetMap } from './offset-map.ts'
import { PageTopic } from './page-topic.ts'
import { type MirroredPartition, type Progress, progressOf } from './partitions.ts'
import { reportTo } from './topics.ts'

interface Checkpoint {
  /** The copy's id. After the copy is made anew, the same source offset has another translation. */
  readonly topicId: string
  readonly source: number
  /** Null if the map no longer has `source`. */
  readonly target: number | null
  /** The offset that is being replaced, until that is confirmed. A crash can leave either of the two in the target. */
  readonly previous: number | null
}

/** `moved`: the group has continued in the target. `diverged`: it has committed in both clusters independently. */
export type OffsetState = 'exact' | 'pending' | 'expired' | 'moved' | 'diverged'

export interface GroupOffset {
  readonly partition: MirroredPartition
  readonly committed: PartitionOffset
  readonly targetOffset: number | null
  readonly checkpointKey: string
  readonly state: OffsetState
}

export interface MirroredGroup {
  readonly groupId: string
  readonly isActiveInSource: boolean
  readonly isActiveInTarget: boolean
  readonly offsets: readonly GroupOffset[]
}

function stateOf(
  topicId: string,
  source: number,
  target: number | null,
  checkpoint: Checkpoint | null,
): OffsetState {
  const isCurrent = checkpoint?.source === source && checkpoint.topicId === topicId
  if (target !== null && target !== checkpoint?.target && target !== checkpoint?.previous)
    return isCurrent ? 'moved' : 'diverged'
  if (isCurrent && checkpoint.target === null) return 'expired'
  return isCurrent && target === checkpoint.target ? 'exact' : 'pending'
}

const isActive = (group: GroupListing | undefined): boolean =>
  group !== undefined && !/^(empty|dead)$/i.test(group.state)

function fetchOffsets({ admin }: Client, groupId: string): Promise<PartitionOffset[]> {
  return admin.listGroupOffsets(groupId, { requireStable: true }).catch(noneIf('GROUP_ID_NOT_FOUND'))
}

/** The selected groups that have offsets for the partitions. */
export async function inspectGroups(
  { flow: { config }, source, target }: Link,
  partitions: readonly MirroredPartition[],
  checkpoints: ReadonlyMap<string, string>,
  problems: string[],
): Promise<MirroredGroup[]> {
  const matches = matcherOf(config.groups, config['groups.exclude'])
  const byName = new Map(partitions.map((one) => [partitionName(one.source), one]))
  // Members are listed first. A group without any has made its last commit.
  const [sources, targets] = await Promise.all([source.admin.listGroups(), target.admin.listGroups()])
  const inTarget = new Map(targets.map((group) => [group.groupId, group]))
  const groups: MirroredGroup[] = []

  const inspect = async (group: GroupListing): Promise<void> => {
    const { groupId } = group
    const all = (await fetchOffsets(source, groupId)).filter((one) => byName.has(partitionName(one)))
    if (all.length === 0) return
    const copied = new Map(
      (await fetchOffsets(target, groupId)).map((one) => [partitionName(one), one.offset]),
    )
    const offsets = all.map((committed): GroupOffset => {
      const partition = byName.get(partitionName(committed)) as MirroredPartition
      const checkpointKey = JSON.stringify([groupId, committed.topic, committed.partition])
      const targetOffset = copied.get(partitionName(partition.target)) ?? null
      const state = stateOf(
        partition.topic.target.id,
        committed.offset,
        targetOffset,
        JSON.parse(checkpoints.get(checkpointKey) ?? 'null'),
      )
      return { partition, committed, targetOffset, checkpointKey, state }
    })
    groups.push({
      groupId,
      isActiveInSource: isActive(group),
      isActiveInTarget: isActive(inTarget.get(groupId)),
      offsets,
    })
  }

  for (const group of sources)
    if (matches(group.groupId) && ['', 'consumer', 'streams'].includes(group.protocolType))
      await inspect(group).catch(reportTo(problems, `Cannot read the offsets of group ${group.groupId}`))
  return groups.sort((a, b) => (a.groupId < b.groupId ? -1 : 1))
}

export class GroupSync {
  readonly #link: Link
  readonly #context: ConnectorContext
  readonly #producer: Producer
  readonly #pages: PageTopic
  #checkpoints: Map<string, string> | null = null

  constructor(link: Link, context: ConnectorContext) {
    this.#link = link
    this.#context = context
    this.#producer = link.target.producer()
    this.#pages = new PageTopic(link.target, namesOf(link.flow).pageTopic, context.signal)
  }

  async run(partitions: readonly MirroredPartition[], problems: string[]): Promise<void> {
    const { flow, target, clock } = this.#link
    this.#checkpoints ??= await readTable(target, clock, namesOf(flow).checkpointTopic)
    const groups = await inspectGroups(this.#link, partitions, this.#checkpoints, problems)
    if (problems.length === 0) await this.#forgetDeleted(groups)

    const waiting = groups.filter(
      (group) => !group.isActiveInTarget && group.offsets.some(({ state }) => state === 'pending'),
    )
    if (waiting.length === 0) return
    const stored = await this.#context.readOffsets(partitions.map((one) => one.source))
    const progress = new Map(partitions.map((one, index) => [one, progressOf(one, stored[index])]))
    for (const group of waiting)
      await this.#sync(group, progress).catch(
        reportTo(problems, `Cannot commit the offsets of group ${group.groupId}`),
      )
  }

  async #sync(
    { groupId, offsets }: MirroredGroup,
    progresses: ReadonlyMap<MirroredPartition, Progress | null>,
  ): Promise<void> {
    const { admin } = this.#link.target
    const pending = offsets.filter(({ state }) => state === 'pending')
    const starts = await admin.listOffsets(
      pending.map(({ partition }) => partition.target),
      'earliest',
    )

    const checkpoints = new Map<string, Checkpoint>()
    const commits: PartitionOffset[] = []
    for (const [
      index,
      { partition, committed, targetOffset: previous, checkpointKey: key },
    ] of pending.entries()) {
      const progress = progresses.get(partition)
      if (progress?.sourceTopicId !== partition.topic.source.id) continue
      // A group that is ahead of the mirror follows it, so that it repeats little if the source fails.
      const source = Math.min(committed.offset, progress.offset)
      const found = await new OffsetMap(progress.map).translate(
        source,
        this.#pages.storeOf(partitionName(partition.target)),
      )
      // Below the start of the log, a consumer would reset, possibly to the end.
      const target = found === null ? null : Math.max(found, starts[index]?.offset ?? 0)
      const isReplacing = target !== null && target !== previous
      checkpoints.set(key, {
        topicId: progress.targetTopicId,
        source,
        target,
        previous: target === previous ? null : previous,
      })
      if (isReplacing)
        commits.push({ ...partition.target, offset: target, metadata: committed.metadata ?? '' })
    }

    await this.#store([...checkpoints])
    if (commits.length === 0) return
    this.#context.signal.throwIfAborted()
    await admin.alterGroupOffsets(groupId, commits)
    // From now on, only a consumer can bring the previous offset back.
    await this.#store(
      [...checkpoints].map(([key, one]) => [key, one.target === null ? one : { ...one, previous: null }]),
    )
  }

  async #forgetDeleted(groups: readonly MirroredGroup[]): Promise<void> {
    const live = new Set(groups.flatMap(({ offsets }) => offsets.map(({ checkpointKey }) => checkpointKey)))
    const stale = [...(this.#checkpoints?.keys() ?? [])].filter((key) => !live.has(key))
    if (stale.length === 0) return
    // While the target has the offset, only its checkpoint says that the mirror committed it.
    const inTarget = new Set((await this.#link.target.admin.listGroups()).map(({ groupId }) => groupId))
    await this.#store(stale.filter((key) => !inTarget.has(JSON.parse(key)[0])).map((key) => [key, null]))
  }

  async #store(entries: readonly [string, Checkpoint | null][]): Promise<void> {
    const records = entries
      .map(([key, checkpoint]) => ({ key, value: checkpoint && JSON.stringify(checkpoint) }))
      .filter(({ key, value }) => this.#checkpoints?.get(key) !== value)
    if (records.length === 0) return
    await this.#producer.send(namesOf(this.#link.flow).checkpointTopic, records)
    for (const { key, value } of records)
      if (value === null) this.#checkpoints?.delete(key)
      else this.#checkpoints?.set(key, value)
  }
}
