/**
 * One seeded history of a partition on four brokers: the real leader, follower and controller logic over a
 * network that drops, delays and duplicates messages. At the end all faults heal, and the replicas must
 * converge.
 */
import { Random } from '../random.ts'
import { HistoryBroker } from './history-broker.ts'
import { HistoryController, type Proposal, rulesOf } from './history-controller.ts'
import { HistoryPromises } from './history-invariants.ts'
import { codeText, type Position } from './story-node.ts'

const BROKERS = [1, 2, 3, 4]
const HEALING_ROUNDS = 80

interface Message {
  readonly text: string
  readonly arrive: () => void
}

type Step = (broker: HistoryBroker) => void

export class RandomHistory {
  readonly lagMsMax = 30_000
  nowMs = 0
  /** The transcript, if enabled. */
  readonly lines: string[] = []
  readonly promises = new HistoryPromises()
  readonly #isTold: boolean
  readonly #random: Random
  readonly #controller: HistoryController
  readonly #brokers = new Map<number, HistoryBroker>()
  #network: Message[] = []
  #mark = 0
  readonly #steps: readonly (readonly [weight: number, step: Step])[]
  readonly #weightSum: number

  constructor(seed: number, isTold = false) {
    this.#isTold = isTold
    this.#random = new Random(seed)
    const replicas = this.#someBrokers()
    const facts = { replicas, keepsEligible: this.#random.below(5) > 0, min: 1 + this.#random.below(3) }
    this.say(
      `replicas ${replicas.join(' ')}, min.insync.replicas ${facts.min}, eligible: ${facts.keepsEligible}`,
    )
    this.#controller = new HistoryController(facts, (before, after) => {
      const { leader, leaderEpoch, isr, eligibleLeaderReplicas: eligible, replicas: lie } = after
      this.say(
        `committed ${after.partitionEpoch}: ${leader} leads epoch ${leaderEpoch}, isr ${isr.join(' ')}, eligible ${eligible.join(' ')}, replicas ${lie.join(' ')}`,
      )
      this.promises.elected(before, after, rulesOf(this.#controller.image).allowsUnclean, this.#brokers)
    })
    for (const id of BROKERS) {
      const broker = new HistoryBroker(id, this.#controller.image, this)
      this.#brokers.set(id, broker)
      broker.applyImage(this.#controller.image, 0)
    }
    // Each history enables only some faults, so that some make good progress.
    const rare = [...this.#faults(), ...this.#operators()].filter(() => this.#random.below(2) === 0)
    this.#steps = [...this.#everyday(), ...rare]
    this.#weightSum = this.#steps.reduce((sum, [weight]) => sum + weight, 0)
  }

  get #everyBroker(): readonly HistoryBroker[] {
    return [...this.#brokers.values()]
  }

  /** The first problem, or null. */
  run(stepCount: number): string | null {
    for (let count = 0; count < stepCount; count++) {
      let at = this.#random.below(this.#weightSum)
      const chosen = this.#steps.find(([weight]) => (at -= weight) < 0)
      const broker = this.#brokers.get(1 + this.#random.below(BROKERS.length))
      if (broker !== undefined) chosen?.[1](broker)
      const problem = this.#problem()
      if (problem !== null) return problem
    }
    return this.#heal()
  }

  #problem(): string | null {
    this.promises.check(this.#controller.partition, this.#brokers)
    return this.promises.problems[0] ?? null
  }

  say(line: string): void {
    if (this.#isTold) this.lines.push(line)
  }

  acked(broker: HistoryBroker, endOffset: number): void {
    this.promises.acked(broker, endOffset)
  }

  send(broker: HistoryBroker, proposal: Proposal): void {
    const { incarnation } = broker
    const epoch = broker.node.brokerEpoch
    this.#send(`AlterPartition of ${broker.id} at ${proposal.partitionEpoch}`, () => {
      const code = this.#controller.alterPartition(broker.id, epoch, proposal)
      this.#send(`answer to ${broker.id}: ${codeText(code)}`, () => {
        if (broker.incarnation === incarnation) broker.answered(proposal, code)
      })
    })
  }

  #send(text: string, arrive: () => void): void {
    this.#network.push({ text, arrive })
  }

