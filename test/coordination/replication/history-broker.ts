/**
 * One broker of a random history: a story's node that hears of the metadata image by image, and proposes in-sync sets as the
 * broker does: one request at a time, asked again until its fate is known.
 */
import type { MetadataImage } from '../../../src/coordination/metadata/image.ts'
import type { LeaderEffect } from '../../../src/coordination/replication/partition-leader.ts'
import { errorCode } from '../../../src/protocol/errors.ts'
import { type Proposal, partitionOf, rulesOf } from './history-controller.ts'
import { StoryNode, type StoryWorld } from './story-node.ts'

/** What the metadata tells of, whatever the answer was. */
const TOLD_BY_METADATA: ReadonlySet<number> = new Set([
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
  ask(broker: HistoryBroker, proposal: Proposal): void
}

export class HistoryBroker implements StoryWorld {
  readonly id: number
  readonly node: StoryNode
  readonly #world: BrokerWorld
  /** Which of the committed images it serves. */
  served = 0
  #image: MetadataImage
  insyncReplicasMin = 1
  brokerEpochs: ReadonlyMap<number, bigint> = new Map()
  /** Counts its processes. */
  life = 0
  isRegistered = true
  /** It has been unfenced. */
  isReady = true
  isLeaving = false
  /** The epoch of a life that was stopped in order, until the next has registered. */
  cleanEpoch = -1n
  /** Counts the disks that it lost. */
  directory = 0
  /** Its disk is another one, and the controller has not heard of that. */
  hasLostDisk = false
  isOffline = false
  /** Others went on without what it has, or with something else: an unclean election. */
  isStray = false
  fetches = 0
  /** How far others have copied: all that was in the file by then. */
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

  /** Nobody is let in before this life was unfenced: what it leads until then it led before, perhaps with another disk. */
  get isServing(): boolean {
    return this.node.isUp && this.isReady && !this.isOffline
  }

  /** It lacks what it had, and the quorum may not know. */
  get isRuined(): boolean {
    return this.hasLostDisk || this.isOffline || this.node.log.corruption !== null
  }

  say(line: string): void {
    this.#world.say(line)
  }

  acked(_node: number, endOffset: number): void {
    this.#world.acked(this, endOffset)
  }

  /** Serves this image from now on. */
  hear(image: MetadataImage, index: number): void {
    this.served = index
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
    this.node.hear(partition)
    if (this.isOffline) this.node.follow({ type: 'log-offline' })
    const settings = { insyncReplicasMin: this.insyncReplicasMin, lagMsMax: this.lagMsMax }
    this.node.lead({ type: 'settings-changed', settings })
  }

  /** The replica lies elsewhere now. */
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

  /** The process ends; a power cut takes what was not synced. */
  end(isPowerCut: boolean): void {
    this.node.crash(isPowerCut)
    this.life++
    this.isRegistered = false
    this.isReady = false
    this.isLeaving = false
    this.#standing = null
    this.#waiting = null
    this.#underWay = null
  }

  /** Another disk, also in the place of one that has failed. */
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

  /** As a leader with nothing to serve: others shall lead. */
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
    this.#world.ask(this, this.#underWay)
  }

  /** No answer came: what is newest is asked, while the old request may still be on its way. */
  askAgain(): void {
    this.#waiting ??= this.#underWay
    this.#underWay = null
    this.#send()
  }

  answered(proposal: Proposal, code: number): void {
    if (this.#underWay !== proposal) return
    if (code === errorCode.STALE_BROKER_EPOCH || code === errorCode.NOT_CONTROLLER) return
    this.#underWay = null
    if (!TOLD_BY_METADATA.has(code) && this.#standing === proposal) {
      this.#standing = null
      this.node.lead({ type: 'isr-rejected' })
    }
    this.#send()
  }
}
