/**
 * A share consumer that speaks the protocol itself, so that it knows when each lock began. It accepts, releases,
 * rejects and renews at random, outstays its locks, and drops its connection. Any failure starts a new member.
 */
import { ClientError } from '../../../client/index.ts'
import type { Cluster, Lane } from '../../../client/internal.ts'
import { acknowledgeType } from '../../../coordination/share/partition/acknowledgements.ts'
import { errorCode } from '../../../protocol/errors.ts'
import { shareAcknowledge } from '../../../protocol/messages/share-acknowledge.ts'
import { type ShareFetchResponse, shareFetch } from '../../../protocol/messages/share-fetch.ts'
import type { SeededRandom } from '../../../runtime/seeded-random.ts'
import {
  JOB_PARTITIONS,
  JOBS,
  type JobDelivery,
  LOCK_MS,
  type ShareHistory,
  WORKER_GROUP,
  type WorkerSession,
} from '../../share-history.ts'

const OUTCOMES = ['accept', 'accept', 'accept', 'accept', 'release', 'release', 'release', 'reject'] as const
const WORK_MS_MAX = [20, 20, 150, 150, 400, 1.5 * LOCK_MS] as const
const MAX_WAIT_MS = 400
const PAUSE_MS = 100
const END_SHARE = 0.1

interface Session extends WorkerSession {
  readonly lane: Lane
  readonly topicId: string
  readonly partition: number
  epoch: number
  held: JobDelivery[]
}

export class ErraticWorker {
  readonly #name: string
  readonly #cluster: Cluster
  readonly #history: ShareHistory
  readonly #random: SeededRandom

  constructor(name: string, cluster: Cluster, history: ShareHistory, random: SeededRandom) {
    this.#name = name
    this.#cluster = cluster
    this.#history = history
    this.#random = random
  }

