/** A log of given batches that can be corrupted, restarted and repaired from other such logs. */
import { RepairRound } from '../../../src/broker/repair/repair-round.ts'
import { silentLog } from '../../../src/runtime/log.ts'
import { reopenLog } from '../../../src/storage/recovery/log-open.ts'
import { readIntactCopy } from '../../../src/storage/scrub/intact-copy.ts'
import { testBatch } from '../support/batches.ts'
import { TestWorld } from '../support/world.ts'

export function batchAt(baseOffset: number, count = 1, fields = {}, valueBytes = 0): Buffer {
  const records = Array.from({ length: count }, (_, index) => ({
    key: 'k',
    value: `${baseOffset + index}`.padEnd(valueBytes, '.'),
  }))
  return testBatch({ baseOffset, leaderEpoch: 1, baseTimestamp: 1_000 + baseOffset, records, ...fields })
}

export class Replica {
  readonly world = new TestWorld()
  log
  pieceOffsetsMax = Number.POSITIVE_INFINITY

  constructor(batches: readonly Buffer[], config = {}) {
    this.log = this.world.create(config)
    for (const batch of batches) this.append(batch)
    this.log.setHighWatermark(this.log.logEndOffset)
  }

  append(batch: Buffer): void {
    const outcome = this.world.append(this.log, Buffer.from(batch), { origin: 'replica', leaderEpoch: 99 })
    if (!outcome.ok) throw new Error(outcome.message)
    this.log.requestDurable()
    this.world.settle()
  }

  get segmentNames(): string[] {
    return this.world.files().filter((name) => name.endsWith('.log'))
  }

  get bytes(): Buffer {
    return Buffer.concat(this.segmentNames.map((name) => this.world.content(name)))
  }

  /** `position` counts through all segments. */
  corrupt(position: number, bytes: Buffer): void {
    let rest = position
    for (const name of this.segmentNames) {
      const { length } = this.world.content(name)
      if (rest >= 0 && rest < length) this.world.disk.corrupt(`/data/t-0/${name}`, rest, bytes)
      rest -= length
    }
  }

  flip(position: number, bit = 0): void {
    this.corrupt(position, Buffer.of(this.bytes[position] ^ (1 << bit)))
  }

  restart(how: 'clean' | 'checkpointed' | 'crashed', whileDown = () => {}): void {
    const { logEndOffset, config } = this.log
    if (how === 'clean') this.log.close(() => {})
    if (how === 'checkpointed') this.log.recoveryTracker.advance(() => {})
    this.world.settle()
    this.world.die()
    whileDown()
    this.log = this.world.open(
      {
        wasClean: how === 'clean',
        hasCurrentMarks: true,
        recoveryPoint: how === 'crashed' ? 0 : logEndOffset,
      },
      config,
    )
  }

  /** Runs the clock until the promise settles, or for `stepsMax` milliseconds. */
  async settled(promise, stepsMax = 100_000) {
    let isSettled = false
    const result = promise.finally(() => {
      isSettled = true
    })
    for (let step = 0; !isSettled; step++) {
      if (step === stepsMax) return null
      this.world.clock.advance(1)
      for (let turn = 0; turn < 10; turn++) await null
    }
    return await result
  }

  async check(): Promise<void> {
    for (const { baseOffset } of this.log.state.segments.all)
      await this.settled(this.log.integrity.checkSegment(baseOffset))
  }

  async copiesOf({ fromOffset, toOffset }) {
    const copy = await this.settled(readIntactCopy(this.log, { fromOffset, toOffset }, 1e6))
    return copy.fromOffset >= copy.toOffset
      ? []
      : [copy, ...(await this.copiesOf({ fromOffset: copy.toOffset, toOffset }))]
  }

  round(peers: readonly Replica[], discard = null, unreachable = []): RepairRound {
    const sources = {
      brokerIds: [...peers.keys()],
      unreachable: new Set(unreachable),
      fetchCopies: async (index, { fromOffset, toOffset: wanted }) => {
        const toOffset = Math.min(wanted, fromOffset + this.pieceOffsetsMax)
        return { copies: await peers[index].copiesOf({ fromOffset, toOffset }), toOffset }
      },
    }
    return new RepairRound(this.log, sources, silentLog, discard)
  }

  async repair(peers: readonly Replica[], discard = null, unreachable = []): Promise<RepairRound> {
    await this.check()
    const round = this.round(peers, discard, unreachable)
    await this.settled(round.run())
    this.world.settle()
    if (this.log.corruption !== null && round.hasWritten) this.log = reopenLog(this.log, -1)
    return round
  }

  /** The batch at or after `offset`, or null if the read fails. */
  read(offset: number): Buffer | null {
    const outcome = this.world.read(this.log, offset, { sizeBytesMax: 1 })
    if (!outcome.ok) return null
    const bytes = Buffer.concat(outcome.buffers)
    outcome.release()
    return bytes
  }
}
