/**
 * One broker in a random history. It applies metadata image by image. Like the real broker, it keeps one ISR
 * proposal in flight and retries it until the outcome is known.
 */
import type { MetadataImage } from '../../../src/coordination/metadata/image/image.ts'
import type { LeaderEffect } from '../../../src/coordination/replication/partition-leader.ts'
import { errorCode } from '../../../src/protocol/errors.ts'
import { type Proposal, partitionOf, rulesOf } from './history-controller.ts'
import { StoryNode, type StoryWorld } from './story-node.ts'

/** After these errors, only the metadata shows the outcome. */
const OUTCOME_IN_METADATA: ReadonlySet<number> = new Set([
  0,
  errorCode.NEW_LEADER_ELECTED,
  errorCode.FENCED_LEADER_EPOCH,
  errorCode.INVALID_UPDATE_VERSION,
])

export interface BrokerWorld {
  readonly nowMs: number
  readonly lagMsMax: number
  say(line: string): void
  acked(broker: HistoryBroker, endOffset: number): void
  /** A request to the controller. */
  send(broker: HistoryBroker, proposal: Proposal): void
}

export class HistoryBroker implements StoryWorld {
  readonly id: number
  readonly node: StoryNode
  readonly #world: BrokerWorld
  /** The index of the applied image. */
  imageIndex = 0
  #image: MetadataImage
  insyncReplicasMin = 1
  brokerEpochs: ReadonlyMap<number, bigint> = new Map()
  /** Counts its incarnations. */
  incarnation = 0
  isRegistered = true
  /** It has been unfenced. */
  isReady = true
  isLeaving = false
  /** The epoch of a clean shutdown, until the next incarnation registers. */
  cleanEpoch = -1n
  /** Counts the disks that it lost. */
  directory = 0
  /** It has a new disk, which the controller does not know yet. */
  hasLostDisk = false
  isOffline = false
  /** An unclean election left it with a diverged log. */
  isStray = false
  fetches = 0
  /** The highest offset that followers have fetched, all of which was written by then. */
  copiedOffset = 0
  #standing: Proposal | null = null
  #waiting: Proposal | null = null
  #underWay: Proposal | null = null

  constructor(id: number, image: MetadataImage, world: BrokerWorld) {
    this.id = id
    this.#world = world
    this.#image = image
    this.node = new StoryNode(id, image.brokers.get(id)?.epoch ?? -1n, this)
    this.node.hasSlowDisk = true
  }

  get nowMs(): number {
    return this.#world.nowMs
  }

  get lagMsMax(): number {
    return this.#world.lagMsMax
  }

  /**
   * It admits clients only once unfenced. Until then it leads only in old epochs, possibly with a different
   * disk.
   */
  get isServing(): boolean {
    return this.node.isUp && this.isReady && !this.isOffline
  }

  /** It has lost data, which the controller may not know. */
  get hasLostData(): boolean {
    return this.hasLostDisk || this.isOffline || this.node.log.corruption !== null
  }

  say(line: string): void {
    this.#world.say(line)
  }

  acked(_node: number, endOffset: number): void {
    this.#world.acked(this, endOffset)
  }

  /** Applies an image. */
  applyImage(image: MetadataImage, index: number): void {
    this.imageIndex = index
    this.#image = image
    this.insyncReplicasMin = rulesOf(image).insyncReplicasMin
    const epochs = new Map<number, bigint>()
    for (const { id, epoch, fenced, inControlledShutdown } of image.brokers.values())
      if (!fenced && !inControlledShutdown) epochs.set(id, epoch)
    this.brokerEpochs = epochs
    this.node.lead({ type: 'brokers-changed', epochs })
    const partition = partitionOf(image)
    if (!partition.replicas.includes(this.id)) {
      this.#drop()
      return
    }
    if (partition.partitionEpoch > (this.node.partition?.partitionEpoch ?? -1)) this.#standing = null
    this.node.applyMetadata(partition)
    if (this.isOffline) this.node.follow({ type: 'log-offline' })
    const settings = { insyncReplicasMin: this.insyncReplicasMin, lagMsMax: this.lagMsMax }
    this.node.lead({ type: 'settings-changed', settings })
  }

  /** The replica was reassigned away. */
  #drop(): void {
    this.node.crash(false)
    this.node.isUp = true
    this.#standing = null
    this.#empty()
  }

  #empty(): void {
    const { log } = this.node
    log.restartAt(0)
    log.checkpointedHighWatermark = 0
    log.checkpointedPersistedOffset = 0
  }

  /** Ends the process. A power failure drops unsynced data. */
  end(isPowerCut: boolean): void {
    this.node.crash(isPowerCut)
    this.incarnation++
    this.isRegistered = false
    this.isReady = false
    this.isLeaving = false
    this.#standing = null
    this.#waiting = null
    this.#underWay = null
  }

  /** Replaces the disk, failed or not. */
  loseDisk(): void {
    this.directory++
    this.hasLostDisk = true
    this.isOffline = false
    this.cleanEpoch = -1n
    this.#empty()
  }

  propose(_node: number, effect: Extract<LeaderEffect, { type: 'propose-isr' }>): void {
    this.#standing = effect
    this.#say(effect)
    this.#waiting = effect
    this.#send()
  }

  #say({ isr, partitionEpoch, lost }: Proposal): void {
    const members = isr.map(({ brokerId }) => brokerId).join(' ')
    this.say(`${this.id} proposes isr ${members} at ${partitionEpoch}, lost: ${lost.join(' ') || 'nobody'}`)
  }

  /** Resigns as a leader whose log is unusable. */
  resign(): void {
    const { isr, eligibleLeaderReplicas, leader, leaderEpoch, partitionEpoch } = partitionOf(this.#image)
    if (leader !== this.id || this.#waiting !== null || this.#underWay !== null) return
    const inSync = isr.filter((id) => id !== this.id)
    const isAlive = (id: number): boolean => this.#image.brokers.get(id)?.fenced === false && id !== this.id
    const others = inSync.length > 0 ? inSync : eligibleLeaderReplicas.filter(isAlive)
    const members = others.map((brokerId) => ({
      brokerId,
      brokerEpoch: this.#image.brokers.get(brokerId)?.epoch ?? -1n,
    }))
    this.#waiting = { leaderEpoch, partitionEpoch, isr: members, lost: [] }
    this.#say(this.#waiting)
    this.#send()
  }

  #send(): void {
    if (this.#underWay !== null || this.#waiting === null) return
    this.#underWay = this.#waiting
    this.#waiting = null
    this.#world.send(this, this.#underWay)
  }

  /** Resends the latest proposal after a timeout. The old request may still be in flight. */
  resend(): void {
    this.#waiting ??= this.#underWay
    this.#underWay = null
    this.#send()
  }

  answered(proposal: Proposal, code: number): void {
    if (this.#underWay !== proposal) return
    if (code === errorCode.STALE_BROKER_EPOCH || code === errorCode.NOT_CONTROLLER) return
    this.#underWay = null
    if (!OUTCOME_IN_METADATA.has(code) && this.#standing === proposal) {
      this.#standing = null
      this.node.lead({ type: 'isr-rejected' })
    }
    this.#send()
  }
}