  /** Usually delivers the oldest message. Some are dropped or duplicated. */
  #deliver(): void {
    const index = this.#random.below(3) > 0 ? 0 : this.#random.below(this.#network.length)
    const message = this.#network[index]
    if (message === undefined) return
    const fate = this.#random.below(20)
    if (fate !== 0) this.#network.splice(index, 1)
    if (fate === 1) return
    this.say(`arrives${fate === 0 ? ', and will again' : ''}: ${message.text}`)
    message.arrive()
  }

  #everyday(): (readonly [number, Step])[] {
    return [
      [40, (broker) => this.#produce(broker)],
      [80, (broker) => this.#fetch(broker)],
      [150, () => this.#deliver()],
      [50, (broker) => this.#persist(broker)],
      [60, (broker) => this.#applyImage(broker, this.#random.below(3) === 0)],
      [30, (broker) => this.#beat(broker)],
      [4, () => this.#pass(1_000 + this.#random.below(20_000))],
      [3, (broker) => broker.resend()],
      [6, (broker) => this.#start(broker)],
      [
        2,
        ({ node: { log } }) => {
          log.checkpointedHighWatermark = log.highWatermark
          log.checkpointedPersistedOffset = log.persistedOffset
        },
      ],
    ]
  }

  #faults(): (readonly [number, Step])[] {
    return [
      [2, ({ id }) => this.#controller.fence(id)],
      [2, (broker) => this.#end(broker, this.#random.below(2) === 0)],
      [1, (broker) => this.#wipe(broker)],
      [1, (broker) => this.#failDirectory(broker)],
      [4, (broker) => this.#fillDisk(broker)],
      [3, (broker) => this.#corrupt(broker)],
    ]
  }

  #operators(): (readonly [number, Step])[] {
    return [
      [
        1,
        (broker) => {
          if (!broker.node.isUp || !broker.isReady) return
          this.say(`${broker.id} is asked to stop`)
          broker.isLeaving = true
        },
      ],
      [2, () => this.#controller.reassign(this.#someBrokers())],
      [1, () => this.#cancel()],
      [1, () => this.#set('min.insync.replicas', String(1 + this.#random.below(3)))],
      [1, () => this.#set('unclean.leader.election.enable', String(this.#random.below(4) === 0))],
      [1, () => this.#controller.elect(0)],
    ]
  }

  #someBrokers(): number[] {
    const left = [...BROKERS]
    const count = this.#random.of([1, 2, 2, 3, 3, 3])
    return Array.from({ length: count }, () => left.splice(this.#random.below(left.length), 1)[0] ?? 0)
  }

  #produce({ node, isServing }: HistoryBroker): void {
    if (node.leader !== null && isServing)
      node.produce(1 + this.#random.below(3), this.#random.of(['all', 'all', '1']), () => ++this.#mark)
  }

  #persist({ id, node, isOffline }: HistoryBroker): void {
    if (!node.isUp || isOffline || node.log.persistedOffset === node.log.logEndOffset) return
    this.say(`${id} has synced up to ${node.log.logEndOffset}`)
    node.persist()
  }

  #fetch(broker: HistoryBroker): void {
    const { id, incarnation, node } = broker
    const { follower, brokerEpoch } = node
    const leader = this.#brokers.get(follower?.leader ?? -1)
    if (!node.isUp || follower === null || leader === undefined || follower.nextRequest === 'nothing') return
    const sequence = ++broker.fetches
    const isAwaited = (): boolean => broker.incarnation === incarnation && broker.fetches === sequence
    const { leaderEpoch } = follower
    if (follower.nextRequest === 'offsets') {
      this.#send(`${id} asks ${leader.id} for its offsets`, () => {
        if (!leader.isServing || leader.node.leader === null) return
        const { logStartOffset: startOffset, logEndOffset: endOffset } = leader.node.log
        if (isAwaited() && leader.node.partition?.leaderEpoch === leaderEpoch)
          node.follow({ type: 'leader-offsets', leaderEpoch, startOffset, endOffset, nowMs: this.nowMs })
      })
      return
    }
    const at: Position = { ...node.position, sequence }
    const where = `${at.offset} after epoch ${at.lastEpoch}, persisted ${at.persisted}`
    this.#send(`${id} fetches from ${leader.id} in epoch ${at.leaderEpoch} from ${where}`, () => {
      if (!leader.isServing) return
      const answer = leader.node.serve(id, brokerEpoch, at, 1 + this.#random.below(4))
      const { errorCode: code, records, divergingEpoch: parting, highWatermark } = answer
      leader.copiedOffset = Math.max(leader.copiedOffset, (records.at(-1)?.offset ?? -1) + 1)
      const text =
        parting === null ? `${records.length} records` : `parts at ${parting.endOffset}@${parting.epoch}`
      this.#send(
        `answer to ${id} from ${at.offset}: ${codeText(code)}, ${text}, committed ${highWatermark}`,
        () => {
          if (isAwaited() && node.follower !== null) node.answered(at, answer)
        },
      )
    })
  }

  /** Applies the next image, or skips to the latest. */
  #applyImage(broker: HistoryBroker, isAll: boolean): void {
    const { images } = this.#controller
    const index = isAll ? images.length - 1 : broker.imageIndex + 1
    const image = images[index]
    if (image === undefined || index === broker.imageIndex || !broker.node.isUp) return
    this.say(`${broker.id} hears image ${index}`)
    broker.applyImage(image, index)
  }

  #beat(broker: HistoryBroker): void {
    const { id, node, imageIndex, isLeaving } = broker
    if (!node.isUp) return
    if (!broker.isRegistered || this.#controller.image.brokers.get(id)?.epoch !== node.brokerEpoch) {
      this.#register(broker)
      return
    }
    const mayGo = this.#controller.heartbeat(id, node.brokerEpoch, imageIndex, isLeaving)
    if (this.#controller.image.brokers.get(id)?.fenced === false) broker.isReady = true
    if (!isLeaving || !mayGo) return
    this.say(`${id} stops in order`)
    if (!broker.isOffline) {
      broker.cleanEpoch = node.brokerEpoch
      node.persist()
    }
    broker.end(false)
  }

  #register(broker: HistoryBroker): void {
    const { id, incarnation, directory, cleanEpoch, hasLostDisk } = broker
    broker.node.brokerEpoch = this.#controller.register(id, incarnation, directory, cleanEpoch)
    this.say(`${id} is registered as ${broker.node.brokerEpoch}`)
    broker.isRegistered = true
    broker.cleanEpoch = -1n
    broker.hasLostDisk = false
    // Without eligible leader replicas, the last ISR member stays regardless of data loss.
    const { keepsEligible } = rulesOf(this.#controller.image)
    if (hasLostDisk && !keepsEligible && this.#controller.partition.isr.includes(id))
      this.promises.acceptLoss(this.#controller.partition.leaderEpoch, this.#brokers)
  }

  #end(broker: HistoryBroker, isPowerCut: boolean): void {
    if (!broker.node.isUp) return
    this.say(`${broker.id} ${isPowerCut ? 'loses its power' : 'is killed'}`)
    broker.end(isPowerCut)
  }

  #start(broker: HistoryBroker): void {
    if (broker.node.isUp) return
    if (broker.isOffline) broker.loseDisk()
    this.say(`${broker.id} starts`)
    broker.node.isUp = true
    broker.node.brokerEpoch = -1n
    const newest = this.#controller.images.length - 1
    broker.applyImage(this.#controller.image, newest)
  }

  #wipe(broker: HistoryBroker): void {
    if (this.#random.below(3) > 0 || this.#everyBroker.some(({ node }) => node.log.corruption !== null))
      return
    this.#end(broker, true)
    this.say(`${broker.id} loses its disk`)
    broker.loseDisk()
  }

  #failDirectory(broker: HistoryBroker): void {
    if (
      this.#random.below(3) > 0 ||
      !broker.node.isUp ||
      this.#everyBroker.some(({ hasLostData }) => hasLostData)
    )
      return
    this.say(`the directory of ${broker.id} fails`)
    broker.isOffline = true
    broker.node.follow({ type: 'log-offline' })
  }

  /** Corrupts a synced batch that other replicas also have. */
  #corrupt({ id, node }: HistoryBroker): void {
    const { isr } = this.#controller.partition
    const { durableOffset } = node.log
    const isLast = isr.every((member) => member === id)
    if (
      !node.isUp ||
      durableOffset === 0 ||
      isLast ||
      this.#everyBroker.some(({ hasLostData }) => hasLostData)
    )
      return
    const offset = this.#random.below(durableOffset)
    this.say(`the log of ${id} is damaged at ${offset}`)
    node.log.corrupt(offset, this.#random.below(2) === 0)
    node.follow({ type: 'log-corrupt' })
  }

  /** Unwritten records fail on a full disk. */
  #fillDisk({ id, node, isOffline, copiedOffset }: HistoryBroker): void {
    const { durableOffset, logEndOffset } = node.log
    const writtenOffset = Math.max(durableOffset, copiedOffset)
    if (!node.isUp || isOffline || writtenOffset >= logEndOffset) return
    const endOffset = writtenOffset + this.#random.below(logEndOffset - writtenOffset)
    this.say(`${id} has no room from ${endOffset} on`)
    node.rollBack(endOffset)
  }

  /** Skips a cancellation that would empty the ISR, because that loses data if the topic allows it. */
  #cancel(): void {
    const { replicas, addingReplicas, isr } = this.#controller.partition
    if (isr.some((id) => replicas.includes(id) && !addingReplicas.includes(id)))
      this.#controller.reassign(null)
  }

  #set(name: string, value: string): void {
    this.say(`${name}=${value}`)
    this.#controller.set(name, value)
  }

  #pass(byMs: number): void {
    this.nowMs += byMs
    this.say(`${byMs} ms pass`)
    for (const broker of this.#everyBroker) {
      if (!broker.node.isUp) continue
      if (broker.hasLostData && broker.node.leader !== null) broker.resign()
      broker.node.lead({ type: 'tick', nowMs: this.nowMs })
      broker.node.follow({ type: 'tick', nowMs: this.nowMs })
    }
  }

  /** With all brokers up and connected, every replica must join the ISR with the same log. */
  #heal(): string | null {
    this.say('everything heals')
    for (const broker of this.#everyBroker) {
      if (broker.isOffline || broker.isLeaving) this.#end(broker, false)
      this.#start(broker)
    }
    this.#set('unclean.leader.election.enable', 'true')
    for (let round = 0; round < HEALING_ROUNDS; round++) {
      for (const broker of this.#everyBroker) {
        this.#beat(broker)
        this.#applyImage(broker, true)
        this.#persist(broker)
        broker.resend()
        this.#fetch(broker)
      }
      for (let next = this.#network.shift(); next !== undefined; next = this.#network.shift()) {
        this.say(`arrives: ${next.text}`)
        next.arrive()
      }
      this.#pass(2_000)
      const problem = this.#problem()
      if (problem !== null) return problem
      if (this.#unhealed() === null) return null
    }
    return this.#unhealed()
  }

  #unhealed(): string | null {
    const { leader, isr, replicas, addingReplicas, eligibleLeaderReplicas } = this.#controller.partition
    const trusted = [...isr, ...eligibleLeaderReplicas]
    // The others had fallen behind when the only complete copy became corrupt.
    if (trusted.every((id) => this.#brokers.get(id)?.node.log.corruption !== null)) return null
    if (leader < 0) return 'nobody leads though all are there'
    if (isr.length < replicas.length || addingReplicas.length > 0) return 'not all replicas come into sync'
    const ends = new Set(
      replicas.map((id) => {
        const { log } = this.#brokers.get(id)?.node ?? {}
        return `${log?.text}, committed ${log?.highWatermark}`
      }),
    )
    return ends.size === 1 ? null : `replicas differ at the end: ${[...ends].join('; ')}`
  }
}
