/** Applies `coordination/balancer/gathering.ts` for one term of the active controller. */
import { isUp } from '../../../coordination/balancer/cluster-facts.ts'
import { findChanges, gatheringMoves } from '../../../coordination/balancer/gathering.ts'
import { gatheredRecord, gatheredTopics } from '../../../coordination/balancer/marks.ts'
import { leaderMoveRecords, type StepFacts } from '../../../coordination/balancer/step.ts'
import { WorkHistory, workReportIntervalMs } from '../../../coordination/balancer/work-history.ts'
import type { World } from '../../../runtime/world.ts'
import type { ClusterQuorum } from '../../quorum/metadata-quorum.ts'
import { submitChanges } from './submit-changes.ts'

export class Gatherer {
  readonly history = new WorkHistory()
  readonly #quorum: ClusterQuorum
  readonly #world: Pick<World, 'clock' | 'log'>
  #ranMs = Number.NEGATIVE_INFINITY

  constructor(quorum: ClusterQuorum, world: Pick<World, 'clock' | 'log'>) {
    this.#quorum = quorum
    this.#world = world
  }

  /** Call often. It runs a few times between two reports. */
  async run(facts: StepFacts, intervalMs: number): Promise<void> {
    const nowMs = this.#world.clock.monotonicMs()
    if (nowMs - this.#ranMs < workReportIntervalMs(intervalMs) / 2) return
    this.#ranMs = nowMs

    const { image } = this.#quorum
    const upIds = [...image.brokers.keys()].filter((id) => isUp(image, id))
    const work = new Map([...this.history.current(nowMs, intervalMs)].filter(([id]) => isUp(image, id)))
    if (upIds.length < 2 || work.size < upIds.length) return

    const changes = await submitChanges(this.#quorum, (current) => {
      const found = findChanges(current, work)
      return {
        records: found.map(({ topicId, brokerId }) => gatheredRecord(topicId, brokerId)),
        reply: found,
      }
    })
    for (const { topicId, brokerId } of changes) {
      const topic = image.topics.get(topicId)?.name ?? topicId
      this.#world.log.info(
        brokerId === null
          ? `Spreading the leaders of ${topic}: its writes no longer arrive at one gateway`
          : `Gathering the leaders of ${topic} on broker ${brokerId}, where most of its writes arrive`,
      )
    }

    // This also brings added partitions, and those whose replica on that broker was out of sync.
    await submitChanges(this.#quorum, (current) => {
      const moves = [...gatheredTopics(current)].flatMap(([topic, brokerId]) =>
        gatheringMoves(current, topic, brokerId),
      )
      return { records: leaderMoveRecords(current, moves, facts), reply: null }
    })
  }
}
