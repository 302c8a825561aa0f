/**
 * What must hold in every random history: whatever was committed is on the disk of everybody who may be elected, equal
 * everywhere, and no epoch has two leaders. An unclean election gives up what the elected replica lacks, and nothing else.
 */
import type { PartitionImage } from '../../../src/coordination/metadata/image.ts'
import type { HistoryBroker } from './history-broker.ts'

const RECOVERING = 1

interface Mark {
  readonly epoch: number
  readonly life: number
  readonly offset: number
}

export class HistoryPromises {
  readonly problems: string[] = []
  /** Marks of all that was readable or acknowledged, by offset. */
  readonly #committed: number[] = []
  readonly #leaders = new Map<number, number>()
  readonly #highWatermarks = new Map<number, Mark>()
  /** Since an unclean election in this epoch nothing holds, until who was elected leads. */
  #givenUpIn = Number.POSITIVE_INFINITY
  acknowledgedCount = 0

  /** A producer was told that everything below is safe. */
  acked(broker: HistoryBroker, endOffset: number): void {
    if (broker.isStray || broker.isRuined) return
    this.acknowledgedCount++
    this.#read(broker, endOffset)
  }

  /** The controller has decided. */
  elected(
    before: PartitionImage,
    after: PartitionImage,
    allowsUnclean: boolean,
    brokers: ReadonlyMap<number, HistoryBroker>,
  ): void {
    const trusted = [...before.isr, ...before.eligibleLeaderReplicas]
    const isClean = after.leaderRecoveryState !== RECOVERING || trusted.includes(after.leader)
    if (isClean || after.leader < 0) return
    const hasHope = trusted.some((id) => brokers.get(id)?.isRuined === false)
    if (!allowsUnclean && hasHope)
      this.problems.push(`${after.leader} is elected uncleanly, though ${trusted.join(' ')} may come back`)
    this.resign(after.leaderEpoch, brokers)
  }

  /** What counts is what the leader of that epoch, or of a later one, begins with. */
  resign(leaderEpoch: number, brokers: ReadonlyMap<number, HistoryBroker>): void {
    this.#givenUpIn = leaderEpoch
    for (const broker of brokers.values()) broker.isStray = true
  }

  #beginAnew(brokers: ReadonlyMap<number, HistoryBroker>): void {
    for (const broker of brokers.values()) {
      const { leader, log, partition } = broker.node
      if (leader?.leads !== true || partition === null || partition.leaderEpoch < this.#givenUpIn) continue
      this.#givenUpIn = Number.POSITIVE_INFINITY
      broker.isStray = false
      // What it had copied and not synced is readable all the same: that is a part of the price.
      log.durableOffset = log.logEndOffset
      const parting = this.#committed.findIndex((mark, offset) => log.records[offset]?.mark !== mark)
      if (parting >= 0) this.#committed.length = parting
    }
  }

  /** After every step. */
  look(partition: PartitionImage, brokers: ReadonlyMap<number, HistoryBroker>): void {
    this.#beginAnew(brokers)
    if (this.#givenUpIn < Number.POSITIVE_INFINITY) return
    const trusted = [...partition.isr, ...partition.eligibleLeaderReplicas]
    for (const broker of brokers.values()) {
      if (partition.isr.includes(broker.id)) broker.isStray = false
      if (broker.node.isUp && !broker.isStray && !broker.isRuined) {
        this.#lookAtLeader(broker)
        this.#read(broker, broker.node.log.highWatermark)
      }
    }
    for (const id of trusted) {
      const broker = brokers.get(id)
      if (broker !== undefined && !broker.isRuined && !broker.isStray) this.#lookAtTrusted(broker)
    }
  }

  #lookAtTrusted({ id, node: { log } }: HistoryBroker): void {
    const lacks = this.#committed.findIndex(
      (mark, offset) => offset >= log.durableOffset || log.records[offset]?.mark !== mark,
    )
    if (lacks >= 0) this.problems.push(`${id} may be elected and lacks ${lacks}, which was committed`)
  }

  #lookAtLeader({ id, life, node }: HistoryBroker): void {
    if (node.leader?.leads !== true || node.partition === null) return
    const epoch = node.partition.leaderEpoch
    const other = this.#leaders.get(epoch) ?? id
    if (other !== id) this.problems.push(`${id} and ${other} both lead epoch ${epoch}`)
    this.#leaders.set(epoch, id)
    const offset = node.log.highWatermark
    const before = this.#highWatermarks.get(id)
    if (before?.epoch === epoch && before.life === life && offset < before.offset)
      this.problems.push(`the high watermark of ${id} falls from ${before.offset} to ${offset}`)
    this.#highWatermarks.set(id, { epoch, life, offset })
  }

  #read({ id, node: { log } }: HistoryBroker, endOffset: number): void {
    for (let offset = 0; offset < endOffset; offset++) {
      const mark = log.records[offset]?.mark
      if (mark === undefined) this.problems.push(`${id} lacks ${offset}, which it has committed`)
      else if (offset === this.#committed.length) this.#committed.push(mark)
      else if (this.#committed[offset] !== mark) this.problems.push(`${id} has another record at ${offset}`)
      if (this.problems.length > 0) return
    }
  }
}