  async run(isOver: () => boolean): Promise<void> {
    for (let count = 0; !isOver(); count++) {
      const lane = this.#cluster.lane()
      try {
        const partition = this.#random.pick(JOB_PARTITIONS)
        const { topicId } = await this.#cluster.topic(JOBS)
        const node = await this.#cluster.leader(JOBS, partition)
        const memberId = `${this.#name}-${count}`
        await this.#work(
          { memberId, node, openUntilMs: 0, lane, topicId, partition, epoch: 0, held: [] },
          isOver,
        )
      } catch (error) {
        if (!(error instanceof ClientError)) throw error
        this.#cluster.forget(JOBS)
        await this.#cluster.pause(PAUSE_MS)
      }
      await lane.close()
    }
  }

  async #work(session: Session, isOver: () => boolean): Promise<void> {
    const random = this.#random
    while (!isOver() && !random.chance(END_SHARE)) {
      await this.#fetch(session)
      if (session.held.length === 0) continue
      await this.#cluster.pause(random.between(0, random.pick(WORK_MS_MAX)))
      if (random.chance(0.2)) await this.#renew(session)
      if (random.chance(0.4)) await this.#acknowledge(session, session.epoch++)
    }
    if (session.epoch > 0 && random.chance(0.5)) await this.#acknowledge(session, -1)
  }

  async #fetch(session: Session): Promise<void> {
    const connection = await session.lane.connection(session.node)
    const requestedMs = this.#nowMs()
    const ended = this.#chooseOutcomes(session)
    const response = await connection.request(shareFetch, {
      ...requestOf(session, session.epoch++, ended),
      maxWaitMs: MAX_WAIT_MS,
      minBytes: 1,
      maxRecords: 1 + this.#random.below(6),
      batchSize: 2,
      shareAcquireMode: this.#random.below(2),
      forgottenTopicsData: [],
    })
    const part = this.#partitionOf(response, session, requestedMs)
    this.#settle(ended, part?.acknowledgeErrorCode)
    if (part !== undefined) this.#receive(session, part, requestedMs)
    if (part?.errorCode) throw new ClientError('NOT_LEADER_OR_FOLLOWER', `${JOBS}: ${part.errorCode}`, true)
  }

  #receive(
    session: Session,
    { acquiredRecords }: ShareFetchResponse['responses'][number]['partitions'][number],
    requestedMs: number,
  ): void {
    const { partition } = session
    const times = { requestedMs, receivedMs: this.#nowMs(), lockedMs: requestedMs }
    for (const { firstOffset, lastOffset, deliveryCount } of acquiredRecords)
      for (let offset = Number(firstOffset); offset <= lastOffset; offset++) {
        const delivery = { session, partition, offset, deliveryCount, ...times, outcome: null }
        this.#history.deliveries.push(delivery)
        session.held = [...session.held.filter((one) => one.offset !== offset), delivery]
      }
    session.held.sort((a, b) => a.offset - b.offset)
  }

  async #acknowledge(session: Session, epoch: number): Promise<void> {
    const connection = await session.lane.connection(session.node)
    const sentMs = this.#nowMs()
    const ended = this.#chooseOutcomes(session)
    const response = await connection.request(shareAcknowledge, requestOf(session, epoch, ended))
    this.#settle(ended, this.#partitionOf(response, session, sentMs)?.errorCode)
  }

  async #renew(session: Session): Promise<void> {
    const connection = await session.lane.connection(session.node)
    const sentMs = this.#nowMs()
    const request = { ...requestOf(session, session.epoch++, session.held), isRenewAck: true }
    const part = this.#partitionOf(await connection.request(shareAcknowledge, request), session, sentMs)
    // A renewal also succeeds below the start offset, so it proves nothing about a lock that may have expired.
    for (const delivery of part?.errorCode === 0 ? session.held : [])
      if (this.#nowMs() < delivery.lockedMs + LOCK_MS / 2) delivery.lockedMs = sentMs
  }

  /** Ends most of the member's deliveries. */
  #chooseOutcomes(session: Session): JobDelivery[] {
    const ended = session.held.filter(() => this.#random.chance(0.8))
    session.held = session.held.filter((delivery) => !ended.includes(delivery))
    const sentMs = this.#nowMs()
    for (const delivery of ended)
      delivery.outcome = { type: this.#random.pick(OUTCOMES), sentMs, confirmedMs: null, isRefused: false }
    return ended
  }

  #settle(ended: readonly JobDelivery[], code: number | undefined): void {
    for (const { outcome } of ended) {
      if (outcome === null) continue
      if (code === 0) outcome.confirmedMs = this.#nowMs()
      outcome.isRefused = code === errorCode.INVALID_RECORD_STATE
    }
  }

  #partitionOf<Part>(
    response: {
      readonly errorCode: number
      readonly responses: readonly { readonly partitions: readonly Part[] }[]
    },
    session: Session,
    sentMs: number,
  ): Part | undefined {
    if (response.errorCode !== 0)
      throw new ClientError('SHARE_SESSION_NOT_FOUND', `${session.memberId}: ${response.errorCode}`, true)
    session.openUntilMs = sentMs
    return response.responses[0]?.partitions[0]
  }

  #nowMs(): number {
    return this.#cluster.world.clock.monotonicMs()
  }
}

/** Renews the deliveries that have no outcome. */
function requestOf(
  { memberId, topicId, partition }: Session,
  epoch: number,
  deliveries: readonly JobDelivery[],
) {
  const acknowledgementBatches = deliveries.map(({ offset, outcome }) => ({
    firstOffset: BigInt(offset),
    lastOffset: BigInt(offset),
    acknowledgeTypes: [acknowledgeType[outcome?.type ?? 'renew']],
  }))
  const partitions = [{ partitionIndex: partition, partitionMaxBytes: 0, acknowledgementBatches }]
  return { groupId: WORKER_GROUP, memberId, shareSessionEpoch: epoch, topics: [{ topicId, partitions }] }
}
