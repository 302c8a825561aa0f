/** Logs whose log directory has a journal. */
import { decodeRecordSet } from '../../../src/client/consumer/record-set.ts'
import { nothing } from '../../../src/runtime/memory/crash-survival.ts'
import { readSmallFile } from '../../../src/storage/atomic-file.ts'
import { decodeJournal } from '../../../src/storage/journal/journal-format.ts'
import { testBatch } from '../support/batches.ts'
import { ManagedWorld } from '../support/managed-world.ts'

export const JOURNAL = '/data/sluice-journal'
export const SEGMENT = '/data/t-0/00000000000000000000.log'

export class JournalWorld extends ManagedWorld {
  override journalBytes = 256 * 1024

  /** Each log has the record `first` in its synced segment. */
  static async open(partitions = 1, journalBytes?: number): Promise<JournalWorld> {
    const world = new JournalWorld()
    world.journalBytes = journalBytes ?? world.journalBytes
    await world.start()
    for (let partition = 0; partition < partitions; partition++) {
      world.create(partition)
      world.send('first', partition)
    }
    world.settle()
    return world
  }

  send(value: string, partition = 0): void {
    const log = this.log(partition)
    log.append(testBatch({ records: [{ value }] }), { origin: 'client', leaderEpoch: 0, nowMs: 0 })
    log.requestDurable()
  }

  /** Appends each value with a sync of its own. */
  store(...values: string[]): void {
    for (const value of values) {
      this.send(value)
      for (let ms = 0; this.log().durableOffset < this.log().logEndOffset; ms++) {
        if (ms === 50) throw new Error(`${value} is not durable`)
        this.clock.advance(1)
      }
    }
  }

  /** The segments and journals that are synced during `work`. */
  syncsOf(work: () => void): string[] {
    const paths: string[] = []
    this.disk.fault = (operation, path) => {
      if (operation === 'sync' && /(journal|\.log)$/.test(path)) paths.push(path)
      return null
    }
    work()
    this.disk.fault = () => null
    return paths
  }

  /** No unsynced byte survives. */
  losePower(keepsNames = false): void {
    this.kill()
    this.disk.crashLeaving({ keepsNames: () => keepsNames, content: () => nothing })
  }

  async valuesAfterStart(partition = 0): Promise<string[]> {
    await this.start()
    const log = this.log(partition)
    return decodeRecordSet(this.read(log, log.logStartOffset), 0).records.map(({ value }) => String(value))
  }

  content(path: string): Buffer {
    return readSmallFile(this.disk, path)
  }

  get journaledPaths(): string[] {
    return [...decodeJournal(this.content(JOURNAL)).writes.keys()]
  }
}
