/** Chooses the directory and the name of the object that a record goes to. */

import { JODA_TIME } from '../../../common/java/date-dialects.ts'
import { DatePattern } from '../../../common/java/date-pattern.ts'
import { DAY_MS, type TimeZone, timeZone } from '../../../common/java/time-zone.ts'
import { type Data, DataError, getField, isStruct, type SinkRecord, Timestamp } from '../../api/index.ts'
import type { S3Config } from './config.ts'

const HOUR_MS = 3_600_000
const YEAR_10000_MS = 253_402_300_800_000
/** S3 allows 1024 for the whole key. */
const KEY_BYTES_MAX = 1000

function fieldOf(value: Data, name: string): Data {
  return isStruct(value) ? getField(value, name) : value instanceof Map ? (value.get(name) ?? null) : null
}

function fieldDirectory(value: Data, name: string): string {
  const field = fieldOf(value, name)
  if (typeof field === 'object')
    throw new DataError(`The partition field ${name} must be a string, an integer or a boolean`)
  // Hive's escapes. A slash would let a record choose any directory.
  return `${name}=${String(field)
    .toWellFormed()
    .replace(/[/\\%\p{Cc}]/gu, encodeURIComponent)}`
}

function fieldTimeMs(value: Data, path: string): number {
  const field = path.split('.').reduce(fieldOf, value)
  if (field instanceof Timestamp) return field.toDate().getTime()
  if (typeof field === 'number' || typeof field === 'bigint') return Number(field)
  // Without an offset, Date.parse would take the worker's zone.
  return typeof field === 'string' && /^\d{4}-\d\d-\d\d(T.*(Z|[+-]\d\d:?\d\d))?$/.test(field)
    ? Date.parse(field)
    : Number.NaN
}

export class Partitioner {
  readonly #config: S3Config
  readonly #zone: TimeZone
  readonly #period: { readonly durationMs: number; readonly pattern: DatePattern } | null
  /** Formatting costs more than the rest of a record, and most records share the time of their predecessor. */
  #last = { timeMs: Number.NaN, path: '' }

  constructor(config: S3Config) {
    this.#config = config
    this.#zone = timeZone(config.timezone)
    const daily = "'year'=YYYY/'month'=MM/'day'=dd"
    const period = {
      DefaultPartitioner: null,
      FieldPartitioner: null,
      TimeBasedPartitioner: { durationMs: config['partition.duration.ms'], format: config['path.format'] },
      DailyPartitioner: { durationMs: DAY_MS, format: daily },
      HourlyPartitioner: { durationMs: HOUR_MS, format: `${daily}/'hour'=HH` },
    }[config['partitioner.class']]
    this.#period = period && {
      durationMs: period.durationMs,
      pattern: new DatePattern(period.format, JODA_TIME),
    }
  }

  /** Null with the Wallclock extractor. */
  timeOf(record: SinkRecord): number | null {
    const { 'timestamp.extractor': extractor, 'timestamp.field': field } = this.#config
    if (extractor === 'Wallclock') return null
    const timeMs =
      extractor === 'Record' ? (record.timestampMs ?? Number.NaN) : fieldTimeMs(record.value, field)
    if (Math.abs(timeMs) < YEAR_10000_MS) return timeMs
    throw new DataError(
      extractor === 'Record'
        ? 'The record has no valid timestamp'
        : `Field ${field} must be a timestamp, milliseconds since 1970, or ISO 8601 with an offset`,
    )
  }

  /** The object's key, up to its offset. */
  prefixOf(record: SinkRecord, timeMs: number): string {
    const config = this.#config
    const { topic, original } = record
    const directories = [config['topics.dir'], topic, ...this.#directoriesOf(record, timeMs)]
    const name = [original.topic, original.partition, ''].join(config['file.delim'])
    const prefix = [...directories.filter((one) => one !== ''), name].join(config['directory.delim'])
    if (Buffer.byteLength(prefix) > KEY_BYTES_MAX || /(^|\/)\.\.?\//.test(prefix))
      throw new DataError(
        `The object's name is longer than ${KEY_BYTES_MAX} bytes, or has . or .. as a directory`,
      )
    return prefix
  }

  /** When the schedule or the wall-clock directory next changes, or Infinity. */
  nextBoundaryMs(nowMs: number): number {
    const offsetMs = this.#zone.offsetMsAt(nowMs)
    const wallMs = nowMs + offsetMs
    const next = (stepMs: number, originMs = 0): number =>
      wallMs - ((wallMs - originMs) % stepMs) + stepMs - offsetMs
    const scheduleMs = this.#config['rotate.schedule.interval.ms']
    const followsClock = this.#period !== null && this.#config['timestamp.extractor'] === 'Wallclock'
    return Math.min(
      scheduleMs > 0 ? Math.min(next(scheduleMs, wallMs - (wallMs % DAY_MS)), next(DAY_MS)) : Infinity,
      followsClock ? next(this.#period.durationMs) : Infinity,
    )
  }

  #directoriesOf({ value, partition }: SinkRecord, timeMs: number): string[] {
    if (this.#config['partitioner.class'] === 'FieldPartitioner')
      return this.#config['partition.field.name'].map((name) => fieldDirectory(value, name))
    if (this.#period === null) return [`partition=${partition}`]
    const { durationMs, pattern } = this.#period
    if (timeMs !== this.#last.timeMs) {
      const wallMs = timeMs + this.#zone.offsetMsAt(timeMs)
      this.#last = { timeMs, path: pattern.print(Math.floor(wallMs / durationMs) * durationMs) }
    }
    return this.#last.path.split('/')
  }
}
