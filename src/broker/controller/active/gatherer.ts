/** Applies `coordination/balancer/gathering.ts` for one term of the active controller. */
import { isUp } from '../../../coordination/balancer/cluster-facts.ts'
import {
  changeRecords,
  findChanges,
  type GatheringChange,
  gatheringMoves,
} from '../../../coordination/balancer/gathering.ts'
import { flagRecords, gatheredTopics } from '../../../coordination/balancer/marks.ts'
import { leaderMoveRecords, type StepFacts } from '../../../coordination/balancer/step.ts'
import { WorkHistory, workReportIntervalMs } from '../../../coordination/balancer/work-history.ts'
import type { World } from '../../../runtime/world.ts'
import type { ClusterQuorum } from '../../quorum/metadata-quorum.ts'
import { submitChanges } from './submit-changes.ts'

/** In balancer intervals. With the default that is six minutes, a little more than the time between a kafkajs client's metadata refreshes. */
const SETTLING_INTERVALS = 12

export interface GatheringRound extends StepFacts {
  readonly intervalMs: number
  /** When a broker last came up or went away, or else when the term began. */
  readonly brokersChangedMs: number
}

function describe(topic: string, change: GatheringChange): string {
  if (change.kind === 'leaders')
    return change.brokerId === null
      ? `Spreading the leaders of ${topic}: its work no longer arrives at one gateway`
      : `Gathering the leaders of ${topic} on broker ${change.brokerId}, where most of its writes arrive`
  const { gateway } = change
  if (gateway.kind === 'spread') return `Spreading the clients of ${topic}, which is too much for one broker`
  const reason = change.kind === 'relief' ? 'to relieve a busy broker' : 'which has room for them'
  return `Sending the clients of ${topic} to broker ${gateway.id}, ${reason}`
}

export class Gatherer {
  readonly history = new WorkHistory()
  readonly #quorum: ClusterQuorum
  readonly #world: Pick<World, 'clock' | 'log'>
  /** By topic id, while it is settling. */
  readonly #changedMs = new Map<string, number>()
  #relievedMs = Number.NEGATIVE_INFINITY
  #ranMs = Number.NEGATIVE_INFINITY

  constructor(quorum: ClusterQuorum, world: Pick<World, 'clock' | 'log'>) {
    this.#quorum = quorum
    this.#world = world
  }

  /** Call often, but only while no broker is down. It runs a few times between two reports. */
  async run(round: GatheringRound): Promise<void> {
    const nowMs = this.#world.clock.monotonicMs()
    if (nowMs - this.#ranMs < workReportIntervalMs(round.intervalMs) / 2) return
    this.#ranMs = nowMs

    const { image } = this.#quorum
    const upIds = [...image.brokers.keys()].filter((id) => isUp(image, id))
    const work = new Map([...this.history.current(nowMs, round.intervalMs)].filter(([id]) => isUp(image, id)))
    // A node of the previous release sends no report.
    if (upIds.length < 2 || work.size < upIds.length) return

    const isSettledSince = (ms: number): boolean =>
      nowMs - Math.max(ms, round.brokersChangedMs) >= SETTLING_INTERVALS * round.intervalMs
    for (const [topicId, changedMs] of this.#changedMs)
      if (isSettledSince(changedMs)) this.#changedMs.delete(topicId)
    const facts = {
      work,
      isSettled: (topicId: string) =>
        isSettledSince(this.#changedMs.get(topicId) ?? Number.NEGATIVE_INFINITY),
      mayRelieve: isSettledSince(this.#relievedMs),
    }

    const changes = await submitChanges(this.#quorum, (current) => {
      const found = findChanges(current, facts)
      const records = found.flatMap((change) => changeRecords(current, change))
      return { records: [...flagRecords(current, 'topic-gateways', true), ...records], reply: found }
    })
    for (const change of changes) {
      this.#changedMs.set(change.topicId, nowMs)
      if (change.kind === 'relief') this.#relievedMs = nowMs
      this.#world.log.info(describe(image.topics.get(change.topicId)?.name ?? change.topicId, change))
    }

    // This also brings added partitions, and those that had a replica out of sync.
    await submitChanges(this.#quorum, (current) => {
      const moves = [...gatheredTopics(current)].flatMap(([topic, brokerId]) =>
        gatheringMoves(current, topic, brokerId),
      )
      return { records: leaderMoveRecords(current, moves, round), reply: null }
    })
  }

  /** Call instead of `run` if leaders never move. A shared gateway would then only limit a topic to one broker. */
  async spreadByClient(): Promise<void> {
    await submitChanges(this.#quorum, (image) => ({
      records: flagRecords(image, 'topic-gateways', false),
      reply: null,
    }))
  }
}
