/** Writes interleaved transactions, remembers how each ended, and checks what a consumer has read against that. */
import { randomBytes } from 'node:crypto'
import { crc32 } from 'node:zlib'
import type { Client } from '../../../../src/client/index.ts'

export const TOPIC = 'history'
export const PARTITIONS = 3
/** The key of each partition's last record. */
export const LAST_KEY = 'last'

const VALUE_BYTES = 16_384
const RECORDS_PER_TRANSACTION = 48
const ABORT_EVERY = 4

interface Transaction {
  /** Unknown if the commit failed. Then all of its records or none must be visible. */
  outcome: 'committed' | 'aborted' | 'unknown'
  /** As the readers print its records: partition, key and CRC-32. */
  readonly lines: readonly string[]
}

export const lineOf = (partition: number, key: unknown, value: Buffer): string =>
  `${partition} ${key} ${crc32(value)}`

export class Transactions {
  /** Of the records that brokers have acknowledged. */
  writtenBytes = 0
  readonly #client: Client
  /** By writer, in the order of writing. */
  readonly #all = new Map<string, Transaction[]>()

  constructor(client: Client) {
    this.#client = client
  }

  count(outcome: Transaction['outcome']): number {
    return [...this.#all.values()].flat().filter((one) => one.outcome === outcome).length
  }

  /** After a failure, a new producer with the same id ends what the old one left open. */
  async write(name: string, isDone: () => boolean): Promise<void> {
    const own: Transaction[] = []
    this.#all.set(name, own)
    for (;;) {
      const producer = this.#client.producer({ transactionalId: name })
      try {
        await producer.initTransactions()
        while (!isDone()) await this.#writeOne(producer, name, own)
        return
      } catch (error) {
        console.log(`Writer ${name} starts again after: ${error}`)
      } finally {
        await producer.close()
      }
    }
  }

  async writeLast(): Promise<void> {
    await using producer = this.#client.producer()
    for (let partition = 0; partition < PARTITIONS; partition++)
      await producer.send(TOPIC, { partition, key: LAST_KEY, value: '' })
  }

  /** Returns the violations in `lines`, which are in the order of reading. */
  check(lines: readonly string[]): string[] {
    const seen = new Set(lines)
    const streamOf = (line: string): string => line.slice(0, line.indexOf('/'))
    const isVisible = ({ outcome, lines }: Transaction): boolean =>
      outcome === 'committed' || (outcome === 'unknown' && lines.some((line) => seen.has(line)))
    const visible = [...this.#all.values()].flat().filter(isVisible)
    const expected = Map.groupBy(
      visible.flatMap((one) => one.lines),
      streamOf,
    )
    const actual = Map.groupBy(
      lines.filter((line) => !line.includes(LAST_KEY)),
      streamOf,
    )

    return [...new Set([...expected.keys(), ...actual.keys()])].flatMap((stream) => {
      const wanted = expected.get(stream) ?? []
      const found = actual.get(stream) ?? []
      const at = [...wanted, undefined].findIndex((line, index) => line !== found[index])
      return at < 0
        ? []
        : `record ${at} of partition and writer ${stream} is ${found[at]} instead of ${wanted[at]}`
    })
  }

  async #writeOne(producer, name: string, own: Transaction[]): Promise<void> {
    const records = Array.from({ length: RECORDS_PER_TRANSACTION }, (_, index) => ({
      partition: index % PARTITIONS,
      key: `${name}/${own.length}/${index}`,
      value: randomBytes(VALUE_BYTES),
    }))
    const lines = records.map(({ partition, key, value }) => lineOf(partition, key, value))
    const noted: Transaction = { outcome: 'aborted', lines }
    own.push(noted)

    const transaction = await producer.beginTransaction()
    await transaction.send(TOPIC, records)
    this.writtenBytes += RECORDS_PER_TRANSACTION * VALUE_BYTES
    if (own.length % ABORT_EVERY === 0) return await transaction.abort()

    noted.outcome = 'unknown'
    await transaction.commit()
    noted.outcome = 'committed'
  }
}
