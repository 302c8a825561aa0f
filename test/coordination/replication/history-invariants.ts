/**
 * The invariants of a random history. Every electable replica has all committed records, committed records
 * are equal everywhere, and no epoch has two leaders. An unclean election loses only what the elected replica
 * lacks.
 */
import type { PartitionImage } from '../../../src/coordination/metadata/image/image.ts'
import type { HistoryBroker } from './history-broker.ts'

const RECOVERING = 1

interface Mark {
  readonly epoch: number
  readonly incarnation: number
  readonly offset: number
}

export class HistoryPromises {
  readonly problems: string[] = []
  /** The marks of all readable or acknowledged records, by offset. */
  readonly #committed: number[] = []
  readonly #leaders = new Map<number, number>()
  readonly #highWatermarks = new Map<number, Mark>()
  /** The epoch of an unclean election. Checks are suspended until the elected replica leads. */
  #uncleanEpoch = Number.POSITIVE_INFINITY
  acknowledgedCount = 0

  /** A producer was acknowledged for everything below `endOffset`. */
  acked(broker: HistoryBroker, endOffset: number): void {
    if (broker.isStray || broker.hasLostData) return
    this.acknowledgedCount++
    this.#read(broker, endOffset)
  }

  /** Checks an election. */
  elected(
    before: PartitionImage,
    after: PartitionImage,
    allowsUnclean: boolean,
    brokers: ReadonlyMap<number, HistoryBroker>,
  ): void {
    const trusted = [...before.isr, ...before.eligibleLeaderReplicas]
    const isClean = after.leaderRecoveryState !== RECOVERING || trusted.includes(after.leader)
    if (isClean || after.leader < 0) return
    const hasHope = trusted.some((id) => brokers.get(id)?.hasLostData === false)
    if (!allowsUnclean && hasHope)
      this.problems.push(`${after.leader} is elected uncleanly, though ${trusted.join(' ')} may come back`)
    this.acceptLoss(after.leaderEpoch, brokers)
  }

  /** Resets the committed records to the log that the leader of that epoch, or a later one, starts with. */
  acceptLoss(leaderEpoch: number, brokers: ReadonlyMap<number, HistoryBroker>): void {
    this.#uncleanEpoch = leaderEpoch
    for (const broker of brokers.values()) broker.isStray = true
  }

  #beginAnew(brokers: ReadonlyMap<number, HistoryBroker>): void {
    for (const broker of brokers.values()) {
      const { leader, log, partition } = broker.node
      if (leader?.isLeader !== true || partition === null || partition.leaderEpoch < this.#uncleanEpoch)
        continue
      this.#uncleanEpoch = Number.POSITIVE_INFINITY
      broker.isStray = false
      // An unclean election also makes unsynced replicated records readable.
      log.durableOffset = log.logEndOffset
      const parting = this.#committed.findIndex((mark, offset) => log.records[offset]?.mark !== mark)
      if (parting >= 0) this.#committed.length = parting
    }
  }

  /** Runs after every step. */
  check(partition: PartitionImage, brokers: ReadonlyMap<number, HistoryBroker>): void {
    this.#beginAnew(brokers)
    if (this.#uncleanEpoch < Number.POSITIVE_INFINITY) return
    const trusted = [...partition.isr, ...partition.eligibleLeaderReplicas]
    for (const broker of brokers.values()) {
      if (partition.isr.includes(broker.id)) broker.isStray = false
      if (broker.node.isUp && !broker.isStray && !broker.hasLostData) {
        this.#lookAtLeader(broker)
        this.#read(broker, broker.node.log.highWatermark)
      }
    }
    for (const id of trusted) {
      const broker = brokers.get(id)
      if (broker !== undefined && !broker.hasLostData && !broker.isStray) this.#lookAtTrusted(broker)
    }
  }

  #lookAtTrusted({ id, node: { log } }: HistoryBroker): void {
    const lacks = this.#committed.findIndex(
      (mark, offset) => offset >= log.durableOffset || log.records[offset]?.mark !== mark,
    )
    if (lacks >= 0) this.problems.push(`${id} may be elected and lacks ${lacks}, which was committed`)
  }

  #lookAtLeader({ id, incarnation, node }: HistoryBroker): void {
    if (node.leader?.isLeader !== true || node.partition === null) return
    const epoch = node.partition.leaderEpoch
    const other = this.#leaders.get(epoch) ?? id
    if (other !== id) this.problems.push(`${id} and ${other} both lead epoch ${epoch}`)
    this.#leaders.set(epoch, id)
    const offset = node.log.highWatermark
    const before = this.#highWatermarks.get(id)
    if (before?.epoch === epoch && before.incarnation === incarnation && offset < before.offset)
      this.problems.push(`the high watermark of ${id} falls from ${before.offset} to ${offset}`)
    this.#highWatermarks.set(id, { epoch, incarnation, offset })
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
