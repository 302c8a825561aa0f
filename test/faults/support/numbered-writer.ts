/**
 * A producer of numbered records that checks the log against its acknowledgements.
 *
 * An acknowledged record must be present once and in send order. A failed send may or may not be present.
 */
import type { Producer } from '../../../src/client/producer/producer.ts'
import { outcomeOf } from './test-client.ts'

export interface NumberedRecord {
  readonly partition: number
  readonly value: Buffer
}

/** Sends records to one partition. Returns `OK` or the error code. */
export type RecordSender = (records: readonly NumberedRecord[]) => Promise<string>

/** A sender that uses Sluice's own client. */
export function senderTo(topic: string, producer: Producer): RecordSender {
  return (records) => outcomeOf(producer.send(topic, records))
}

const PADDING = 'x'.repeat(400)

export class NumberedWriter {
  readonly name: string
  readonly partition: number
  readonly #send: RecordSender
  #sent = 0
  #acknowledgedCount = 0
  /** The records acknowledged since the last check. */
  #acknowledged: number[] = []
  #seen = new Set<number>()
  #lastSeen = -1
  #lastOutcome = 'OK'

  constructor(name: string, partition: number, send: RecordSender) {
    this.name = name
    this.partition = partition
    this.#send = send
  }

  get acknowledgedCount(): number {
    return this.#acknowledgedCount
  }

  /** `OK`, or the error code of the last send. */
  get lastOutcome(): string {
    return this.#lastOutcome
  }

  /** Sends one small batch. Returns false if its outcome is unknown. */
  async sendNext(): Promise<boolean> {
    const first = this.#sent
    const count = 1 + (first % 7)
    this.#sent += count
    const numbers = Array.from({ length: count }, (_, index) => first + index)
    const records = numbers.map((number) => ({
      partition: this.partition,
      value: Buffer.from(`${this.name}:${number}:${PADDING}`),
    }))
    this.#lastOutcome = await this.#send(records)
    if (this.#lastOutcome !== 'OK') return false
    this.#acknowledged.push(...numbers)
    this.#acknowledgedCount += count
    return true
  }

  /** Reports this producer's next record in the log. */
  saw(number: number, violations: string[]): void {
    if (number >= this.#sent) violations.push(`${this.name}:${number} is in the log but was never sent`)
    if (number <= this.#lastSeen)
      violations.push(
        `${this.name}:${number} is duplicated or out of order, after ${this.name}:${this.#lastSeen}`,
      )
    this.#lastSeen = Math.max(this.#lastSeen, number)
    this.#seen.add(number)
  }

  /** Call after reading the whole log with no request in flight. */
  check(violations: string[]): void {
    const lost = this.#acknowledged.filter((number) => !this.#seen.has(number))
    if (lost.length > 0)
      violations.push(
        `${this.name} (partition ${this.partition}) lost ${lost.length} acknowledged records, the first ${lost[0]}`,
      )
    this.#acknowledged = []
    this.#seen = new Set()
  }
}

/** Parses a producer's name and record number, or returns null. */
export function parseNumbered(
  value: Buffer | null,
): { readonly name: string; readonly number: number } | null {
  const [name, digits, padding] = value?.toString().split(':') ?? []
  if (name === undefined || digits === undefined || padding !== PADDING) return null
  return { name, number: Number(digits) }
}

/** A record's producer and number, or the start of an unrecognised value. */
export function labelOf(value: Buffer | null): string {
  const parsed = parseNumbered(value)
  return parsed === null ? `?${value?.toString('latin1', 0, 40)}` : `${parsed.name}:${parsed.number}`
}
