/** Collects backlogs from the partitions' leaders. Nothing is cached, because a stale end offset would hide a backlog. */

import { topicByName, unfencedBrokerIds } from '../../coordination/metadata/image/image.ts'
import {
  type ReadBacklogRequest,
  type ReadBacklogResponse,
  readBacklog,
} from '../../protocol/extensions/groups/group-lag.ts'
import { limits } from '../../runtime/limits.ts'
import { TimeSlicer } from '../../runtime/scheduling/slices.ts'
import type { World } from '../../runtime/world.ts'
import type { Refetches } from '../fetch/refetches.ts'
import type { PartitionRegistry } from '../partitions/partition-registry.ts'
import type { ChannelServices } from '../peers/broker-channel.ts'
import { connectTo } from '../peers/broker-request.ts'
import { type Backlog, backlogOf, UNKNOWN_BACKLOG } from './backlog.ts'

/** Each may take a read from disk, and the request must end within its timeout. */
const POSITIONS_PER_REQUEST_MAX = 1_000

export interface BacklogServices extends ChannelServices {
  readonly world: ChannelServices['world'] & Pick<World, 'calendar'>
  readonly partitions: Pick<PartitionRegistry, 'byName'>
  readonly refetches: Pick<Refetches, 'list' | 'isolate'>
  readonly shareLeaders: { deadLetterProblems(): ReadBacklogResponse['deadLetterProblems'] }
}

export interface Position {
  readonly topic: string
  readonly partition: number
  readonly offset: bigint
}

/** What a broker reports whatever the positions. */
type Observations = Pick<ReadBacklogResponse, 'refetches' | 'deadLetterProblems'>

export interface Backlogs extends Observations {
  /** `UNKNOWN_BACKLOG` if the leader has not responded. */
  of(position: Position): Backlog
}

export async function readOwnBacklogs(
  { world, partitions, refetches, shareLeaders }: BacklogServices,
  { positions, isolated }: ReadBacklogRequest,
): Promise<ReadBacklogResponse> {
  for (const id of isolated) refetches.isolate(id)
  const backlogs: Backlog[] = []
  const slicer = new TimeSlicer(world.clock)
  for (const { topic, partition, offset } of positions) {
    backlogs.push(
      await backlogOf(partitions.byName(topic, partition), Number(offset), world.calendar.wallMs()),
    )
    await slicer.maybeYield()
  }
  return {
    errorCode: 0,
    backlogs,
    refetches: refetches.list().map((one) => ({
      ...one,
      offset: BigInt(one.offset),
      endOffset: BigInt(one.endOffset),
      firstAgeMs: BigInt(Math.floor(one.firstAgeMs)),
      lastAgeMs: BigInt(Math.floor(one.lastAgeMs)),
    })),
    deadLetterProblems: shareLeaders.deadLetterProblems(),
  }
}

/** Returns what the broker has reported before it failed, if it does. */
async function requestBacklogs(
  services: BacklogServices,
  brokerId: number,
  { positions, isolated }: ReadBacklogRequest,
): Promise<Omit<ReadBacklogResponse, 'errorCode'>> {
  if (brokerId === services.config.nodeId) return readOwnBacklogs(services, { positions, isolated })
  const backlogs: Backlog[] = []
  let observations: Observations = { refetches: [], deadLetterProblems: [] }
  try {
    const connection = await connectTo(services, brokerId, 'lag', limits.lagRequestTimeoutMs)
    try {
      do {
        const next = positions.slice(backlogs.length, backlogs.length + POSITIONS_PER_REQUEST_MAX)
        const response = await connection.request(readBacklog, { positions: next, isolated }, (body) => body)
        if (response.backlogs.length !== next.length) break
        backlogs.push(...response.backlogs)
        observations = response
      } while (backlogs.length < positions.length)
    } finally {
      connection.close()
    }
  } catch (error) {
    services.world.log.debug('Failed to read the backlog of partitions', {
      broker: brokerId,
      reason: String(error),
    })
  }
  return { ...observations, backlogs }
}

function keyOf({ topic, partition, offset }: Position): string {
  return `${offset} ${partition} ${topic}`
}

/** Every running broker gets a request, because a consumer may fetch from a gateway or a follower. */
export async function fetchBacklogs(
  services: BacklogServices,
  positions: Iterable<Position>,
): Promise<Backlogs> {
  const { image } = services.quorum
  const distinct = new Map<string, Position>()
  for (const position of positions) distinct.set(keyOf(position), position)
  const byLeader = Map.groupBy(
    distinct.values(),
    ({ topic, partition }) => topicByName(image, topic)?.partitions.get(partition)?.leader,
  )

  const found = new Map<string, Backlog | undefined>()
  const requests = (distinct.size === 0 ? [] : unfencedBrokerIds(image)).map(async (brokerId) => {
    const led = byLeader.get(brokerId) ?? []
    const { backlogs, ...observations } = await requestBacklogs(services, brokerId, {
      positions: led,
      isolated: [],
    })
    for (const [index, position] of led.entries()) found.set(keyOf(position), backlogs[index])
    return observations
  })
  const reports = await Promise.all(requests)
  return {
    of: (position) => found.get(keyOf(position)) ?? UNKNOWN_BACKLOG,
    refetches: reports.flatMap(({ refetches }) => refetches),
    deadLetterProblems: reports.flatMap(({ deadLetterProblems }) => deadLetterProblems),
  }
}

/** Makes every running broker serve the partition's failing consumers one record per fetch. */
export async function isolateEverywhere(
  services: BacklogServices,
  { topic, partition }: Omit<Position, 'offset'>,
): Promise<void> {
  const request = { positions: [], isolated: [{ topic, partition }] }
  await Promise.all(
    unfencedBrokerIds(services.quorum.image).map((id) => requestBacklogs(services, id, request)),
  )
}
